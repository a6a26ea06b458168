//! Finds literal prefixes of a subscription's regular expression.
//!
//! The result is conservative: every name that the whole pattern matches starts with one of the prefixes. Syntax that
//! this module does not follow yields the empty prefix, which stands for every name.

const PATTERN_BYTES_MAX: usize = 4096;

/// How many enclosing groups are looked into. librdkafka sends `(^a.*)|(^b.*)`.
const GROUPS_MAX: usize = 4;

/// One prefix per alternative; none for the empty pattern, which matches no topic.
pub(super) fn literal_prefixes(pattern: &str) -> Vec<String> {
    if pattern.is_empty() {
        return Vec::new();
    }
    // A flag also applies to later alternatives, and may make literals ignore case or start comments.
    let has_flags = pattern.matches("(?").count() != pattern.matches("(?:").count();
    let prefixes = match has_flags || pattern.len() > PATTERN_BYTES_MAX {
        true => None,
        false => prefixes_within(pattern, GROUPS_MAX),
    };
    prefixes.unwrap_or_else(|| vec![String::new()])
}

fn prefixes_within(pattern: &str, groups_left: usize) -> Option<Vec<String>> {
    let mut prefixes = Vec::new();
    for alternative in alternatives(pattern)? {
        let unanchored = alternative.strip_prefix('^').unwrap_or(alternative);
        let unanchored = unanchored.strip_suffix('$').unwrap_or(unanchored);
        let opened = (unanchored.strip_prefix("(?:")).or_else(|| unanchored.strip_prefix('('));
        // In `(a)(b)` the text between the outer parentheses is unbalanced, so it is not taken for one group.
        let inner = opened.and_then(|opened| opened.strip_suffix(')'));
        let nested = inner.and_then(|inner| prefixes_within(inner, groups_left.checked_sub(1)?));
        prefixes.extend(nested.unwrap_or_else(|| vec![leading_literal(unanchored)]));
    }
    Some(prefixes)
}

/// Splits at each `|` outside groups and classes. `None` if parentheses are unbalanced or a class is not simple.
fn alternatives(pattern: &str) -> Option<Vec<&str>> {
    let mut found = Vec::new();
    let mut start = 0;
    let mut depth = 0_usize;
    let mut is_in_class = false;
    let mut characters = pattern.char_indices();
    while let Some((at, character)) = characters.next() {
        let rest = pattern.get(at..)?;
        match character {
            '\\' => {
                characters.next()?;
            }
            // Classes may nest, and a leading `]` is a literal.
            '[' if is_in_class || rest.starts_with("[]") || rest.starts_with("[^]") => return None,
            '[' => is_in_class = true,
            ']' => is_in_class = false,
            _ if is_in_class => {}
            '(' => depth += 1,
            ')' => depth = depth.checked_sub(1)?,
            '|' if depth == 0 => {
                found.push(pattern.get(start..at)?);
                start = at + 1;
            }
            _ => {}
        }
    }
    found.push(pattern.get(start..)?);
    (depth == 0 && !is_in_class).then_some(found)
}

fn leading_literal(alternative: &str) -> String {
    let mut literal = String::new();
    let mut characters = alternative.chars();
    while let Some(character) = characters.next() {
        match character {
            'a'..='z' | 'A'..='Z' | '0'..='9' | '-' | '_' => literal.push(character),
            '\\' => match characters.next() {
                Some(escaped @ ('.' | '-')) => literal.push(escaped),
                _ => break,
            },
            // A quantifier may make the character before it optional.
            '*' | '?' | '+' | '{' => {
                literal.pop();
                break;
            }
            _ => break,
        }
    }
    literal
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::seq::IndexedRandom;
    use rand::{Rng, SeedableRng};
    use regex::Regex;

    use super::*;

    #[test]
    fn a_prefix_ends_before_anything_that_is_optional() {
        let cases: &[(&str, &[&str])] = &[
            ("orders-.*", &["orders-"]),
            (r"^orders\.(eu|us)$", &["orders."]),
            ("orders?", &["order"]),
            ("orders{0,1}", &["order"]),
            ("orders-[0-9|(]+", &["orders-"]),
            ("orders-.*|logs", &["orders-", "logs"]),
            ("(^orders-.*)|(^logs.*)", &["orders-", "logs"]),
            ("^(?:a|b)$", &["a", "b"]),
            ("orders|", &["orders", ""]),
            ("(orders)?", &[""]),
            ("(a)?(b)", &[""]),
            ("a)?(b", &[""]),
            ("(?i)orders", &[""]),
            ("a(?i)|b", &[""]),
            ("a[](]|b[])]", &[""]),
            ("", &[]),
        ];
        for (pattern, prefixes) in cases {
            assert_eq!(literal_prefixes(pattern), *prefixes, "{pattern}");
        }
    }

    #[test]
    fn every_name_that_a_random_pattern_matches_starts_with_one_of_its_prefixes() {
        let pieces: Vec<_> = r"a a a b b . \. \ | ( ) ( ) (?: (?i) [ ] [a|] ^ $ * ? + {0}"
            .split(' ')
            .collect();
        let names = ["a", "b", "A", ".", "aa", "ab", "ba", "bb", "a.", "aab"];
        let mut random = StdRng::seed_from_u64(test_features::seed());
        for _ in 0..3000 {
            let length = random.random_range(1..8);
            let pieces = (0..length).map(|_| *pieces.choose(&mut random).unwrap());
            let pattern: String = pieces.collect();
            let Ok(compiled) = Regex::new(&format!("^(?:{pattern})$")) else {
                continue;
            };
            let prefixes = literal_prefixes(&pattern);
            for name in names.iter().filter(|name| compiled.is_match(name)) {
                let is_covered = prefixes.iter().any(|one| name.starts_with(one.as_str()));
                assert!(is_covered, "{pattern} matches {name}, not {prefixes:?}");
            }
        }
    }
}
