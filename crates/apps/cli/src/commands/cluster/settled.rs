//! Waits for moves. The responding broker may not know of them yet, so a move is done only when the partition's
//! description says so, not when it is absent from the list of moves.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cli_records::failure::CliError;
use cli_records::session::CliSession;
use model::PartitionIndex;
use strandline_client::{LeaderMove, Move, MoveState, PartitionDescription, TopicDescription};
use tokio::time::Instant;

use super::stuck::{StallDetector, explain_stall, unreachable};
use crate::waiting::{WaitArgs, WaitProgress, until_done};

/// A topic that stays unknown this long counts as deleted.
const DELETED_AFTER: Duration = Duration::from_secs(3);

/// Waits until the given moves are done.
pub(crate) async fn wait_for_moves(
    args: &WaitArgs,
    session: &CliSession,
    decided: &[Move],
) -> Result<(), CliError> {
    if decided.is_empty() {
        return Ok(());
    }
    let (mut watch, mut topics) = (StallDetector::default(), DescribedTopics::default());
    let names = names(decided.iter().map(|one| &one.topic));
    let ours: BTreeSet<_> = decided
        .iter()
        .map(|one| (&one.topic, one.partition))
        .collect();
    let ask = async || {
        let admin = session.admin();
        let under_way = admin.list_moves(None).await?;
        let is_ours = |other: &&Move| {
            other.state != MoveState::Done && ours.contains(&(&other.topic, other.partition))
        };
        let shown: Vec<_> = under_way.iter().filter(is_ours).collect();
        let mut left = shown.len();
        if left == 0 {
            // Either all are done, or this broker does not know of them yet.
            topics.update(admin.find_topics(names.clone()).await?);
            left = decided
                .iter()
                .filter(|one| !topics.has_settled(one))
                .count();
        }
        let note = match watch.stuck_move(&shown, Instant::now()) {
            Some(stuck) => explain_stall(stuck, &admin.list_brokers().await?),
            None => progress_note(&shown),
        };
        Ok(step(decided.len(), left, note))
    };
    until_done(args, session, "moves done", ask).await
}

/// Waits until the given leadership transfers are done.
pub(super) async fn wait_for_leaders(
    args: &WaitArgs,
    session: &CliSession,
    decided: &[LeaderMove],
) -> Result<(), CliError> {
    if decided.is_empty() {
        return Ok(());
    }
    let (mut watch, mut topics) = (StallDetector::default(), DescribedTopics::default());
    let names = names(decided.iter().map(|one| &one.topic));
    let ask = async || {
        let admin = session.admin();
        topics.update(admin.find_topics(names.clone()).await?);
        let left: Vec<_> = decided.iter().filter(|one| !topics.is_led(one)).collect();
        let is_stuck = watch.is_count_stuck("leaders", left.len() as u64, Instant::now());
        let note = match left.first() {
            Some(one) if is_stuck => {
                let gone = unreachable(&admin.list_brokers().await?, |id| id == one.to);
                let gone = gone.map(|gone| format!(": {gone}")).unwrap_or_default();
                let (topic, partition, to) = (&one.topic, one.partition, one.to);
                format!(
                    "{topic}-{partition} goes to broker {to} once that has been in sync for a while{gone}"
                )
            }
            _ => String::new(),
        };
        Ok(step(decided.len(), left.len(), note))
    };
    until_done(args, session, "leaderships moved", ask).await
}

fn names<'a>(topics: impl Iterator<Item = &'a String>) -> Vec<String> {
    let mut names: Vec<_> = topics.cloned().collect();
    names.sort();
    names.dedup();
    names
}

/// The progress note for moves that are not stuck.
pub(super) fn progress_note(moves: &[&Move]) -> String {
    let catching_up: u64 = moves.iter().filter_map(|under_way| under_way.lag).sum();
    let problem = moves.iter().find(|under_way| !under_way.problem.is_empty());
    match problem {
        Some(one) => format!("{}-{}: {}", one.topic, one.partition, one.problem),
        None if catching_up > 0 => format!("{catching_up} batches to catch up"),
        None => String::new(),
    }
}

fn step(total: usize, left: usize, note: String) -> WaitProgress {
    WaitProgress {
        done: total.saturating_sub(left) as u64,
        total: total as u64,
        note,
        is_over: left == 0,
    }
}

/// The latest topic descriptions.
#[derive(Default)]
struct DescribedTopics {
    described: Vec<TopicDescription>,
    /// When each missing topic was first unknown.
    unknown: BTreeMap<String, Instant>,
}

impl DescribedTopics {
    fn update(&mut self, described: Vec<TopicDescription>) {
        for topic in &described {
            self.unknown.remove(&topic.name);
        }
        self.described = described;
    }

    /// Whether a move is done, or the topic was deleted since.
    fn has_settled(&mut self, one: &Move) -> bool {
        match self.partition(&one.topic, one.partition) {
            Some(shown) => {
                shown.epoch >= one.epoch && shown.adding.is_empty() && shown.removing.is_empty()
            }
            None => self.is_deleted(&one.topic),
        }
    }

    /// Whether the target leads, is no longer the preferred leader, or the topic was deleted.
    fn is_led(&mut self, one: &LeaderMove) -> bool {
        match self.partition(&one.topic, one.partition) {
            Some(shown) => {
                let is_preferred = shown.replicas.first() == Some(&one.to);
                shown.epoch >= one.epoch && (shown.leader == Some(one.to) || !is_preferred)
            }
            None => self.is_deleted(&one.topic),
        }
    }

    fn partition(&self, topic: &str, partition: PartitionIndex) -> Option<&PartitionDescription> {
        let topic = self.described.iter().find(|known| known.name == topic)?;
        let mut partitions = topic.partitions.iter();
        partitions.find(|known| known.partition == partition)
    }

    fn is_deleted(&mut self, topic: &str) -> bool {
        let now = Instant::now();
        let since = *self.unknown.entry(topic.to_owned()).or_insert(now);
        now.duration_since(since) >= DELETED_AFTER
    }
}
