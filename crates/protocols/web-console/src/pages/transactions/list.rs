//! `/transactions`: the open transactions, oldest first, or all transactional ids.

use maud::{Markup, html};
use readable::moment;
use rpc::v1;

use super::{span_of, state_of};
use crate::links;
use crate::parts::finding::{Tone, remark};
use crate::parts::frame::{PageHeading, ViewTab, empty, tabs};
use crate::parts::list::{PAGE_SIZE, chosen, pager, table};
use crate::parts::text::{name_link, none, time};
use crate::reply::{ConsoleArea, ConsolePage, PageResult};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let (shown, all) = chosen(visit, "show", &[("open", false), ("all", true)])?;
    let request = v1::ListTransactionsRequest {
        all,
        page_size: PAGE_SIZE,
        page_token: visit.query().text("after").to_owned(),
    };
    let mut client = visit.api.transaction();
    let found = client.list_transactions(request).await?.into_inner();
    let views = [("open", "Open"), ("all", "All ids")].map(|(word, label)| ViewTab {
        label,
        address: links::page("transactions").with("show", word),
        count: None,
        is_current: word == shown,
    });
    let heading = PageHeading {
        trail: vec![(links::page("topics"), "Topics")],
        title: "Transactions",
        summary: html! { "Oldest first. Readers of committed records wait for the open transactions of a partition." },
        ..PageHeading::default()
    };
    let columns = html! {
        th scope="col" { "Transactional id" }
        th scope="col" { "State" }
        th.n scope="col" { "Open for" }
        th.n scope="col" { "Timeout" }
        th.n scope="col" { "Since" }
    };
    let content = html! {
        (heading.render())
        div #gaps .findings {
            @if !found.is_current { (remark(Tone::Neutral, "This list may be outdated.", "A coordinator did not respond.")) }
        }
        (tabs("views", "Which transactions", views))
        div #list {
            @if found.transactions.is_empty() {
                (empty(if all { "No transactional ids" } else { "No open transactions" }, html! {
                    p { "A producer with a " code { "transactional.id" } " opens a transaction with its first record." }
                }))
            } @else {
                (table("Transactions", columns, html! { @for info in &found.transactions { (row(info, visit.now)) } }))
                (pager(visit, "", &found.next_page_token))
            }
        }
    };
    let page = ConsolePage::new(ConsoleArea::Topics, "Transactions", content);
    Ok(page.refreshing().into())
}

fn row(info: &v1::TransactionInfo, now: i64) -> Markup {
    html! {
        tr data-row {
            th.wrap scope="row" { (name_link(links::transaction(&info.transactional_id), &info.transactional_id)) }
            td { (state_of(info)) }
            td.n { @if let Some(open_ms) = info.open_ms { (span_of(open_ms)) } @else { (none()) } }
            td.n { (span_of(info.timeout_ms)) }
            td.n { (time(info.since_ms, &moment(info.since_ms, now))) }
        }
    }
}
