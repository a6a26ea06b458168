//! Records which replicas may have lost acknowledged records, and which losses are accepted.

use std::collections::BTreeMap;

use model::{PartitionIndex, ReplicaId, TopicId};

use crate::command::{AcceptLoss, NoteDoubts};
use crate::doubt::{Doubt, DoubtStatus};
use crate::outcome::{CommandOutcome, CommandReply, Effect};
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;
use crate::topic::Partition;

/// A transition of one replica's doubt for one partition.
#[derive(Clone, Copy, Debug)]
enum DoubtTransition {
    Arisen(u64),
    /// `true` if records were lost. Counts only if the loss was accepted.
    Ended(bool),
    Accepted(u64),
}

impl ClusterState {
    /// Skips partitions that are deleted or that the replica does not belong to.
    pub(super) fn record_doubts(
        &mut self,
        command: &NoteDoubts,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        self.formed()?;
        let replica = command.replica;
        let arisen = command.arisen.iter().map(|doubt| {
            let change = DoubtTransition::Arisen(doubt.since);
            (doubt.topic, (doubt.partition, replica, change))
        });
        let ended = command.ended.iter().map(|doubt| {
            let change = DoubtTransition::Ended(doubt.is_lost);
            (doubt.topic, (doubt.partition, replica, change))
        });
        let mut by_topic = BTreeMap::<_, Vec<_>>::new();
        for (topic, change) in arisen.chain(ended) {
            by_topic.entry(topic).or_default().push(change);
        }
        let mut changed = 0;
        let mut effects = Vec::new();
        for (topic, changes) in by_topic {
            let count = self.change_doubts(topic, &changes);
            if count > 0 {
                effects.push(Effect::DoubtsChanged { topic });
                changed += count;
            }
        }
        let answer = CommandReply::DoubtsNoted { changed };
        Ok(CommandOutcome { answer, effects })
    }

    /// Skips doubts that have ended or been superseded.
    pub(super) fn accept_loss(
        &mut self,
        command: &AcceptLoss,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        self.formed()?;
        let topic = self.require_topic_id(command.topic)?.id();
        let changes = command.doubts.iter().map(|doubt| {
            let change = DoubtTransition::Accepted(doubt.since);
            (doubt.partition, doubt.replica, change)
        });
        let changes: Vec<_> = changes.collect();
        let accepted = self.change_doubts(topic, &changes);
        let answer = CommandReply::LossAccepted { accepted };
        Ok(match accepted {
            0 => CommandOutcome::unchanged(answer),
            _ => CommandOutcome::changed(answer, Effect::DoubtsChanged { topic }),
        })
    }

    fn change_doubts(
        &mut self,
        topic: TopicId,
        changes: &[(PartitionIndex, ReplicaId, DoubtTransition)],
    ) -> u64 {
        let Some(topic) = self.topics.get(&topic) else {
            return 0;
        };
        let mut changed = (**topic).clone();
        let mut count = 0;
        for (partition, replica, change) in changes {
            if let Some(partition) = changed.partition_mut(*partition) {
                count += u64::from(change_doubt(partition, *replica, *change));
            }
        }
        if count > 0 {
            self.replace_topic(changed);
        }
        count
    }
}

/// Returns whether the partition changed.
fn change_doubt(partition: &mut Partition, replica: ReplicaId, change: DoubtTransition) -> bool {
    let known = partition.doubt_of(replica);
    let known = known.map(|known| (known.since, known.state));
    let next = match (change, known) {
        (DoubtTransition::Arisen(since), Some((known, _))) if known >= since => return false,
        (DoubtTransition::Arisen(_), _) if !partition.holds(replica) => return false,
        (DoubtTransition::Arisen(since), _) => Some((since, DoubtStatus::Open)),
        (DoubtTransition::Ended(true), Some((since, DoubtStatus::Accepted))) => {
            Some((since, DoubtStatus::Lost))
        }
        (DoubtTransition::Ended(_), Some((_, DoubtStatus::Open | DoubtStatus::Accepted))) => None,
        (DoubtTransition::Accepted(since), Some((known, DoubtStatus::Open))) if known == since => {
            Some((since, DoubtStatus::Accepted))
        }
        (DoubtTransition::Ended(_) | DoubtTransition::Accepted(_), _) => return false,
    };
    partition.doubts.retain(|known| known.replica != replica);
    if let Some((since, state)) = next {
        partition.doubts.push(Doubt {
            replica,
            since,
            state,
        });
        partition.doubts.sort_by_key(|doubt| doubt.replica);
    }
    true
}
