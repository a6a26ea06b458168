//! `/transaction`: an id's last transaction, with its partitions and groups.

use maud::{Markup, html};
use readable::{listed, moment};
use rpc::v1::{self, Operation};

use super::{ONGOING, describe, span_of, state_of, trail};
use crate::links;
use crate::parts::frame::{PageHeading, fact, section};
use crate::parts::list::{cut_note, table};
use crate::parts::text::{known, name, name_link, time};
use crate::reply::{ConsoleArea, ConsolePage, PageResult};
use crate::visit::{Visit, on_transactional_id};

/// The most topics, groups, and partitions of one topic on the page.
const SHOWN_MAX: usize = 50;

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let id = visit.query().required("name")?;
    let rights = [on_transactional_id(Operation::Write, id)];
    let (found, [may_abort]) = tokio::join!(describe(visit, id), visit.may(rights));
    let (info, found) = found?;
    let heading = PageHeading {
        trail: trail(),
        title: id,
        summary: state_of(&info),
        actions: html! {
            @if may_abort && info.state == ONGOING && !id.starts_with(model::group::TRANSFORM_PREFIX) {
                a.button href=(links::page("transaction/abort").with("name", id)) { "Abort" }
            }
        },
    };
    let content = html! {
        (heading.render())
        dl #facts .facts {
            @if let Some(open_ms) = info.open_ms {
                (fact("Open for", time(info.since_ms, &span_of(open_ms)), ""))
            } @else {
                (fact("Last used", time(info.since_ms, &moment(info.since_ms, visit.now)), ""))
            }
            (fact("Timeout", html! { (span_of(info.timeout_ms)) }, ""))
            (fact("Producer id", html! { (info.producer_id) }, &format!("epoch {}", info.epoch)))
            (fact("Coordinator", known(found.coordinator.map(|id| format!("Broker {id}"))), ""))
        }
        (participants(&found))
    };
    let page = ConsolePage::new(ConsoleArea::Topics, format!("Transaction {id}"), content);
    Ok(page.refreshing().into())
}

pub(super) fn participants(found: &v1::DescribeTransactionResponse) -> Markup {
    let columns = html! { th scope="col" { "Topic or group" } th scope="col" { "Holds" } };
    let rows = html! {
        @for of in found.partitions.iter().take(SHOWN_MAX) {
            tr data-row {
                th.wrap scope="row" { (name_link(links::topic_part(&of.topic, "partitions"), &of.topic)) }
                td.wrap {
                    "Records in partition" @if of.partitions.len() > 1 { "s" } " "
                    (listed(&of.partitions, of.partitions.len() as i64, SHOWN_MAX))
                }
            }
        }
        @for group in found.groups.iter().take(SHOWN_MAX) {
            tr data-row { th.wrap scope="row" { (name(group)) } td { "The group's next offsets" } }
        }
    };
    let (topics, groups) = (found.partitions.len(), found.groups.len());
    let content = html! {
        @if topics + groups == 0 { p.quiet { "None to show." } } @else {
            (table("Topics and groups", columns, rows))
            (cut_note(topics.min(SHOWN_MAX) + groups.min(SHOWN_MAX), (topics + groups) as i64))
        }
    };
    section("participants", "Uncommitted changes", html! {}, content)
}
