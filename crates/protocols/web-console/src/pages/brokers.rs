//! Brokers: their list, and draining, decommissioning and rebalancing them.

pub(crate) mod decommission;
pub(crate) mod drain;
pub(crate) mod list;
mod moves;
pub(crate) mod rebalance;
mod stopping;
pub(crate) mod undrain;

use maud::{Markup, html};
use model::limits::NEARLY_FULL;
use readable::{count, size};
use rpc::v1::{self, BrokerState};

use crate::links;
use crate::parts::chart::bar;
use crate::parts::finding::{Tone, state};
use crate::parts::frame::{PageHeading, fact};
use crate::parts::text::known;
use crate::reply::PageError;
use crate::visit::Visit;

/// A broker's state, as a mark for a table.
pub(crate) fn broker_state(broker: &v1::BrokerInfo) -> Markup {
    match broker.state() {
        BrokerState::Active => state(Tone::Good, "Active"),
        BrokerState::Drained => state(Tone::Neutral, "Drained"),
        BrokerState::Decommissioning => state(Tone::Warning, "Decommissioning"),
        BrokerState::Decommissioned => state(Tone::Neutral, "Decommissioned"),
        BrokerState::Unreachable => state(Tone::Bad, "Unreachable"),
        BrokerState::Unspecified => state(Tone::Neutral, "Unknown"),
    }
}

fn broker_facts(broker: &v1::BrokerInfo) -> Markup {
    html! {
        dl.facts {
            (fact("State", broker_state(broker), ""))
            (fact("Leaders", html! { (count(broker.leaders)) }, ""))
            (fact("Replicas", html! { (count(broker.replicas)) }, ""))
        }
    }
}

/// How full a disk is, as a bar with a note.
pub(crate) fn disk_bar(disk: Option<&v1::DiskSpace>) -> Markup {
    known(disk.filter(|disk| disk.total_bytes > 0).map(|disk| {
        let used = (disk.total_bytes - disk.free_bytes).max(0);
        let fraction = used as f64 / disk.total_bytes as f64;
        let is_nearly_full = fraction > NEARLY_FULL;
        let tone = if is_nearly_full {
            Tone::Warning
        } else {
            Tone::Good
        };
        html! {
            (bar(fraction, tone, &format!("{:.0} % full", fraction * 100.0)))
            span.note.warn[is_nearly_full] { (size(used)) " of " (size(disk.total_bytes)) }
        }
    }))
}

/// `0, 1, 2`.
pub(crate) fn broker_ids(ids: &[i32]) -> String {
    let ids: Vec<_> = ids.iter().map(i32::to_string).collect();
    ids.join(", ")
}

/// Sorted by id.
pub(super) async fn all_brokers(visit: &Visit) -> Result<Vec<v1::BrokerInfo>, PageError> {
    let request = v1::ListBrokersRequest {};
    let found = visit.api.cluster().list_brokers(request).await?;
    Ok(found.into_inner().brokers)
}

/// The broker that the address names, and all brokers.
async fn named_broker(visit: &Visit) -> Result<(v1::BrokerInfo, Vec<v1::BrokerInfo>), PageError> {
    let id: i32 = visit.query().required_number("broker")?;
    let brokers = all_brokers(visit).await?;
    let found = brokers.iter().find(|broker| broker.id == id).cloned();
    let found =
        found.ok_or_else(|| PageError::not_found(format!("the cluster has no broker {id}")))?;
    Ok((found, brokers))
}

/// The heading of an action on brokers.
fn action_heading(title: &str, summary: &str) -> Markup {
    PageHeading {
        trail: vec![(links::page("brokers"), "Brokers")],
        title,
        summary: html! { (summary) },
        ..PageHeading::default()
    }
    .render()
}
