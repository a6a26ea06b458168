//! Regular expressions, by the `regex` crate. They take linear time, and have no look-around or back-references.

use std::cell::RefCell;
use std::collections::HashMap;

use formats::Val;
use formats::json::string;
use jaq_core::native::{bome, v};
use jaq_core::{Cv, ValXs};
use jaq_json::{Error, Map, ValR};
use regex::{Captures, Match, Regex, RegexBuilder};

use super::{JqData, JqFunction, text_of};

/// A program may take patterns from its records.
const CACHED_MAX: usize = 256;
/// Each repetition of `\w` takes about 50 KB.
const COMPILED_BYTES_MAX: usize = 48 << 20;

thread_local! {
    static COMPILED: RefCell<HashMap<[Val; 2], JqPattern>> = RefCell::default();
}

struct JqPattern {
    regex: Regex,
    /// Of each group; null for none.
    names: Vec<Val>,
    count_max: usize,
    skips_empty: bool,
}

pub(super) fn all() -> Vec<JqFunction> {
    vec![
        ("_test", v(2), |call| {
            apply(call, |it, text| {
                if it.skips_empty {
                    it.matches(text).next().is_some()
                } else {
                    it.regex.is_match(text)
                }
                .into()
            })
        }),
        ("_matches", v(2), |call| {
            apply(call, |it, text| {
                it.matches(text)
                    .map(|found| it.describe(text, &found))
                    .collect()
            })
        }),
        ("_pieces", v(2), |call| apply(call, JqPattern::pieces)),
    ]
}

fn apply(
    (mut arguments, value): Cv<'_, JqData>,
    function: fn(&JqPattern, &str) -> Val,
) -> ValXs<'_, Val> {
    let key = [arguments.pop_var(), arguments.pop_var()];
    let result: ValR = COMPILED.with_borrow_mut(|compiled| {
        if let Some(pattern) = compiled.get(&key) {
            return Ok(function(pattern, text_of(&value)?));
        }
        let [flags, pattern] = &key;
        let flags = match flags {
            Val::Null => "",
            flags => text_of(flags)?,
        };
        let pattern = JqPattern::new(text_of(pattern)?, flags)?;
        if compiled.len() == CACHED_MAX {
            compiled.clear();
        }
        // Copied, because a record's strings keep its whole batch alive.
        let key = key.map(|it| text_of(&it).map(string).unwrap_or_default());
        Ok(function(
            compiled.entry(key).or_insert(pattern),
            text_of(&value)?,
        ))
    });
    bome(result)
}

impl JqPattern {
    fn new(pattern: &str, flags: &str) -> Result<Self, Error> {
        if let Some(flag) = flags.chars().find(|it| !"ginpsx".contains(*it)) {
            return Err(Error::str(format!(
                "`{flag}` is no flag of a regular expression; use g, i, n, p, s or x"
            )));
        }

        let mut builder = RegexBuilder::new(pattern);
        builder
            .size_limit(COMPILED_BYTES_MAX)
            .case_insensitive(flags.contains('i'))
            .ignore_whitespace(flags.contains('x'))
            .dot_matches_new_line(flags.contains('p'));
        let regex = crate::serve::compiling(|| builder.build()).map_err(|error| {
            let error = error.to_string();
            let reason = error.lines().last().unwrap_or_default();
            let reason = reason.trim_start_matches("error: ");
            Error::str(format!(
                "the pattern `{pattern}` does not compile: {reason}"
            ))
        })?;
        Ok(Self {
            names: regex
                .capture_names()
                .map(|name| name.map(string).unwrap_or_default())
                .collect(),
            regex,
            count_max: if flags.contains('g') { usize::MAX } else { 1 },
            skips_empty: flags.contains('n'),
        })
    }

    fn matches<'t>(&self, text: &'t str) -> impl Iterator<Item = Captures<'t>> {
        self.regex
            .captures_iter(text)
            .filter(|found| !(self.skips_empty && found.get_match().is_empty()))
            .take(self.count_max)
    }

    /// The text before, between and after the matches, and for each match an object of its named groups.
    fn pieces(&self, text: &str) -> Val {
        let (mut pieces, mut end) = (Vec::new(), 0);
        for found in self.matches(text) {
            let named = self
                .names
                .iter()
                .zip(found.iter())
                .filter(|(name, _)| **name != Val::Null);
            pieces.extend([
                string(&text[end..found.get_match().start()]),
                Val::obj(
                    named
                        .map(|(name, group)| (name.clone(), matched(group)))
                        .collect(),
                ),
            ]);
            end = found.get_match().end();
        }
        pieces.into_iter().chain([string(&text[end..])]).collect()
    }

    /// As jq's `match` does.
    fn describe(&self, text: &str, found: &Captures<'_>) -> Val {
        let object = |group: Option<Match<'_>>, last| {
            let offset = group.map_or(-1, |it| text[..it.start()].chars().count() as isize);
            let fields = [
                ("offset", offset.into()),
                (
                    "length",
                    group.map_or(0, |it| it.as_str().chars().count()).into(),
                ),
                ("string", matched(group)),
                last,
            ];
            Val::obj(Map::from_iter(
                fields.map(|(name, value)| (Val::utf8_str(name), value)),
            ))
        };
        let groups = found
            .iter()
            .zip(&self.names)
            .skip(1)
            .map(|(group, name)| object(group, ("name", name.clone())));
        object(found.get(0), ("captures", groups.collect()))
    }
}

fn matched(group: Option<Match<'_>>) -> Val {
    group.map(|it| string(it.as_str())).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_pattern_for_an_address_compiles() {
        assert!(
            JqPattern::new(r"^[\w.+-]{1,64}@[\w.-]{1,255}$", "")
                .unwrap()
                .regex
                .is_match("a@b.c")
        );
    }
}
