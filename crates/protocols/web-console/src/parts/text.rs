//! Names, values and messages inside a line.

use maud::{Markup, Render, html};
use readable::{format_millis, visible};

/// A name or other untrusted text. It cannot change the direction of the text around it.
pub(crate) fn name(text: &str) -> Markup {
    html! { bdi { (visible(text)) } }
}

/// A link whose text is a [`name`].
pub(crate) fn name_link(address: impl Render, text: &str) -> Markup {
    html! { a href=(address) { (name(text)) } }
}

/// The first `chars_max` characters, with an ellipsis if there are more.
pub(crate) fn shortened(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// A value, or a mark that it is unknown, which is not 0.
pub(crate) fn known(value: Option<impl Render>) -> Markup {
    html! {
        @if let Some(value) = value { (value) } @else { span.quiet title="Not known" { "?" } }
    }
}

/// Marks a cell that does not apply.
pub(crate) fn none() -> Markup {
    html! { span.quiet { "–" } }
}

/// A time as `shown`, with the exact one as its tooltip.
pub(crate) fn time(millis: i64, shown: &str) -> Markup {
    let exact = format_millis(millis);
    html! { time datetime=(exact) title=(exact) { (shown) } }
}

/// A message of the API as a sentence. What it has in backticks becomes code.
pub(crate) fn sentence(message: &str) -> Markup {
    let mut letters = message.chars();
    let first = letters.next().map(|first| first.to_ascii_uppercase());
    let rest = letters.as_str().trim_end_matches('.');
    let text: String = first.into_iter().chain(rest.chars()).collect();
    html! { (with_code(&text)) "." }
}

/// Text in which what stands in backticks becomes code. Unless they pair up around words, a name contains one, and
/// all of them stay.
pub(crate) fn with_code(text: &str) -> Markup {
    let parts: Vec<_> = text.split('`').collect();
    let last = parts.len() - 1;
    let is_prose = |(index, part): (usize, &&str)| {
        let follows_code = index == 0 || !part.starts_with(char::is_alphanumeric);
        let precedes_code =
            index == last || part.ends_with([' ', '(']) || (index == 0 && part.is_empty());
        follows_code && precedes_code
    };
    if !last.is_multiple_of(2) || !parts.iter().enumerate().step_by(2).all(is_prose) {
        return html! { (visible(text)) };
    }
    html! {
        @for (index, part) in parts.into_iter().enumerate() {
            @if index % 2 == 0 { (visible(part)) } @else { code { (visible(part)) } }
        }
    }
}

/// A user's program or schema, with its lines.
pub(crate) fn source_text(text: &str) -> Markup {
    html! { pre.stored { @for line in text.lines() { (with_tabs(line)) "\n" } } }
}

fn with_tabs(line: &str) -> String {
    line.split('\t').map(visible).collect::<Vec<_>>().join("\t")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_keeps_its_backticks() {
        assert_eq!(
            with_code("`a` or `b`.").0,
            "<code>a</code> or <code>b</code>."
        );
        for text in [
            "no queue `a`b` here",
            "no queue `a`b`` here",
            "no queue `a`b`c`",
            "`",
        ] {
            assert_eq!(with_code(text).0, text);
        }
    }
}
