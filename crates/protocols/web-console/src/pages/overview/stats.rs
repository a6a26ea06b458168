//! The overview's facts, traffic chart, queues, groups and brokers. Each part is shown if its call has succeeded.

use maud::{Markup, html};
use readable::{count, rate, size, span};
use rpc::v1;

use super::queues;
use crate::links;
use crate::pages::brokers::{broker_state, disk_bar};
use crate::pages::groups::{behind_since, progress};
use crate::parts::chart::{ChartLine, ChartUnit, TimeChart};
use crate::parts::finding::refusal;
use crate::parts::frame::{fact, section};
use crate::parts::list::table;
use crate::parts::text::{known, name_link};
use crate::reply::PageError;
use crate::visit::Visit;

const GROUPS_SHOWN: i32 = 5;
const BROKERS_SHOWN: usize = 9;

pub(super) struct OverviewStats {
    /// `None` for a visitor without Describe on the cluster.
    cluster: Result<Option<v1::GetClusterSummaryResponse>, PageError>,
    topics: Result<v1::TopicCounts, PageError>,
    groups: Result<v1::ListGroupSummariesResponse, PageError>,
    queues: Result<v1::ListQueueSummariesResponse, PageError>,
}

impl OverviewStats {
    pub(super) async fn load(visit: &Visit, history: v1::HistorySpan, sees_cluster: bool) -> Self {
        let cluster = async {
            if !sees_cluster {
                return Ok::<_, PageError>(None);
            }
            let request = v1::GetClusterSummaryRequest {
                span: history.into(),
            };
            let summary = visit.api.monitor().get_cluster_summary(request).await?;
            Ok(Some(summary.into_inner()))
        };
        let topics = async {
            let request = v1::ListTopicSummariesRequest {
                page_size: 1,
                ..Default::default()
            };
            let page = visit.api.monitor().list_topic_summaries(request).await?;
            Ok::<_, PageError>(page.into_inner().counts.unwrap_or_default())
        };
        let groups = async {
            let request = v1::ListGroupSummariesRequest {
                filter: v1::GroupFilter::Active.into(),
                order: v1::GroupOrder::LagSeconds.into(),
                page_size: GROUPS_SHOWN,
                ..Default::default()
            };
            let page = visit.api.monitor().list_group_summaries(request).await?;
            Ok::<_, PageError>(page.into_inner())
        };
        let (cluster, topics, groups, queues) =
            tokio::join!(cluster, topics, groups, queues::load(visit));
        Self {
            cluster,
            topics,
            groups,
            queues,
        }
    }

    pub(super) fn has_no_topics(&self) -> bool {
        let sees_none = self.topics.as_ref().is_ok_and(|topics| topics.all == 0);
        sees_none && self.summary().is_none_or(|cluster| cluster.topics == 0)
    }

    /// `None` if the visitor sees none.
    pub(super) fn queues(&self) -> Option<&v1::ListQueueSummariesResponse> {
        self.queues
            .as_ref()
            .ok()
            .filter(|it| it.totals.is_some_and(|it| it.queues > 0))
    }

    /// Says which parts are missing, and why.
    pub(super) fn failures(&self) -> Markup {
        html! {
            @if let Err(error) = &self.cluster { (refusal("The brokers' figures are missing.", error)) }
            @if let Err(error) = &self.topics { (refusal("The topics are missing.", error)) }
            @if let Err(error) = &self.groups { (refusal("The groups are missing.", error)) }
            @if let Err(error) = &self.queues { (refusal("The queues are missing.", error)) }
        }
    }

    /// Children of `main`.
    pub(super) fn render(&self, visit: &Visit, history: v1::HistorySpan) -> Markup {
        // Queues have traffic without a topic.
        let used = self
            .summary()
            .filter(|cluster| cluster.topics > 0 || cluster.bytes > 0);
        html! {
            (self.facts())
            @if let Some(cluster) = used { (traffic(cluster, history).render(visit)) } @else { div #chart {} }
            @if let Some(page) = self.queues() { (queues::render(page)) } @else { div #queues {} }
            div #lists .two {
                @if let (Ok(groups), false) = (&self.groups, self.has_no_topics()) { (groups_behind(groups, visit)) }
                @if let Some(cluster) = self.summary() { (brokers(&cluster.brokers)) }
            }
        }
    }

    fn summary(&self) -> Option<&v1::GetClusterSummaryResponse> {
        self.cluster.as_ref().ok()?.as_ref()
    }

    fn facts(&self) -> Markup {
        let number = |number: Option<i64>| known(number.map(count));
        let note = |number: i64, what: &str| match number {
            0 => String::new(),
            _ => format!("{} {what}", count(number)),
        };
        let topics = self.topics.as_ref().ok();
        let groups = self
            .groups
            .as_ref()
            .ok()
            .filter(|groups| super::is_complete(groups.coverage.as_ref()))
            .and_then(|groups| groups.counts.as_ref());
        html! {
            dl #facts .facts {
                @if let Some(cluster) = self.summary() { (broker_count(&cluster.brokers)) }
                (fact("Topics", number(topics.map(|topics| topics.all)), &note(topics.map_or(0, |topics| topics.troubled), "in trouble")))
                (fact("Groups", number(groups.map(|groups| groups.all)), &note(groups.map_or(0, |groups| groups.behind), "behind")))
                @if let Some(cluster) = self.summary() {
                    @let trouble = match cluster.leaderless {
                        0 => note(cluster.under_replicated, "under-replicated"),
                        leaderless => note(leaderless, "without a leader"),
                    };
                    (fact("Partitions", number(Some(cluster.partitions)), &trouble))
                    (fact("Records written", known(cluster.rates.as_ref().map(|rates| rate(rates.written_records))), "per second"))
                    (stored(cluster))
                }
            }
        }
    }
}

/// The brokers that run, of those that should.
fn broker_count(brokers: &[v1::BrokerSummary]) -> Markup {
    let states = brokers
        .iter()
        .filter_map(|one| Some(one.info.as_ref()?.state()));
    let states = states.filter(|state| *state != v1::BrokerState::Decommissioned);
    let all = states.clone().count();
    match states
        .filter(|state| *state == v1::BrokerState::Unreachable)
        .count()
    {
        0 => fact("Brokers", html! { (all) }, ""),
        away => fact(
            "Brokers",
            html! { (all - away) " of " (all) },
            &format!("{away} unreachable"),
        ),
    }
}

fn stored(cluster: &v1::GetClusterSummaryResponse) -> Markup {
    let is_partial = cluster
        .coverage
        .as_ref()
        .is_some_and(|coverage| !coverage.missing_brokers.is_empty());
    let note = if is_partial {
        "on the brokers that answered".to_owned()
    } else if cluster.bytes_with_replicas > cluster.bytes {
        format!("{} with replicas", size(cluster.bytes_with_replicas))
    } else {
        String::new()
    };
    fact("Stored", html! { (size(cluster.bytes)) }, &note)
}

fn traffic(
    cluster: &v1::GetClusterSummaryResponse,
    history: v1::HistorySpan,
) -> TimeChart<'static> {
    let line = |label: &'static str, value: fn(&v1::TrafficRates) -> f64| {
        let points = cluster
            .traffic
            .iter()
            .filter_map(|point| Some((point.time_ms, value(point.rates.as_ref()?))));
        ChartLine {
            label,
            points: points.collect(),
        }
    };
    TimeChart {
        title: "Traffic",
        unit: ChartUnit::ByteRate,
        span: history,
        lines: vec![
            line("Written", |rates| rates.written_bytes),
            line("Read", |rates| rates.read_bytes),
        ],
        mark: None,
    }
}

fn groups_behind(page: &v1::ListGroupSummariesResponse, visit: &Visit) -> Markup {
    const TITLE: &str = "Groups furthest behind";
    let now = visit.now;
    let columns = html! {
        th scope="col" { "Group" } th scope="col" { "State" } th.n scope="col" { "Behind" } th.n scope="col" { "Since" }
    };
    let rows = html! {
        @for group in &page.groups {
            @let name = group.info.as_ref().map_or("", |info| info.group.as_str());
            tr data-row {
                th.wrap scope="row" { (name_link(links::group(name), name)) }
                td { (progress(group)) }
                td.n { (known(group.lag_seconds.map(span))) }
                td.n { (behind_since(group, now)) }
            }
        }
    };
    let content = match (
        page.groups.is_empty(),
        super::is_complete(page.coverage.as_ref()),
    ) {
        (false, _) => table("Lag by group", columns, rows),
        (true, true) if visit.is_cluster_closed => {
            html! { p.panel.quiet { "No group that you may describe is reading." } }
        }
        (true, true) => html! { p.panel.quiet { "No group is reading." } },
        (true, false) => {
            html! { p.panel.quiet { "No group is reading, as far as the brokers have reported." } }
        }
    };
    section(
        "behind",
        TITLE,
        html! { a.more href=(links::page("groups")) { "All groups" } },
        content,
    )
}

fn brokers(brokers: &[v1::BrokerSummary]) -> Markup {
    let columns = html! {
        th scope="col" { "Broker" } th scope="col" { "State" } th.n scope="col" { "Leaders" } th scope="col" { "Disk" }
    };
    let rows = html! {
        @for broker in brokers.iter().take(BROKERS_SHOWN) {
            @if let Some(info) = &broker.info {
                tr data-row {
                    th scope="row" { a href=(links::broker(info.id)) { "Broker " (info.id) } }
                    td { (broker_state(info)) }
                    td.n { (count(info.leaders)) }
                    td { (disk_bar(broker.disk.as_ref())) }
                }
            }
        }
    };
    let beside = html! {
        @if brokers.len() > BROKERS_SHOWN { p { "The first " (BROKERS_SHOWN) " of " (brokers.len()) } }
        a.more href=(links::page("brokers")) { "Disks, moves and restarts" }
    };
    section(
        "brokers",
        "Brokers",
        beside,
        table("State by broker", columns, rows),
    )
}
