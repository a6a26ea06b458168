//! Reads a queue's dead letters, and shows them as rows that open.

use maud::{Markup, html};
use readable::date_time;
use rpc::v1;

use super::message::{MessageRow, message_list};
use super::vhost;
use crate::records::row::record_bytes;
use crate::reply::PageError;
use crate::visit::Visit;

/// Bounds one reading. A call returns the letters of one partition, and about 1 MiB.
const CALLS_MAX: usize = 32;
const BYTES_MAX: usize = 4 << 20;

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
        let mut client = visit.api.queue();
        let page = client.list_dead_letters(request).await?.into_inner();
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
pub(super) async fn letter_list(
    visit: &Visit,
    queue: &v1::QueueInfo,
    letters: &[v1::DeadLetterInfo],
    actions: &(dyn Fn(&str) -> Markup + Sync),
) -> Markup {
    let rows = letters
        .iter()
        .map(|letter| row(letter, actions(letter_id(letter))))
        .collect();
    message_list(visit, queue, ["Died (UTC)", "Reason"], rows).await
}

pub(super) fn row(letter: &v1::DeadLetterInfo, actions: Markup) -> MessageRow {
    let (reason, explanation) = match letter.reason.as_str() {
        "rejected" => ("Rejected", "A worker rejected it."),
        "expired" => ("Expired", "Its time to live ended."),
        "maxlen" => ("Queue full", "The queue was at its length limit."),
        "delivery_limit" => ("No attempt left", "Its last attempt failed."),
        other => (other, other),
    };
    MessageRow {
        message: letter.message.clone().unwrap_or_default(),
        list: "dead",
        time_ms: Some(letter.died_at_ms),
        attempts: letter.attempts,
        state: reason.to_owned(),
        about: html! {
            dt { "Reason" } dd { (explanation) }
            dt { "Died" } dd { (date_time(letter.died_at_ms)) }
        },
        actions,
    }
}
