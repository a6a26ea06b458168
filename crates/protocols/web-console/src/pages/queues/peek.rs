//! `/queue/messages`: the ready, delayed or held messages. Looking changes nothing.

use maud::html;
use readable::date_time;
use rpc::v1::{self, MessageState};

use super::message::{MessageRow, message_list};
use super::{ShownQueue, queue_command, vhost};
use crate::parts::action::copy_button;
use crate::parts::frame::{PageHeading, empty, tabs};
use crate::parts::list::{chosen, filter_tab, pager};
use crate::reply::{ConsoleArea, ConsolePage, PageResult};
use crate::visit::Visit;

const MESSAGES_PER_PAGE: i32 = 20;

pub(super) const STATES: [(&str, MessageState); 3] = [
    ("ready", MessageState::Ready),
    ("delayed", MessageState::Delayed),
    ("held", MessageState::Held),
];

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let ((shown, state), name) = (
        chosen(visit, "show", &STATES)?,
        visit.query().required("name")?,
    );
    let request = v1::PeekMessagesRequest {
        vhost: vhost(visit).to_owned(),
        queue: name.to_owned(),
        state: state.into(),
        page_size: MESSAGES_PER_PAGE,
        page_token: visit.query().text("after").to_owned(),
    };
    let mut client = visit.api.queue();
    let (queue, page) = tokio::join!(
        ShownQueue::load(visit, "name"),
        client.peek_messages(request)
    );
    let (queue, page) = (queue?, page?.into_inner());
    let views = [
        (("ready", "Ready"), queue.counts.ready),
        (("delayed", "Delayed"), queue.counts.delayed),
        (("held", "Held"), queue.counts.held),
    ];
    let heading = PageHeading {
        trail: queue.trail(),
        title: "Messages",
        summary: html! {
            @if state == MessageState::Ready { "In delivery order" } @else { "In the order of their ids" }
            @if queue.partitions.len() > 1 { ", partition by partition" }
            ". Looking takes no lease and counts no delivery."
        },
        actions: copy_button(
            "Copy as a command",
            &queue_command(visit, "peek", vec![format!("--state={shown}")], &[name]),
        ),
    };
    let if_none = match visit.query().get("after").is_none() && page.next_page_token.is_empty() {
        true => format!("No {shown} messages"),
        false => "No messages on this page".to_owned(),
    };
    let rows = page.messages.iter().map(|one| row(one, shown)).collect();
    let list = message_list(visit, &queue.info, ["Sent (UTC)", "Priority"], rows).await;
    let content = html! {
        (heading.render())
        @if !queue.is_stream() { (tabs("views", "Which messages", views.map(|(view, number)| filter_tab(visit, shown, view, number)))) }
        div {
            @if page.messages.is_empty() { (empty(&if_none, html! {})) } @else { (list) }
            (pager(visit, "", &page.next_page_token))
        }
    };
    Ok(ConsolePage::new(ConsoleArea::Queues, format!("Messages of {name}"), content).into())
}

/// `list` is a word of [`STATES`].
pub(super) fn row(peeked: &v1::PeekedMessage, list: &'static str) -> MessageRow {
    let message = peeked.message.clone().unwrap_or_default();
    MessageRow {
        time_ms: message.record.as_ref().and_then(|it| it.timestamp_ms),
        message,
        list,
        attempts: peeked.attempts,
        state: peeked.priority.to_string(),
        about: html! {
            dt { "Priority" } dd { (peeked.priority) }
            @if let Some(until) = peeked.until_ms {
                dt { @if list == "held" { "Lease ends" } @else { "Due" } } dd { (date_time(until)) }
            }
        },
        actions: html! {},
    }
}
