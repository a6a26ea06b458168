//! Lists the state groups that are open here, for what treats them all alike: members, leadership, gossip.

use std::iter::once;

use model::GroupId;
use replication::GroupHandle;

use crate::Broker;
use crate::queues::TopologyGroup;

/// The local replica of a state group.
pub(crate) struct OpenStateGroup<'a> {
    pub(crate) id: GroupId,
    /// Its name on the disk and in the log.
    pub(crate) name: &'static str,
    pub(crate) group: &'a GroupHandle,
}

impl Broker {
    /// The metadata, the coordinators and the topology, as far as they are open.
    pub(crate) fn state_groups(&self) -> Vec<OpenStateGroup<'_>> {
        let metadata = OpenStateGroup {
            id: GroupId::METADATA,
            name: "metadata",
            group: &self.metadata,
        };
        let coordinators = self.coordinators.iter().filter_map(|coordinator| {
            let group = coordinator.group()?;
            Some(OpenStateGroup {
                id: coordinator.group_id(),
                name: coordinator.name(),
                group,
            })
        });
        let topology = self.topology_group().map(|group| OpenStateGroup {
            id: GroupId::State(TopologyGroup::ID.number),
            name: TopologyGroup::ID.name,
            group,
        });
        once(metadata).chain(coordinators).chain(topology).collect()
    }
}
