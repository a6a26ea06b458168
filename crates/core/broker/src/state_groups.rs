//! Lists the state groups that are open here, for the tasks that treat them all alike: membership changes, leadership
//! transfers and gossip.

use std::iter::once;

use model::GroupId;
use replication::GroupHandle;

use crate::Broker;
use crate::services::AnyStateGroup;

/// The local replica of a state group.
pub(crate) struct OpenStateGroup<'a> {
    pub(crate) id: GroupId,
    /// The group's name in the data directory and in log messages.
    pub(crate) name: &'static str,
    pub(crate) group: &'a GroupHandle,
}

impl Broker {
    /// The metadata group, and those of the services' groups that are open.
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
