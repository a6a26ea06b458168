//! Searches a text as jq does.

use fancy_regex::{Captures, CompileError, Regex, RegexBuilder};
use formats::Val;
use formats::json::string;
use jaq_json::Error;

use super::characters::DISPUTED;
use super::dialect::{self, CornerCases, NOTHING, PatternFault, PatternModes, invalid};
use crate::jq::exceeds_jq;

/// Each repetition of `\w` takes about 50 KB.
const COMPILED_BYTES_MAX: usize = 48 << 20;
/// A backtrack takes about 100 ns. A search gives up within a record's default CPU time, so that its worker lives on.
const BACKTRACKS_MAX: usize = 400_000;
/// The library also counts each position at which it tries a match.
const BACKTRACKS_PER_BYTE_MAX: usize = 3;

pub(super) type PatternMatch<'t> = Captures<'t, str>;

pub(super) struct JqPattern {
    source: String,
    flags: String,
    modes: PatternModes,
    meets: CornerCases,
    /// Of each group; null for none.
    pub(super) names: Vec<Val>,
    compiled: Vec<CompiledTranslation>,
}

/// A pattern has one for each kind of text that it has met.
struct CompiledTranslation {
    cases: CornerCases,
    backtracks_max: usize,
    regex: Regex,
}

impl JqPattern {
    pub(super) fn new(source: &str, flags: &str) -> Result<Self, PatternFault> {
        if let Some(flag) = flags.chars().find(|it| !"gilmnpsx".contains(*it)) {
            return Err(invalid(format!(
                "`{flag}` is no flag; use g, i, l, m, n, p, s or x"
            )));
        }
        let modes = PatternModes {
            ignores_case: flags.contains('i'),
            ignores_layout: flags.contains('x'),
            dot_takes_newline: flags.contains(['m', 'p']),
            anchors_lines: false,
            finds_longest: flags.contains('l'),
        };
        let translation = dialect::translate(source, modes, CornerCases::default())?;
        let names = translation.names.iter();
        Ok(Self {
            source: source.to_owned(),
            flags: flags.to_owned(),
            modes,
            meets: translation.meets,
            names: names
                .map(|it| it.as_deref().map(string).unwrap_or_default())
                .collect(),
            compiled: Vec::new(),
        })
    }

    pub(super) fn is_match(&mut self, text: &str) -> Result<bool, Error> {
        let regex = self.regex_for(text, false)?;
        regex.is_match(text).map_err(|_| self.endless(text))
    }

    /// Each match with `is_global` or the flag `g`, and otherwise the first.
    pub(super) fn matches<'t>(
        &mut self,
        text: &'t str,
        is_global: bool,
    ) -> Result<Vec<PatternMatch<'t>>, Error> {
        let is_global = is_global || self.flags.contains('g');
        let find = if self.modes.finds_longest {
            longest
        } else {
            first
        };
        let regex = self.regex_for(text, true)?;
        let (mut all, mut start) = (Vec::new(), 0);
        while start <= text.len() && (is_global || all.is_empty()) {
            let found = match find(regex, text, start) {
                Ok(Some(found)) => found,
                Ok(None) => break,
                Err(_) => return Err(self.endless(text)),
            };
            let range = span(&found);
            start = match range.is_empty() {
                true => after_character(text, range.end),
                false => range.end.max(after_character(text, start)),
            };
            // After an empty match jq goes on within the next character, and finds the match again for each of its bytes.
            if is_global && start > range.end + 1 {
                exceeds_jq();
            }
            all.push(found);
        }
        Ok(all)
    }

    /// How a loop ends changes what is matched, but not whether anything is.
    fn regex_for(&mut self, text: &str, shows_match: bool) -> Result<&Regex, Error> {
        let line = text.strip_suffix('\n').filter(|_| self.meets.final_newline);
        let cases = CornerCases {
            final_newline: line.is_some(),
            several_lines: line.is_some_and(|it| it.contains('\n')),
            disputed_words: self.meets.disputed_words
                && !text.is_ascii()
                && text.contains(DISPUTED),
            empty_rounds: self.meets.empty_rounds && shows_match,
            many_rounds: false,
        };
        let backtracks_max = backtracks_max(text);
        let mut all = self.compiled.iter();
        let known = all.position(|it| it.cases == cases && it.backtracks_max == backtracks_max);
        let index = known.unwrap_or(self.compiled.len());
        if known.is_none() {
            let regex = crate::serve::compiling(|| self.compile(cases, backtracks_max));
            let regex = regex.map_err(|fault| Error::str(explain(&self.source, &fault)))?;
            self.compiled.push(CompiledTranslation {
                cases,
                backtracks_max,
                regex,
            });
        }
        Ok(&self.compiled[index].regex)
    }

    fn compile(&self, cases: CornerCases, backtracks_max: usize) -> Result<Regex, PatternFault> {
        let translation = dialect::translate(&self.source, self.modes, cases)?;
        let built = RegexBuilder::new(&translation.text)
            .delegate_size_limit(COMPILED_BYTES_MAX)
            .backtrack_limit(backtracks_max)
            .find_not_empty(self.flags.contains('n'))
            .leftmost_longest(self.modes.finds_longest)
            // Optimizing is needed only to match a last `$` without backtracking.
            .optimize(cases.several_lines)
            .build();
        match built {
            Err(fancy_regex::Error::CompileError(error))
                if matches!(*error, CompileError::PatternCanNeverMatch) =>
            {
                Regex::new(NOTHING)
            }
            Err(fancy_regex::Error::CompileError(error))
                if matches!(*error, CompileError::InnerError(_)) && !cases.many_rounds =>
            {
                let cases = CornerCases {
                    many_rounds: true,
                    ..cases
                };
                return self.compile(cases, backtracks_max);
            }
            other => other,
        }
        .map_err(|error| match error {
            // The position would be that in the translation.
            fancy_regex::Error::ParseError(_, reason) => invalid(reason.to_string()),
            fancy_regex::Error::CompileError(reason) => invalid(reason.to_string()),
            other => invalid(other.to_string()),
        })
    }

    fn endless(&self, text: &str) -> Error {
        Error::str(format!(
            "the pattern `{}` backtracks more than {} times in {} bytes, which is the limit; \
             search less text, or make nested repetitions possessive, as in `(a++)+`",
            self.source,
            backtracks_max(text),
            text.len()
        ))
    }
}

pub(super) fn explain(source: &str, fault: &PatternFault) -> String {
    match fault {
        PatternFault::Invalid(reason) => {
            format!("the pattern `{source}` does not compile: {reason}")
        }
        PatternFault::Unsupported(part) => {
            format!("the pattern `{source}` has {part}, which is not supported; write it without")
        }
    }
}

/// The bytes of the whole match.
pub(super) fn span(found: &PatternMatch<'_>) -> std::ops::Range<usize> {
    found.get(0).map(|it| it.range()).unwrap_or_default()
}

fn backtracks_max(text: &str) -> usize {
    BACKTRACKS_MAX.max(BACKTRACKS_PER_BYTE_MAX * text.len().next_power_of_two())
}

fn after_character(text: &str, start: usize) -> usize {
    start + text[start..].chars().next().map_or(1, char::len_utf8)
}

fn first<'t>(
    regex: &Regex,
    text: &'t str,
    start: usize,
) -> fancy_regex::Result<Option<PatternMatch<'t>>> {
    regex.captures_from_pos(text, start)
}

/// The flag `l` prefers a longer match to an earlier one.
fn longest<'t>(
    regex: &Regex,
    text: &'t str,
    mut start: usize,
) -> fancy_regex::Result<Option<PatternMatch<'t>>> {
    let mut best = None;
    while start <= text.len()
        && let Some(found) = first(regex, text, start)?
    {
        start = after_character(text, span(&found).start.max(start));
        if best
            .as_ref()
            .is_none_or(|it| span(it).len() < span(&found).len())
        {
            best = Some(found);
        }
    }
    Ok(best)
}
