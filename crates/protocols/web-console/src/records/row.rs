//! One record as a row that opens without a script.

use maud::{Markup, html};
use readable::{count, exact_time, format_millis, size};
use rpc::v1;

use super::decode::ReadableRecord;
use super::value::{self, LIST_LIMITS, ShownLimits, ValuePart, ValueView};
use super::visibility::RecordVisibility;
use crate::address::PageAddress;
use crate::links;
use crate::parts::action::copy_button;
use crate::parts::list::chosen;
use crate::parts::preview::command_with;
use crate::parts::text::{name, time};
use crate::reply::PageError;
use crate::visit::Visit;

/// Each view with its word in an address and its label.
const VALUE_VIEWS: [(ValueView, &str, &str); 3] = [
    (ValueView::Tree, "tree", "Tree"),
    (ValueView::Text, "text", "As stored"),
    (ValueView::Hex, "hex", "Hex"),
];

/// As much of a record as is shown.
pub(crate) struct ShownRecord {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) timestamp: i64,
    bytes: usize,
    key: Option<ValuePart>,
    value: Option<ValuePart>,
    headers: Markup,
    schema_id: Option<u32>,
    decode_error: Option<String>,
    visibility: RecordVisibility,
    limits: &'static ShownLimits,
}

impl ShownRecord {
    pub(crate) fn new(
        readable: &ReadableRecord,
        limits: &'static ShownLimits,
        needle: &[u8],
    ) -> Self {
        let record = &readable.record;
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        Self {
            partition: readable.partition,
            offset: record.offset(),
            timestamp: record.timestamp_ms(),
            bytes: readable.stored_bytes,
            schema_id: readable.schema_id,
            decode_error: readable.error.clone(),
            visibility: readable.visibility,
            key: key.map(|key| ValuePart::of(key, limits.key_bytes, needle)),
            value: value.map(|value| ValuePart::of(value, limits.value_bytes, needle)),
            headers: value::headers(&record.headers, limits, needle),
            limits,
        }
    }

    pub(crate) fn listed(record: &ReadableRecord, needle: &[u8]) -> Self {
        Self::new(record, &LIST_LIMITS, needle)
    }

    /// The value, and the view that it is in.
    pub(crate) fn value(
        &self,
        wanted: Option<ValueView>,
        needle: &[u8],
    ) -> (Option<ValueView>, Markup) {
        let (view, body) = value::body(self.value.as_ref(), wanted, self.limits, needle);
        // JSON that is too large for a tree is still not what is stored.
        (self.schema_id.map(|_| ValueView::Tree).or(view), body)
    }

    /// The value in one short line.
    pub(crate) fn line(&self) -> Markup {
        value::line(self.value.as_ref(), b"", "no value")
    }

    /// Key, size and headers as entries of a `dl.about`.
    pub(crate) fn facts(&self, needle: &[u8]) -> Markup {
        html! {
            (self.visibility.fact())
            dt { "Key" } dd.mono { (value::inline(self.key.as_ref(), needle, "no key")) }
            dt { "Size" } dd { (size(self.bytes as i64)) }
            dt { "Headers" } dd.mono { (self.headers) }
            @if let Some(id) = self.schema_id { dt { "Schema" } dd { a href=(links::page("schema").with("id", id)) { "Id " (id) } } }
            @if let Some(error) = &self.decode_error { dt { "Not decoded" } dd { (name(error)) } }
        }
    }
}

/// The size of a record's key, value and headers, uncompressed.
pub(crate) fn record_bytes(record: &v1::Record) -> usize {
    let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
    let headers = record.headers.iter();
    let headers = headers.map(|header| header.key.len() + length(header.value.as_deref()));
    length(record.key.as_deref()) + length(record.value.as_deref()) + headers.sum::<usize>()
}

/// The first child of a `div.records`.
pub(crate) fn columns() -> Markup {
    html! {
        header aria-hidden="true" {
            span { "Time (UTC)" } span.n { "Part." } span.n { "Offset" }
            span { "Key" } span { "Value" } span.n { "Size" }
        }
    }
}

/// What the rows of a list have in common.
#[derive(Default)]
pub(crate) struct RowContext {
    pub(crate) topic: String,
    site: String,
    pub(crate) now: i64,
    /// The text to mark; may be empty.
    pub(crate) needle: Vec<u8>,
    pub(crate) may_write: bool,
}

impl RowContext {
    pub(crate) fn of(visit: &Visit, topic: &str) -> Self {
        Self {
            topic: topic.to_owned(),
            site: visit.site.clone(),
            now: visit.now,
            ..Self::default()
        }
    }

    pub(crate) fn row(&self, record: &ShownRecord, is_open: bool) -> Markup {
        html! {
            details.record data-row open[is_open] {
                summary {
                    (time(record.timestamp, &exact_time(record.timestamp, self.now)))
                    span.n { (record.partition) }
                    span.n { (count(record.offset)) }
                    span { (value::line(record.key.as_ref(), &self.needle, "no key")) }
                    span { (record.visibility.mark()) (value::line(record.value.as_ref(), &self.needle, "no value (tombstone)")) }
                    span.n.quiet { (size(record.bytes as i64)) }
                }
                (self.body(record, None, html! {}))
            }
        }
    }

    /// An opened record. `facts` are further entries of its `dl.about`.
    pub(crate) fn body(
        &self,
        record: &ShownRecord,
        wanted: Option<ValueView>,
        facts: Markup,
    ) -> Markup {
        let (topic, partition, offset) = (self.topic.as_str(), record.partition, record.offset);
        let address = links::record(topic, partition, offset);
        let copy =
            links::topic_action("write", topic).with("copy", format!("{partition}/{offset}"));
        let (current, content) = record.value(wanted, &self.needle);
        html! {
            div.body {
                div {
                    (view_links(&address, current))
                    (content)
                }
                div {
                    dl.about {
                        dt { "Offset" } dd { a href=(address) { (count(offset)) } }
                        dt { "Time" } dd { (format_millis(record.timestamp)) }
                        (record.facts(&self.needle))
                        (facts)
                    }
                }
                div.actions {
                    (copy_button("Copy link", &format!("{}{address}", self.site)))
                    @if record.visibility == RecordVisibility::Committed {
                        (copy_button("Copy command", &consume_command(topic, partition, offset)))
                    }
                    @if record.value.is_some() {
                        a.button href=(links::record_value(topic, partition, offset)) download { "Download" }
                    }
                    @if self.may_write { a.button href=(copy) { "Write a copy" } }
                }
            }
        }
    }
}

/// Links to each view of the value whose page is `address`; none if there is nothing to view.
pub(crate) fn view_links(address: &PageAddress, current: Option<ValueView>) -> Markup {
    html! {
        @if current.is_some() {
            p.views {
                @for (view, word, label) in VALUE_VIEWS {
                    @let is_current = current == Some(view);
                    a href=(address.clone().with("view", word)) aria-current=[is_current.then_some("true")] { (label) }
                }
            }
        }
    }
}

/// The view that the address asks for.
pub(crate) fn asked_view(visit: &Visit) -> Result<Option<ValueView>, PageError> {
    let views = VALUE_VIEWS.map(|(view, word, _)| (word, view));
    let (_, view) = chosen(visit, "view", &views)?;
    Ok(visit.query().get("view").map(|_| view))
}

fn consume_command(topic: &str, partition: i32, offset: i64) -> String {
    let (partition, offset) = (partition.to_string(), offset.to_string());
    let options = ["--partition", &partition, "--offset", &offset, "--max", "1"];
    command_with(&["consume"], &options.map(str::to_owned), &[topic])
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::*;

    use super::*;

    const ELEMENTS: &str =
        "a b bdi br button dd details div dl dt i li mark p pre span summary time ul";
    const ATTRIBUTES: &str =
        "aria-current class data-copy data-row datetime download href open tabindex title type";

    fn row(key: &[u8], value: &[u8], header: &[u8], needle: &[u8]) -> String {
        let header = Bytes::copy_from_slice(header);
        let record = v1::Record {
            key: Some(Bytes::copy_from_slice(key)),
            value: Some(Bytes::copy_from_slice(value)),
            headers: vec![v1::Header {
                key: header.clone(),
                value: Some(header),
            }],
            ..v1::Record::default()
        };
        let context = RowContext {
            topic: "orders".to_owned(),
            needle: needle.to_vec(),
            ..RowContext::default()
        };
        context
            .row(
                &ShownRecord::listed(&ReadableRecord::as_stored(0, record.clone()), needle),
                false,
            )
            .into_string()
    }

    /// Each tag as its name and the names of its attributes.
    fn tags(markup: &str) -> Vec<Vec<String>> {
        let words = |tag: &str| {
            let tag = tag.split_once('>').unwrap().0;
            let unquoted: String = tag.split('"').step_by(2).collect();
            let words = unquoted
                .split(' ')
                .map(|word| word.trim_matches(['/', '=']).to_owned());
            words.collect::<Vec<_>>()
        };
        markup.split('<').skip(1).map(words).collect()
    }

    fn any_bytes() -> impl Strategy<Value = Vec<u8>> {
        prop_oneof![
            prop::collection::vec(any::<u8>(), 0..300),
            "(<script>|</pre>|\" onclick=\"|<!--|&lt;|\u{202e}|\r|\n|a){0,40}"
                .prop_map(String::into_bytes),
            "[<>a&\u{202e}]{0,9}"
                .prop_map(|text| format!(r#"{{"{text}":[["{text}",1]]}}"#).into_bytes()),
        ]
    }

    proptest! {
        #[test]
        fn a_row_has_only_known_elements_and_attributes(
            key in any_bytes(), value in any_bytes(), header in any_bytes(), needle in "[<a\r]{0,2}",
        ) {
            let markup = row(&key, &value, &header, needle.as_bytes());
            for tag in tags(&markup) {
                prop_assert!(ELEMENTS.split(' ').any(|known| known == tag[0]), "{:?}", tag);
                for attribute in &tag[1..] {
                    prop_assert!(ATTRIBUTES.split(' ').any(|known| known == attribute), "{:?}", tag);
                }
            }
            let visible = markup.replace(['\n', '\t'], "");
            prop_assert!(!visible.contains(readable::is_deceptive));
        }

        #[test]
        fn hostile_text_gives_the_same_elements_as_plain_text(
            text in "x(<b>|</pre>|<img src=x>|'|&|<!--|\u{202e}){0,8}",
        ) {
            let of = |text: &str| {
                let json = format!(r#"{{"{text}":"{text}"}}"#);
                let text = text.as_bytes();
                (tags(&row(text, text, text, b"")), tags(&row(text, json.as_bytes(), text, b"")))
            };
            prop_assert_eq!(of(&text), of("x"));
        }
    }
}
