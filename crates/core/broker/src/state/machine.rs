//! The cluster's state as the metadata group replicates it.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use metadata::format::encode_answer;
use metadata::{AccessChange, ClusterState, Command};
use model::TopicName;
use parking_lot::Mutex;
use replication::StateMachine;

use super::changed_topics::ChangedTopics;
use crate::security::AppliedAccess;

/// The state machine of the metadata group.
#[derive(Debug, Default)]
pub(crate) struct ClusterMachine {
    state: ClusterState,
    /// The access state for the sessions, republished whenever it changes in `state`.
    access: Arc<AppliedAccess>,
    changed: Mutex<ChangedTopics>,
}

impl ClusterMachine {
    /// The state as it is applied here.
    pub(crate) fn state(&self) -> &ClusterState {
        &self.state
    }

    /// The names of the topics that have changed since the last call; `None` if any may have. For the reconciler only.
    pub(crate) fn take_changed_topics(&self) -> Option<BTreeSet<TopicName>> {
        self.changed.lock().take()
    }

    /// The access state, which sessions read without the metadata's lock.
    pub(crate) fn access(&self) -> Arc<AppliedAccess> {
        self.access.clone()
    }

    /// Whether a command must be accepted on a full disk, because a broker needs it to start or an operator needs it to
    /// free space.
    pub(crate) fn frees_space(command: &[u8]) -> bool {
        Command::decode(command).is_ok_and(|command| match command {
            Command::CreateTopic(_)
            | Command::AddPartitions(_)
            | Command::AllocateProducerIds(_)
            | Command::EnableQueues(_) => false,
            Command::ChangeAccess(change) => !matches!(
                change,
                AccessChange::CreateToken(_) | AccessChange::UpdateQuotas(_)
            ),
            _ => true,
        })
    }
}

impl StateMachine for ClusterMachine {
    fn apply(&mut self, command: &[u8]) -> Result<Bytes, String> {
        let command = Command::decode(command).map_err(|error| {
            format!(
                "a command of the cluster cannot be read by this version of the broker: {error}"
            )
        })?;
        let changed = &self.changed;
        let apply = |state: &mut ClusterState| {
            let applied = state.apply(&command);
            for effect in applied.iter().flat_map(|outcome| &outcome.effects) {
                changed.lock().note(effect, state);
            }
            encode_answer(&applied.map(|outcome| outcome.answer))
        };
        let (Command::ChangeAccess(_) | Command::FormClosedCluster(_)) = &command else {
            return Ok(apply(&mut self.state));
        };
        let mut answer = Bytes::new();
        let next = || {
            answer = apply(&mut self.state);
            self.state.access().cloned()
        };
        match &command {
            Command::ChangeAccess(
                AccessChange::CreateToken(_)
                | AccessChange::CreateSession { .. }
                | AccessChange::AddScram { .. }
                | AccessChange::DeleteToken(_),
            ) => self.access.replace_tokens(next),
            _ => self.access.replace(next),
        }
        Ok(answer)
    }

    fn snapshot(&self) -> Bytes {
        self.state.encode_snapshot()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        self.state = ClusterState::decode_snapshot(snapshot).map_err(|error| error.to_string())?;
        self.access.replace(|| self.state.access().cloned());
        self.changed = Mutex::default();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use metadata::command::{CreateTopicCommand, FormCluster};
    use metadata::{ClusterLimits, CommandReply, ReplicaPlacement, ReplicationFactor};
    use model::{BrokerId, ClusterId, DiskEpoch, DiskId, ReplicaId, TopicId};

    use super::*;
    use crate::BrokerIdentity;

    fn form() -> Bytes {
        let command = Command::FormCluster(FormCluster {
            cluster: ClusterId::from_bytes([7; 16]),
            initial_brokers: 1,
            limits: ClusterLimits::default(),
        });
        command.encode().unwrap()
    }

    #[test]
    fn a_restored_machine_has_the_state_of_the_one_that_was_saved() {
        let mut machine = ClusterMachine::default();
        let answer = metadata::format::decode_answer(&machine.apply(&form()).unwrap()).unwrap();
        let cluster = ClusterId::from_bytes([7; 16]);
        assert_eq!(answer, Ok(CommandReply::ClusterFormed { cluster }));
        let mut other = ClusterMachine::default();
        other.restore(&machine.snapshot()).unwrap();
        assert_eq!(other.state(), machine.state());
        assert!(other.restore(b"not a snapshot").is_err());
        assert_eq!(other.state(), machine.state());
    }

    #[test]
    fn a_new_topic_is_the_only_changed_one_until_a_snapshot_replaces_all() {
        let mut machine = ClusterMachine::default();
        machine.apply(&form()).unwrap();
        let registration = crate::registration(&identity(), Some(ReplicaId::new(0)));
        machine.apply(&registration.unwrap()).unwrap();
        assert_eq!(machine.take_changed_topics(), None);
        for (number, name) in [(1, "a"), (2, "b")] {
            let name = TopicName::new(name).unwrap();
            let command = Command::CreateTopic(CreateTopicCommand {
                id: TopicId::from_bytes([number; 16]),
                name: name.clone(),
                replication_factor: ReplicationFactor::ONE,
                partitions: vec![ReplicaPlacement {
                    replicas: vec![ReplicaId::new(0)],
                }],
                configs: Default::default(),
            });
            machine.apply(&command.encode().unwrap()).unwrap();
            assert_eq!(machine.take_changed_topics(), Some([name].into()));
        }
        machine.restore(&machine.snapshot()).unwrap();
        assert_eq!(machine.take_changed_topics(), None);
    }

    fn identity() -> BrokerIdentity {
        BrokerIdentity {
            broker: BrokerId::new(0),
            disk: DiskId::from_bytes([1; 16]),
            start_counter: 1,
            epoch: DiskEpoch::default(),
            grpc_address: String::new(),
            peer_address: String::new(),
            kafka_address: None,
            rack: None,
        }
    }

    #[test]
    fn a_command_of_a_newer_version_is_an_error_that_says_what_to_do() {
        let mut machine = ClusterMachine::default();
        let error = machine.apply(b"SMC\x63").unwrap_err();
        assert!(
            error.contains("version 99") && error.contains("upgrade"),
            "{error}"
        );
        assert_eq!(machine.state(), &ClusterState::new());
    }
}
