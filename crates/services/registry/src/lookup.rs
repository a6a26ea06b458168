//! Finds schemas and versions.

use std::collections::BTreeSet;
use std::sync::Arc;

use boxed::boxed;
use broker::Caller;
use formats::SchemaSource;
use formats::framing::SchemaTag;
use rpc::v1;
use uuid::Uuid;

use crate::error::{RegistryResult, invalid_schema, no_schema, no_subject, no_version};
use crate::records::{StoredSchema, VersionReference};
use crate::{CatalogState, SchemaDraft, SchemaRegistry, rights};

/// The most references of a schema, counting those of the schemas that it names.
pub const REFERENCES_MAX: usize = 100;
/// The size of a schema's references together.
const REFERENCES_BYTES_MAX: usize = 4 << 20;

/// A schema under a subject.
#[derive(Clone)]
pub struct FoundVersion {
    /// The version's number in its subject.
    pub number: u32,
    /// The schema's id, which is the same in all subjects.
    pub id: u32,
    /// Whether the version is deleted softly.
    pub is_deleted: bool,
    /// The schema itself.
    pub schema: Arc<StoredSchema>,
}

impl CatalogState {
    /// A subject's versions, in ascending order.
    pub fn versions<'a>(
        &'a self,
        subject: &str,
        with_deleted: bool,
    ) -> impl DoubleEndedIterator<Item = FoundVersion> + use<'a> {
        let wanted = self
            .subjects
            .get(subject)
            .into_iter()
            .flatten()
            .filter(move |(_, it)| with_deleted || !it.is_deleted);
        wanted.filter_map(|(number, it)| {
            Some(FoundVersion {
                number: *number,
                id: it.id,
                is_deleted: it.is_deleted,
                schema: self.schemas.get(&it.id)?.0.clone(),
            })
        })
    }

    /// `None` is the latest.
    pub(crate) fn version(
        &self,
        subject: &str,
        number: Option<u32>,
        with_deleted: bool,
    ) -> RegistryResult<FoundVersion> {
        let latest = self
            .versions(subject, with_deleted)
            .next_back()
            .ok_or_else(|| no_subject(subject))?;
        let number = number.unwrap_or(latest.number);
        let stored = self
            .subjects
            .get(subject)
            .and_then(|it| it.get(&number))
            .filter(|it| with_deleted || !it.is_deleted);
        let stored = stored.ok_or_else(|| no_version(number))?;
        Ok(FoundVersion {
            number,
            id: stored.id,
            is_deleted: stored.is_deleted,
            schema: self.schema(stored.id)?,
        })
    }

    pub(crate) fn schema(&self, id: u32) -> RegistryResult<Arc<StoredSchema>> {
        Ok(self.schemas.get(&id).ok_or_else(no_schema)?.0.clone())
    }

    /// The ids of the schemas with this tag. An import can give several ids the same GUID.
    pub fn ids_of(&self, tag: SchemaTag) -> Vec<u32> {
        match tag {
            SchemaTag::Id(id) => Vec::from_iter(self.schemas.contains_key(&id).then_some(id)),
            SchemaTag::Guid(guid) => self
                .with_digest(Uuid::from_bytes(guid))
                .filter(|(_, it)| *it.guid.as_bytes() == guid)
                .map(|(id, _)| id)
                .collect(),
        }
    }

    /// The subjects from `first` on that have this prefix.
    pub fn subjects_from<'a>(
        &'a self,
        prefix: &'a str,
        first: &str,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        self.subjects
            .range(prefix.max(first).to_owned()..)
            .map(|(name, _)| name.as_str())
            .take_while(move |name| name.starts_with(prefix))
    }

    /// A schema with all that it names, for a worker.
    pub(crate) fn source_of(&self, schema: &StoredSchema) -> RegistryResult<SchemaSource> {
        let mut source = SchemaSource {
            kind: schema.kind,
            text: schema.text.clone(),
            references: Vec::new(),
        };
        self.add_references(&schema.references, &mut source, &mut BTreeSet::new())?;
        let references = source.references.iter();
        let sizes = references.map(|(name, text)| name.len() + text.len());
        if sizes.sum::<usize>() > REFERENCES_BYTES_MAX {
            return Err(invalid_schema(format!(
                "its references exceed {} MiB together",
                REFERENCES_BYTES_MAX >> 20
            )));
        }
        Ok(source)
    }

    fn add_references(
        &self,
        references: &[VersionReference],
        source: &mut SchemaSource,
        seen: &mut BTreeSet<String>,
    ) -> RegistryResult<()> {
        // As in Confluent's registry, the first version under a name counts.
        for named in references {
            if seen.insert(named.name.clone()) {
                if seen.len() > REFERENCES_MAX {
                    return Err(too_many_references());
                }
                let schema = self.referenced(named, true)?.schema;
                self.add_references(&schema.references, source, seen)?;
                source
                    .references
                    .push((named.name.clone(), schema.text.clone()));
            }
        }
        Ok(())
    }

    pub(crate) fn referenced(
        &self,
        named: &VersionReference,
        with_deleted: bool,
    ) -> RegistryResult<FoundVersion> {
        let VersionReference {
            name,
            subject,
            version,
        } = named;
        let found = self.version(
            subject,
            Some(*version).filter(|it| *it > 0),
            with_deleted && *version > 0,
        );
        found.map_err(|_| invalid_schema(format!("the reference `{name}` names version {version} of the subject `{subject}`, which does not exist")))
    }
}

impl SchemaRegistry {
    /// The id of a subject's latest version, if the caller may read it.
    #[boxed]
    pub async fn latest_id(&self, caller: &Caller, subject: &str) -> Result<u32, v1::Error> {
        Ok(self.find_version(caller, subject, None, false).await?.id)
    }

    /// A schema that the caller may read, with its id. A known schema needs no quorum.
    #[boxed]
    pub async fn find_schema(
        &self,
        caller: &Caller,
        tag: SchemaTag,
    ) -> RegistryResult<(u32, Arc<StoredSchema>)> {
        let find = || {
            let state = self.catalog.state();
            let id = rights::readable_id(caller, &state, tag)
                .map_err(|reason| rights::refusal(caller, reason))?
                .ok_or_else(no_schema)?;
            Ok((id, state.schema(id)?))
        };
        if let Ok(found) = find() {
            return Ok(found);
        }
        self.catalog.catch_up().await?;
        find()
    }

    /// A version that the caller may read; without a number, the latest. A version that a known schema names cannot
    /// change, and needs no quorum.
    #[boxed]
    pub async fn find_version(
        &self,
        caller: &Caller,
        subject: &str,
        number: Option<u32>,
        with_deleted: bool,
    ) -> RegistryResult<FoundVersion> {
        let catalog = &self.catalog;
        let referrers = number.map(|it| catalog.state().referrers_of(subject, it, with_deleted));
        if referrers.is_none_or(|it| it.is_empty()) {
            catalog.catch_up().await?;
        }
        let state = catalog.state();
        rights::check_version(caller, &state, subject, number)?;
        state.version(subject, number, with_deleted)
    }

    /// The subject's latest version that has the draft's schema. The draft's id and number are ignored.
    #[boxed]
    pub async fn look_up(
        &self,
        caller: &Caller,
        subject: &str,
        mut draft: SchemaDraft,
        with_deleted: bool,
    ) -> RegistryResult<FoundVersion> {
        draft.id = None;
        draft.number = None;
        self.find_version(caller, subject, None, with_deleted)
            .await?;
        self.complete(caller, subject, &mut draft).await?;
        self.restore_references(caller, subject, &mut draft, with_deleted)
            .await?;
        let found = draft.find(&self.catalog.state(), subject, with_deleted);
        found.ok_or_else(no_schema)
    }

    /// A copy of an Avro schema whose text has the definitions of its references inside.
    #[boxed]
    pub async fn with_references_inlined(
        &self,
        caller: &Caller,
        schema: Arc<StoredSchema>,
    ) -> RegistryResult<Arc<StoredSchema>> {
        let tenant = caller.principal().to_string();
        let inlined = self.inlined_text(&tenant, &schema).await?;
        Ok(Arc::new(StoredSchema {
            text: inlined.map_err(invalid_schema)?.into(),
            ..Arc::unwrap_or_clone(schema)
        }))
    }
}

pub(crate) fn too_many_references() -> v1::Error {
    invalid_schema(format!(
        "it has more than {REFERENCES_MAX} references, counting theirs"
    ))
}
