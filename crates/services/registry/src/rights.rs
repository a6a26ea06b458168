//! Rights on subjects. Rules name a subject as the topic `/subjects/NAME`.
//!
//! A right on the topic `T` also counts for `T-key` and `T-value`, unless a rule denies it on the subject, and so does
//! a denial. Writers may read, since serializers look their schema up. A schema's readers may read what it names.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker::Caller;
use model::TopicName;
use model::access::{Operation, Resource};
use rpc::{Reason, v1};
use rpc_errors::denied;
use workers::{KnownSchema, SchemaDirectory, SchemaSource, SchemaTag};

use crate::error::RegistryResult;
use crate::{Catalog, CatalogState};

/// The schemas that a worker may use for a client.
pub struct ReadableSchemas {
    /// The broker's.
    pub catalog: Arc<Catalog>,
    /// `None` for the broker itself.
    pub caller: Option<Caller>,
}

impl SchemaDirectory for ReadableSchemas {
    fn find(&self, tag: SchemaTag) -> Result<Option<KnownSchema>, String> {
        let state = self.catalog.state();
        let id = self.caller.as_ref().map_or_else(
            || Ok(state.ids_of(tag).first().copied()),
            |caller| readable_id(caller, &state, tag),
        )?;
        let Some((id, (schema, offset))) = id.and_then(|id| state.schemas.get_key_value(&id))
        else {
            return Ok(None);
        };
        match &schema.unreadable {
            Some(reason) => Err(format!(
                "the broker cannot read the imported schema {id}: {reason}"
            )),
            None => Ok(Some(KnownSchema {
                id: *id,
                revision: offset.get(),
            })),
        }
    }

    fn source(&self, known: KnownSchema) -> Result<SchemaSource, String> {
        let state = self.catalog.state();
        state
            .schema(known.id)
            .and_then(|schema| state.source_of(&schema))
            .map_err(|error| error.message)
    }
}

/// Whether the caller has this right on the subject. Unlike [`check`], it reports nothing.
pub fn may(caller: &Caller, operation: Operation, subject: &str) -> bool {
    let own = format!("/subjects/{subject}");
    let own = Resource::topic(&own);
    let topic = topic_of(subject).map(Resource::topic);
    let allows = |operation| {
        topic.is_some_and(|it| caller.may(operation, it))
            || (caller.may(operation, own)
                && !topic.is_some_and(|it| caller.is_denied(operation, it)))
    };
    (allows(operation) || (operation == Operation::Read && allows(Operation::Write)))
        && !caller.is_denied(operation, own)
}

/// Checks a right on a subject.
///
/// An open cluster reports no missing rule for a topic's subject, since it reports that for the topic.
pub fn check(caller: &Caller, operation: Operation, subject: &str) -> RegistryResult<()> {
    let own = format!("/subjects/{subject}");
    let checked = match may(caller, operation, subject) {
        true if topic_of(subject).is_some() || !caller.may(operation, Resource::topic(&own)) => {
            caller.check_admitted()
        }
        _ => {
            let denying =
                topic_of(subject).filter(|it| caller.is_denied(operation, Resource::topic(it)));
            caller.check(operation, Resource::topic(denying.unwrap_or(&own)))
        }
    };
    checked.map_err(|refusal| denied(&refusal))
}

/// Checks the right to change what concerns all subjects.
pub fn check_cluster(caller: &Caller) -> RegistryResult<()> {
    caller
        .check(Operation::Alter, Resource::CLUSTER)
        .map_err(|refusal| denied(&refusal))
}

pub(crate) fn check_version(
    caller: &Caller,
    state: &CatalogState,
    subject: &str,
    number: Option<u32>,
) -> RegistryResult<()> {
    match number.is_some_and(|number| {
        may_read_any(caller, state, state.referrers_of(subject, number, true))
    }) {
        true => Ok(()),
        false => check(caller, Operation::Read, subject),
    }
}

/// The error names no subject.
pub(crate) fn readable_id(
    caller: &Caller,
    state: &CatalogState,
    tag: SchemaTag,
) -> Result<Option<u32>, String> {
    let ids = state.ids_of(tag);
    match ids
        .iter()
        .copied()
        .find(|id| may_read_any(caller, state, vec![*id]))
    {
        None if !ids.is_empty() => Err(format!(
            "{} may read no subject of the schema {tag}; allow Read on its topic, or on `/subjects/NAME`",
            caller.principal()
        )),
        found => Ok(found),
    }
}

pub(crate) fn refusal(caller: &Caller, reason: String) -> v1::Error {
    v1::Error::new(Reason::NotAllowed, reason).with("principal", caller.principal())
}

fn may_read_any(caller: &Caller, state: &CatalogState, mut ids: Vec<u32>) -> bool {
    let mut seen = BTreeSet::new();
    while let Some(id) = ids.pop() {
        for (subject, number, _) in state.uses_of(id) {
            if may(caller, Operation::Read, subject) {
                return true;
            }
            let referrers = state.referrers_of(subject, number, true);
            ids.extend(referrers.into_iter().filter(|id| seen.insert(*id)));
        }
    }
    false
}

fn topic_of(subject: &str) -> Option<&str> {
    subject
        .strip_suffix("-value")
        .or(subject.strip_suffix("-key"))
        .filter(|name| TopicName::new(name).is_ok())
}
