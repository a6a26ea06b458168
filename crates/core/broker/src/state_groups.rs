//! Lists the state groups that are open here, for what treats them all alike: members, leadership, gossip.

use std::iter::once;

use model::GroupId;
use replication::GroupHandle;

use crate::Broker;
use crate::services::AnyStateGroup;

/// The local replica of a state group.
pub(crate) struct OpenStateGroup<'a> {
    pub(crate) id: GroupId,
    /// Its name on the disk and in the log.
    pub(crate) name: &'static str,
    pub(crate) group: &'a GroupHandle,
}

impl Broker {
    /// The metadata and the services' groups, as far as they are open.
    pub(crate) fn state_groups(&self) -> Vec<OpenStateGroup<'_>> {
        let metadata = OpenStateGroup {
            id: GroupId::METADATA,
            name: "metadata",
            group: &self.metadata,
        };
        let others = self.service_groups().filter_map(|slot| {
            Some(OpenStateGroup {
                id: GroupId::State(slot.id().number),
                name: slot.id().name,
                group: slot.handle()?,
            })
        });
        once(metadata).chain(others).collect()
    }

    /// The state groups that services have registered, open or not.
    pub(crate) fn service_groups(&self) -> impl Iterator<Item = &dyn AnyStateGroup> {
        let services = self.services.get().into_iter();
        services
            .flat_map(|services| &services.state_groups)
            .map(|slot| &**slot)
    }
}
