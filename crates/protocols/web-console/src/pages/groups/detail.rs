//! `/group`: what a group hangs on, its lag over time, its partitions and members.

use maud::{Markup, html};
use readable::{count, counted, listed, moment, span};
use rpc::v1::{self, GroupProgress, Operation};

use super::member::member_label;
use super::{behind_since, describe, first_unread, is_share_group, progress, tables, topics_of};
use crate::links;
use crate::parts::chart::{ChartLine, ChartUnit, TimeChart, chosen_span};
use crate::parts::finding::{Tone, finding, missing, remark};
use crate::parts::frame::{PageHeading, fact};
use crate::parts::text::{known, name, name_link, time};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageResult};
use crate::visit::{Visit, on_group};

/// The queues of a share group that the page links to.
const QUEUES_MAX: i32 = 20;

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let group = visit.query().required("name")?;
    let history_span = chosen_span(visit)?;
    let request = v1::GetGroupHistoryRequest {
        group: group.to_owned(),
        span: history_span.into(),
    };
    let rights = [
        on_group(Operation::Read, group),
        on_group(Operation::Delete, group),
    ];
    let mut monitor = visit.api.monitor();
    let (found, history, [may_reset, may_delete]) = tokio::join!(
        describe(visit, group),
        monitor.get_group_history(request),
        visit.may(rights)
    );
    let found = found?;
    let history = history
        .map(tonic::Response::into_inner)
        .map_err(PageError::from);
    let summary = history
        .as_ref()
        .ok()
        .and_then(|history| history.summary.as_ref());
    let is_shared = found.info.as_ref().is_some_and(is_share_group);
    let queues = match is_shared {
        true => share_queues(visit, group).await,
        false => Vec::new(),
    };
    let may_reset = may_reset && !is_shared;
    let content = html! {
        (heading(group, &found, may_reset, may_delete))
        div #trouble .findings {
            @if let Some(summary) = summary { (trouble(group, summary, &found, may_reset, visit.now)) }
            @if is_shared { (share_notice(&queues)) }
        }
        (facts(summary, &found, visit.now))
        @match &history {
            Ok(history) => { (chart(visit, history, history_span)) }
            Err(error) => {
                div #chart { (missing("Its history is not available.", error)) }
            }
        }
        (tables::partitions(visit, group, &found, may_reset)?)
        (tables::members(&found.members))
    };
    let page = ConsolePage::new(ConsoleArea::Groups, group, content);
    Ok(page.refreshing().into())
}

fn heading(
    group: &str,
    found: &v1::DescribeGroupResponse,
    may_reset: bool,
    may_delete: bool,
) -> Markup {
    let topics = topics_of(found);
    PageHeading {
        trail: vec![(links::page("groups"), "Groups")],
        title: group,
        summary: html! {
            @if !topics.is_empty() { "Reads " (listed(&topics, topics.len() as i64, 3)) ". " }
            @if let Some(coordinator) = &found.coordinator {
                "Coordinated by " a href=(links::broker(coordinator.broker)) { "broker " (coordinator.broker) } "."
            }
        },
        actions: html! {
            @if may_reset { a.button href=(links::reset_group(group)) { "Reset offsets" } }
            @if may_delete {
                a.button.danger href=(links::page("group/delete").with("name", group)) { "Delete this group" }
            }
        },
    }
    .render()
}

/// The sample may be older than `found`, so a stuck partition counts only while its record is still the next one.
fn trouble(
    group: &str,
    summary: &v1::GroupSummary,
    found: &v1::DescribeGroupResponse,
    may_reset: bool,
    now: i64,
) -> Markup {
    let still_stuck = summary.stuck.as_ref().and_then(|stuck| {
        let mut partitions = found.partitions.iter();
        let one =
            partitions.find(|one| one.topic == stuck.topic && one.partition == stuck.partition)?;
        let has_commit = one.committed.is_some();
        (!has_commit || first_unread(one)? == stuck.offset).then_some((stuck, has_commit))
    });
    match (still_stuck, summary.progress()) {
        (Some((stuck, true)), _) => hanging(group, stuck, &found.members, may_reset, now),
        (Some((stuck, false)), _) => never_committed(stuck, &found.members),
        (None, GroupProgress::FallingBack) => remark(
            Tone::Warning,
            "It is falling back.",
            "Its lag has grown for five minutes. Add members, up to one per partition, or process records faster.",
        ),
        (None, GroupProgress::Abandoned) if found.members.is_empty() => remark(
            Tone::Warning,
            "It has no consumers.",
            "Records wait, and retention may delete them unread. Start its consumers, or delete the group.",
        ),
        (None, GroupProgress::Idle) if found.members.is_empty() => remark(
            Tone::Neutral,
            "It has no members.",
            "A consumer that joins resumes at the committed offsets. Retention also deletes unread records.",
        ),
        _ => html! {},
    }
}

fn owner(stuck: &v1::StuckPartition, members: &[v1::GroupMember]) -> Markup {
    html! { @if stuck.member.is_empty() { "the group" } @else { (name(&member_label(members, &stuck.member))) } }
}

/// Without a commit the stuck offset is only the end that was first seen, so skipping it would skip older records too.
fn never_committed(stuck: &v1::StuckPartition, members: &[v1::GroupMember]) -> Markup {
    let detail = html! {
        "In partition " (stuck.partition) " of " (name(&stuck.topic)) ", " (owner(stuck, members))
        " has committed no offset, although records arrive. Look at the consumer's log."
    };
    finding(Tone::Bad, html! { "It does not commit." }, detail, html! {})
}

fn hanging(
    group: &str,
    stuck: &v1::StuckPartition,
    members: &[v1::GroupMember],
    may_reset: bool,
    now: i64,
) -> Markup {
    let record = links::record(&stuck.topic, stuck.partition, stuck.offset);
    let detail = html! {
        "In partition " (stuck.partition) " of " (name(&stuck.topic)) ", " (owner(stuck, members))
        " has committed nothing since " (time(stuck.since_ms, &moment(stuck.since_ms, now)))
        ". The next record there is "
        a href=(record) { "offset " (count(stuck.offset)) }
        @if stuck.lag_records > 1 { ", with " (counted(stuck.lag_records - 1, "record")) " after it" } "."
        @if stuck.others > 0 { " It is also stuck in " (counted(stuck.others.into(), "other partition")) "." }
    };
    let actions = html! {
        a.button href=(record) { "Look at the record" }
        @if may_reset {
            a.button href=(links::skip_record(group, &stuck.topic, stuck.partition, stuck.offset)) { "Skip it" }
        }
    };
    finding(
        Tone::Bad,
        html! { "It hangs on one record." },
        detail,
        actions,
    )
}

fn facts(
    summary: Option<&v1::GroupSummary>,
    found: &v1::DescribeGroupResponse,
    now: i64,
) -> Markup {
    let records: Option<i64> = found.partitions.iter().map(|one| one.lag).sum();
    let seconds = found
        .partitions
        .iter()
        .try_fold(0.0_f64, |most, one| Some(most.max(one.lag_seconds?)));
    let has_partitions = !found.partitions.is_empty();
    let records = records.filter(|_| has_partitions);
    let seconds = seconds.filter(|_| has_partitions);
    html! {
        dl #facts .facts {
            (fact("State", known(summary.map(progress)), ""))
            (fact("Behind", known(seconds.map(span)), ""))
            (fact("Unread records", known(records.map(count)), ""))
            @if let Some(summary) = summary.filter(|summary| summary.behind_since_ms.is_some()) {
                (fact("Behind since", behind_since(summary, now), ""))
            }
            (fact("Members", html! { (count(found.members.len() as i64)) }, ""))
        }
    }
}

fn chart(
    visit: &Visit,
    history: &v1::GetGroupHistoryResponse,
    history_span: v1::HistorySpan,
) -> Markup {
    let stuck = history
        .summary
        .as_ref()
        .and_then(|summary| summary.stuck.as_ref());
    let mark = stuck.map(|stuck| {
        let since = moment(stuck.since_ms, visit.now);
        (
            stuck.since_ms,
            format!("Stuck in partition {} since {since}", stuck.partition),
        )
    });
    let points = history
        .points
        .iter()
        .map(|point| (point.time_ms, point.seconds));
    TimeChart {
        title: "Behind",
        unit: ChartUnit::Seconds,
        span: history_span,
        lines: vec![ChartLine {
            label: "Oldest unread record",
            points: points.collect(),
        }],
        mark,
    }
    .render(visit)
}

/// A share group has one queue per topic, named `GROUP:TOPIC`.
async fn share_queues(visit: &Visit, group: &str) -> Vec<v1::QueueInfo> {
    let request = v1::ListQueuesRequest {
        vhost: links::DEFAULT_VHOST.to_owned(),
        prefix: format!("{group}:"),
        page_size: QUEUES_MAX,
        ..v1::ListQueuesRequest::default()
    };
    let found = visit.api.queue().list_queues(request).await;
    let mut queues = found
        .map(|found| found.into_inner().queues)
        .unwrap_or_default();
    queues.retain(|queue| queue.share_group == group);
    queues
}

fn share_notice(queues: &[v1::QueueInfo]) -> Markup {
    let detail = html! {
        "Its members lease single records. “Committed” is the first record that is neither acknowledged nor dead."
        @if !queues.is_empty() { " Leases and dead letters are in its queues: " }
        @for (index, queue) in queues.iter().enumerate() {
            @if index > 0 { ", " }
            (name_link(links::queue(&queue.vhost, &queue.name), &queue.name))
        }
    };
    finding(
        Tone::Neutral,
        html! { "This is a share group." },
        detail,
        html! {},
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_skip_is_offered_only_for_the_next_record_after_a_commit() {
        let summary = v1::GroupSummary {
            stuck: Some(v1::StuckPartition {
                topic: "orders".to_owned(),
                offset: 7,
                ..v1::StuckPartition::default()
            }),
            ..v1::GroupSummary::default()
        };
        let shown = |committed, lag| {
            let partition = v1::GroupPartition {
                topic: "orders".to_owned(),
                committed,
                end: Some(10),
                lag: Some(lag),
                ..v1::GroupPartition::default()
            };
            let found = v1::DescribeGroupResponse {
                partitions: vec![partition],
                ..v1::DescribeGroupResponse::default()
            };
            trouble("billing", &summary, &found, true, 0).into_string()
        };
        let stuck = shown(Some(7), 3);
        assert!(stuck.contains("to=offset&amp;offset=8"), "{stuck}");
        assert_eq!(shown(Some(8), 2), "");
        for lag in [3, 10] {
            let text = shown(None, lag);
            assert!(
                text.contains("does not commit") && !text.contains("Skip"),
                "{text}"
            );
        }
    }

    #[test]
    fn the_lag_of_a_group_without_partitions_is_unknown() {
        let shown = facts(None, &v1::DescribeGroupResponse::default(), 0).into_string();
        assert_eq!(shown.matches("Not known").count(), 3, "{shown}");
    }
}
