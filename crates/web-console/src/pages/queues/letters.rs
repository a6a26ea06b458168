//! Reads a queue's dead letters, and shows them as rows that open.

use maud::{Markup, html};
use readable::{count, counted, date_time, exact_time, size};
use rpc::v1::{self, amqp_value::Kind};

use super::amqp::table_text;
use super::bindings::exchange_link;
use super::vhost;
use crate::parts::text::{name, time};
use crate::records::row::record_bytes;
use crate::records::{header_list, value_body, value_line};
use crate::reply::PageError;
use crate::visit::Visit;

/// Bounds one reading. A call returns the letters of one partition, and about 1 MiB.
const CALLS_MAX: usize = 32;
const BYTES_MAX: usize = 4 << 20;

/// The entries of `x-death` that a row shows.
const DEATHS_MAX: usize = 5;

/// At most `count_max` dead letters of the address's `queue`, from its `after` on. With an empty token, none follow.
pub(super) async fn read_letters(
    visit: &Visit,
    count_max: usize,
) -> Result<v1::ListDeadLettersResponse, PageError> {
    let mut found = v1::ListDeadLettersResponse {
        dead_letters: Vec::new(),
        next_page_token: visit.query().text("after").to_owned(),
    };
    for _ in 0..CALLS_MAX {
        let request = v1::ListDeadLettersRequest {
            vhost: vhost(visit).to_owned(),
            queue: visit.query().required("queue")?.to_owned(),
            page_size: (count_max - found.dead_letters.len()) as i32,
            page_token: found.next_page_token.clone(),
        };
        let page = visit
            .api
            .queue()
            .list_dead_letters(request)
            .await?
            .into_inner();
        found.dead_letters.extend(page.dead_letters);
        found.next_page_token = page.next_page_token;
        let letters = found.dead_letters.iter();
        let records = letters.filter_map(|letter| letter.message.as_ref()?.record.as_ref());
        let bytes: usize = records.map(record_bytes).sum();
        if found.next_page_token.is_empty()
            || found.dead_letters.len() >= count_max
            || bytes >= BYTES_MAX
        {
            break;
        }
    }
    Ok(found)
}

pub(super) fn letter_id(letter: &v1::DeadLetterInfo) -> &str {
    letter
        .message
        .as_ref()
        .map_or("", |message| message.id.as_str())
}

/// `actions` makes the buttons of the letter with an id.
pub(super) fn letter_list(
    visit: &Visit,
    letters: &[v1::DeadLetterInfo],
    actions: impl Fn(&str) -> Markup,
) -> Markup {
    html! {
        div.records.letters {
            header aria-hidden="true" {
                span { "Died (UTC)" } span.n { "Attempts" } span.n { "Id" }
                span { "Reason" } span { "Value" } span.n { "Size" }
            }
            @for letter in letters { (row(visit, letter, letters.len() == 1, actions(letter_id(letter)))) }
        }
    }
}

fn row(visit: &Visit, letter: &v1::DeadLetterInfo, is_open: bool, actions: Markup) -> Markup {
    let message = letter.message.clone().unwrap_or_default();
    let record = message.record.unwrap_or_default();
    let (reason, explanation) = match letter.reason.as_str() {
        "rejected" => ("Rejected", "A worker rejected it."),
        "expired" => ("Expired", "Its time to live ended."),
        "maxlen" => ("Queue full", "The queue was at its length limit."),
        "delivery_limit" => ("No attempt left", "Its last attempt failed."),
        other => (other, other),
    };
    html! {
        details.record data-row open[is_open] {
            summary {
                (time(letter.died_at_ms, &exact_time(letter.died_at_ms, visit.now)))
                span.n { (count(letter.attempts)) }
                span.n { (message.id) }
                span { (reason) }
                span { (value_line(record.value.as_deref())) }
                span.n.quiet { (size(record.value().len() as i64)) }
            }
            div.body {
                div { (value_body(record.value.as_deref())) }
                dl.about {
                    dt { "Reason" } dd { (explanation) }
                    dt { "Attempts" } dd { (count(letter.attempts)) " failed" }
                    dt { "Died" } dd { (date_time(letter.died_at_ms)) }
                    @if let Some(sent) = record.timestamp_ms { dt { "Sent" } dd { (date_time(sent)) } }
                    @if record.key.is_some() { dt { "Key" } dd.mono { (value_line(record.key.as_deref())) } }
                    @if !record.headers.is_empty() { dt { "Headers" } dd { (header_list(&record.headers)) } }
                    @if let Some(envelope) = message.amqp { (origin(vhost(visit), envelope)) }
                }
                @if !actions.0.is_empty() { div.actions { (actions) } }
            }
        }
    }
}

fn origin(vhost: &str, envelope: v1::AmqpEnvelope) -> Markup {
    let mut headers = envelope.properties.unwrap_or_default().headers;
    let deaths = match headers.remove("x-death").and_then(|value| value.kind) {
        Some(Kind::Array(deaths)) => deaths.values,
        _ => Vec::new(),
    };
    html! {
        dt { "Exchange" } dd { (exchange_link(vhost, &envelope.exchange)) }
        dt { "Routing key" } dd.mono { (name(&envelope.routing_key)) }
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
