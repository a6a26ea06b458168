//! `/topics/T/partitions`: leaders, replicas, ends and sizes.

use maud::{Markup, html};
use readable::{age, count, size};
use rpc::v1::{self, DoubtState};

use super::heading::{ShownTopic, TopicView, out_of_sync};
use crate::links;
use crate::pages::brokers::broker_ids;
use crate::parts::finding::{Tone, gaps, state};
use crate::parts::list::{page_of, table};
use crate::parts::text::{known, none, sentence, time};
use crate::reply::{ConsoleArea, ConsolePage, PageResult};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit, topic: &str) -> PageResult {
    let shown = ShownTopic::load(visit, topic).await?;
    let coverage = shown
        .summary
        .as_ref()
        .and_then(|summary| summary.coverage.as_ref());
    let samples = shown
        .summary
        .as_ref()
        .map_or(&[][..], |summary| &summary.replicas);
    // Partitions in trouble come first, so that none hides on a later page.
    let mut partitions: Vec<_> = shown
        .info
        .partitions
        .iter()
        .map(|one| (one, samples_of(samples, one.partition)))
        .collect();
    partitions.sort_by_key(|(partition, samples)| !is_troubled(partition, samples));
    let (rows, foot) = page_of(visit, &partitions)?;
    let columns = html! {
        th scope="col" { "Partition" }
        th scope="col" { "Leader" }
        th scope="col" { "Replicas" }
        th scope="col" { "In sync" }
        th.n scope="col" { "Log start" }
        th.n scope="col" title="Readers of committed records wait here for an open transaction" { "Last stable" }
        th.n scope="col" { "End" }
        th.n scope="col" { "Size" }
        th.n scope="col" { "Last record" }
    };
    let rows = html! { @for (partition, samples) in rows { (row(&shown, partition, samples, visit.now)) } };
    let actions = html! {
        @if shown.may_add_partitions { a.button href=(links::topic_action("change-topic", topic)) { "Add partitions" } }
    };
    let content = html! {
        (shown.heading(TopicView::Partitions, actions))
        (gaps(coverage))
        div #list { (table("Partitions", columns, rows)) (foot) }
    };
    let page = ConsolePage::new(
        ConsoleArea::Topics,
        format!("Partitions of {topic}"),
        content,
    );
    Ok(page.sampled(coverage).refreshing().into())
}

/// `samples` are sorted by partition.
fn samples_of(samples: &[v1::ReplicaSample], partition: i32) -> &[v1::ReplicaSample] {
    let start = samples.partition_point(|sample| sample.partition < partition);
    let end = samples.partition_point(|sample| sample.partition <= partition);
    samples.get(start..end).unwrap_or_default()
}

fn is_troubled(partition: &v1::PartitionInfo, samples: &[v1::ReplicaSample]) -> bool {
    partition.leader.is_none()
        || !partition.doubts.is_empty()
        || out_of_sync(partition).next().is_some()
        || samples.iter().any(|sample| !sample.stopped.is_empty())
}

fn row(
    shown: &ShownTopic,
    partition: &v1::PartitionInfo,
    samples: &[v1::ReplicaSample],
    now: i64,
) -> Markup {
    // `partition` has only the responding broker's ends, which are 0 without a replica.
    let leader = samples.iter().find(|sample| sample.is_leader);
    let last_record = leader.map(|leader| {
        leader
            .last_record_ms
            .map_or_else(none, |last| time(last, &age(last, now)))
    });
    let number = partition.partition;
    html! {
        tr data-row {
            th scope="row" {
                @if shown.may_read {
                    a href=(links::topic(&shown.info.name).with("partition", number)) { (number) }
                } @else { (number) }
            }
            td {
                @if let Some(id) = partition.leader {
                    a href=(links::broker(id)) { "Broker " (id) }
                } @else { (state(Tone::Bad, "No leader")) }
            }
            td.wrap { (broker_ids(&partition.replicas)) (notes(partition, samples)) }
            td { @if partition.in_sync.is_empty() { (none()) } @else { (broker_ids(&partition.in_sync)) } }
            td.n { (known(leader.map(|leader| count(leader.log_start)))) }
            td.n { (known(leader.and_then(last_stable))) }
            td.n { (known(leader.map(|leader| count(leader.high_watermark)))) }
            td.n {
                (known(leader.map(|leader| size(leader.bytes))))
                @if let Some((from, bytes)) = leader.and_then(|it| it.dirty_from.zip(it.dirty_bytes)) {
                    span.note { (size(bytes)) " to compact, from offset " (count(from)) }
                }
            }
            td.n { (known(last_record)) }
        }
    }
}

/// Links to the open transactions if one holds the offset back.
fn last_stable(leader: &v1::ReplicaSample) -> Option<Markup> {
    let offset = leader.last_stable?;
    Some(html! {
        @if offset < leader.high_watermark {
            a href=(links::page("transactions")) title="A transaction is open from here" { (count(offset)) }
        } @else { (count(offset)) }
    })
}

fn notes(partition: &v1::PartitionInfo, samples: &[v1::ReplicaSample]) -> Markup {
    let lagging: Vec<_> = out_of_sync(partition).collect();
    html! {
        @if let Some(error) = &partition.error { span.note.bad { (sentence(&error.message)) } }
        @for sample in samples.iter().filter(|sample| !sample.stopped.is_empty()) {
            span.note.bad { "Stopped on broker " (sample.broker) ". " (sentence(&sample.stopped)) }
        }
        @for doubt in &partition.doubts {
            span.note.bad {
                "Broker " (doubt.broker)
                @match doubt.state() {
                    DoubtState::Accepted => { " may start with the records that a power cut left it." }
                    DoubtState::Lost => { " started after an accepted loss: acknowledged records may be lost." }
                    DoubtState::Open | DoubtState::Unspecified => {
                        " may have lost acknowledged records in a power cut."
                    }
                }
            }
        }
        @if partition.leader.is_some() && !lagging.is_empty() {
            span.note.warn { "Out of sync: " (broker_ids(&lagging)) }
        }
        @if !partition.adding.is_empty() { span.note { "Moving to " (broker_ids(&partition.adding)) } }
        @if !partition.removing.is_empty() { span.note { "Moving off " (broker_ids(&partition.removing)) } }
    }
}
