//! A queue's messages as rows that open.

use maud::{Markup, html};
use readable::{count, counted, date_time, exact_time, size};
use rpc::v1::{self, amqp_value::Kind};

use super::amqp::table_text;
use super::bindings::exchange_link;
use super::vhost;
use crate::address::PageAddress;
use crate::links;
use crate::parts::text::{known, name, time};
use crate::records::decode::{ReadableRecord, decode};
use crate::records::row::{ShownRecord, view_links};
use crate::records::value::{LIST_LIMITS, ShownLimits, ValueView};
use crate::visit::Visit;

/// What an entry of `x-death` counts against the limit of the headers.
const DEATH_BYTES: usize = 100;

pub(super) struct MessageRow {
    pub(super) message: v1::QueueMessage,
    /// The list that has it: `ready`, `delayed`, `held` or `dead`.
    pub(super) list: &'static str,
    pub(super) time_ms: Option<i64>,
    pub(super) attempts: i64,
    /// The fourth column.
    pub(super) state: String,
    /// The first terms of the open row.
    pub(super) about: Markup,
    pub(super) actions: Markup,
}

/// `time` and `state` name two columns. A single row is open.
pub(super) async fn message_list(
    visit: &Visit,
    queue: &v1::QueueInfo,
    [time, state]: [&str; 2],
    rows: Vec<MessageRow>,
) -> Markup {
    let mut shown = Vec::new();
    for row in &rows {
        let record = row.record(visit, queue, &LIST_LIMITS, None).await;
        shown.push(html! {
            details.record data-row open[rows.len() == 1] {
                (row.summary(record.as_ref(), visit.now))
                (row.body(visit, queue, record.as_ref(), &LIST_LIMITS, None))
            }
        });
    }
    html! {
        div.records.letters {
            header aria-hidden="true" {
                span { (time) } span.n { "Attempts" } span.n { "Id" }
                span { (state) } span { "Value" } span.n { "Size" }
            }
            @for row in shown { (row) }
        }
    }
}

impl MessageRow {
    /// Its record as a topic's page shows one: as JSON if it is framed, unless the stored bytes are wanted.
    pub(super) async fn record(
        &self,
        visit: &Visit,
        queue: &v1::QueueInfo,
        limits: &'static ShownLimits,
        wanted: Option<ValueView>,
    ) -> Option<ShownRecord> {
        let mut records = [ReadableRecord::as_stored(0, self.message.record.clone()?)];
        if matches!(wanted, None | Some(ValueView::Tree)) {
            let outcome = decode(&visit.api, &queue.topic, &mut records, None).await;
            records[0].error = outcome
                .err()
                .map(|error| error.message)
                .or(records[0].error.take());
        }
        Some(ShownRecord::new(&records[0], limits, b""))
    }

    fn summary(&self, shown: Option<&ShownRecord>, now: i64) -> Markup {
        let record = self.message.record.as_ref();
        html! {
            summary {
                (known(self.time_ms.map(|at| time(at, &exact_time(at, now)))))
                span.n { (count(self.attempts)) }
                span.n { (self.message.id) }
                span { (self.state) }
                span { (known(shown.map(ShownRecord::line))) }
                span.n.quiet { (known(record.map(|it| size(it.value().len() as i64)))) }
            }
        }
    }

    pub(super) fn body(
        &self,
        visit: &Visit,
        queue: &v1::QueueInfo,
        shown: Option<&ShownRecord>,
        limits: &ShownLimits,
        wanted: Option<ValueView>,
    ) -> Markup {
        let (record, page) = (
            self.message.record.as_ref(),
            self.address("queue/message", visit, queue),
        );
        html! {
            div.body {
                div {
                    @if let Some((current, content)) = shown.map(|shown| shown.value(wanted, b"")) {
                        (view_links(&page, current)) (content)
                    } @else { "Its record is malformed, or too large for a response." }
                }
                dl.about {
                    dt { "Id" } dd { a href=(page) { (self.message.id) } }
                    (self.about)
                    dt { "Attempts" } dd { (count(self.attempts)) " failed" }
                    @if let Some(sent) = record.and_then(|it| it.timestamp_ms) { dt { "Sent" } dd { (date_time(sent)) } }
                    @if let Some(shown) = shown { (shown.facts(b"")) }
                    @if let Some(envelope) = self.message.amqp.clone() { (origin(vhost(visit), envelope, limits.key_bytes)) }
                }
                div.actions {
                    @if record.is_some_and(|it| it.value.is_some()) {
                        a.button href=(self.address("queue/message/value", visit, queue)) download { "Download" }
                    }
                    (self.actions)
                }
            }
        }
    }

    /// The API finds no message by its id, so the address also says where the page with it starts.
    fn address(&self, path: &str, visit: &Visit, queue: &v1::QueueInfo) -> PageAddress {
        links::in_vhost(path, &queue.vhost)
            .with("queue", &queue.name)
            .with("show", self.list)
            .with("id", &self.message.id)
            .with_optional("after", visit.query().get("after"))
    }
}

/// Tables are cut after `chars_max` characters.
fn origin(vhost: &str, envelope: v1::AmqpEnvelope, chars_max: usize) -> Markup {
    let deaths_max = chars_max / DEATH_BYTES;
    let properties = envelope.properties.unwrap_or_default();
    let seconds = properties.timestamp_s.map(|it| it.to_string());
    let texts = [
        ("Content type", properties.content_type),
        ("Encoding", properties.content_encoding),
        (
            "Delivery mode",
            properties.delivery_mode.map(|it| it.to_string()),
        ),
        ("Message id", properties.message_id),
        ("Correlation id", properties.correlation_id),
        ("Reply to", properties.reply_to),
        ("Expiration", properties.expiration),
        ("Timestamp", seconds),
        ("Type", properties.r#type),
        ("User id", properties.user_id),
        ("App id", properties.app_id),
    ];
    let mut headers = properties.headers;
    let deaths = match headers.remove("x-death").and_then(|value| value.kind) {
        Some(Kind::Array(deaths)) => deaths.values,
        _ => Vec::new(),
    };
    html! {
        dt { "Exchange" } dd { (exchange_link(vhost, &envelope.exchange)) }
        dt { "Routing key" } dd.mono { (name(&envelope.routing_key)) }
        @for (label, text) in texts { @if let Some(text) = text { dt { (label) } dd.mono { (name(&text)) } } }
        @for death in deaths.iter().take(deaths_max) {
            @if let Some(Kind::Table(death)) = &death.kind {
                dt { "x-death" } dd.mono { (name(&table_text(&death.entries, chars_max))) }
            }
        }
        @if deaths.len() > deaths_max {
            dt { "x-death" } dd { "and " (counted((deaths.len() - deaths_max) as i64, "earlier death")) }
        }
        @if !headers.is_empty() { dt { "AMQP headers" } dd.mono { (name(&table_text(&headers, chars_max))) } }
    }
}
