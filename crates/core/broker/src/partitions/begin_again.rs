//! Lets a lost partition of an internal topic begin again without records, since such a topic cannot be deleted.
//!
//! A lost partition is in a move that no leader can complete. Its first replica founds a new group alone, and then
//! completes that move like any leader, so no special metadata command is needed.
//!
//! Before that, every replica deletes its files, whose entries would conflict with the new ones. Every broker also
//! forgets the old group's gossip, whose higher term would hide the new leader. Each step is safe to repeat, because a
//! replica refuses every step once its group can elect a leader.
//!
//! The head of a peer call is `u8 240`, then the call or its reply in postcard, which encodes fields by position.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use model::{BrokerId, GroupId, PartitionIndex, TopicName};
use replication::{GroupHandle, GroupStart, PeerCall, ServiceMessage};
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

use super::LocalReplicaState;
use super::reconcile::open_without_files;
use crate::{Broker, LogAddress, LogCallError, LossAcceptance, PartitionError, StartingBroker};

const FORMAT: u8 = 240;
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum BeginningStep {
    /// Only checks that the partition is lost.
    Check,
    /// Deletes the replica's files, and forgets the gossip.
    Discard,
    /// Does what `Discard` does, and then founds the new group.
    Found,
}

/// Asks a broker to take one step for a lost partition.
#[derive(Serialize, Deserialize)]
struct TakeBeginningStep {
    log: LogAddress,
    step: BeginningStep,
}

impl PeerCall for TakeBeginningStep {
    const FORMAT: u8 = FORMAT;
    type Reply = Result<(), String>;

    fn into_message(self) -> ServiceMessage {
        ServiceMessage::encode(FORMAT, &self)
    }
}

impl Broker {
    /// Lets the lost partitions of an internal topic begin again without records, and returns them. `only` selects one
    /// partition. Returns an empty list for a topic that is not internal. With `validate_only`, only lists the
    /// partitions.
    ///
    /// # Errors
    /// [`LogCallError::Unavailable`] unless every broker agrees. Safe to repeat.
    #[boxed]
    pub async fn begin_lost_logs_again(
        &self,
        name: &TopicName,
        only: Option<PartitionIndex>,
        validate_only: bool,
    ) -> Result<Vec<LossAcceptance>, LogCallError> {
        let topic = self.state(|state| state.topic_named(name).cloned());
        let Some(topic) = topic.filter(|topic| self.is_internal(topic)) else {
            return Ok(Vec::new());
        };
        let mut begun = Vec::new();
        for (index, placed) in (0..).zip(topic.partitions()) {
            let partition = PartitionIndex::new(index);
            let is_wanted = only.is_none_or(|only| only == partition);
            if !is_wanted || self.lost(&topic, partition, placed).is_none() {
                continue;
            }
            let Some(&founder) = self.brokers_of(&placed.replicas).first() else {
                continue;
            };
            let log = LogAddress {
                topic: name.clone(),
                id: topic.id(),
                partition,
            };
            if !validate_only {
                self.begin_again(&log, founder).await?;
                tracing::error!(topic = %name, %partition, "LOSS ACCEPTED: a lost log has begun again without its records");
            }
            begun.push(LossAcceptance {
                partition,
                brokers: Vec::new(),
                leader: None,
            });
        }
        Ok(begun)
    }

    async fn begin_again(&self, log: &LogAddress, founder: BrokerId) -> Result<(), LogCallError> {
        let brokers = self.cluster_members();
        // Discard twice. A former leader keeps gossiping until its own discard, so the brokers that discarded before it
        // must forget the gossip again.
        let steps = [
            BeginningStep::Check,
            BeginningStep::Discard,
            BeginningStep::Discard,
        ];
        for step in steps {
            for broker in &brokers {
                self.ask_for_step(broker.id, log, step).await?;
            }
        }
        self.ask_for_step(founder, log, BeginningStep::Found).await
    }

    async fn ask_for_step(
        &self,
        broker: BrokerId,
        log: &LogAddress,
        step: BeginningStep,
    ) -> Result<(), LogCallError> {
        let failed = |reason: String| {
            LogCallError::Unavailable(format!(
                "partition {} of topic `{}` begins again only if every broker runs and agrees; broker {broker}: {reason}",
                log.partition, log.topic
            ))
        };
        let to = self.current_replica(broker);
        let to = to.ok_or_else(|| failed("it is not registered".to_owned()))?;
        let call = TakeBeginningStep {
            log: log.clone(),
            step,
        };
        let answer = self.replication.call_peer(to, call, CALL_TIMEOUT).await;
        let answer = answer.map_err(|error| failed(error.to_string()))?;
        let answer = answer.unwrap_or_else(|| Err("malformed response".to_owned()));
        answer.map_err(failed)
    }
}

pub(crate) fn register(starting: &mut StartingBroker) {
    // Serializes the steps, so that no other step runs between a step's check and its deletion.
    let turn = Arc::new(Mutex::new(()));
    starting.answer_peer_calls(
        FORMAT..=FORMAT,
        move |broker, call: TakeBeginningStep, _, reply| {
            let turn = turn.clone();
            async move {
                let _turn = turn.lock().await;
                let answer = take_step(&broker, &call.log, call.step).await;
                reply.to(&call).send(answer);
            }
        },
    );
}

async fn take_step(broker: &Broker, log: &LogAddress, step: BeginningStep) -> Result<(), String> {
    broker.refresh_metadata().await;
    broker.caught_up().await;
    let partition = log.partition;
    let open = broker.partitions.topics().get(&log.topic).cloned();
    let open = open.filter(|open| open.topic.id() == log.id && broker.is_internal(&open.topic));
    let open = open.ok_or("it does not know the topic")?;
    let placed = open.topic.partition(partition);
    let placed = placed.filter(|placed| broker.lost(&open.topic, partition, placed).is_some());
    let placed = placed.ok_or("the partition is not lost")?;
    let slot = open.slot(partition).filter(|slot| slot.is_local()).cloned();
    match slot.as_ref().and_then(|slot| slot.local()) {
        Some(LocalReplicaState::Opening) => return Err("its replica is being opened".to_owned()),
        Some(LocalReplicaState::Open(local)) if can_elect(broker, &local.group) => {
            return Err("its replica has a quorum; wait for `strand cluster moves`".to_owned());
        }
        _ => {}
    }
    let start = match step {
        BeginningStep::Check => return Ok(()),
        BeginningStep::Discard => GroupStart::Join,
        BeginningStep::Found if placed.replicas.first() == Some(&broker.replica()) => {
            GroupStart::alone(broker.replica())
        }
        BeginningStep::Found => return Err("the partition's replicas have changed".to_owned()),
    };
    let group = GroupId::Log {
        topic: log.id,
        partition,
    };
    let Some(slot) = slot else {
        broker.gossip.forget(group);
        return Ok(());
    };
    // The reconciler leaves a slot in this state alone.
    slot.set(LocalReplicaState::Failed {
        error: PartitionError::Opening,
        is_retryable: false,
    });
    let removed = broker.replication.remove_log_group(log.id, partition).await;
    broker.gossip.forget(group);
    if removed.is_ok() {
        open_without_files(broker, open, partition, start).await;
    }
    if slot.open().is_none() {
        slot.set(LocalReplicaState::Opening);
        broker.partitions.wake.notify_one();
        removed.map_err(|error| error.to_string())?;
        return Err("its replica cannot be opened; its log says why".to_owned());
    }
    Ok(())
}

/// Whether a quorum of the voters that this replica knows is on disks that still exist. The metadata alone cannot tell:
/// it shows a partition as lost until its move is recorded as complete, which may be long after the group has regained
/// such a quorum.
fn can_elect(broker: &Broker, group: &GroupHandle) -> bool {
    let voters = group.members().voters;
    let left = broker.brokers_of(&voters).len();
    // In joint consensus the old voters need a quorum of their own, so require that every voter still exists.
    match group.half_voters().is_empty() {
        true => left > voters.len() / 2,
        false => left == voters.len(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_keeps_its_bytes() {
        let log = LogAddress {
            topic: TopicName::new("t").unwrap(),
            id: model::TopicId::from_bytes([0xab; 16]),
            partition: PartitionIndex::new(5),
        };
        let step = BeginningStep::Found;
        let head = [&[240, 1, b't'][..], &[0xab; 16], &[5, 2]].concat();
        assert_eq!(TakeBeginningStep { log, step }.into_message().head, head);
    }
}
