//! Translates a pattern from jq's dialect, which is Oniguruma's `Perl_NG`, into that of `fancy-regex`.
//!
//! The translation has no names and no modes but `(?i:…)`, and spells out each class and anchor. It has a look-around only where
//! the pattern or the text needs one, so that other searches take linear time.

use std::collections::BTreeMap;

use super::characters::{self, WORD};
use super::emptiness::PatternEmptiness::{self, Conditional, LastChoice, Never};

const DEPTH_MAX: usize = 250;
const REPEATS_MAX: usize = 100_000;
/// A class without members.
pub(super) const NOTHING: &str = r"[^\s\S]";

/// What flags and `(?imsx)` switch.
#[derive(Clone, Copy, Default)]
pub(super) struct PatternModes {
    pub(super) ignores_case: bool,
    pub(super) ignores_layout: bool,
    pub(super) dot_takes_newline: bool,
    pub(super) anchors_lines: bool,
    pub(super) finds_longest: bool,
}

/// The corner cases that a translation must get right. Each takes backtracking, and few searches meet one.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) struct CornerCases {
    /// `$` also matches before a newline that ends the text, and no line begins after it.
    pub(super) final_newline: bool,
    /// The text has other newlines before the final one.
    pub(super) several_lines: bool,
    /// The text has a character that only one of the dialects takes for part of a word.
    pub(super) disputed_words: bool,
    /// A loop ends with a round that matches nothing, and keeps that round's groups.
    pub(super) empty_rounds: bool,
    /// The counts of repetitions are too large for an automaton, which has states for each round.
    pub(super) many_rounds: bool,
}

#[derive(Debug)]
pub(super) enum PatternFault {
    /// jq rejects the pattern too.
    Invalid(String),
    /// The part of the pattern that only jq can match.
    Unsupported(String),
}

#[derive(Default)]
pub(super) struct PatternTranslation {
    pub(super) text: String,
    /// Of each group, in order.
    pub(super) names: Vec<Option<String>>,
    /// The corner cases that this pattern can meet.
    pub(super) meets: CornerCases,
}

pub(super) fn translate(
    pattern: &str,
    modes: PatternModes,
    cases: CornerCases,
) -> Result<PatternTranslation, PatternFault> {
    let mut reader = PatternReader {
        rest: pattern,
        modes,
        cases,
        depth: 0,
        closed: BTreeMap::new(),
        looks_behind: false,
        found: PatternTranslation::default(),
    };
    reader.found.text = reader.alternatives()?.text;
    match reader.rest {
        "" => Ok(reader.found),
        _ => Err(invalid("a `)` closes no group")),
    }
}

pub(super) fn invalid(reason: impl Into<String>) -> PatternFault {
    PatternFault::Invalid(reason.into())
}

/// Removes `start` from `rest`, if it is there.
pub(super) fn eat(rest: &mut &str, start: &str) -> bool {
    rest.strip_prefix(start).map(|it| *rest = it).is_some()
}

/// Removes the text up to `end`, and `end`.
pub(super) fn until<'a>(rest: &mut &'a str, end: &str) -> Result<&'a str, PatternFault> {
    let (before, after) = rest
        .split_once(end)
        .ok_or_else(|| invalid(format!("a `{end}` is missing")))?;
    *rest = after;
    Ok(before)
}

/// A translated part of a pattern.
struct PatternPart {
    text: String,
    emptiness: PatternEmptiness,
}

enum PatternAtom {
    /// Neighbouring characters are translated together, since `ss` may match `ß`.
    Characters(String),
    Part(PatternPart),
    Modes(PatternModes),
}

struct PatternRepeat {
    least: usize,
    most: Option<usize>,
    /// `?` if it is lazy, and `+` if it is possessive.
    manner: &'static str,
}

struct PatternReader<'a> {
    rest: &'a str,
    modes: PatternModes,
    cases: CornerCases,
    /// How many groups are open.
    depth: usize,
    /// The capturing groups that have ended, by their numbers.
    closed: BTreeMap<usize, PatternEmptiness>,
    looks_behind: bool,
    found: PatternTranslation,
}

impl PatternPart {
    fn new(text: impl Into<String>, emptiness: PatternEmptiness) -> Self {
        Self {
            text: text.into(),
            emptiness,
        }
    }

    fn append(&mut self, next: &Self) {
        self.text.push_str(&next.text);
        self.emptiness = self.emptiness.followed_by(next.emptiness);
    }
}

impl<'a> PatternReader<'a> {
    fn eat(&mut self, start: &str) -> bool {
        eat(&mut self.rest, start)
    }

    fn alternatives(&mut self) -> Result<PatternPart, PatternFault> {
        let mut all = self.sequence()?;
        while self.eat("|") {
            let next = self.sequence()?;
            all.text.extend(["|", &next.text]);
            all.emptiness = all.emptiness.or(next.emptiness);
        }
        Ok(all)
    }

    fn sequence(&mut self) -> Result<PatternPart, PatternFault> {
        let (mut all, mut literal) = (PatternPart::new("", LastChoice), String::new());
        while let Some(atom) = self.atom()? {
            let (mut part, mut repeat) = match atom {
                PatternAtom::Modes(modes) => {
                    all.append(&self.literal(&std::mem::take(&mut literal)));
                    self.modes = modes;
                    continue;
                }
                PatternAtom::Characters(more) => {
                    literal.push_str(&more);
                    let Some(repeat) = self.repeat()? else {
                        continue;
                    };
                    (
                        self.literal(&String::from_iter(literal.pop())),
                        Some(repeat),
                    )
                }
                PatternAtom::Part(part) => (part, self.repeat()?),
            };
            while let Some(next) = repeat {
                part = self.repeated(part, &next)?;
                repeat = self.repeat()?;
                if repeat.is_some() {
                    part.text = format!("(?:{})", part.text);
                }
            }
            all.append(&self.literal(&std::mem::take(&mut literal)));
            all.append(&part);
        }
        all.append(&self.literal(&literal));
        Ok(all)
    }

    fn literal(&self, text: &str) -> PatternPart {
        if text.is_empty() {
            return PatternPart::new("", LastChoice);
        }
        let translated = characters::literal(text, self.folds_into_several());
        PatternPart::new(self.cased(translated), Never)
    }

    fn cased(&self, text: String) -> String {
        match self.modes.ignores_case {
            true => format!("(?i:{text})"),
            false => text,
        }
    }

    /// A look-behind has one length, so `ß` is not `ss` in it.
    fn folds_into_several(&self) -> bool {
        self.modes.ignores_case && !self.looks_behind
    }

    fn skip_comments(&mut self) -> Result<(), PatternFault> {
        loop {
            if self.modes.ignores_layout {
                self.rest = self.rest.trim_ascii_start();
            }
            if self.modes.ignores_layout && self.eat("#") {
                self.rest = self.rest.split_once('\n').unwrap_or_default().1;
            } else if self.eat("(?#") {
                let backslashes = |it: &str| it.len() - it.trim_end_matches('\\').len();
                while backslashes(until(&mut self.rest, ")")?) % 2 == 1 {}
            } else {
                return Ok(());
            }
        }
    }

    fn repeat(&mut self) -> Result<Option<PatternRepeat>, PatternFault> {
        self.skip_comments()?;
        let signs = [("*", 0, None), ("+", 1, None), ("?", 0, Some(1))];
        let (least, most) = match signs.into_iter().find(|(sign, ..)| self.eat(sign)) {
            Some((_, least, most)) => (least, most),
            None => {
                let Some(bounds) = self.bounds() else {
                    return Ok(None);
                };
                bounds
            }
        };
        if !(least..=REPEATS_MAX).contains(&most.unwrap_or(least)) {
            return Err(invalid(format!(
                "the counts of a repetition must ascend, up to {REPEATS_MAX}"
            )));
        }
        let manner = ["?", "+"].into_iter().find(|it| self.eat(it));
        if self.modes.finds_longest && manner == Some("?") {
            return Err(PatternFault::Unsupported(
                "a lazy repetition and the flag l".into(),
            ));
        }
        Ok(Some(PatternRepeat {
            least,
            most,
            manner: manner.unwrap_or_default(),
        }))
    }

    /// Reads `{2}`, `{2,}` or `{2,5}`. Any other brace stands for itself.
    fn bounds(&mut self) -> Option<(usize, Option<usize>)> {
        let (counts, rest) = self.rest.strip_prefix('{')?.split_once('}')?;
        let count = |digits: &str| {
            let is_number = !digits.is_empty() && digits.bytes().all(|it| it.is_ascii_digit());
            is_number.then(|| digits.parse().unwrap_or(usize::MAX))
        };
        let (least, most) = counts.split_once(',').unwrap_or((counts, counts));
        let bounds = match most {
            "" => (count(least)?, None),
            _ => (count(least)?, Some(count(most)?)),
        };
        self.rest = rest;
        Some(bounds)
    }

    fn repeated(
        &mut self,
        mut part: PatternPart,
        repeat: &PatternRepeat,
    ) -> Result<PatternPart, PatternFault> {
        let (least, most, manner) = (repeat.least, repeat.most, repeat.manner);
        let may_be_empty = part.emptiness != Never;
        let uncountable = "a count on a group whose empty match is not always its last choice";
        part.emptiness = (part.emptiness.repeated(least, most, manner))
            .ok_or_else(|| PatternFault::Unsupported(uncountable.into()))?;
        let has_empty_rounds = may_be_empty && most.is_none();
        self.found.meets.empty_rounds |= has_empty_rounds;
        if self.cases.many_rounds || (has_empty_rounds && self.cases.empty_rounds) {
            // This makes the library backtrack through the loop, as Oniguruma does.
            part.text = format!("(?:{}|(*FAIL))", part.text);
        } else if may_be_empty {
            // The library repeats no bare assertion.
            part.text = format!("(?:{}|{NOTHING})", part.text);
        }
        let upper = most.map(|it| it.to_string()).unwrap_or_default();
        part.text = format!("{}{{{least},{upper}}}{manner}", part.text);
        if self.cases.several_lines {
            // The library's optimizer would merge nested and neighbouring repetitions, which changes what they match.
            part.text = format!("(?:{}|{NOTHING})", part.text);
        }
        Ok(part)
    }

    /// `None` at the end of a sequence.
    fn atom(&mut self) -> Result<Option<PatternAtom>, PatternFault> {
        if self.repeat()?.is_some() {
            return Err(invalid("a repetition has nothing to repeat"));
        }
        let mut rest = self.rest.chars();
        let Some(first) = rest.next().filter(|it| !"|)".contains(*it)) else {
            return Ok(None);
        };
        self.rest = rest.as_str();
        let part = match first {
            '(' => return self.group().map(Some),
            '\\' => return self.escape().map(Some),
            '[' => {
                let folds = self.folds_into_several();
                let class = characters::class(&mut self.rest, self.modes.ignores_case, folds)?;
                PatternPart::new(self.cased(class), Never)
            }
            '.' if self.modes.dot_takes_newline => PatternPart::new("(?s:.)", Never),
            '.' => PatternPart::new(".", Never),
            '^' if self.modes.anchors_lines => self.anchor(["(?m:^)", r"\A", r"(?:(?m:^)(?!\z))"]),
            '^' => PatternPart::new(r"\A", Conditional),
            '$' if self.modes.anchors_lines => PatternPart::new("(?m:$)", Conditional),
            '$' => self.end(),
            other => return Ok(Some(PatternAtom::Characters(other.into()))),
        };
        Ok(Some(PatternAtom::Part(part)))
    }

    /// It also holds after any text that can follow it, so it is no condition for a further round.
    fn end(&mut self) -> PatternPart {
        let end = self.anchor([r"\z", "(?m:$)", r"(?=\n?\z)"]);
        PatternPart::new(end.text, LastChoice)
    }

    /// Chooses by how the text ends.
    fn anchor(&mut self, [unended, line, lines]: [&str; 3]) -> PatternPart {
        self.found.meets.final_newline = true;
        let text = match (self.cases.final_newline, self.cases.several_lines) {
            (false, _) => unended,
            (true, false) => line,
            (true, true) => lines,
        };
        PatternPart::new(text, Conditional)
    }

    fn boundary(&mut self, is_wanted: bool) -> PatternPart {
        self.found.meets.disputed_words = true;
        let (plain, after_word, after_other) = match is_wanted {
            true => (r"\b", '!', '='),
            false => (r"\B", '=', '!'),
        };
        let exact =
            format!("(?:(?<={WORD})(?{after_word}{WORD})|(?<!{WORD})(?{after_other}{WORD}))");
        match self.cases.disputed_words {
            true => PatternPart::new(exact, Conditional),
            false => PatternPart::new(plain, Conditional),
        }
    }

    /// Reads what follows a backslash.
    fn escape(&mut self) -> Result<PatternAtom, PatternFault> {
        if let Some(set) = characters::escaped_set(&mut self.rest, false)? {
            return Ok(PatternAtom::Part(PatternPart::new(set, Never)));
        }
        if let Some(reference) = self.reference()? {
            return Ok(PatternAtom::Part(reference));
        }
        let (letter, rest) = self.rest.split_at_checked(1).unwrap_or_default();
        let escaped = std::mem::replace(&mut self.rest, rest);
        Ok(PatternAtom::Part(match letter {
            "K" if self.modes.finds_longest => {
                return Err(PatternFault::Unsupported(r"\K and the flag l".into()));
            }
            "z" => PatternPart::new(r"\z", LastChoice),
            "A" | "G" | "K" => PatternPart::new(format!(r"\{letter}"), Conditional),
            "Z" => self.end(),
            "b" | "B" => self.boundary(letter == "b"),
            "N" => PatternPart::new(".", Never),
            "O" => PatternPart::new("(?s:.)", Never),
            "R" => PatternPart::new(r"(?>\r\n|[\n-\r\x{85}\x{2028}\x{2029}])", Never),
            "X" | "y" | "Y" => return Err(PatternFault::Unsupported(format!(r"\{letter}"))),
            "Q" => {
                let (quoted, after) = rest.split_once(r"\E").unwrap_or((rest, ""));
                self.rest = after;
                return Ok(PatternAtom::Characters(quoted.into()));
            }
            _ => {
                self.rest = escaped;
                let character = characters::escaped(&mut self.rest)?;
                return Ok(PatternAtom::Characters(character.into()));
            }
        }))
    }

    /// Reads the rest of `\1`, `\k<name>` or `\g<name>`.
    fn reference(&mut self) -> Result<Option<PatternPart>, PatternFault> {
        let after = self.rest.trim_start_matches(|it: char| it.is_ascii_digit());
        let digits = &self.rest[..self.rest.len() - after.len()];
        // Other digits are a character in octal.
        let is_group = |number: usize| number <= self.found.names.len().max(9);
        if !digits.starts_with('0') && digits.parse().is_ok_and(is_group) {
            self.rest = after;
            let text = self.cased(format!(r"\k<{digits}>"));
            return Ok(Some(PatternPart::new(text, LastChoice)));
        }
        if let Some(name) = self.bracketed_name("k")? {
            let groups = self.groups_called(name)?;
            let each = groups.iter().rev().map(|it| format!(r"\k<{it}>"));
            let any = format!("(?:{})", Vec::from_iter(each).join("|"));
            return Ok(Some(PatternPart::new(self.cased(any), LastChoice)));
        }
        let name = self.bracketed_name("g")?;
        name.map(|it| self.call(it)).transpose()
    }

    /// The library would end a recursion after 20 levels as if nothing matched, so only a closed group may be called.
    fn call(&self, name: &str) -> Result<PatternPart, PatternFault> {
        match self.groups_called(name).as_deref() {
            Ok(&[group]) if self.closed.contains_key(&group) => {
                let emptiness = self.closed[&group].max(LastChoice);
                Ok(PatternPart::new(format!(r"\g<{group}>"), emptiness))
            }
            _ => Err(PatternFault::Unsupported(format!(
                "a call of the group {name} before its end"
            ))),
        }
    }

    /// A name may be a number, a number that counts backwards, or belong to several groups.
    fn groups_called(&self, name: &str) -> Result<Vec<usize>, PatternFault> {
        let names = &self.found.names;
        let groups = match name.parse::<isize>() {
            Ok(number @ 0..) if !name.starts_with('+') => vec![number.unsigned_abs()],
            Ok(back @ ..0) => Vec::from_iter((names.len() + 1).checked_add_signed(back)),
            _ => (1..=names.len())
                .filter(|it| names[it - 1].as_deref() == Some(name))
                .collect(),
        };
        match groups[..] {
            [] if name.contains(['+', '-']) => {
                Err(PatternFault::Unsupported(format!("the reference {name}")))
            }
            [] | [0] => Err(invalid(format!("there is no group {name}"))),
            _ => Ok(groups),
        }
    }

    /// Reads what follows an opening parenthesis.
    fn group(&mut self) -> Result<PatternAtom, PatternFault> {
        let (modes, looked_behind) = (self.modes, self.looks_behind);
        let assertion = ["?=", "?!", "?<=", "?<!"]
            .into_iter()
            .find(|it| self.eat(it));
        let mut number = None;
        let opening = if let Some(kind) = assertion {
            self.looks_behind |= kind.contains('<');
            kind.to_owned()
        } else if let Some(whole) = self.bodiless_group()? {
            return Ok(PatternAtom::Part(whole));
        } else if self.eat("?>") {
            "?>".to_owned()
        } else if self.eat("?(") {
            self.condition()?
        } else if self.capturing()? {
            number = Some(self.found.names.len());
            String::new()
        } else {
            let inner = self.switched_modes()?;
            if self.eat(")") {
                return Ok(PatternAtom::Modes(inner));
            }
            (self.modes, self.rest) = (inner, &self.rest[1..]);
            "?:".to_owned()
        };
        if self.depth == DEPTH_MAX {
            return Err(PatternFault::Unsupported(format!(
                "groups that are {DEPTH_MAX} levels deep"
            )));
        }
        self.depth += 1;
        let mut part = self.alternatives()?;
        self.depth -= 1;
        until(&mut self.rest, ")")?;
        (self.modes, self.looks_behind) = (modes, looked_behind);
        part.text = format!("({opening}{})", part.text);
        part.emptiness = match opening.as_str() {
            "?>" => part.emptiness.atomic(),
            _ if assertion.is_some() => Conditional,
            _ if opening.ends_with(')') => part.emptiness.max(Conditional),
            _ => part.emptiness,
        };
        self.closed.extend(number.map(|it| (it, part.emptiness)));
        Ok(PatternAtom::Part(part))
    }

    /// Reads the rest of `(*FAIL)`, `(?1)` or `(?&name)`.
    fn bodiless_group(&mut self) -> Result<Option<PatternPart>, PatternFault> {
        if self.eat("*FAIL)") {
            return Ok(Some(PatternPart::new(NOTHING, LastChoice)));
        }
        let foreign = ["*", "?{", "?~", "?R"].into_iter().find(|it| self.eat(it));
        if let Some(opening) = foreign {
            return Err(PatternFault::Unsupported(format!("({opening}…)")));
        }
        let is_numbered = matches!(
            self.rest.as_bytes(),
            [b'?', b'0'..=b'9', ..] | [b'?', b'+' | b'-', b'0'..=b'9', ..]
        );
        if self.eat("?&") || (is_numbered && self.eat("?")) {
            let name = until(&mut self.rest, ")")?;
            return self.call(name).map(Some);
        }
        Ok(None)
    }

    fn condition(&mut self) -> Result<String, PatternFault> {
        let condition = until(&mut self.rest, ")")?;
        let name = condition.trim_matches(['<', '>', '\'']);
        match self.groups_called(name).as_deref() {
            Ok([group]) if name != condition || name.parse::<isize>().is_ok() => {
                Ok(format!("?({group})"))
            }
            _ => Err(PatternFault::Unsupported(format!("(?({condition})…)"))),
        }
    }

    /// Notes the group's name, if it captures. jq lacks the form `(?P<name>…)`, which stored programs may have.
    fn capturing(&mut self) -> Result<bool, PatternFault> {
        let start = if self.rest.starts_with("?P") {
            "?P"
        } else {
            "?"
        };
        let name = self.bracketed_name(start)?;
        let may_begin = |it: char| it.is_alphabetic() || it == '_';
        match name {
            None if self.eat("?") => return Ok(false),
            Some(name) if !name.starts_with(may_begin) => {
                return Err(invalid(format!(
                    "the name `{name}` must begin with a letter"
                )));
            }
            _ => self.found.names.push(name.map(str::to_owned)),
        }
        Ok(true)
    }

    /// Reads `i-x`, up to its colon or parenthesis.
    fn switched_modes(&mut self) -> Result<PatternModes, PatternFault> {
        let (mut modes, mut is_on) = (self.modes, true);
        for (index, letter) in self.rest.char_indices() {
            match letter {
                '-' => is_on = false,
                'i' => modes.ignores_case = is_on,
                'x' => modes.ignores_layout = is_on,
                's' => modes.dot_takes_newline = is_on,
                'm' => modes.anchors_lines = is_on,
                ':' | ')' if index > 0 || letter == ':' => {
                    self.rest = &self.rest[index..];
                    return Ok(modes);
                }
                _ => break,
            }
        }
        Err(invalid("the options of a group are i, m, s and x"))
    }

    /// Reads `start` with `<name>` or `'name'` after it.
    fn bracketed_name(&mut self, start: &str) -> Result<Option<&'a str>, PatternFault> {
        let end = if self.eat(&format!("{start}<")) {
            ">"
        } else if self.eat(&format!("{start}'")) {
            "'"
        } else {
            return Ok(None);
        };
        until(&mut self.rest, end).map(Some)
    }
}
