//! What a topic's four views share: the heading, what is wrong with the topic, and the tabs.

use maud::{Markup, html};
use readable::{count, counted, listed, rate, size};
use rpc::v1::{self, Operation};

use crate::links;
use crate::pages::topics::configs::{config_of, in_units};
use crate::pages::topics::{topic_info, topic_stats};
use crate::parts::finding::{Tone, finding};
use crate::parts::frame::{PageHeading, ViewTab, tabs};
use crate::reply::PageError;
use crate::visit::{Visit, on_topic};

/// The tabs of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TopicView {
    Records,
    Partitions,
    Groups,
    Settings,
}

/// A topic with its statistics and the visitor's rights on it.
pub(crate) struct ShownTopic {
    pub(crate) info: v1::TopicInfo,
    /// `None` if the statistics could not be had.
    pub(crate) summary: Option<v1::GetTopicSummaryResponse>,
    pub(crate) may_read: bool,
    pub(crate) may_write: bool,
    pub(crate) may_configure: bool,
    pub(crate) may_add_partitions: bool,
    pub(crate) may_delete: bool,
}

impl ShownTopic {
    pub(crate) async fn load(visit: &Visit, name: &str) -> Result<Self, PageError> {
        use Operation::{Alter, AlterConfigs, Delete, Read, Write};
        let rights =
            [Read, Write, AlterConfigs, Alter, Delete].map(|operation| on_topic(operation, name));
        let (info, summary, rights) = tokio::join!(
            topic_info(visit, name),
            topic_stats(visit, name),
            visit.may(rights)
        );
        let [
            may_read,
            may_write,
            may_configure,
            may_add_partitions,
            may_delete,
        ] = rights;
        let mut info = info?;
        if let Some(coverage) = summary.as_ref().and_then(|found| found.coverage.as_ref()) {
            forget_silent_leaders(&mut info, &coverage.missing_brokers);
        }
        Ok(Self {
            info,
            summary,
            may_read,
            may_write,
            may_configure,
            may_add_partitions,
            may_delete,
        })
    }

    /// Three children of `main`. "Write a record" follows `actions`.
    pub(crate) fn heading(&self, view: TopicView, actions: Markup) -> Markup {
        let topic = self.info.name.as_str();
        let heading = PageHeading {
            trail: vec![(links::page("topics"), "Topics")],
            title: topic,
            summary: self.outline(),
            actions: html! {
                (actions)
                @if self.may_write { a.button href=(links::topic_action("write", topic)) { "Write a record" } }
            },
        };
        let partitions = Some(self.info.partitions.len() as i64);
        let groups = self.sums().and_then(|sums| sums.groups).map(i64::from);
        let part = |part| links::topic_part(topic, part);
        let views = [
            (TopicView::Records, "Records", links::topic(topic), None),
            (
                TopicView::Partitions,
                "Partitions",
                part("partitions"),
                partitions,
            ),
            (TopicView::Groups, "Groups", part("groups"), groups),
            (TopicView::Settings, "Settings", part("settings"), None),
        ];
        let views = views.map(|(one, label, address, count)| ViewTab {
            label,
            address,
            count,
            is_current: one == view,
        });
        let replicas = self
            .summary
            .as_ref()
            .map_or(&[][..], |summary| &summary.replicas);
        html! {
            (heading.render())
            div #trouble .findings { (trouble(&self.info, replicas, view)) }
            (tabs("topic-views", "Views of this topic", views))
        }
    }

    fn sums(&self) -> Option<&v1::TopicSummary> {
        self.summary.as_ref()?.topic.as_ref()
    }

    fn outline(&self) -> Markup {
        let sums = self.sums();
        let policy =
            config_of(&self.info, "cleanup.policy").map_or("delete", |it| it.value.as_str());
        html! {
            @if let Some((records, bytes)) = sums.and_then(|sums| sums.records.zip(sums.bytes)) {
                @if sums.is_some_and(|it| it.is_records_bound) { "Up to " }
                (counted(records, "record")) " (" (size(bytes)) ") in "
            }
            (counted(self.info.partitions.len() as i64, "partition"))
            " with " (counted(self.info.replication_factor.into(), "replica")) "."
            @if let Some(rates) = sums.and_then(|sums| sums.rates) {
                " Records/s: " (rate(rates.written_records)) " written, " (rate(rates.read_records)) " read."
            }
            @if policy.contains("compact") { " Compacted." }
            @if let Some(retention) = config_of(&self.info, "retention.ms").filter(|_| policy.contains("delete")) {
                " Retention: " (in_units(&retention.name, &retention.value)) "."
            }
        }
    }
}

/// A follower without a quorum still names its last leader, but no replicas in sync.
fn forget_silent_leaders(topic: &mut v1::TopicInfo, silent: &[i32]) {
    for partition in &mut topic.partitions {
        let is_unconfirmed = partition.in_sync.is_empty();
        partition
            .leader
            .take_if(|leader| is_unconfirmed && silent.contains(leader));
    }
}

/// One box for each kind of trouble, worst first.
fn trouble(topic: &v1::TopicInfo, replicas: &[v1::ReplicaSample], view: TopicView) -> Markup {
    let those = |is_hit: fn(&v1::PartitionInfo) -> bool| -> Vec<i32> {
        let hit = topic
            .partitions
            .iter()
            .filter(|partition| is_hit(partition));
        hit.map(|partition| partition.partition).collect()
    };
    let stopped = replicas
        .iter()
        .filter(|replica| !replica.stopped.is_empty());
    let mut stopped: Vec<i32> = stopped.map(|replica| replica.partition).collect();
    stopped.dedup();
    let kinds = [
        (
            Tone::Bad,
            those(|partition| partition.leader.is_none()),
            "no leader",
            "Reads and writes there fail until a quorum of the replicas has elected one.",
        ),
        (
            Tone::Bad,
            stopped,
            "a stopped replica",
            "It takes no records until its cause is fixed.",
        ),
        (
            Tone::Bad,
            those(|partition| {
                partition
                    .doubts
                    .iter()
                    .any(|doubt| doubt.state() == v1::DoubtState::Open)
            }),
            "a replica in doubt",
            "It may have lost acknowledged records in a power cut, and waits for a leader to restore them.",
        ),
        (
            Tone::Warning,
            those(|partition| {
                partition.leader.is_some() && out_of_sync(partition).next().is_some()
            }),
            "a replica out of sync",
            "Fewer failures are tolerated until it has caught up.",
        ),
    ];
    let link = html! {
        @if view == TopicView::Partitions {
            a.button href=(links::page("brokers")) { "See the brokers" }
        } @else {
            a.button href=(links::topic_part(&topic.name, "partitions")) { "See the partitions" }
        }
    };
    html! {
        @for (tone, partitions, what, detail) in kinds {
            @if !partitions.is_empty() {
                (finding(tone, html! { (subject(&partitions)) " " (what) "." }, html! { (detail) }, link.clone()))
            }
        }
    }
}

/// The replicas that should be in sync and are not. Those that a move is still adding do not count.
pub(super) fn out_of_sync(partition: &v1::PartitionInfo) -> impl Iterator<Item = i32> {
    let replicas = partition.replicas.iter().copied();
    replicas.filter(move |id| !partition.in_sync.contains(id) && !partition.adding.contains(id))
}

fn subject(partitions: &[i32]) -> String {
    let total = partitions.len() as i64;
    match total {
        1 => format!("Partition {} has", listed(partitions, 1, 1)),
        2..=5 => format!("Partitions {} have", listed(partitions, total, 5)),
        _ => format!("{} partitions have", count(total)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_that_is_silent_and_unconfirmed_is_none() {
        let led = |leader, in_sync: &[i32]| v1::PartitionInfo {
            leader: Some(leader),
            in_sync: in_sync.to_vec(),
            ..v1::PartitionInfo::default()
        };
        let mut topic = v1::TopicInfo {
            partitions: vec![led(2, &[]), led(2, &[0, 2]), led(1, &[])],
            ..v1::TopicInfo::default()
        };
        forget_silent_leaders(&mut topic, &[2]);
        let leaders = topic.partitions.iter().map(|one| one.leader);
        assert!(leaders.eq([None, Some(2), Some(1)]));
    }

    #[test]
    fn a_replica_that_is_being_added_is_no_trouble() {
        let partition = |partition, leader, adding: &[i32]| v1::PartitionInfo {
            partition,
            leader,
            replicas: vec![0, 1, 2],
            in_sync: vec![0, 1],
            adding: adding.to_vec(),
            ..v1::PartitionInfo::default()
        };
        let topic = v1::TopicInfo {
            partitions: vec![
                partition(0, Some(0), &[2]),
                partition(1, Some(0), &[]),
                partition(2, None, &[]),
            ],
            ..v1::TopicInfo::default()
        };
        let shown = trouble(&topic, &[], TopicView::Records).into_string();
        assert!(shown.contains("Partition 2 has no leader."), "{shown}");
        assert!(
            shown.contains("Partition 1 has a replica out of sync."),
            "{shown}"
        );
    }
}
