//! `/dead-letters`: the queues that have some, or with `queue` those of one queue.

use maud::html;
use readable::counted;
use rpc::v1;

use super::letters::{letter_list, read_letters};
use super::list::queue_table;
use super::{ShownQueue, letters_address, navigation, queue_page};
use crate::parts::finding::{Tone, remark};
use crate::parts::frame::{PageHeading, empty};
use crate::parts::list::{PAGE_SIZE, pager};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageResult};
use crate::visit::Visit;

const LETTERS_PER_PAGE: usize = 20;

/// One request looks at this many pages of queues, and starts no further one after this time.
const SCAN_PAGES_MAX: usize = 40;
const SCAN_MILLIS_MAX: i64 = 2_000;

pub(crate) async fn show(visit: &Visit) -> PageResult {
    match visit.query().get("queue") {
        Some(_) => of_queue(visit).await,
        None => of_vhost(visit).await,
    }
}

/// How far a search for queues with dead letters came.
#[derive(Default)]
struct DeadLetterScan {
    found: Vec<v1::QueueInfo>,
    looked_at: i64,
    /// The queues whose leader did not answer.
    unknown: i64,
    next_page_token: String,
}

async fn scan(visit: &Visit) -> Result<DeadLetterScan, PageError> {
    let mut scan = DeadLetterScan {
        next_page_token: visit.query().text("after").to_owned(),
        ..DeadLetterScan::default()
    };
    for _ in 0..SCAN_PAGES_MAX {
        let page = queue_page(
            visit,
            visit.query().text("find"),
            PAGE_SIZE,
            &scan.next_page_token,
        )
        .await?;
        scan.next_page_token = page.next_page_token;
        for queue in page.queues {
            scan.looked_at += 1;
            match queue.counts.as_ref().map(|counts| counts.dead) {
                None => scan.unknown += 1,
                Some(0) => {}
                Some(_) => scan.found.push(queue),
            }
        }
        let is_late = visit.clock.now().as_millis() - visit.now > SCAN_MILLIS_MAX;
        if scan.next_page_token.is_empty() || scan.found.len() >= PAGE_SIZE as usize || is_late {
            break;
        }
    }
    Ok(scan)
}

async fn of_vhost(visit: &Visit) -> PageResult {
    let (scan, navigation) = tokio::join!(scan(visit), navigation(visit, "dead-letters", true));
    let scan = scan?;
    let is_rest = scan.next_page_token.is_empty();
    let is_all = is_rest && visit.query().get("after").is_none() && scan.unknown == 0;
    let looked = format!(
        "Looked at {}{}",
        counted(scan.looked_at, "queue"),
        if is_rest { "." } else { "; more follow." }
    );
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
        "The leader of {} did not answer.",
        counted(scan.unknown, "queue")
    );
    let content = html! {
        (heading.render())
        (navigation)
        @if scan.unknown > 0 { (remark(Tone::Warning, "This page is incomplete.", &unknown)) }
        div {
            @if scan.found.is_empty() {
                (empty(title, html! { p { "Only a queue that keeps its dead letters, or has yet to forward them, appears here." } }))
            } @else { (queue_table(&scan.found)) }
            (pager(visit, &looked, &scan.next_page_token))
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
    let content = html! {
        (heading.render())
        div {
            @if letters.is_empty() { (empty(title, html! {})) } @else { (letter_list(visit, letters, actions)) }
            @if !is_all { (pager(visit, "", &page.next_page_token)) }
        }
    };
    let title = format!("Dead letters of {}", queue.info.name);
    Ok(ConsolePage::new(ConsoleArea::Queues, title, content).into())
}
