//! A queue's messages as rows that open.

use maud::{Markup, html};
use readable::{count, counted, date_time, exact_time, size};
use rpc::v1::{self, amqp_value::Kind};

use super::amqp::table_text;
use super::bindings::exchange_link;
use super::vhost;
use crate::parts::text::{known, name, time};
use crate::records::{header_list, value_body, value_line};
use crate::visit::Visit;

/// The entries of `x-death` that a row shows.
const DEATHS_MAX: usize = 5;

pub(super) struct MessageRow<'a> {
    pub(super) message: &'a v1::QueueMessage,
    pub(super) time_ms: Option<i64>,
    pub(super) attempts: i64,
    /// The fourth column.
    pub(super) state: &'a str,
    /// The first terms of the open row.
    pub(super) about: Markup,
    pub(super) actions: Markup,
}

/// `time` and `state` name two columns.
pub(super) fn message_list(time: &str, state: &str, rows: Markup) -> Markup {
    html! {
        div.records.letters {
            header aria-hidden="true" {
                span { (time) } span.n { "Attempts" } span.n { "Id" }
                span { (state) } span { "Value" } span.n { "Size" }
            }
            (rows)
        }
    }
}

impl MessageRow<'_> {
    pub(super) fn render(self, visit: &Visit, is_open: bool) -> Markup {
        let record = self.message.record.as_ref();
        html! {
            details.record data-row open[is_open] {
                summary {
                    (known(self.time_ms.map(|at| time(at, &exact_time(at, visit.now)))))
                    span.n { (count(self.attempts)) }
                    span.n { (self.message.id) }
                    span { (self.state) }
                    span { (known(record.map(|it| value_line(it.value.as_deref())))) }
                    span.n.quiet { (known(record.map(|it| size(it.value().len() as i64)))) }
                }
                div.body {
                    div {
                        @if let Some(record) = record { (value_body(record.value.as_deref())) }
                        @else { "Its record is malformed, or too large for a response." }
                    }
                    dl.about {
                        (self.about)
                        dt { "Attempts" } dd { (count(self.attempts)) " failed" }
                        @if let Some(record) = record {
                            @if let Some(sent) = record.timestamp_ms { dt { "Sent" } dd { (date_time(sent)) } }
                            @if record.key.is_some() { dt { "Key" } dd.mono { (value_line(record.key.as_deref())) } }
                            @if !record.headers.is_empty() { dt { "Headers" } dd { (header_list(&record.headers)) } }
                        }
                        @if let Some(envelope) = self.message.amqp.clone() { (origin(vhost(visit), envelope)) }
                    }
                    @if !self.actions.0.is_empty() { div.actions { (self.actions) } }
                }
            }
        }
    }
}

fn origin(vhost: &str, envelope: v1::AmqpEnvelope) -> Markup {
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
        @for death in deaths.iter().take(DEATHS_MAX) {
            @if let Some(Kind::Table(death)) = &death.kind {
                dt { "x-death" } dd.mono { (name(&table_text(&death.entries, 300))) }
            }
        }
        @if deaths.len() > DEATHS_MAX {
            dt { "x-death" } dd { "and " (counted((deaths.len() - DEATHS_MAX) as i64, "earlier death")) }
        }
        @if !headers.is_empty() { dt { "AMQP headers" } dd.mono { (name(&table_text(&headers, 500))) } }
    }
}
