//! Lets an import go on beside a source that is still in use, while both registries issue ids and numbers of versions.

use boxed::boxed;
use broker::Caller;

use super::{NUMBER_MAX, SchemaDraft};
use crate::error::RegistryFault::NotPermitted;
use crate::error::RegistryResult;
use crate::{CatalogChange, CatalogState, SchemaRegistry};

impl SchemaRegistry {
    /// From now on this registry issues no id below `first`. Call [`check_cluster`](crate::rights::check_cluster) first.
    #[boxed]
    pub async fn leave_ids_below(&self, caller: &Caller, first: u32) -> RegistryResult<()> {
        if first > NUMBER_MAX {
            return Err(NotPermitted.said(format!("ids end at {NUMBER_MAX}")));
        } else if self.catalog.state().next_id >= first {
            return Ok(());
        }
        let description = format!("left the schema ids below {first} to another registry");
        self.catalog
            .change(caller, &description, &mut |state| {
                let change = (state.next_id < first).then_some(CatalogChange::NextId(first));
                Ok(Vec::from_iter(change))
            })
            .await
    }
}

impl SchemaDraft {
    /// The number that its version must have, if any. Where another schema has taken an imported version's number, it keeps
    /// the one that an earlier import has given it, or else gets the next.
    pub(super) fn number_in(&self, state: &CatalogState, subject: &str) -> Option<u32> {
        let holder = || state.subjects.get(subject)?.get(&self.number?);
        match self.id.filter(|_| self.first_own_id.is_some()) {
            Some(id) if holder().is_some_and(|it| it.id != id) => {
                let earlier = state.versions_with(subject, id);
                let closest = earlier.max_by_key(|it| it.is_deleted == self.is_deleted);
                closest.map(|it| it.number)
            }
            _ => self.number,
        }
    }
}
