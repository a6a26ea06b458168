//! Detects records that were deleted before a group had committed past them. The check runs at each commit, because the
//! new offset hides the gap afterwards.
//!
//! A coordinator reads a partition's log start from its own replica. The partition's leader announces a new log start
//! to the coordinators that have no replica. The head of that peer call is `u8 232`, then the partition and its log
//! start in postcard.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use groups::{CommitOffsets, DeletedOffsets, PartitionId};
use model::{GroupName, Offset, PartitionIndex, ReplicaId, TopicId, TopicName};
use parking_lot::Mutex;
use replication::{PeerCall, PeerService, ServiceMessage, ServiceReply};
use serde::{Deserialize, Serialize};

use super::CoordinatedGroups;
use crate::{Broker, StartingBroker};

const FORMAT: u8 = 232;

/// How long a deletion waits for the coordinators.
const ANNOUNCEMENT_TIMEOUT: Duration = Duration::from_secs(1);

/// Tells a coordinator a partition's new log start.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct AnnounceLogStart {
    id: PartitionId,
    log_start: Offset,
}

impl PeerCall for AnnounceLogStart {
    const FORMAT: u8 = FORMAT;
    type Reply = ();

    fn into_message(self) -> ServiceMessage {
        ServiceMessage::encode(FORMAT, &self)
    }
}

/// What this broker has learned about deleted records. Kept in memory only.
#[derive(Default)]
pub(crate) struct NoticedDeletions {
    /// The log starts that leaders have announced.
    log_starts: Mutex<BTreeMap<PartitionId, Offset>>,
    /// The offsets that groups have missed since the last [`Broker::group_positions`]. Holds at most one entry for each
    /// committed offset.
    missed: Mutex<BTreeMap<(GroupName, PartitionId), DeletedOffsets>>,
}

impl Broker {
    /// A partition's log start, from the local replica or else from its leader's last announcement. It may be stale,
    /// but is never above the true log start.
    pub fn known_log_start(
        &self,
        topic: &TopicName,
        id: TopicId,
        partition: PartitionIndex,
    ) -> Option<Offset> {
        match self.find_partition(topic, partition) {
            Ok(local) if local.topic_id() == id => Some(local.partition.group.ends().log_start),
            _ => {
                let key = PartitionId {
                    topic: id,
                    partition,
                };
                self.deletions.log_starts.lock().get(&key).copied()
            }
        }
    }

    /// Sends a new log start to the coordinators that have no replica of the partition. A coordinator that misses the
    /// call, such as one on an older broker, learns of the deletion only from its periodic samples.
    pub(crate) async fn announce_log_start(
        &self,
        topic: TopicId,
        partition: PartitionIndex,
        log_start: Offset,
    ) {
        let coordinators = self.coordinators().into_iter().flatten();
        let coordinators = coordinators.filter_map(|broker| self.current_replica(broker));
        let mut uninformed: BTreeSet<ReplicaId> = coordinators.collect();
        self.state(|state| {
            if let Some(placed) = state.topic(topic).and_then(|it| it.partition(partition)) {
                uninformed.retain(|replica| !placed.replicas.contains(replica));
            }
        });
        let id = PartitionId { topic, partition };
        let call = AnnounceLogStart { id, log_start };
        let mut calls = Vec::new();
        for to in uninformed {
            calls.push(self.replication.call_peer(to, call, ANNOUNCEMENT_TIMEOUT));
        }
        for error in join_all(calls).await.into_iter().filter_map(Result::err) {
            tracing::debug!(%topic, %partition, %error, "a coordinator has not got the new log start");
        }
    }

    /// Records the partitions in which the offset that `commit` would replace is below the log start. The record stays
    /// even if the commit then fails.
    pub(super) fn note_missed(&self, commit: &CommitOffsets) {
        let coordinator = self.coordinators.of(&commit.group).group();
        let Some(coordinator) = coordinator.filter(|it| it.serves()) else {
            return;
        };
        // Read the log starts before the committed offsets. Applications delete records right after they have committed
        // past them, so the other order could report records as missed that were consumed.
        let mut log_starts = Vec::new();
        for ((name, partition), _) in &commit.offsets {
            if let Some(topic) = self.state(|state| state.topic_named(name).map(|it| it.id()))
                && let Some(log_start) = self.known_log_start(name, topic, *partition)
                && log_start > Offset::ZERO
            {
                let partition = *partition;
                log_starts.push((PartitionId { topic, partition }, log_start));
            }
        }
        if log_starts.is_empty() {
            return;
        }
        // Record the gap under the state's lock, so that no sample sees a later offset without the gap.
        coordinator.read(|machine| {
            for (id, log_start) in log_starts {
                let committed = machine.groups.committed_offset(&commit.group, &id);
                let Some(committed) = committed.filter(|it| *it < log_start) else {
                    continue;
                };
                let mut missed = self.deletions.missed.lock();
                let noted = missed.entry((commit.group.clone(), id));
                let noted = noted.or_insert(DeletedOffsets {
                    first: committed,
                    end: committed,
                    count: 0,
                });
                noted.count += log_start.since(committed.max(noted.end));
                noted.end = noted.end.max(log_start);
            }
        });
    }

    /// Moves the missed offsets into the positions that were just read, and drops entries of deleted topics and groups.
    pub(super) fn hand_over_missed(&self, found: &mut CoordinatedGroups) {
        self.state(|state| {
            let mut log_starts = self.deletions.log_starts.lock();
            log_starts.retain(|id, _| state.topic(id.topic).is_some());
        });
        let mut missed = self.deletions.missed.lock();
        for group in &mut found.groups {
            if missed.is_empty() {
                return;
            }
            for position in group.partitions.iter_mut().flatten() {
                let id = PartitionId {
                    topic: position.topic_id,
                    partition: position.partition,
                };
                position.deleted = missed.remove(&(group.listing.group.clone(), id));
            }
        }
        if found.is_complete {
            missed.clear();
        }
    }
}

pub(super) fn register(starting: &mut StartingBroker) {
    let deletions: Arc<NoticedDeletions> = starting.broker().deletions.clone();
    starting.add_peer_calls(FORMAT..=FORMAT, deletions);
}

impl PeerService for NoticedDeletions {
    fn request(&self, _from: ReplicaId, request: ServiceMessage, reply: ServiceReply) {
        let Some(call) = request.decode::<AnnounceLogStart>(FORMAT) else {
            return reply.refuse_unreadable();
        };
        let mut log_starts = self.log_starts.lock();
        let known = log_starts.entry(call.id).or_insert(call.log_start);
        *known = call.log_start.max(*known);
        drop(log_starts);
        reply.to(&call).send(());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_announcement_keeps_its_bytes() {
        let id = PartitionId {
            topic: TopicId::from_bytes([0xab; 16]),
            partition: PartitionIndex::new(5),
        };
        let log_start = Offset::new(300);
        let head = [&[232][..], &[0xab; 16], &[5, 0xac, 2]].concat();
        assert_eq!(AnnounceLogStart { id, log_start }.into_message().head, head);
    }
}
