//! Respells a pattern for the validator, which reads only the strict grammar of ECMAScript's flag `u`.
//!
//! Schemas also use the looser one of ECMA-262, Annex B.1.2, such as `[\w-.]` and `/{id}`. A few forms that the strict
//! grammar refuses come from Python, Java or Rust, and keep the meaning they have there: `\A`, `\z`, `\Z`, `\pL`, `\x{e9}`,
//! `(?P<name>`, `(?P=name)`, `[[:alpha:]]`, `[^]]` and `{1, 2}`. All else is copied, since a `$ref` may name a pattern.

use std::borrow::Cow;

use jsonschema::Validator;
use regex::Regex;
use serde_json::json;

use super::instance::ParsedJson;
use crate::json::string;

/// The engine's own `\b` counts all of Unicode's letters as a word's, and ECMAScript's only those of ASCII.
const BOUNDARY: &str = r"(?:(?<=\w)(?!\w)|(?<!\w)(?=\w))";
const NO_BOUNDARY: &str = r"(?:(?<=\w)(?=\w)|(?<!\w)(?!\w))";
/// From this count on, a repetition may make an automaton too large.
const LARGE_COUNT: u64 = 16;

struct PatternSpeller<'a> {
    rest: &'a str,
    out: String,
    /// Whether large repetitions are left to the backtracking engine, which counts them where an automaton copies them.
    counts: bool,
}

pub(super) fn respelled(pattern: &str) -> String {
    let [plain, counted] = [false, true].map(|counts| {
        let (rest, out) = (pattern, String::new());
        PatternSpeller { rest, out, counts }.pattern()
    });
    match plain == counted || compiled(&plain).is_some() {
        true => plain,
        false => counted,
    }
}

/// `None` if the pattern is invalid.
pub(super) fn is_match(pattern: &str, text: &str) -> Option<bool> {
    match compiled(&respelled(pattern))?.validate(&string(text)) {
        Ok(()) => Some(true),
        Err(error) => (!super::gave_up(&error)).then_some(false),
    }
}

fn compiled(pattern: &str) -> Option<Validator<ParsedJson>> {
    super::options().build(&json!({"pattern": pattern})).ok()
}

impl<'a> PatternSpeller<'a> {
    fn pattern(mut self) -> String {
        // The positions in `out` of the last atom and of the open groups.
        let (mut atom, mut groups) = (0, Vec::new());
        while let Some(next) = self.take(1) {
            if next == "{" && self.repetition(atom) {
                continue;
            }
            atom = self.out.len();
            match next {
                "\\" => {
                    let escape = self.escape(false);
                    self.out += &escape;
                }
                "[" => self.class(),
                "{" | "}" | "]" => self.out.extend(["\\", next]),
                "(" if self.skip("?P=") => {
                    let (name, rest) = self.rest.split_once(')').unwrap_or((self.rest, ""));
                    self.out.extend([r"\k<", name, ">"]);
                    self.rest = rest;
                }
                "(" => {
                    groups.push(atom);
                    let is_named = self.skip("?P<");
                    self.out += if is_named { "(?<" } else { "(" };
                }
                ")" => {
                    atom = groups.pop().unwrap_or(atom);
                    self.out += next;
                }
                _ => self.out += next,
            }
        }
        self.out
    }

    /// Follows `{`. Returns false if the brace is a literal.
    fn repetition(&mut self, atom: usize) -> bool {
        let is_count = |it: char| it.is_ascii_digit() || matches!(it, ',' | ' ');
        let after = self.rest.trim_start_matches(is_count);
        let counts = &self.rest[..self.rest.len() - after.len()];
        let (least, most) = counts.split_once(',').unwrap_or((counts, ""));
        let largest = match (least.trim().parse::<u64>(), most.trim()) {
            (Ok(least), "") => Some(least),
            (Ok(_), most) => most.parse().ok(),
            _ => None,
        };
        let (Some(largest), Some(after)) = (largest, after.strip_prefix('}')) else {
            return false;
        };
        if self.counts && largest >= LARGE_COUNT {
            // This look-ahead always holds, and no automaton can have one.
            self.out.insert_str(atom, "(?:(?![])");
            self.out += ")";
        }
        self.out.extend(["{", &counts.replace(' ', ""), "}"]);
        self.rest = after;
        true
    }

    /// Follows `[`.
    fn class(&mut self) {
        let is_negated = self.skip("^");
        self.out += if is_negated { "[^" } else { "[" };
        if self.rest.strip_prefix(']').and_then(next_bracket) == Some(']') {
            self.skip("]");
            self.out += r"\]";
        }
        while !self.skip("]") {
            let Some(first) = self.member() else { return };
            self.out += &first;
            if !self.rest.starts_with("-]") && self.skip("-") {
                let last = self.member().unwrap_or_default();
                let has_set = is_set(&first) || is_set(&last);
                self.out += if has_set { r"\-" } else { "-" };
                self.out += if has_set && last == "-" { r"\-" } else { &last };
            }
        }
        self.out += "]";
    }

    fn member(&mut self) -> Option<Cow<'a, str>> {
        Some(match self.take(1)? {
            "\\" => self.escape(true),
            "[" => self.posix_class().map_or("[".into(), Cow::Owned),
            other => other.into(),
        })
    }

    /// Follows `[` inside a class.
    fn posix_class(&mut self) -> Option<String> {
        let after = self.rest.strip_prefix(':')?;
        let rest = after.trim_start_matches(|it: char| it.is_ascii_lowercase());
        let class = format!("[[:{}:]]", &after[..after.len() - rest.len()]);
        let (rest, class) = (rest.strip_prefix(":]")?, Regex::new(&class).ok()?);
        self.rest = rest;
        let members = ('\0'..='\x7f').filter(|it| class.is_match(it.encode_utf8(&mut [0])));
        Some(members.map(|it| format!(r"\x{:02x}", it as u8)).collect())
    }

    /// Follows a backslash.
    fn escape(&mut self, in_class: bool) -> Cow<'a, str> {
        let whole = self.rest;
        let Some(name) = self.take(1) else {
            return "\\".into();
        };
        let has_hex = |count| {
            let digits = self.rest.get(..count);
            digits.is_some_and(|it| it.bytes().all(|it| it.is_ascii_hexdigit()))
        };
        let (is_octal, braced) = (
            matches!(name.as_bytes(), [b'0'..=b'7']),
            self.rest
                .strip_prefix('{')
                .and_then(|it| it.split_once('}')),
        );
        let length = match (name, braced) {
            ("p" | "P" | "u", Some((inner, _))) => inner.chars().count() + 2,
            ("x", Some((inner, rest))) => {
                self.rest = rest;
                return format!(r"\u{{{inner}}}").into();
            }
            ("p" | "P", None) if self.rest.starts_with(['L', 'M', 'N', 'P', 'S', 'Z', 'C']) => {
                return format!(r"\{name}{{{}}}", self.take(1).unwrap_or_default()).into();
            }
            ("U", _) if has_hex(8) => {
                return format!(r"\u{{{}}}", self.take(8).unwrap_or_default()).into();
            }
            ("u", _) if has_hex(4) => 4,
            ("x", _) if has_hex(2) => 2,
            ("c", _) if self.rest.starts_with(|it: char| it.is_ascii_alphabetic()) => 1,
            ("c", _) => return r"\\c".into(),
            ("k", _) if !in_class && self.rest.starts_with('<') => 0,
            ("b", _) if !in_class => return BOUNDARY.into(),
            ("B", _) if !in_class => return NO_BOUNDARY.into(),
            ("A", _) if !in_class => return "(?-m:^)".into(),
            ("z" | "Z", _) if !in_class => return "(?-m:$)".into(),
            _ if name == "0" || (in_class && is_octal) => return self.octal(whole).into(),
            _ if !in_class && matches!(name.as_bytes(), [b'1'..=b'9']) => 0,
            // To the engine, these two are the ends of a word.
            ("<" | ">", _) => return name.into(),
            _ if "bdDfnrsStvwW".contains(name) => 0,
            _ if name.starts_with(|it: char| it.is_ascii_punctuation()) => 0,
            _ => return name.into(),
        };
        let argument = self.take(length).unwrap_or_default();
        ["\\", name, argument].concat().into()
    }

    /// Reads up to three digits, as long as they fit a byte.
    fn octal(&mut self, digits: &'a str) -> String {
        let read = |length| Some((u8::from_str_radix(digits.get(..length)?, 8).ok()?, length));
        let (byte, length) = (1..=3).rev().find_map(read).unwrap_or((0, 1));
        self.rest = &digits[length..];
        format!(r"\x{byte:02x}")
    }

    /// The next `count` characters.
    fn take(&mut self, count: usize) -> Option<&'a str> {
        let (start, last) = self.rest.char_indices().nth(count.checked_sub(1)?)?;
        let taken;
        (taken, self.rest) = self.rest.split_at(start + last.len_utf8());
        Some(taken)
    }

    fn skip(&mut self, prefix: &str) -> bool {
        let rest = self.rest.strip_prefix(prefix);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }
}

/// The first bracket that is not escaped.
fn next_bracket(text: &str) -> Option<char> {
    let mut letters = text.chars();
    loop {
        match letters.next()? {
            '\\' => _ = letters.next(),
            bracket @ ('[' | ']') => return Some(bracket),
            _ => {}
        }
    }
}

/// Whether a member of a class stands for several characters, and so cannot end a range.
fn is_set(member: &str) -> bool {
    let name = member.strip_prefix('\\').unwrap_or_default();
    name.starts_with(['d', 'D', 's', 'S', 'w', 'W', 'p', 'P']) || name.contains(r"\x")
}
