//! Translates the characters of a pattern: literals, escapes and classes.
//!
//! jq takes `\pL`, `\u00e9` and `\v` for plain letters. They keep their usual meaning, on which a stored mask may depend.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::LazyLock;

use fancy_regex::Regex;

use super::dialect::{PatternFault, eat, invalid, until};

/// Oniguruma's `\w` has six more characters of Latin-1 than Unicode's, and lacks the two joiners.
pub(super) const WORD: &str = r"[\w²³¹¼½¾--\p{Join_Control}]";
pub(super) const DISPUTED: [char; 8] = ['²', '³', '¹', '¼', '½', '¾', '\u{200c}', '\u{200d}'];
/// Inside brackets it lacks those six too.
const WORD_IN_CLASS: &str = r"[\w--\p{Join_Control}]";

/// The letters of `\pL` and the like.
const CATEGORIES: [char; 7] = ['C', 'L', 'M', 'N', 'P', 'S', 'Z'];

/// The characters that are several when case is ignored, as `ß` is `ss`.
static LONG_FOLDS: LazyLock<Vec<(char, String)>> = LazyLock::new(|| {
    let candidates = ('ß'..='ῼ').chain('ﬀ'..='ﬗ');
    let all = candidates.map(|it| (it, folded(&[it])));
    all.filter(|(_, fold)| fold.chars().count() > 1).collect()
});

/// The characters that have another case. Unicode has none after its second plane.
static CASED: LazyLock<String> = LazyLock::new(|| {
    let is_cased = |it: &char| !it.to_lowercase().eq([*it]) || !it.to_uppercase().eq([*it]);
    ('A'..='\u{1ffff}').filter(is_cased).collect()
});

/// With `folds`, `ss` also matches `ß`, and the reverse.
pub(super) fn literal(text: &str, folds: bool) -> String {
    let (all, mut translated) = (Vec::from_iter(text.chars()), String::new());
    let mut rest = &all[..];
    while let Some(&first) = rest.first() {
        let longest = (1..=rest.len().min(3))
            .rev()
            .filter(|_| folds)
            .find_map(|length| {
                let fold = folded(&rest[..length]);
                let singles = LONG_FOLDS.iter().filter(|(_, other)| *other == fold);
                let singles = String::from_iter(singles.map(|(single, _)| single));
                (!singles.is_empty()).then(|| (length, format!("(?:{fold}|[{singles}])")))
            });
        let (length, text) = longest.unwrap_or_else(|| (1, quoted(first)));
        translated.push_str(&text);
        rest = &rest[length..];
    }
    translated
}

/// Reads what follows an opening bracket. Classes do not nest, and have no operators.
pub(super) fn class(
    rest: &mut &str,
    ignores_case: bool,
    folds: bool,
) -> Result<String, PatternFault> {
    let is_negated = eat(rest, "^");
    let mut members = String::new();
    while members.is_empty() || !eat(rest, "]") {
        if let Some(set) = set_in_class(rest)? {
            members.push_str(&set);
            if ignores_case && set.starts_with("[^") {
                members.extend(lost_by_folding(&set)?.chars().map(quoted));
            }
            continue;
        }
        let range = range(rest)?;
        members.extend([quoted(*range.start()), "-".into(), quoted(*range.end())]);
    }
    let longer = match folds && !is_negated {
        true => long_folds(&members, rest.starts_with(['*', '+']))?,
        false => String::new(),
    };
    let negation = if is_negated { "^" } else { "" };
    Ok(format!("(?:[{negation}{members}]{longer})"))
}

/// The members that a negated set, such as `\P{Lu}`, lacks when case is ignored. The library adds the other cases before
/// it negates the set, and Oniguruma afterwards.
fn lost_by_folding(set: &str) -> Result<String, PatternFault> {
    let lacking = members_among(&format!("(?i:[^{set}])"), &CASED)?;
    members_among(set, &lacking)
}

/// The alternatives by which a class that has `ß` matches `ss`, and so on. A loop needs none whose letters are members.
fn long_folds(members: &str, is_looped: bool) -> Result<String, PatternFault> {
    let all = LONG_FOLDS.iter().map(|(it, fold)| format!("{it}{fold}"));
    let found = members_among(&format!("(?i:[{members}])"), &String::from_iter(all))?;
    let needed: BTreeSet<&str> = LONG_FOLDS
        .iter()
        .filter(|(single, _)| found.contains(*single))
        .map(|(_, fold)| fold.as_str())
        .filter(|fold| !(is_looped && fold.chars().all(|it| found.contains(it))))
        .collect();
    let of_length = |length: usize| {
        let folds = needed.iter().copied();
        let folds = Vec::from_iter(folds.filter(|it| it.chars().count() == length));
        // The library tries a sequence of one length in one step, but would backtrack through bare alternatives.
        (!folds.is_empty()).then(|| format!("|(?:{}).{{0}}", folds.join("|")))
    };
    Ok([2, 3].into_iter().filter_map(of_length).collect())
}

/// Those of the characters that a translated class matches.
fn members_among(class: &str, characters: &str) -> Result<String, PatternFault> {
    let regex = Regex::new(class).map_err(|error| invalid(error.to_string()))?;
    let found = regex.find_iter(characters).flatten();
    Ok(found.map(|it| it.as_str()).collect())
}

/// Reads the rest of `\d`, `\W` or `\p{Greek}`.
pub(super) fn escaped_set(rest: &mut &str, in_class: bool) -> Result<Option<String>, PatternFault> {
    let letters = ["d", "D", "s", "S", "w", "W", "p{", "P{", "p", "P"];
    let has_category = rest.get(1..).is_some_and(|it| it.starts_with(CATEGORIES));
    let mut letters = letters
        .into_iter()
        .filter(|it| has_category || !matches!(*it, "p" | "P"));
    let Some(letter) = letters.find(|it| eat(rest, it)) else {
        return Ok(None);
    };
    let mut is_negated = letter.starts_with(char::is_uppercase);
    let name = match letter {
        "d" | "D" => "digit".to_owned(),
        "s" | "S" => "space".to_owned(),
        "w" | "W" => "word".to_owned(),
        "p" | "P" => next(rest)?.into(),
        _ => {
            is_negated ^= eat(rest, "^");
            until(rest, "}")?
                .replace([' ', '_', '-'], "")
                .to_lowercase()
        }
    };
    let set = match name.as_str() {
        "word" if !in_class => WORD.to_owned(),
        "punct" => r"\p{P}".to_owned(),
        "posixpunct" => posix("punct").unwrap_or_default().to_owned(),
        name => posix(name).map_or_else(|| property(name), |it| Ok(it.to_owned()))?,
    };
    Ok(Some(negated_if(is_negated, &set)))
}

/// Reads the character that follows a backslash. A letter without a meaning stands for itself.
pub(super) fn escaped(rest: &mut &str) -> Result<char, PatternFault> {
    for (opening, radix) in [("x{", 16), ("u{", 16), ("o{", 8)] {
        if rest
            .strip_prefix(opening)
            .is_some_and(|it| it.starts_with(|digit: char| digit.is_digit(radix)))
        {
            let code = until(rest, "}")?;
            let number = u32::from_str_radix(&code[opening.len()..], radix).ok();
            let character = number.and_then(char::from_u32);
            return character.ok_or_else(|| PatternFault::Unsupported(format!(r"\{code}}}")));
        }
    }
    if let Some((code, after)) = rest.strip_prefix('u').and_then(|it| it.split_at_checked(4))
        && let Some(character) = u32::from_str_radix(code, 16).ok().and_then(char::from_u32)
    {
        *rest = after;
        return Ok(character);
    }
    if let Some(first) = byte(rest) {
        return Ok(continued(first, rest).unwrap_or(first.into()));
    }
    Ok(match next(rest)? {
        'a' => '\x07',
        'e' => '\x1b',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        'c' => match next(rest)? {
            '?' => '\x7f',
            '\\' => char::from(escaped(rest)? as u8 & 0x9f),
            other => char::from(other as u8 & 0x9f),
        },
        other => other,
    })
}

/// Reads the rest of `\xC3` or `\303`.
fn byte(rest: &mut &str) -> Option<u8> {
    let (digits, radix, most) = match rest.as_bytes() {
        [b'x', _, ..] => (&rest[1..], 16, 2),
        [b'0'..=b'7', ..] => (*rest, 8, 3),
        _ => return None,
    };
    let count = digits
        .chars()
        .take(most)
        .take_while(|it| it.is_digit(radix))
        .count();
    *rest = &digits[count..];
    Some(u8::from_str_radix(&digits[..count], radix).unwrap_or(0))
}

/// Reads the other bytes of a character whose UTF-8 is spelled out, as in `\xC3\xA9`.
fn continued(first: u8, rest: &mut &str) -> Option<char> {
    let (mut bytes, mut after) = (vec![first], *rest);
    for _ in 1..first.leading_ones() {
        after = after.strip_prefix('\\')?;
        bytes.push(byte(&mut after)?);
    }
    let character = str::from_utf8(&bytes).ok()?.chars().next();
    *rest = after;
    character
}

fn next(rest: &mut &str) -> Result<char, PatternFault> {
    let mut all = rest.chars();
    let first = all
        .next()
        .ok_or_else(|| invalid("it ends within a class or an escape"))?;
    *rest = all.as_str();
    Ok(first)
}

fn range(rest: &mut &str) -> Result<RangeInclusive<char>, PatternFault> {
    let member = |rest: &mut &str| match next(rest)? {
        '\\' if eat(rest, "b") => Ok('\x08'),
        '\\' => escaped(rest),
        other => Ok(other),
    };
    let first = member(rest)?;
    if rest.starts_with("-]") || !eat(rest, "-") {
        return Ok(first..=first);
    }
    match set_in_class(rest)? {
        None => Some(first..=member(rest)?).filter(|it| !it.is_empty()),
        Some(_) => None,
    }
    .ok_or_else(|| {
        invalid(format!(
            "the range from `{first}` must end with a later character"
        ))
    })
}

fn set_in_class(rest: &mut &str) -> Result<Option<String>, PatternFault> {
    if let Some(mut after) = rest.strip_prefix('\\') {
        return Ok(escaped_set(&mut after, true)?.inspect(|_| *rest = after));
    }
    let bracketed = rest.strip_prefix("[:").and_then(|it| it.split_once(":]"));
    let Some((mut name, after)) = bracketed else {
        return Ok(None);
    };
    let is_negated = eat(&mut name, "^");
    if name.is_empty() || !name.chars().all(char::is_alphabetic) {
        return Ok(None);
    }
    *rest = after;
    let set = posix(name).ok_or_else(|| invalid(format!("there is no class [:{name}:]")))?;
    Ok(Some(negated_if(is_negated, set)))
}

fn posix(name: &str) -> Option<&'static str> {
    Some(match name {
        "alnum" => r"[\p{Alphabetic}\d]",
        "alpha" => r"\p{Alphabetic}",
        "ascii" => r"\p{ASCII}",
        "blank" => r"[\p{Zs}\t]",
        "cntrl" => r"\p{Cc}",
        "digit" => r"\d",
        "graph" => r"[^\s\p{Cc}\p{Cn}]",
        "lower" => r"\p{Lowercase}",
        "print" => r"[^\p{Zl}\p{Zp}\p{Cc}\p{Cn}]",
        "punct" => r"[\p{P}\p{S}]",
        "space" => r"\s",
        "upper" => r"\p{Uppercase}",
        "word" => WORD_IN_CLASS,
        "xdigit" => "[0-9A-Fa-f]",
        _ => return None,
    })
}

/// The library knows Unicode's categories, scripts and properties, but not its blocks.
fn property(name: &str) -> Result<String, PatternFault> {
    let set = format!(r"\p{{{name}}}");
    match Regex::new(&format!("{set}{{0}}")) {
        Ok(_) => Ok(set),
        Err(_) => Err(PatternFault::Unsupported(set)),
    }
}

fn negated_if(is_negated: bool, set: &str) -> String {
    match is_negated {
        true => format!("[^{set}]"),
        false => set.to_owned(),
    }
}

fn quoted(character: char) -> String {
    match character.is_alphanumeric() {
        true => character.into(),
        false => format!(r"\x{{{:x}}}", u32::from(character)),
    }
}

fn folded(characters: &[char]) -> String {
    // The capital of `ı` is `I`, but it is no `i` when case is ignored.
    if characters.contains(&'ı') {
        return String::from_iter(characters);
    }
    let lower = characters.iter().flat_map(|it| it.to_lowercase());
    lower
        .flat_map(char::to_uppercase)
        .flat_map(char::to_lowercase)
        .collect()
}
