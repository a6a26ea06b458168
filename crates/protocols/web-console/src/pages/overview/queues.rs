//! The overview's queues: their totals, and those whose messages have waited longest.

use maud::{Markup, html};
use readable::{count, counted, rate};
use rpc::v1;

use crate::links::{self, DEFAULT_VHOST};
use crate::pages::queues::oldest;
use crate::parts::chart::sparkline;
use crate::parts::finding::Tone;
use crate::parts::frame::{fact, section};
use crate::parts::list::{cut_note, table};
use crate::parts::text::{known, name, name_link};
use crate::reply::PageError;
use crate::visit::Visit;

const QUEUES_SHOWN: i32 = 5;

pub(super) async fn load(visit: &Visit) -> Result<v1::ListQueueSummariesResponse, PageError> {
    let request = v1::ListQueueSummariesRequest {
        filter: v1::QueueFilter::Waiting.into(),
        order: v1::QueueOrder::Oldest.into(),
        page_size: QUEUES_SHOWN,
        ..Default::default()
    };
    let found = visit.api.monitor().list_queue_summaries(request).await?;
    Ok(found.into_inner())
}

pub(super) fn render(page: &v1::ListQueueSummariesResponse) -> Markup {
    let totals = page.totals.unwrap_or_default();
    let without = |queues: i64| match queues {
        0 => String::new(),
        _ => format!("{} unknown", counted(queues, "queue")),
    };
    let (uncounted, unmeasured) = (without(totals.uncounted), without(totals.unmeasured));
    let columns = html! {
        th scope="col" { "Queue" } th.n scope="col" { "Ready" } th.n scope="col" { "Held" } th.n scope="col" { "Oldest" }
        th.n scope="col" { "Sent/s" } th.n scope="col" { "Acked/s" } th.n scope="col" { "Last hour" }
    };
    let content = html! {
        div.stack {
            dl.facts {
                (fact("Queues", html! { (count(totals.queues)) }, ""))
                @if totals.counts.is_some() || totals.uncounted > 0 {
                    (fact("Ready", known(totals.counts.map(|it| count(it.ready))), &uncounted))
                    (fact("Held", known(totals.counts.map(|it| count(it.held))), &uncounted))
                    (fact("Oldest", oldest(totals.counts), &uncounted))
                    (fact("Sent per second", known(totals.rates.map(|it| rate(it.sent))), &unmeasured))
                    (fact("Acked per second", known(totals.rates.map(|it| rate(it.acknowledged()))), &unmeasured))
                }
            }
            @if !page.queues.is_empty() {
                div {
                    (table("Queues with the oldest messages", columns, html! { @for one in &page.queues { (row(one)) } }))
                    (cut_note(page.queues.len(), page.position.as_ref().map_or(0, |it| it.total)))
                }
            }
        }
    };
    let first = page.queues.first().and_then(|it| it.info.as_ref());
    let list = links::in_vhost("queues", first.map_or("", |it| &it.vhost)).with("sort", "oldest");
    let beside = html! { p { "Of all vhosts, longest wait first" } a.more href=(list) { "Queues by vhost" } };
    section("queues", "Waiting messages", beside, content)
}

fn row(summary: &v1::QueueSummary) -> Markup {
    let queue = summary.info.clone().unwrap_or_default();
    html! {
        tr data-row {
            th.wrap scope="row" {
                (name_link(links::queue(&queue.vhost, &queue.name), &queue.name))
                @if queue.vhost != DEFAULT_VHOST { span.note { "in " (name(&queue.vhost)) } }
            }
            td.n { (known(queue.counts.map(|it| count(it.ready)))) }
            td.n { (known(queue.counts.map(|it| count(it.held)))) }
            td.n { (oldest(queue.counts)) }
            td.n { (known(summary.rates.map(|it| rate(it.sent)))) }
            td.n { (known(summary.rates.map(|it| rate(it.acknowledged())))) }
            td { (sparkline(&summary.last_hour, Tone::Good)) }
        }
    }
}
