//! `/dead-letters`: the queues that have some, or with `queue` those of one queue.

use maud::html;
use readable::counted;
use rpc::v1;

use super::letters::{letter_list, read_letters};
use super::list::{queue_table, search};
use super::{ShownQueue, letters_address, navigation};
use crate::parts::finding::{Tone, gaps, remark};
use crate::parts::frame::{PageHeading, empty};
use crate::parts::list::pager;
use crate::reply::{ConsoleArea, ConsolePage, PageResult};
use crate::visit::Visit;

const LETTERS_PER_PAGE: usize = 20;

pub(crate) async fn show(visit: &Visit) -> PageResult {
    match visit.query().get("queue") {
        Some(_) => of_queue(visit).await,
        None => of_vhost(visit).await,
    }
}

async fn of_vhost(visit: &Visit) -> PageResult {
    let (page, navigation) = tokio::join!(
        search(visit, v1::QueueFilter::DeadLetters),
        navigation(visit, "dead-letters", true)
    );
    let page = page?;
    let uncounted = page.totals.unwrap_or_default().uncounted;
    let is_all = visit.query().get("after").is_none() && uncounted == 0;
    let title = match is_all && visit.query().get("find").is_none() && !visit.is_cluster_closed {
        true => "No queue has dead letters",
        false => "No dead letters in the queues looked at",
    };
    let heading = PageHeading {
        title: "Dead letters",
        summary: html! { "Messages that were rejected, had no attempt left, expired or met a full queue." },
        ..PageHeading::default()
    };
    let unknown = format!(
        "The leader of {} has not reported.",
        counted(uncounted, "queue")
    );
    let content = html! {
        (heading.render())
        (gaps(page.coverage.as_ref()))
        (navigation)
        @if uncounted > 0 { (remark(Tone::Warning, "This page is incomplete.", &unknown)) }
        div {
            @if page.queues.is_empty() {
                (empty(title, html! { p { "Only a queue that keeps its dead letters, or has yet to forward them, appears here." } }))
            } @else { (queue_table(visit, &page)) }
        }
    };
    Ok(ConsolePage::new(ConsoleArea::Queues, "Dead letters", content).into())
}

async fn of_queue(visit: &Visit) -> PageResult {
    let (queue, page) = tokio::join!(
        ShownQueue::load(visit, "queue"),
        read_letters(visit, LETTERS_PER_PAGE)
    );
    let (queue, page) = (queue?, page?);
    let (letters, after) = (&page.dead_letters, visit.query().get("after"));
    let redrive = letters_address("dead-letters/redrive", &queue.info);
    let delete = letters_address("dead-letters/delete", &queue.info);
    // The API finds no letter by its id, so a link also says where its page starts.
    let actions = |id: &str| {
        let [redrive, delete] =
            [&redrive, &delete].map(|to| to.clone().with("id", id).with_optional("after", after));
        html! { a.button href=(redrive) { "Redrive" } a.button.danger href=(delete) { "Delete" } }
    };
    let heading = PageHeading {
        trail: queue.trail(),
        title: "Dead letters",
        summary: html! { (counted(queue.counts.dead, "dead letter")) ", in the order of their ids." },
        actions: html! {
            @if queue.counts.dead > 0 {
                a.button.primary href=(redrive) { "Redrive all" }
                a.button.danger href=(delete) { "Delete all" }
            }
        },
    };
    let is_all = after.is_none() && letters.len() as i64 == queue.counts.dead;
    let title = after.map_or("No dead letters", |_| "No further dead letters");
    let list = letter_list(visit, &queue.info, letters, &actions).await;
    let content = html! {
        (heading.render())
        div {
            @if letters.is_empty() { (empty(title, html! {})) } @else { (list) }
            @if !is_all { (pager(visit, "", &page.next_page_token)) }
        }
    };
    let title = format!("Dead letters of {}", queue.info.name);
    Ok(ConsolePage::new(ConsoleArea::Queues, title, content).into())
}
