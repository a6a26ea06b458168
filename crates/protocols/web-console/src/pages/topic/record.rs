//! `/topics/T/P/O`: one record, and its value as a download.

use std::ops::Range;

use futures_util::future::join_all;
use maud::{Markup, html};
use readable::{count, counted};
use rpc::v1::{self, Operation};

use crate::links;
use crate::pages::groups::is_share_group;
use crate::pages::overview::is_complete;
use crate::parts::frame::PageHeading;
use crate::parts::text::name_link;
use crate::records::decode::decode;
use crate::records::merge::{PageMerge, ReadDirection};
use crate::records::read::{fill, record_at};
use crate::records::row::{RowContext, ShownRecord, asked_view};
use crate::records::selection::{RecordFilter, parse_position};
use crate::records::value::{PAGE_LIMITS, ValueView};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageReply, PageResult};
use crate::visit::{Visit, on_topic};

/// The groups of a topic that a page names.
const GROUPS_MAX: i32 = 20;

pub(crate) async fn show(visit: &Visit, topic: &str, partition: &str, offset: &str) -> PageResult {
    let (partition, offset) = parse_position(partition, offset)?;
    let view = asked_view(visit)?;
    let slot = visit.slots.page().await?;
    let (stored, kept) = record_at(&visit.api, topic, (partition, offset)).await?;
    let mut whole = [stored];
    if matches!(view, None | Some(ValueView::Tree)) {
        decode(&visit.api, topic, &mut whole, None).await?;
    }
    let record = ShownRecord::new(&whole[0], &PAGE_LIMITS, b"");
    drop(whole);
    let lane = |at| (partition, kept.clone(), at);
    let (previous, next) = tokio::join!(
        neighbour(visit, topic, ReadDirection::Earlier, lane(offset)),
        neighbour(visit, topic, ReadDirection::Later, lane(offset + 1)),
    );
    drop(slot);
    let ([may_write], unread) = tokio::join!(
        visit.may([on_topic(Operation::Write, topic)]),
        not_read_by(visit, topic, partition, offset),
    );
    let mut context = RowContext::of(visit, topic);
    context.may_write = may_write;
    let beside = |offset: i64| {
        links::record(topic, partition, offset).with_optional("view", visit.query().get("view"))
    };
    let title = format!("Partition {partition}, offset {}", count(offset));
    let heading = PageHeading {
        trail: vec![
            (links::page("topics"), "Topics"),
            (links::topic(topic), topic),
        ],
        title: &title,
        summary: html! { "The partition keeps the offsets " (count(kept.start)) " to " (count(kept.end - 1)) "." },
        actions: html! {
            @if let Some(offset) = previous { a.button rel="prev" href=(beside(offset)) { "Previous" } }
            @if let Some(offset) = next { a.button rel="next" href=(beside(offset)) { "Next" } }
            a.button href=(links::records_from(topic, partition, offset)) { "Show in the list" }
        },
    };
    let content = html! {
        (heading.render())
        div.records { (context.body(&record, view, html! { dt { "Not read by" } dd { (unread) } })) }
    };
    let title = format!("{topic} {partition}/{offset}");
    Ok(ConsolePage::new(ConsoleArea::Topics, title, content).into())
}

/// The offset of the nearest committed record in a direction. Offsets may have gaps.
async fn neighbour(
    visit: &Visit,
    topic: &str,
    direction: ReadDirection,
    lane: (i32, Range<i64>, i64),
) -> Option<i64> {
    let mut merge = PageMerge::new(direction, 1, vec![lane]);
    fill(&visit.api, topic, &RecordFilter::default(), &mut merge).await;
    merge.rows.first().map(|record| record.offset)
}

pub(crate) async fn download(
    visit: &Visit,
    topic: &str,
    partition: &str,
    offset: &str,
) -> PageResult {
    let (partition, offset) = parse_position(partition, offset)?;
    let _slot = visit.slots.page().await?;
    let (stored, _) = record_at(&visit.api, topic, (partition, offset)).await?;
    let value = stored
        .record
        .value
        .ok_or_else(|| PageError::not_found("this record has no value"))?;
    // The fetch has checked the topic's name, so it needs no quoting.
    Ok(PageReply::download(
        &format!("{topic}-{partition}-{offset}"),
        value,
    ))
}

/// The first groups of a topic.
#[derive(Default)]
pub(super) struct TopicGroupNames {
    pub(super) names: Vec<String>,
    /// Those that are not in `names`.
    pub(super) others: i64,
    /// Those of `names` that are share groups.
    shared: Vec<String>,
    /// Whether every coordinator answered, and no rule can hide a group from the visitor.
    pub(super) is_complete: bool,
}

pub(super) async fn groups_of(visit: &Visit, topic: &str) -> TopicGroupNames {
    let request = v1::ListGroupSummariesRequest {
        topic: topic.to_owned(),
        page_size: GROUPS_MAX,
        ..v1::ListGroupSummariesRequest::default()
    };
    let Ok(response) = visit.api.monitor().list_group_summaries(request).await else {
        return TopicGroupNames::default();
    };
    let response = response.into_inner();
    let infos = response.groups.into_iter().filter_map(|group| group.info);
    let shared = infos.clone().filter(is_share_group).map(|info| info.group);
    let names: Vec<_> = infos.map(|info| info.group).collect();
    TopicGroupNames {
        shared: shared.collect(),
        others: (response.position.unwrap_or_default().total - names.len() as i64).max(0),
        is_complete: is_complete(response.coverage.as_ref()) && !visit.is_cluster_closed,
        names,
    }
}

pub(super) fn group_links(names: &[String]) -> Markup {
    html! {
        @for (index, group) in names.iter().enumerate() {
            @if index > 0 { ", " }
            (name_link(links::group(group), group))
        }
    }
}

/// The groups that have not committed past the record.
async fn not_read_by(visit: &Visit, topic: &str, partition: i32, offset: i64) -> Markup {
    let groups = groups_of(visit, topic).await;
    let mut calls = Vec::new();
    for group in &groups.names {
        calls.push(committed(visit, group, topic, partition));
    }
    let commits = join_all(calls).await;
    let (mut unread, mut unchecked) = (Vec::new(), groups.others);
    for (group, commit) in groups.names.iter().zip(commits) {
        match commit {
            // It acknowledges single records, and commits no offset.
            _ if groups.shared.contains(group) => unchecked += 1,
            Ok(Some(next)) if next > offset => {}
            Ok(_) => unread.push(group.clone()),
            Err(_) => unchecked += 1,
        }
    }
    html! {
        (group_links(&unread))
        " "
        span.quiet {
            @if unchecked > 0 {
                "(" (counted(unchecked, "group")) " not checked)"
            } @else if !groups.is_complete {
                "(not all groups are known)"
            } @else if groups.names.is_empty() {
                "No group reads this topic."
            } @else if unread.is_empty() {
                "Every group has committed past it."
            }
        }
    }
}

async fn committed(
    visit: &Visit,
    group: &str,
    topic: &str,
    partition: i32,
) -> Result<Option<i64>, PageError> {
    let request = v1::FetchOffsetsRequest {
        group: group.to_owned(),
        require_stable: false,
        partitions: vec![v1::TopicPartitions {
            topic: topic.to_owned(),
            partitions: vec![partition],
        }],
    };
    let response = visit.api.group().fetch_offsets(request).await?.into_inner();
    Ok(response.offsets.first().and_then(|commit| commit.offset))
}
