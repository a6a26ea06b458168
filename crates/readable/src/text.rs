//! Text that others wrote.

use std::borrow::Cow;

/// Whether a character is a control character, takes no space, or changes the direction of the text around it.
pub fn is_deceptive(character: char) -> bool {
    character.is_control()
        || matches!(
            character,
            '\u{61c}'
                | '\u{200b}'
                | '\u{200e}'
                | '\u{200f}'
                | '\u{2028}'..='\u{202e}'
                | '\u{2060}'..='\u{2069}'
                | '\u{feff}'
        )
}

/// The text with its [deceptive](is_deceptive) characters as escapes: `\n`, `\u{202e}`.
pub fn visible(text: &str) -> Cow<'_, str> {
    if !text.contains(is_deceptive) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        match is_deceptive(character) {
            true => shown.extend(character.escape_debug()),
            false => shown.push(character),
        }
    }
    Cow::Owned(shown)
}

/// The text as one word of a shell command, on one line.
pub fn shell_word(text: &str) -> String {
    let is_plain = |one: char| one.is_ascii_alphanumeric() || "._-/:=@,+".contains(one);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    match text.contains(is_deceptive) {
        true => format!("$'{}'", text.as_bytes().escape_ascii()),
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_deceptive_characters_become_escapes() {
        assert_eq!(visible("Gdańsk \"שלום\""), "Gdańsk \"שלום\"");
        assert_eq!(visible("a\n\u{202e}b\0"), r"a\n\u{202e}b\0");
    }

    #[test]
    fn a_shell_word_runs_nothing() {
        assert_eq!(shell_word("orders.placed"), "orders.placed");
        assert_eq!(shell_word(""), "''");
        assert_eq!(shell_word("it's $(x)"), r"'it'\''s $(x)'");
        assert_eq!(shell_word("a'\n\u{1b}"), r"$'a\'\n\x1b'");
    }
}
