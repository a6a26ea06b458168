//! Restates the usual ways to spare some names with the one look-around that replicas compile, a leading `^(?!…)`.
//!
//! | PCRE | restated |
//! |---|---|
//! | `^((?!X).)*$` | `^(?!.*X)` |
//! | `^text(?!X)rest` | `^(?!textX)textrest` |
//! | `P(?<!X)$` | `^(?!.*X$).*P$` |

use super::pattern::{NameExpression, PolicyPattern};

/// An equivalent of a pattern that does not compile as it is.
pub(super) fn restated(pattern: &str) -> Option<String> {
    // A flag such as `(?i)` would not reach the part that is moved.
    let mut groups = pattern.split("(?").skip(1);
    if PolicyPattern::new(pattern).is_ok()
        || !groups.all(|group| group.starts_with([':', '!', '<']))
    {
        return None;
    }
    let forms = [nowhere, after_prefix, not_at_the_end].into_iter();
    forms
        .filter_map(|form| form(pattern))
        .find(|restated| PolicyPattern::new(restated).is_ok())
}

fn nowhere(pattern: &str) -> Option<String> {
    let rest = (pattern.strip_prefix("^((?!")).or_else(|| pattern.strip_prefix("^(?:(?!"))?;
    let (spared, rest) = split_group(rest)?;
    matches!(rest, ".)*$" | ".)+$").then(|| format!("^(?!.*(?:{spared}))"))
}

fn after_prefix(pattern: &str) -> Option<String> {
    let (prefix, rest) = pattern.strip_prefix('^')?.split_once("(?!")?;
    let (spared, rest) = split_group(rest)?;
    // Otherwise the prefix could match in several ways, of which the look-ahead need allow only one.
    let is_fixed =
        !prefix.contains(['*', '+', '?', '{', '|']) && NameExpression::new(prefix).is_ok();
    (is_fixed && !rest.starts_with(['*', '+', '?', '{']))
        .then(|| format!("^(?!{prefix}(?:{spared})){prefix}{rest}"))
}

fn not_at_the_end(pattern: &str) -> Option<String> {
    let (before, rest) = pattern.split_once("(?<!")?;
    let (spared, "$") = split_group(rest)? else {
        return None;
    };
    Some(match before.strip_prefix("^(?!") {
        Some(before) => format!("^(?!.*(?:{spared})$|{before}$"),
        None => format!("^(?!.*(?:{spared})$).*{before}$"),
    })
}

/// Splits the text after a group's opening into its content and what follows it.
fn split_group(text: &str) -> Option<(&str, &str)> {
    let mut splits = text.match_indices(')').map(|(at, _)| text.split_at(at));
    let (content, rest) = splits.find(|(content, _)| NameExpression::new(content).is_ok())?;
    Some((content, rest.strip_prefix(')')?))
}
