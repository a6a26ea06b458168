//! `/queue/message`: one message or dead letter in full, and its value as a download. Looking changes nothing.

use maud::html;
use rpc::v1;

use super::letters::{self, letter_id, read_letters};
use super::message::MessageRow;
use super::{ShownQueue, peek, vhost};
use crate::parts::frame::PageHeading;
use crate::parts::list::chosen;
use crate::records::row::asked_view;
use crate::records::value::PAGE_LIMITS;
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageReply, PageResult};
use crate::visit::Visit;

/// The most messages that a search reads. It begins where the list's page did, and others may have been inserted since.
const SEARCHED_MAX: usize = 200;
const CALLS_MAX: usize = 8;

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let view = asked_view(visit)?;
    let queue = ShownQueue::load(visit, "queue").await?;
    let _slot = visit.slots.page().await?;
    let row = find(visit).await?;
    let record = row.record(visit, &queue.info, &PAGE_LIMITS, view).await;
    let title = format!("Message {}", row.message.id);
    let heading = PageHeading {
        trail: queue.trail(),
        title: &title,
        summary: html! { "It is " (row.list) ". Looking takes no lease and counts no delivery." },
        ..PageHeading::default()
    };
    let content = html! {
        (heading.render())
        div.records { (row.body(visit, &queue.info, record.as_ref(), &PAGE_LIMITS, view)) }
    };
    Ok(ConsolePage::new(ConsoleArea::Queues, title, content).into())
}

pub(crate) async fn download(visit: &Visit) -> PageResult {
    let _slot = visit.slots.page().await?;
    let message = find(visit).await?.message;
    let value = message.record.and_then(|record| record.value);
    let value = value.ok_or_else(|| PageError::not_found("this message has no value"))?;
    Ok(PageReply::download(
        &format!("message-{}", message.id),
        value,
    ))
}

async fn find(visit: &Visit) -> Result<MessageRow, PageError> {
    let id = visit.query().required("id")?;
    let found = if visit.query().text("show") == "dead" {
        let listed = read_letters(visit, SEARCHED_MAX).await?.dead_letters;
        let letter = listed.iter().find(|letter| letter_id(letter) == id);
        letter.map(|letter| letters::row(letter, html! {}))
    } else {
        find_alive(visit, id).await?
    };
    found.ok_or_else(|| {
        PageError::not_found(format!(
            "the message `{id}` is no longer where this link expects it; a worker may have taken it"
        ))
    })
}

async fn find_alive(visit: &Visit, id: &str) -> Result<Option<MessageRow>, PageError> {
    let (list, state) = chosen(visit, "show", &peek::STATES)?;
    let mut request = v1::PeekMessagesRequest {
        vhost: vhost(visit).to_owned(),
        queue: visit.query().required("queue")?.to_owned(),
        state: state.into(),
        page_size: (SEARCHED_MAX / CALLS_MAX) as i32,
        page_token: visit.query().text("after").to_owned(),
    };
    for _ in 0..CALLS_MAX {
        let mut client = visit.api.queue();
        let page = client.peek_messages(request.clone()).await?.into_inner();
        for peeked in &page.messages {
            if peeked
                .message
                .as_ref()
                .is_some_and(|message| message.id == id)
            {
                return Ok(Some(peek::row(peeked, list)));
            }
        }
        if page.next_page_token.is_empty() {
            break;
        }
        request.page_token = page.next_page_token;
    }
    Ok(None)
}
