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

/// Like [`visible`], for text whose line feeds are its own.
pub fn visible_lines(text: &str) -> Cow<'_, str> {
    replaced(text, |character| character.escape_debug().to_string())
}

/// JSON with the same value, whose [deceptive](is_deceptive) characters are escapes. It may be several lines.
pub fn visible_json(json: &str) -> Cow<'_, str> {
    // They are all in the Basic Multilingual Plane, and compact JSON has them only in strings.
    replaced(json, |character| format!("\\u{:04x}", u32::from(character)))
}

/// Prometheus' text format, whose label values show their deceptive characters as [`visible`] does.
pub fn visible_metrics(text: &str) -> Cow<'_, str> {
    replaced(text, |character| format!("\\{}", character.escape_debug()))
}

/// Replaces the deceptive characters other than line feeds.
fn replaced(text: &str, escape: fn(char) -> String) -> Cow<'_, str> {
    let is_replaced = |character: char| character != '\n' && is_deceptive(character);
    if !text.contains(is_replaced) {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        match is_replaced(character) {
            true => shown.push_str(&escape(character)),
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
    fn lines_json_and_metrics_keep_their_syntax() {
        let text = "a\u{202e}\u{1b}\nü";
        assert_eq!(visible_lines(text), "a\\u{202e}\\u{1b}\nü");
        assert_eq!(visible_json(text), "a\\u202e\\u001b\nü");
        assert_eq!(visible_metrics(text), "a\\\\u{202e}\\\\u{1b}\nü");
    }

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
