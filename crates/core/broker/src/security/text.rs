//! Bounds and escapes client-supplied text for logs, errors and the report.

use std::borrow::Cow;

/// Longer names are cut. Every topic and user name fits.
pub(super) const NAME_BYTES_MAX: usize = 256;

/// `text` cut to about `bytes_max`, with control and invisible characters escaped.
pub(super) fn printable(text: &str, bytes_max: usize) -> String {
    let mut shown = String::new();
    for character in text.chars() {
        if shown.len() >= bytes_max {
            shown.push('…');
            break;
        }
        match is_printable(character) {
            true => shown.push(character),
            false => shown.extend(character.escape_debug()),
        }
    }
    shown
}

fn is_printable(character: char) -> bool {
    matches!(character, '\'' | '"' | '\\') || character.escape_debug().len() == 1
}

/// `text` as one argument of a POSIX shell; `None` if it is empty or too long, or cannot be shown as it is.
pub(super) fn shell_word(text: &str) -> Option<Cow<'_, str>> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_-.:/@+,".contains(c);
    if text.is_empty() || text.len() > 2 * NAME_BYTES_MAX || !text.chars().all(is_printable) {
        return None;
    }
    Some(match text.chars().all(is_plain) {
        true => text.into(),
        false => format!("'{}'", text.replace('\'', r"'\''")).into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_escaped_and_cut() {
        assert_eq!(printable("a\nb\u{1b}[0m 'ü'", 100), r"a\nb\u{1b}[0m 'ü'");
        assert_eq!(printable(&"é".repeat(1000), 4), "éé…");
        assert_eq!(printable("abcd", 4), "abcd");
    }

    #[test]
    fn a_shell_takes_a_quoted_name_for_one_argument() {
        let word = |text: &str| shell_word(text).map(Cow::into_owned);
        assert_eq!(word("orders.eu-1").unwrap(), "orders.eu-1");
        assert_eq!(word("orders-*").unwrap(), "'orders-*'");
        assert_eq!(word("it's $HOME").unwrap(), r"'it'\''s $HOME'");
        assert_eq!(word("a\nb"), None);
        assert_eq!(word(""), None);
    }
}
