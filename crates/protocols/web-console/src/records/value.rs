//! Keys, values and headers as markup of a bounded size.

use maud::{Markup, html};
use memchr::memmem;
use readable::{count, counted, size, visible};
use rpc::v1;

use super::json::JsonNode;

/// The bytes of a key or value in a one-line summary.
pub(crate) const LINE_BYTES: usize = 160;
/// The bytes shown before a search hit.
const LEAD_BYTES: usize = 24;
const HEX_LINE_BYTES: usize = 16;

/// How much of a record is shown.
pub(crate) struct ShownLimits {
    pub(crate) value_bytes: usize,
    /// Of the key, and of all headers together.
    pub(crate) key_bytes: usize,
    pub(crate) json_nodes: usize,
    /// Escapes and tags multiply a value's size, so it is cut further until its markup fits.
    markup_bytes: usize,
}

pub(crate) const LIST_LIMITS: ShownLimits = ShownLimits {
    value_bytes: 4 << 10,
    key_bytes: 512,
    json_nodes: 200,
    markup_bytes: 8 << 10,
};

pub(crate) const PAGE_LIMITS: ShownLimits = ShownLimits {
    value_bytes: 1 << 20,
    key_bytes: 64 << 10,
    json_nodes: 20_000,
    markup_bytes: 4 << 20,
};

/// The forms in which a value is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ValueView {
    Tree,
    Text,
    Hex,
}

/// A copy of a part of a key or value. A slice would keep the whole response in memory.
#[derive(Debug)]
pub(crate) struct ValuePart {
    bytes: Vec<u8>,
    /// Where the part begins in the value.
    start: usize,
    /// The size of the value.
    total: usize,
}

impl ValuePart {
    /// The first `bytes_max` bytes, or those around the first `needle` if that lies beyond them.
    pub(crate) fn of(value: &[u8], bytes_max: usize, needle: &[u8]) -> Self {
        let hit = memmem::find(value, needle).filter(|hit| hit + needle.len() > bytes_max);
        let start = boundary(value, hit.unwrap_or(0).saturating_sub(LEAD_BYTES));
        let end = boundary(value, start + bytes_max);
        Self {
            bytes: value.get(start..end).unwrap_or_default().to_vec(),
            start,
            total: value.len(),
        }
    }

    fn narrowed(&self, bytes_max: usize, needle: &[u8]) -> Self {
        let part = Self::of(&self.bytes, bytes_max, needle);
        Self {
            bytes: part.bytes,
            start: self.start + part.start,
            total: self.total,
        }
    }

    fn is_whole(&self) -> bool {
        self.bytes.len() == self.total
    }

    /// Binary formats are often valid UTF-8, but have the lowest control characters.
    fn is_text(&self) -> bool {
        str::from_utf8(&self.bytes).is_ok() && self.bytes.iter().all(|byte| *byte >= b'\t')
    }

    /// The part in one line, with an ellipsis where it is cut.
    fn inline(&self, needle: &[u8]) -> Markup {
        let has_hit = !needle.is_empty() && memmem::find(&self.bytes, needle).is_some();
        html! {
            @if self.start > 0 { "…" }
            @if self.total == 0 {
                span.quiet { "empty" }
            } @else if has_hit || self.is_text() {
                bdi { (marked(&self.bytes, needle)) }
            } @else {
                (hex_pairs(&self.bytes))
            }
            @if self.start + self.bytes.len() < self.total { "…" }
        }
    }
}

/// The nearest position at or before `at` that splits no UTF-8 character.
fn boundary(bytes: &[u8], at: usize) -> usize {
    let at = at.min(bytes.len());
    let is_start = |at: &usize| *at == 0 || bytes.get(*at).is_none_or(|byte| byte & 0xc0 != 0x80);
    (at.saturating_sub(3)..=at)
        .rev()
        .find(is_start)
        .unwrap_or(at)
}

/// A summary of a key or value; `absent` stands for null.
pub(crate) fn line(part: Option<&ValuePart>, needle: &[u8], absent: &str) -> Markup {
    // A column shows only the beginning of the line, so a hit moves there.
    let has_hit = part.is_some_and(|part| memmem::find(&part.bytes, needle).is_some());
    let bytes_max = match has_hit && !needle.is_empty() {
        true => (2 * LEAD_BYTES + needle.len()).min(LINE_BYTES),
        false => LINE_BYTES,
    };
    let part = part.map(|part| part.narrowed(bytes_max, needle));
    inline(part.as_ref(), needle, absent)
}

/// All of a part in one line; `absent` stands for null.
pub(crate) fn inline(part: Option<&ValuePart>, needle: &[u8], absent: &str) -> Markup {
    match part {
        Some(part) => part.inline(needle),
        None => html! { span.quiet { (absent) } },
    }
}

/// A value in the wanted view, else in the first that suits it. Returns that view, unless there is nothing to view.
pub(crate) fn body(
    part: Option<&ValuePart>,
    wanted: Option<ValueView>,
    limits: &ShownLimits,
    needle: &[u8],
) -> (Option<ValueView>, Markup) {
    let Some(part) = part else {
        return (None, html! { p.quiet { "No value (null)." } });
    };
    if part.total == 0 {
        return (None, html! { p.quiet { "The value is empty." } });
    }
    if matches!(wanted, None | Some(ValueView::Tree)) && part.is_whole() {
        let tree = JsonNode::parse(&part.bytes, limits.json_nodes).map(|json| json.tree(needle));
        if let Some(tree) = tree.filter(|tree| tree.0.len() <= limits.markup_bytes) {
            return (Some(ValueView::Tree), tree);
        }
    }
    let view = match wanted {
        Some(view @ (ValueView::Text | ValueView::Hex)) => view,
        _ if part.is_text() => ValueView::Text,
        _ => ValueView::Hex,
    };
    let mut shown = part.narrowed(part.bytes.len(), needle);
    let markup = loop {
        let markup = match view {
            ValueView::Hex => hex_dump(&shown),
            // The parser drops a line break that directly follows the tag.
            _ => html! { pre.stored { "\n" (with_marks(&shown.bytes, needle, true)) } },
        };
        if markup.0.len() <= limits.markup_bytes {
            break markup;
        }
        shown = shown.narrowed(shown.bytes.len() / 2, needle);
    };
    let markup = html! {
        @if wanted == Some(ValueView::Tree) {
            p.quiet { "There is no tree: the value is not JSON, or is too large or too deep." }
        }
        (markup)
        @if !shown.is_whole() {
            p.quiet {
                "Showing " (size(shown.bytes.len() as i64)) " of " (size(shown.total as i64))
                @if shown.start > 0 { ", from byte " (count(shown.start as i64)) }
                "."
            }
        }
    };
    (Some(view), markup)
}

/// Headers, one per line. If they do not all fit, the first with a search hit is among those shown.
pub(crate) fn headers(headers: &[v1::Header], limits: &ShownLimits, needle: &[u8]) -> Markup {
    /// What a line costs besides its text.
    const LINE_COST: usize = 16;
    let contains = |bytes: &[u8]| !needle.is_empty() && memmem::find(bytes, needle).is_some();
    let is_hit =
        |one: &v1::Header| contains(&one.key) || one.value.as_deref().is_some_and(contains);
    let first_hit = headers.iter().position(is_hit);
    let (mut lines, mut left) = (Vec::new(), limits.key_bytes);
    for (index, header) in headers.iter().enumerate() {
        if left == 0 && first_hit != Some(index) {
            continue;
        }
        let part = |bytes: &[u8]| ValuePart::of(bytes, left.max(LINE_BYTES), needle);
        let (name, value) = (part(&header.key), header.value.as_deref().map(part));
        let value_bytes = value.as_ref().map_or(0, |value| value.bytes.len());
        left = left.saturating_sub(LINE_COST + name.bytes.len() + value_bytes);
        lines.push(
            html! { (name.inline(needle)) ": " (inline(value.as_ref(), needle, "no value")) },
        );
    }
    let left_out = headers.len() - lines.len();
    html! {
        @if headers.is_empty() { span.quiet { "none" } }
        @for (index, line) in lines.iter().enumerate() { @if index > 0 { br; } (line) }
        @if left_out > 0 { br; span.quiet { "and " (counted(left_out as i64, "other header")) } }
    }
}

/// Bytes as one line of text, with the first `needle` marked.
pub(super) fn marked(bytes: &[u8], needle: &[u8]) -> Markup {
    let hit = memmem::find(bytes, needle).filter(|_| !needle.is_empty());
    let end = hit.map_or(0, |hit| hit + needle.len());
    let (first, rest) = bytes.split_at(end);
    html! { (with_marks(first, needle, false)) (escaped(rest, false)) }
}

fn with_marks(bytes: &[u8], needle: &[u8], keeps_lines: bool) -> Markup {
    let (mut before_hits, mut from) = (Vec::new(), 0);
    if !needle.is_empty() {
        for hit in memmem::find_iter(bytes, needle) {
            before_hits.push(bytes.get(from..hit).unwrap_or_default());
            from = hit + needle.len();
        }
    }
    html! {
        @for before in before_hits { (escaped(before, keeps_lines)) mark { (escaped(needle, keeps_lines)) } }
        (escaped(bytes.get(from..).unwrap_or_default(), keeps_lines))
    }
}

/// Text in which deceptive characters and invalid UTF-8 are escapes.
fn escaped(bytes: &[u8], keeps_lines: bool) -> String {
    let is_kept = |letter: char| keeps_lines && matches!(letter, '\n' | '\t');
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for piece in chunk.valid().split_inclusive(is_kept) {
            let inner = piece.trim_end_matches(is_kept);
            text.push_str(&visible(inner));
            text.push_str(piece.get(inner.len()..).unwrap_or_default());
        }
        text.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    text
}

fn hex_pairs(bytes: &[u8]) -> String {
    let digit = |nibble: u8| char::from_digit(nibble.into(), 16).unwrap_or('?');
    let pairs = bytes
        .iter()
        .flat_map(|byte| [' ', digit(byte >> 4), digit(byte & 15)]);
    pairs.skip(1).collect()
}

fn hex_dump(part: &ValuePart) -> Markup {
    let digits = format!("{:x}", part.total).len().max(4);
    let letter = |byte: &u8| {
        if byte.is_ascii_graphic() {
            char::from(*byte)
        } else {
            '.'
        }
    };
    html! {
        pre.hex tabindex="0" {
            @for (index, bytes) in part.bytes.chunks(HEX_LINE_BYTES).enumerate() {
                span { (format!("{:01$x}", part.start + index * HEX_LINE_BYTES, digits)) }
                (format!("  {:47}  ", hex_pairs(bytes)))
                span { (bytes.iter().map(letter).collect::<String>()) }
                "\n"
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(value: &[u8], needle: &[u8]) -> (Option<ValueView>, String) {
        let part = ValuePart::of(value, LIST_LIMITS.value_bytes, needle);
        let (view, markup) = body(Some(&part), None, &LIST_LIMITS, needle);
        (view, markup.into_string())
    }

    #[test]
    fn a_hit_far_into_a_value_is_shown_and_marked() {
        let value = format!("{0}refund{0}", "é".repeat(50_001));
        let (view, markup) = shown(value.as_bytes(), b"refund");
        assert_eq!(view, Some(ValueView::Text));
        assert!(markup.contains("é<mark>refund</mark>é"), "{markup}");
    }

    #[test]
    fn the_text_view_keeps_lines_and_escapes_what_deceives() {
        let (_, markup) = shown("a\r\n\tb\u{202e}".as_bytes(), b"");
        assert!(markup.contains("a\\r\n\tb\\u{202e}"), "{markup}");
    }

    #[test]
    fn a_value_whose_markup_would_be_large_is_cut_further() {
        for byte in [b'"', 0x1b, 0xff] {
            let (_, markup) = shown(&[byte; 4096], b"");
            assert!(
                markup.len() < 9 << 10 && markup.contains("of 4 KiB"),
                "{markup}"
            );
        }
    }
}
