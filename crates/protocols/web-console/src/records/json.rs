//! JSON (RFC 8259) as a tree of its tokens. Numbers and strings stay as written, and duplicate keys are kept.

use maud::{Markup, html};
use readable::counted;

use super::value::marked;

/// Bounds the recursion of parsing, rendering and dropping.
const DEPTH_MAX: usize = 64;
/// Deeper levels start closed.
const OPEN_DEPTH: usize = 2;

/// A JSON value.
#[derive(Debug)]
pub(crate) enum JsonNode<'a> {
    /// A string with its quotes, a number, `true`, `false` or `null`.
    Token(&'a str),
    /// Keys have their quotes.
    Object(Vec<(&'a str, JsonNode<'a>)>),
    Array(Vec<JsonNode<'a>>),
}

impl<'a> JsonNode<'a> {
    /// `None` unless the bytes are exactly one JSON value within the limits.
    pub(crate) fn parse(bytes: &'a [u8], nodes_max: usize) -> Option<Self> {
        let mut tokens = JsonTokenizer {
            rest: str::from_utf8(bytes).ok()?,
            nodes_left: nodes_max,
        };
        let node = tokens.node(0)?;
        tokens.skip_space();
        tokens.rest.is_empty().then_some(node)
    }

    pub(crate) fn tree(&self, needle: &[u8]) -> Markup {
        html! {
            ul.tree {
                @if self.length() == 0 { (self.item("", 0, needle)) } @else { (self.children(0, needle)) }
            }
        }
    }

    fn length(&self) -> usize {
        match self {
            Self::Token(_) => 0,
            Self::Object(fields) => fields.len(),
            Self::Array(items) => items.len(),
        }
    }

    fn children(&self, depth: usize, needle: &[u8]) -> Markup {
        match self {
            Self::Token(_) => html! {},
            Self::Object(fields) => html! {
                @for (key, node) in fields { (node.item(unquoted(key), depth, needle)) }
            },
            Self::Array(items) => html! {
                @for (index, node) in items.iter().enumerate() { (node.item(&index.to_string(), depth, needle)) }
            },
        }
    }

    fn item(&self, label: &str, depth: usize, needle: &[u8]) -> Markup {
        let label = html! { @if !label.is_empty() { b { bdi { (marked(label.as_bytes(), needle)) } } " " } };
        let noun = match self {
            Self::Token(token) if token.starts_with('"') => {
                return html! { li { (label) (marked(token.as_bytes(), needle)) } };
            }
            Self::Token(token) => {
                return html! { li { (label) i { (marked(token.as_bytes(), needle)) } } };
            }
            Self::Object(fields) if fields.is_empty() => return html! { li { (label) "{}" } },
            Self::Array(items) if items.is_empty() => return html! { li { (label) "[]" } },
            Self::Object(_) => "field",
            Self::Array(_) => "item",
        };
        html! {
            li {
                details open[depth < OPEN_DEPTH || !needle.is_empty()] {
                    summary { (label) (counted(self.length() as i64, noun)) }
                    ul { (self.children(depth + 1, needle)) }
                }
            }
        }
    }
}

/// The text with JSON's escapes resolved, so that a search finds `ü` in `\u00fc`; `None` if it has none.
pub(super) fn unescaped(bytes: &[u8]) -> Option<String> {
    memchr::memchr(b'\\', bytes)?;
    let (mut letters, mut units) = (str::from_utf8(bytes).ok()?.chars(), Vec::new());
    while let Some(letter) = letters.next() {
        let letter = match letter {
            '\\' => match letters.next()? {
                'u' => {
                    let (digits, rest) = letters.as_str().split_at_checked(4)?;
                    units.push(u16::from_str_radix(digits, 16).ok()?);
                    letters = rest.chars();
                    continue;
                }
                'b' => '\x08',
                'f' => '\x0c',
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                other => other,
            },
            other => other,
        };
        units.extend_from_slice(letter.encode_utf16(&mut [0; 2]));
    }
    Some(String::from_utf16_lossy(&units))
}

/// The empty key keeps its quotes.
fn unquoted(key: &str) -> &str {
    let inner = key.strip_prefix('"').and_then(|key| key.strip_suffix('"'));
    inner.filter(|inner| !inner.is_empty()).unwrap_or(key)
}

struct JsonTokenizer<'a> {
    rest: &'a str,
    nodes_left: usize,
}

impl<'a> JsonTokenizer<'a> {
    fn node(&mut self, depth: usize) -> Option<JsonNode<'a>> {
        self.nodes_left = self.nodes_left.checked_sub(1)?;
        if depth > DEPTH_MAX {
            return None;
        }
        if self.eat('{') {
            let fields = self.list('}', |tokens| {
                let key = tokens.string()?;
                tokens.eat(':').then_some(())?;
                Some((key, tokens.node(depth + 1)?))
            });
            fields.map(JsonNode::Object)
        } else if self.eat('[') {
            let items = self.list(']', |tokens| tokens.node(depth + 1));
            items.map(JsonNode::Array)
        } else if self.rest.starts_with('"') {
            self.string().map(JsonNode::Token)
        } else {
            let mut words = ["true", "false", "null"].into_iter();
            let word = words.find(|word| self.rest.starts_with(word));
            let rest = match word {
                Some(word) => self.rest.strip_prefix(word)?,
                None => after_number(self.rest)?,
            };
            self.take_until(rest).map(JsonNode::Token)
        }
    }

    fn list<T>(&mut self, end: char, entry: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut entries = Vec::new();
        while !self.eat(end) {
            if !entries.is_empty() && !self.eat(',') {
                return None;
            }
            entries.push(entry(self)?);
        }
        Some(entries)
    }

    fn string(&mut self) -> Option<&'a str> {
        self.skip_space();
        let mut letters = self.rest.strip_prefix('"')?.chars();
        loop {
            match letters.next()? {
                '"' => return self.take_until(letters.as_str()),
                '\\' => match letters.next()? {
                    '"' | '\\' | '/' | 'b' | 'f' | 'n' | 'r' | 't' => {}
                    'u' => {
                        for _ in 0..4 {
                            letters.next().filter(char::is_ascii_hexdigit)?;
                        }
                    }
                    _ => return None,
                },
                '\0'..='\x1f' => return None,
                _ => {}
            }
        }
    }

    /// Takes what precedes `rest`, which is a suffix of the input.
    fn take_until(&mut self, rest: &'a str) -> Option<&'a str> {
        let token = self.rest.get(..self.rest.len() - rest.len())?;
        self.rest = rest;
        Some(token)
    }

    fn eat(&mut self, sign: char) -> bool {
        self.skip_space();
        let rest = self.rest.strip_prefix(sign);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn skip_space(&mut self) {
        self.rest = self.rest.trim_start_matches([' ', '\t', '\n', '\r']);
    }
}

fn after_number(text: &str) -> Option<&str> {
    let text = text.strip_prefix('-').unwrap_or(text);
    let mut rest = text.strip_prefix('0').or_else(|| after_digits(text))?;
    if let Some(fraction) = rest.strip_prefix('.') {
        rest = after_digits(fraction)?;
    }
    if let Some(exponent) = rest.strip_prefix(['e', 'E']) {
        rest = after_digits(exponent.strip_prefix(['+', '-']).unwrap_or(exponent))?;
    }
    Some(rest)
}

fn after_digits(text: &str) -> Option<&str> {
    let rest = text.trim_start_matches(|letter: char| letter.is_ascii_digit());
    (rest.len() < text.len()).then_some(rest)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn written(node: &JsonNode<'_>) -> String {
        match node {
            JsonNode::Token(token) => (*token).to_owned(),
            JsonNode::Array(items) => {
                let items: Vec<_> = items.iter().map(written).collect();
                format!("[{}]", items.join(","))
            }
            JsonNode::Object(fields) => {
                let fields = fields
                    .iter()
                    .map(|(key, node)| format!("{key}:{}", written(node)));
                format!("{{{}}}", fields.collect::<Vec<_>>().join(","))
            }
        }
    }

    #[test]
    fn what_is_not_json_or_exceeds_a_limit_has_no_tree() {
        let deep = "[".repeat(100_000) + &"]".repeat(100_000);
        for text in [
            "", "01", "1.", "-", "[1,]", "[,1]", "{\"a\"}", "{\"a\":1", "\"\\x\"", "1 2", &deep,
        ] {
            assert!(
                JsonNode::parse(text.as_bytes(), usize::MAX).is_none(),
                "{text}"
            );
        }
        assert!(JsonNode::parse(b" [ 1 , 2 ]\n", 3).is_some());
        assert!(JsonNode::parse(b" [ 1 , 2 ]\n", 2).is_none());
    }

    #[test]
    fn escapes_are_resolved_also_in_pairs() {
        let plain = unescaped(br#""M\u00fcller a\/b \ud83d\ude00 \\u0041""#);
        assert_eq!(plain.unwrap(), r#""Müller a/b 😀 \u0041""#);
        assert_eq!([&b"plain"[..], br"\u00"].map(unescaped), [None, None]);
    }

    proptest! {
        #[test]
        fn every_digit_and_every_duplicate_key_is_kept(
            number in r"-?(0|[1-9][0-9]{0,40})(\.[0-9]{1,30})?([eE][+-]?[0-9]{1,5})?",
        ) {
            let text = format!(r#"{{"a":{number},"a":[{number},"\u00e9",{{}}]}}"#);
            let node = JsonNode::parse(text.as_bytes(), 100).unwrap();
            prop_assert_eq!(&written(&node), &text);
            let shown = format!("<i>{number}</i>");
            prop_assert_eq!(node.tree(b"").into_string().matches(&shown).count(), 2);
        }

        #[test]
        fn any_text_is_refused_or_kept_whole(text in r#"[\[\]{}",:\\0-2eu.é-]{0,10}"#) {
            if let Some(node) = JsonNode::parse(text.as_bytes(), 100) {
                prop_assert_eq!(&written(&node), &text);
            }
        }
    }
}
