//! Replays the metadata past lost commands, and gives a topic to each partition that it has forgotten. A broker would
//! delete such partitions as leftovers.

use std::collections::{BTreeMap, BTreeSet};

use metadata::command::{AddPartitions, AllocateProducerIds, FormCluster, RegisterBroker};
use metadata::limits::PRODUCER_IDS_PER_BLOCK_MAX;
use metadata::placement::PlacementHints;
use metadata::{
    AccessChange, ClusterLimits, ClusterState, Command, MetadataRefusal, ReplicaPlacement,
    TopicSpec,
};
use model::{
    BrokerId, ClusterId, DiskEpoch, DiskId, PartitionIndex, ReplicaId, TopicId, TopicName,
};

use crate::OfflineRepairError;
use crate::report::{RepairLoss, RepairLossKind};
use crate::state_group::{HistoryStep, StateHistory};

/// The broker that a data directory belongs to. Both the identity file and the metadata hold this.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskOwner {
    pub cluster: ClusterId,
    pub broker: BrokerId,
    pub disk: DiskId,
    pub replica: ReplicaId,
    /// The number of starts.
    pub starts: u64,
    pub epoch: DiskEpoch,
    /// Whether it formed its cluster alone. Others may have joined since.
    pub began_alone: bool,
}

impl DiskOwner {
    /// The only broker of this state.
    pub(crate) fn of(state: &ClusterState) -> Option<Self> {
        let broker = state.brokers().next()?;
        Some(Self {
            cluster: state.cluster()?,
            broker: broker.id,
            disk: broker.disk,
            replica: broker.replica,
            starts: broker.start_counter,
            epoch: broker.epoch,
            began_alone: state.initial_brokers() == 1,
        })
    }
}

/// What the disk holds of a topic.
#[derive(Clone, Debug, Default)]
pub(crate) struct TopicRemains {
    /// Its name, if a queue reads it.
    pub(crate) name: Option<TopicName>,
    /// One above its highest partition.
    pub(crate) partitions: u32,
    pub(crate) has_records: bool,
    /// Whether it holds lists, as only the queue logs do.
    pub(crate) has_lists: bool,
}

impl TopicRemains {
    /// The name that it gets, and what it has lost. `None` if it is empty and no queue reads it.
    fn adopted_as(&self, id: TopicId, state: &ClusterState) -> Option<(TopicName, RepairLoss)> {
        if let Some(name) = self
            .name
            .clone()
            .filter(|name| state.topic_named(name).is_none())
        {
            let text = format!("the configs of topic `{name}`: it is now without retention");
            return Some((name, RepairLoss::new(RepairLossKind::Changes, None, text)));
        }
        let name = TopicName::new(&format!("recovered-{id}")).ok();
        let name = name.filter(|_| self.has_records)?;
        let text = format!(
            "the name and the configs of a topic: its records are in `{name}`, without retention"
        );
        Some((name, RepairLoss::new(RepairLossKind::Name, None, text)))
    }
}

/// Applies the commands that are left. `stored` are the topics with logs on the disk.
pub(crate) fn replay(
    history: &StateHistory,
    owner: Option<&DiskOwner>,
    stored: &BTreeSet<TopicId>,
) -> Result<ClusterState, OfflineRepairError> {
    let state = history
        .base()
        .map(ClusterState::decode_snapshot)
        .transpose();
    let mut state = state
        .map_err(|error| history.undecodable(error))?
        .unwrap_or_default();
    let mut is_after_gap = false;
    for step in &history.steps {
        match step {
            HistoryStep::Gap(count) => {
                is_after_gap = true;
                let owner = owner.ok_or(OfflineRepairError::OwnerUnknown)?;
                bridge(&mut state, owner, *count);
            }
            HistoryStep::Command(bytes) => {
                let command = Command::decode(bytes).map_err(|error| history.undecodable(error))?;
                match state.apply(&command) {
                    // The deletion of its namesake is lost.
                    Err(MetadataRefusal::TopicExists { id, .. })
                        if is_after_gap && !stored.contains(&id) =>
                    {
                        apply_all(&mut state, [Command::DeleteTopic(id), command]);
                    }
                    // `bridge` has formed the cluster open.
                    Ok(_) if is_after_gap && matches!(command, Command::FormClosedCluster(_)) => {
                        close(&mut state);
                    }
                    _ => {}
                }
            }
        }
    }
    Ok(state)
}

/// Repeats what later commands depend on, and skips all producer ids that `lost` commands may have issued. A reused id
/// would make new batches pass for duplicates.
fn bridge(state: &mut ClusterState, owner: &DiskOwner, lost: u64) {
    let form = Command::FormCluster(FormCluster {
        cluster: owner.cluster,
        initial_brokers: 1,
        limits: ClusterLimits::default(),
    });
    let register = Command::RegisterBroker(RegisterBroker {
        broker: owner.broker,
        disk: owner.disk,
        start_counter: 0,
        epoch: DiskEpoch::default(),
        existing_replica: Some(owner.replica),
        grpc_address: String::new(),
        peer_address: String::new(),
        kafka_address: None,
        rack: None,
    });
    let is_known = state.broker(owner.broker).is_some();
    apply_all(state, [form, register].into_iter().filter(|_| !is_known));
    let allocate = Command::AllocateProducerIds(AllocateProducerIds {
        broker: owner.broker,
        count: PRODUCER_IDS_PER_BLOCK_MAX,
    });
    apply_all(state, (0..lost).map(|_| allocate.clone()));
}

pub(crate) fn close(state: &mut ClusterState) {
    apply_all(
        state,
        [Command::ChangeAccess(AccessChange::SetClosed(true))],
    );
}

/// Creates the topics and partitions that only the disk knows. `has_topology` says that queues were in use.
pub(crate) fn adopt(
    state: &mut ClusterState,
    topics: &BTreeMap<TopicId, TopicRemains>,
    (owner, has_topology): (&DiskOwner, bool),
) -> Result<Vec<RepairLoss>, MetadataRefusal> {
    let hints = PlacementHints::default();
    let with_lists = topics.iter().find(|(_, remains)| remains.has_lists);
    if state.queue_logs().is_none() && (has_topology || with_lists.is_some()) {
        // Any unused id will do, and a dry run must choose the same.
        let unused = TopicId::from_bytes(*owner.disk.as_bytes());
        let id = with_lists.map_or(unused, |(id, _)| *id);
        state.apply(&state.plan_queues(&hints, id)?.command)?;
    }
    let mut lost = Vec::new();
    for (id, remains) in topics {
        if let Some(topic) = model::ServiceTopic::of(*id)
            && state.topic_named(&topic.name()).is_none()
        {
            let wanted = TopicSpec {
                name: topic.name(),
                partitions: 1,
                replication_factor: Some(1),
                placement: None,
                configs: topic.configs().collect(),
            };
            state.apply(&state.plan_topic(&hints, *id, &wanted)?.command)?;
        }
        if state.topic(*id).is_none() {
            let Some((name, loss)) = remains.adopted_as(*id, state) else {
                continue;
            };
            lost.push(RepairLoss {
                topic: Some(name.to_string()),
                ..loss
            });
            let wanted = TopicSpec {
                name,
                partitions: remains.partitions,
                replication_factor: Some(1),
                placement: None,
                configs: [("retention.ms".to_owned(), "-1".to_owned())].into(),
            };
            state.apply(&state.plan_topic(&hints, *id, &wanted)?.command)?;
        }
        let known = state.topic(*id).map_or(0, |topic| topic.partition_count());
        if known < remains.partitions {
            let replicas = vec![owner.replica];
            state.apply(&Command::AddPartitions(AddPartitions {
                topic: *id,
                first: PartitionIndex::new(known),
                partitions: vec![
                    ReplicaPlacement { replicas };
                    (remains.partitions - known) as usize
                ],
            }))?;
        }
    }
    Ok(lost)
}

/// Applies commands whose refusal changes nothing.
fn apply_all(state: &mut ClusterState, commands: impl IntoIterator<Item = Command>) {
    for command in commands {
        let _ = state.apply(&command);
    }
}
