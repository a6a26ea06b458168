//! jq's functions of regular expressions, by `fancy-regex`. It backtracks only for look-arounds, back-references and the like.

mod characters;
mod dialect;
mod emptiness;
mod search;

use std::cell::RefCell;
use std::collections::HashMap;
use std::ops::Range;

use formats::Val;
use formats::json::string;
use jaq_core::box_iter::{box_once, then};
use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::Term;
use jaq_core::native::v;
use jaq_core::{Bind, Cv, Exn, ValXs};
use jaq_json::{Error, Map};

use self::dialect::PatternFault;
use self::search::{JqPattern, PatternMatch, explain, span};
use super::functions::{two_filters, with_pairs};
use super::terms::children;
use super::{JqData, JqFunction, text_of};

/// A program may take patterns from its records.
const CACHED_MAX: usize = 256;

thread_local! {
    static COMPILED: RefCell<HashMap<PatternCall, JqPattern>> = RefCell::default();
}

#[derive(PartialEq, Eq, Hash)]
struct PatternCall {
    pattern: Val,
    flags: Val,
}

type Outputs = Result<Vec<Val>, Error>;

pub(super) fn all() -> Vec<JqFunction> {
    vec![
        ("test", v(1), |call| with_one(call, test)),
        ("match", v(1), |call| with_one(call, describe)),
        ("capture", v(1), |call| with_one(call, capture)),
        ("test", two_filters(), |call| with_two(call, test)),
        ("match", two_filters(), |call| with_two(call, describe)),
        ("capture", two_filters(), |call| with_two(call, capture)),
        ("_scan", two_filters(), |call| with_two(call, scan)),
        ("_splits", two_filters(), |call| with_two(call, gaps)),
        (
            "_sub",
            [Bind::Var(()), Bind::Var(()), Bind::Fun(())].into(),
            substitute,
        ),
    ]
}

/// An error is a call whose pattern is written out, and is one that only jq can match.
pub(super) fn check<'a>(term: &mut Term<&'a str>) -> Result<(), (&'a str, String)> {
    if let Term::Call(name, arguments) = term {
        let flags = match (*name, &arguments[..]) {
            ("test" | "match" | "capture" | "scan" | "splits", [_]) | ("sub" | "gsub", [_, _]) => {
                Some(String::new())
            }
            ("test" | "match" | "capture" | "scan" | "splits" | "split", [_, flags])
            | ("sub" | "gsub", [_, _, flags]) => Some(written(flags).unwrap_or_default()),
            _ => None,
        };
        if let Some((pattern, flags)) = arguments.first().and_then(written).zip(flags)
            && let Err(fault @ PatternFault::Unsupported(_)) = JqPattern::new(&pattern, &flags)
        {
            return Err((name, explain(&pattern, &fault)));
        }
    }
    children(term).into_iter().try_for_each(check)
}

fn written(term: &Term<&str>) -> Option<String> {
    let Term::Str(_, parts) = term else {
        return None;
    };
    let each = parts.iter().map(|part| match part {
        StrPart::Str(text) => Some((*text).to_owned()),
        StrPart::Char(character) => Some(character.to_string()),
        StrPart::Term(_) => None,
    });
    each.collect()
}

/// The argument is a pattern, or an array of a pattern and its flags.
fn with_one(
    (mut arguments, input): Cv<'_, JqData>,
    function: fn(&mut JqPattern, &str) -> Outputs,
) -> ValXs<'_, Val> {
    let [pattern, flags] = match arguments.pop_var() {
        Val::Arr(both) => [0, 1].map(|it| both.get(it).cloned().unwrap_or_default()),
        pattern => [pattern, Val::Null],
    };
    each(PatternCall { pattern, flags }.apply(&input, function))
}

fn with_two(call: Cv<'_, JqData>, function: fn(&mut JqPattern, &str) -> Outputs) -> ValXs<'_, Val> {
    with_pairs(call, move |input, pattern, flags| {
        each(PatternCall { pattern, flags }.apply(input, function))
    })
}

fn each<'a>(outputs: Outputs) -> ValXs<'a, Val> {
    then(outputs.map_err(Exn::from), |all| {
        Box::new(all.into_iter().map(Ok))
    })
}

impl PatternCall {
    fn apply<'t, T>(
        self,
        input: &'t Val,
        function: impl FnOnce(&mut JqPattern, &'t str) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let text = text_of(input)?;
        COMPILED.with_borrow_mut(|compiled| {
            if let Some(pattern) = compiled.get_mut(&self) {
                return function(pattern, text);
            }
            let source = text_of(&self.pattern)?;
            let flags = match &self.flags {
                Val::Null => None,
                flags => Some(text_of(flags)?),
            };
            let pattern = crate::serve::compiling(|| JqPattern::new(source, flags.unwrap_or("")))
                .map_err(|fault| Error::str(explain(source, &fault)))?;
            if compiled.len() == CACHED_MAX {
                compiled.clear();
            }
            // The strings are copied, because a record's keep its whole batch alive.
            let key = Self {
                pattern: string(source),
                flags: flags.map(string).unwrap_or_default(),
            };
            function(compiled.entry(key).or_insert(pattern), text)
        })
    }
}

fn test(pattern: &mut JqPattern, text: &str) -> Outputs {
    Ok(vec![pattern.is_match(text)?.into()])
}

fn capture(pattern: &mut JqPattern, text: &str) -> Outputs {
    let all = pattern.matches(text, false)?;
    Ok(all.iter().map(|it| named(pattern, text, it)).collect())
}

fn scan(pattern: &mut JqPattern, text: &str) -> Outputs {
    let all = pattern.matches(text, true)?;
    let each = all.iter().map(|found| match pattern.names.len() {
        0 => group(text, found, 0),
        count => (1..=count).map(|it| group(text, found, it)).collect(),
    });
    Ok(each.collect())
}

fn gaps(pattern: &mut JqPattern, text: &str) -> Outputs {
    let all = pattern.matches(text, true)?;
    Ok(between(text, &all).map(string).collect())
}

/// The objects of `match`, whose offsets and lengths count characters.
fn describe(pattern: &mut JqPattern, text: &str) -> Outputs {
    // Each offset is counted from the one before, so that many matches take linear time.
    let (mut byte, mut offset) = (0, 0);
    let mut offset_of = |next: usize| {
        offset += text[byte..next.max(byte)].chars().count();
        offset -= text[next.min(byte)..byte].chars().count();
        byte = next;
        Val::from(offset)
    };
    let mut object = |found: &PatternMatch<'_>, number: usize, last: (&'static str, Val)| {
        let range = group_range(found, number);
        let length = range.clone().map_or(0, |it| text[it].chars().count());
        let mut fields = [
            (
                "offset",
                range.map_or((-1_isize).into(), |it| offset_of(it.start)),
            ),
            ("length", length.into()),
            ("string", group(text, found, number)),
            last,
        ];
        // jq has this order for an empty group.
        if number > 0 && length == 0 {
            fields.swap(1, 2);
        }
        Val::obj(Map::from_iter(
            fields.map(|(name, value)| (Val::utf8_str(name), value)),
        ))
    };
    let all = pattern.matches(text, false)?;
    let each = all.iter().map(|found| {
        let names = pattern.names.iter().zip(1..);
        let groups = names.map(|(name, number)| object(found, number, ("name", name.clone())));
        let groups = groups.collect();
        object(found, 0, ("captures", groups))
    });
    Ok(each.collect())
}

/// A replacement with several outputs makes as many texts: the first of all first outputs, and so on.
fn substitute((mut arguments, input): Cv<'_, JqData>) -> ValXs<'_, Val> {
    let (replacement, scope) = arguments.pop_fun();
    let (flags, pattern) = (arguments.pop_var(), arguments.pop_var());
    // The replacement runs afterwards, since it may use patterns itself.
    let pieces = PatternCall { pattern, flags }.apply(&input, |pattern, text| {
        let all = pattern.matches(text, false)?;
        let groups = Vec::from_iter(all.iter().map(|it| named(pattern, text, it)));
        Ok((Vec::from_iter(between(text, &all)), groups))
    });
    let texts = pieces.map_err(Exn::from).and_then(|(gaps, groups)| {
        let mut texts: Vec<String> = Vec::new();
        for (gap, groups) in gaps.iter().zip(groups) {
            for (index, new) in replacement.run((scope.clone(), groups)).enumerate() {
                texts.resize(texts.len().max(index + 1), String::new());
                texts[index].push_str(gap);
                match new? {
                    Val::Null => {}
                    new => texts[index].push_str(text_of(&new)?),
                }
            }
        }
        let rest = gaps.last().copied().unwrap_or_default();
        Ok(Vec::from_iter(
            texts.into_iter().map(|it| Val::utf8_str(it + rest)),
        ))
    });
    then(texts, |texts| match texts.is_empty() {
        true => box_once(Ok(input)),
        false => each(Ok(texts)),
    })
}

/// The text before, between and after the matches.
fn between<'t>(text: &'t str, all: &[PatternMatch<'_>]) -> impl Iterator<Item = &'t str> {
    let mut start = 0;
    let spans = all
        .iter()
        .map(span)
        .chain(std::iter::once(text.len()..text.len()));
    spans.map(move |it| {
        let gap = std::mem::replace(&mut start, it.end)..it.start;
        text.get(gap).unwrap_or_default()
    })
}

fn named(pattern: &JqPattern, text: &str, found: &PatternMatch<'_>) -> Val {
    let names = pattern
        .names
        .iter()
        .zip(1..)
        .filter(|(name, _)| **name != Val::Null);
    Val::obj(
        names
            .map(|(name, number)| (name.clone(), group(text, found, number)))
            .collect(),
    )
}

fn group(text: &str, found: &PatternMatch<'_>, number: usize) -> Val {
    group_range(found, number)
        .map(|it| string(&text[it]))
        .unwrap_or_default()
}

/// In jq the groups of an empty match are empty, even those in a look-ahead.
fn group_range(found: &PatternMatch<'_>, number: usize) -> Option<Range<usize>> {
    let (whole, group) = (span(found), found.get(number)?.range());
    Some(if whole.is_empty() { whole } else { group })
}

#[cfg(test)]
mod tests;
