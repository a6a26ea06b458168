//! `/brokers`: state, disk and traffic of each broker, whether it is safe to stop, and the moves in progress.

use maud::{Markup, html};
use readable::{byte_rate, count, counted, span};
use rpc::v1::{self, BrokerState, Operation};

use super::stopping::{is_small, member_count, verdict};
use super::{all_brokers, broker_state, disk_bar, moves};
use crate::links;
use crate::pages::overview::{self, health_finding};
use crate::parts::finding::{gaps, missing};
use crate::parts::frame::PageHeading;
use crate::parts::list::{page_of, table};
use crate::parts::text::{known, name};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageResult};
use crate::visit::{Visit, on_cluster};

/// The overview lists the other findings.
const FINDINGS_MAX: usize = 5;

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let mut monitor = visit.api.monitor();
    let (cluster, versions, findings, moving, [may_alter]) = tokio::join!(
        monitor.get_cluster_summary(v1::GetClusterSummaryRequest::default()),
        broker_versions(visit),
        broker_findings(visit),
        moves::current(visit, None),
        visit.may([on_cluster(Operation::Alter)]),
    );
    let cluster = cluster
        .map(tonic::Response::into_inner)
        .map_err(PageError::from);
    // Every user may list the brokers, without their disks and rates.
    let brokers = match &cluster {
        Ok(cluster) => cluster
            .brokers
            .iter()
            .filter_map(|one| one.info.clone())
            .collect(),
        Err(_) => all_brokers(visit).await?,
    };
    let stats = cluster.as_ref().map_or(&[][..], |cluster| &cluster.brokers);
    let coverage = cluster
        .as_ref()
        .ok()
        .and_then(|cluster| cluster.coverage.as_ref());
    let (shown, foot) = page_of(visit, &brokers)?;
    let rows = html! {
        @for broker in shown {
            (row(broker, stats, &versions, is_small(&brokers), may_alter, visit.now))
        }
    };
    let heading = PageHeading {
        title: "Brokers",
        summary: html! {
            (counted(member_count(&brokers) as i64, "broker")) ". A broker is safe to stop if every partition keeps its quorum "
            "without it. Stop one at a time, and drain it first."
        },
        actions: html! { @if may_alter { a.button href=(links::page("rebalance")) { "Rebalance" } } },
        ..PageHeading::default()
    };
    let content = html! {
        (heading.render())
        div #trouble .findings {
            (findings)
            @if let Err(error) = &cluster {
                (missing("Disks and rates are missing.", error))
            }
        }
        (gaps(coverage))
        div #list { (table("Brokers", columns(), rows)) (foot) }
        (moves::in_progress(&moving))
    };
    let page = ConsolePage::new(ConsoleArea::Brokers, "Brokers", content);
    Ok(page.sampled(coverage).refreshing().into())
}

/// Empty if the call fails: the rows then show the versions as unknown.
async fn broker_versions(visit: &Visit) -> Vec<v1::BrokerVersionInfo> {
    let mut cluster = visit.api.cluster();
    let found = cluster
        .describe_versions(v1::DescribeVersionsRequest {})
        .await;
    found
        .map(|found| found.into_inner().brokers)
        .unwrap_or_default()
}

async fn broker_findings(visit: &Visit) -> Markup {
    let mut findings = match overview::findings(visit).await {
        Ok(found) => found.findings,
        Err(error) => return missing("The findings are missing.", &error),
    };
    findings.retain(|one| one.group.is_none() && one.queue.is_none());
    html! {
        @for one in findings.iter().take(FINDINGS_MAX) { (health_finding(one, visit.now)) }
        @if findings.len() > FINDINGS_MAX { p { a href=(links::page("")) { "More findings are on the overview" } } }
    }
}

fn columns() -> Markup {
    html! {
        th scope="col" { "Broker" }
        th scope="col" { "State" }
        th.n scope="col" { "Leaders" }
        th.n scope="col" { "Replicas" }
        th scope="col" { "Disk" }
        th.n scope="col" { "Written" }
        th.n scope="col" { "Read" }
        th scope="col" { "Safe to stop" }
        th scope="col" { span.hidden { "Actions" } }
    }
}

fn row(
    broker: &v1::BrokerInfo,
    stats: &[v1::BrokerSummary],
    versions: &[v1::BrokerVersionInfo],
    is_small: bool,
    may_alter: bool,
    now: i64,
) -> Markup {
    let id = broker.id;
    let stats = stats
        .iter()
        .find(|one| one.info.as_ref().is_some_and(|info| info.id == id));
    let version = versions.iter().find(|one| one.id == id);
    let version = version.and_then(|one| one.version.as_deref());
    let (disk, rates) = stats.map_or((None, None), |one| (one.disk, one.rates));
    html! {
        tr id={ "broker-" (id) } data-row {
            th scope="row" {
                a href=(links::topics_of_broker(id)) { "Broker " (id) }
                span.note {
                    (name(&broker.grpc_address))
                    @if !broker.rack.is_empty() { ", rack " (name(&broker.rack)) }
                }
                span.note { "version " (name(version.unwrap_or("unknown"))) }
                @if may_alter { div.narrow { (actions(broker)) } }
            }
            td { (broker_state(broker)) div.narrow { (disk_bar(disk.as_ref())) } }
            td.n { (count(broker.leaders)) }
            td.n { (count(broker.replicas)) }
            td.wrap {
                (disk_bar(disk.as_ref()))
                @if let Some(full_at) = disk.and_then(|disk| disk.full_at_ms) {
                    span.note { "Full in about " (span(full_at.saturating_sub(now).max(0) as f64 / 1e3)) }
                }
            }
            td.n { (known(rates.map(|rates| byte_rate(rates.written_bytes)))) }
            td.n { (known(rates.map(|rates| byte_rate(rates.read_bytes)))) }
            td.wrap { (verdict(broker, is_small, stats.map(|one| one.always_needed_by))) }
            td.n { @if may_alter { (actions(broker)) } }
        }
    }
}

fn actions(broker: &v1::BrokerInfo) -> Markup {
    let link = |action: &str, text: &str| html! { a href=(links::broker_action(action, broker.id)) { (text) } };
    let decommission = link("decommission", "Decommission");
    match broker.state() {
        BrokerState::Active => html! { (link("drain", "Drain")) span.note { (decommission) } },
        BrokerState::Drained => html! {
            (link("undrain", "Undrain")) span.note { (link("drain", "Progress")) } span.note { (decommission) }
        },
        BrokerState::Decommissioning => link("decommission", "Progress"),
        BrokerState::Unreachable => decommission,
        BrokerState::Decommissioned | BrokerState::Unspecified => html! {},
    }
}
