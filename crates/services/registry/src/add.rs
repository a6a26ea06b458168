//! Adds a schema to a subject, or finds it there.
//!
//! The same format, normalized text, references, metadata and rules have one id in all subjects.

mod derived;
mod import;
mod inlined;
mod sent;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use boxed::boxed;
use broker::Caller;
use formats::SchemaKind;
use model::access::Operation;
use ring::digest::{SHA256, digest};
use rpc::{Reason, v1};
use serde_json::{Value, json};
use uuid::Uuid;
use workers::WorkerError;

use crate::error::RegistryFault::{Incompatible, InvalidSubject, NotPermitted, OtherId, TooLarge};
use crate::error::{RegistryResult, invalid_schema};
use crate::lookup::{FoundVersion, REFERENCES_MAX, too_many_references};
use crate::records::{StoredSchema, SubjectVersion, VersionReference};
use crate::settings::{CompatibilityLevel, SubjectMode};
use crate::{CatalogChange, CatalogState, SchemaRegistry, of_worker, rights};
pub use sent::SentSchema;

const SCHEMA_BYTES_MAX: usize = 1 << 20;
/// The largest size of a schema's metadata, and of its rule set. Both are parsed in this process.
pub const CONTRACT_BYTES_MAX: usize = 64 << 10;
const SUBJECT_BYTES_MAX: usize = 512;
/// The highest id or version number, since clients hold them in signed integers.
pub const NUMBER_MAX: u32 = i32::MAX as u32;

/// A schema that a client wants to add or to find, with the options of its request.
#[derive(Default)]
pub struct SchemaDraft {
    /// Without its digests, unless it is imported with a GUID or comes from another subject.
    pub(crate) schema: StoredSchema,
    /// Whether it is stored in its normalized form.
    pub normalizes: bool,
    /// If set, the schema is imported with this id.
    pub id: Option<u32>,
    /// The number that its version must have.
    pub number: Option<u32>,
    /// Whether its version is imported as softly deleted.
    pub is_deleted: bool,
    /// Whether an import needs no mode.
    pub is_forced: bool,
    /// Whether it is only checked.
    pub is_dry_run: bool,
    /// Set if it is imported from a registry that is still in use, which keeps the ids below this one.
    pub first_own_id: Option<u32>,
    /// The subject that a transform takes it from.
    pub(crate) origin: Option<String>,
    /// If a transform has derived it, the order of the schemas that follow from the source's versions, by content.
    pub(crate) derived_order: BTreeMap<Uuid, u32>,
}

impl SchemaRegistry {
    /// Adds a known schema to a transform's destination, with its owner's rights and at the destination's level. Records
    /// may bring versions in any order, so those that `origin` has are compared in its order.
    #[boxed]
    pub async fn adopt(
        &self,
        caller: &Caller,
        subject: &str,
        id: u32,
        origin: &str,
        is_dry_run: bool,
    ) -> Result<(), v1::Error> {
        let schema = Arc::unwrap_or_clone(self.catalog.state().schema(id)?);
        let draft = SchemaDraft {
            schema,
            id: Some(id),
            origin: Some(origin.to_owned()),
            is_dry_run,
            ..SchemaDraft::default()
        };
        rights::check(caller, Operation::Write, subject)?;
        self.commit(caller, subject, &draft).await.map(drop)
    }

    /// Adds a schema to a subject, unless the subject has it. Returns its version, and whether that is new.
    #[boxed]
    pub async fn add(
        &self,
        caller: &Caller,
        subject: &str,
        mut draft: SchemaDraft,
    ) -> RegistryResult<(FoundVersion, bool)> {
        match draft.id {
            // Ids belong to all subjects.
            Some(_) => rights::check_cluster(caller)?,
            None if draft.is_dry_run => rights::check(caller, Operation::Read, subject)?,
            None => rights::check(caller, Operation::Write, subject)?,
        }
        check_subject(subject)?;
        self.complete(caller, subject, &mut draft).await?;
        self.restore_references(caller, subject, &mut draft, false)
            .await?;
        if let Some(id) = draft.first_own_id.filter(|_| !draft.is_dry_run) {
            self.leave_ids_below(caller, id).await?;
        }
        self.commit(caller, subject, &draft).await
    }

    /// Checks a draft, and fills in its references' versions, its texts and its content's digest.
    pub(crate) async fn complete(
        &self,
        caller: &Caller,
        subject: &str,
        draft: &mut SchemaDraft,
    ) -> RegistryResult<()> {
        let schema = &mut draft.schema;
        check_size(schema)?;
        self.catalog.catch_up().await?;
        let (source, normalizes) = {
            let state = self.catalog.state();
            for named in &mut schema.references {
                rights::check_version(caller, &state, &named.subject, Some(named.version))?;
                named.version = state.referenced(named, true)?.number;
            }
            // Most requests repeat a known text, and need no worker.
            if let Some(known) = with_same_text(&state, subject, schema) {
                schema.content = known.content;
                schema.serialized.clone_from(&known.serialized);
                schema.unreadable.clone_from(&known.unreadable);
                return Ok(());
            }
            (
                state.source_of(schema)?,
                draft.normalizes || state.settings_in_force(subject).normalizes == Some(true),
            )
        };
        let tenant = caller.principal().to_string();
        let normalized = match self.inspectors.inspect(&tenant, source).await {
            Ok(forms) => {
                schema.text = match normalizes {
                    true => forms.printed.as_deref().unwrap_or(&forms.normalized).into(),
                    false => forms.text.into(),
                };
                schema.serialized = forms.serialized;
                check_size(schema)?;
                forms.normalized
            }
            // Clients must still be able to read old records.
            Err(WorkerError::Invalid(reason)) if draft.id.is_some() => {
                schema.unreadable = Some(reason.to_string());
                schema.text.to_string()
            }
            Err(WorkerError::Invalid(reason)) => return Err(invalid_schema(reason)),
            Err(error) => return Err(of_worker(error, Reason::InvalidSchema)),
        };
        schema.content = content_of(schema.kind, &normalized, &schema.references);
        Ok(())
    }

    /// Compares outside the catalog's turn, so that a slow schema delays no other change.
    async fn commit(
        &self,
        caller: &Caller,
        subject: &str,
        draft: &SchemaDraft,
    ) -> RegistryResult<(FoundVersion, bool)> {
        let mut compared = BTreeSet::new();
        loop {
            let (mut added, mut pending, mut level) = Default::default();
            let description = format!("added a schema to the subject {subject:?}");
            self.catalog
                .change(caller, &description, &mut |state| {
                    let (version, changes) = draft.plan(state, subject)?;
                    (pending, level) = (
                        if changes.is_empty() {
                            Vec::new()
                        } else {
                            draft.binding_versions(state, subject)
                        },
                        state.level_of(subject),
                    );
                    Vec::retain(&mut pending, |old| {
                        !compared.contains(&(old.schema.content, level))
                    });
                    added = pending.is_empty().then_some((version, !changes.is_empty()));
                    Ok(if pending.is_empty() && !draft.is_dry_run {
                        changes
                    } else {
                        Vec::new()
                    })
                })
                .await?;
            if let Some(added) = added {
                return Ok(added);
            }
            let (later, earlier): (Vec<_>, Vec<_>) = {
                let state = self.catalog.state();
                let own = draft.own_number_in_origin(&state);
                let is_later = |old: &FoundVersion| {
                    own.is_some() && draft.number_in_origin(&state, old.id) > own
                };
                pending.iter().cloned().partition(is_later)
            };
            let mut messages = Vec::new();
            for (versions, level) in [
                (earlier, level),
                (later, CompatibilityLevel::reversed(level)),
            ] {
                let found = self.incompatibilities(caller, &draft.schema, &versions, level);
                messages.extend(found.await?);
            }
            if messages.len() > 4 {
                messages.truncate(4);
                messages.push("and more".to_owned());
            }
            if !messages.is_empty() {
                return Err(Incompatible.said(format!("Schema being registered is incompatible with an earlier schema for subject \"{subject}\" ({}): {}", level.name(), messages.join("; "))));
            }
            compared.extend(pending.iter().map(|old| (old.schema.content, level)));
        }
    }
}

impl SchemaDraft {
    /// The latest version that has it. Without metadata or rules, it matches any.
    pub(crate) fn find(
        &self,
        state: &CatalogState,
        subject: &str,
        with_deleted: bool,
    ) -> Option<FoundVersion> {
        let (own, number) = (&self.schema, self.number_in(state, subject));
        let ids = state.with_digest(own.content).map(|(id, _)| id);
        let versions = ids.flat_map(|id| state.versions_with(subject, id));
        let same = versions.filter(|known| {
            let extras = [
                (&own.metadata, &known.schema.metadata),
                (&own.rule_set, &known.schema.rule_set),
            ];
            known.schema.content == own.content
                && (with_deleted || !known.is_deleted)
                && extras
                    .iter()
                    .all(|(own, known)| own.is_none() || own == known)
                && number.is_none_or(|number| number == known.number)
                && self.id.is_none_or(|id| id == known.id)
        });
        same.max_by_key(|it| it.number)
    }

    fn is_import(&self) -> bool {
        self.id.is_some() && self.origin.is_none()
    }

    fn own_number_in_origin(&self, state: &CatalogState) -> Option<u32> {
        let derived = self.derived_order.get(&self.schema.content).copied();
        derived.or_else(|| self.number_in_origin(state, self.id?))
    }

    fn number_in_origin(&self, state: &CatalogState, id: u32) -> Option<u32> {
        let Some(origin) = &self.origin else {
            let content = state.schema(id).ok()?.content;
            return self.derived_order.get(&content).copied();
        };
        let versions = state.versions_with(origin, id);
        versions.map(|it| it.number).max()
    }

    fn binding_versions(&self, state: &CatalogState, subject: &str) -> Vec<FoundVersion> {
        if self.is_import() {
            return Vec::new();
        }
        let versions = state.binding_versions(subject);
        let number_of = |id| self.number_in_origin(state, id);
        let own = match (&versions[..], self.own_number_in_origin(state)) {
            ([latest], Some(own)) if number_of(latest.id).is_some() => own,
            _ => return versions,
        };
        // The subject's latest version is only the last that has arrived. The neighbours in the origin's order bind instead.
        let shared = || {
            let all = state.versions(subject, false);
            all.filter_map(|it| Some((number_of(it.id)?, it)))
        };
        let before = shared().filter(|(number, _)| *number < own);
        let after = shared().filter(|(number, _)| *number > own);
        let neighbours = [
            before.max_by_key(|(number, _)| *number),
            after.min_by_key(|(number, _)| *number),
        ];
        neighbours.into_iter().flatten().map(|(_, it)| it).collect()
    }

    /// The version, and the changes that add it unless the subject has it.
    fn plan(
        &self,
        state: &CatalogState,
        subject: &str,
    ) -> RegistryResult<(FoundVersion, Vec<CatalogChange>)> {
        if let Some(known) = self
            .find(state, subject, self.is_deleted)
            .filter(|it| it.is_deleted == self.is_deleted)
        {
            return Ok((known, Vec::new()));
        }
        state.check_writable(subject)?;
        let takes_imports = state.settings_in_force(subject).mode == Some(SubjectMode::Import);
        if takes_imports && !self.is_import() {
            return Err(NotPermitted.said(format!("Subject {subject} is not in read-write mode")));
        } else if !takes_imports && self.is_import() && !self.is_forced {
            return Err(NotPermitted.said(format!("Subject {subject} is not in import mode")));
        }
        for named in &self.schema.references {
            state.referenced(named, self.id.is_some())?;
        }
        let (id, schema) = self.identify(state, subject)?;
        let versions = state.subjects.get(subject);
        let next = versions
            .and_then(|it| it.last_key_value())
            .map_or(1, |(last, _)| last + 1);
        let (number, is_deleted) = (
            self.number_in(state, subject).unwrap_or(next),
            self.is_deleted,
        );
        if id.max(number) > NUMBER_MAX {
            return Err(NotPermitted.said(format!("ids and versions end at {NUMBER_MAX}")));
        } else if let Some(other) = versions
            .and_then(|it| it.get(&number))
            .filter(|it| it.id != id && self.is_import())
        {
            return Err(OtherId.said(format!(
                "version {number} of '{subject}' has the id {} here, not {id}",
                other.id
            )));
        } else if number != next && !self.is_import() {
            return Err(invalid_schema(format!(
                "the next version is {next}, not {number}"
            )));
        }
        let mut changes = Vec::new();
        if !state.schemas.contains_key(&id) {
            if !self.is_import() {
                state.check_share(subject, &schema)?;
            }
            changes.extend([
                CatalogChange::Schema(id, Some(schema.clone())),
                CatalogChange::NextId(state.next_id.max(id + 1)),
            ]);
        }
        changes.push(CatalogChange::Version(
            subject.to_owned(),
            number,
            Some(SubjectVersion { id, is_deleted }),
        ));
        state.check_room(subject, &changes)?;
        Ok((
            FoundVersion {
                number,
                id,
                is_deleted,
                schema,
            },
            changes,
        ))
    }

    /// The id and the schema, which may be stored already.
    fn identify(
        &self,
        state: &CatalogState,
        subject: &str,
    ) -> RegistryResult<(u32, Arc<StoredSchema>)> {
        let mut new = self.schema.clone();
        if let Some(latest) = state
            .versions(subject, false)
            .next_back()
            .filter(|_| self.id.is_none())
        {
            // Otherwise a serializer that registers a version would switch its subject's rules off.
            new.metadata = new.metadata.or_else(|| latest.schema.metadata.clone());
            new.rule_set = new.rule_set.or_else(|| latest.schema.rule_set.clone());
        }
        if new.guid.is_nil() || self.id.is_none() {
            new.guid = digest_of(&json!([new.content, new.metadata, new.rule_set]));
        }
        let is_same = |known: &StoredSchema| {
            (known.content, &known.metadata, &known.rule_set)
                == (new.content, &new.metadata, &new.rule_set)
        };
        let same = state.with_digest(new.content).find(|(_, it)| is_same(it));
        let id = self.id.or(same.map(|(id, _)| id));
        let id = id.unwrap_or(state.next_id.max(1));
        match state.schema(id) {
            Ok(known) if is_same(&known) => Ok((id, known)),
            Ok(_) => Err(NotPermitted.said(format!(
                "Overwrite new schema with id {id} is not permitted: another schema has it here"
            ))),
            Err(_)
                if state
                    .with_digest(new.guid)
                    .any(|(_, it)| it.content != new.content) =>
            {
                Err(NotPermitted.said(format!("another schema has the GUID {} here", new.guid)))
            }
            Err(_) => Ok((id, Arc::new(new))),
        }
    }
}

/// The latest schema of a subject that has this format, text and references.
fn with_same_text(
    state: &CatalogState,
    subject: &str,
    wanted: &StoredSchema,
) -> Option<Arc<StoredSchema>> {
    let ids = state.ids_with_text(&wanted.text);
    let versions = ids.flat_map(|id| state.versions_with(subject, id));
    let same = versions.filter(|FoundVersion { schema, .. }| {
        (schema.kind, &schema.text, &schema.references)
            == (wanted.kind, &wanted.text, &wanted.references)
    });
    Some(same.max_by_key(|it| it.number)?.schema)
}

pub(crate) fn check_subject(subject: &str) -> RegistryResult<()> {
    let remedy = if subject.starts_with(":.") {
        "there is only the default context".to_owned()
    } else if subject.is_empty()
        || subject.len() > SUBJECT_BYTES_MAX
        || subject.contains(char::is_control)
    {
        format!("use 1 to {SUBJECT_BYTES_MAX} bytes without control characters")
    } else {
        return Ok(());
    };
    Err(InvalidSubject.said(format!(
        "The specified subject '{subject:.100}' is not valid: {remedy}"
    )))
}

fn check_size(schema: &StoredSchema) -> RegistryResult<()> {
    let names = schema
        .references
        .iter()
        .map(|it| it.name.len() + it.subject.len());
    let bytes = schema.text.len()
        + schema
            .metadata
            .iter()
            .chain(&schema.rule_set)
            .map(String::len)
            .chain(names)
            .sum::<usize>();
    if schema.text.trim().is_empty() {
        Err(crate::error::RegistryFault::InvalidSchema.said("Empty schema"))
    } else if schema.references.len() > REFERENCES_MAX {
        Err(too_many_references())
    } else if bytes > SCHEMA_BYTES_MAX || schema.bytes() > 8 * SCHEMA_BYTES_MAX {
        Err(TooLarge.said(format!("the schema has {} bytes, the limit is {SCHEMA_BYTES_MAX}; move parts of it into references", schema.bytes())))
    } else {
        Ok(())
    }
}

/// The digest by which a schema is recognised in any spelling.
pub(crate) fn content_of(
    kind: SchemaKind,
    normalized: &str,
    references: &[VersionReference],
) -> Uuid {
    let mut references = references.to_vec();
    references.sort_unstable();
    digest_of(&json!([kind, normalized, references]))
}

fn digest_of(value: &Value) -> Uuid {
    let digest = digest(&SHA256, value.to_string().as_bytes());
    Uuid::from_bytes(digest.as_ref().first_chunk().copied().unwrap_or_default())
}

#[cfg(test)]
mod tests;
