//! The catalog in memory, with its indexes.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use bytes::Bytes;
use model::Offset;
use rpc::{Reason, v1};
use uuid::Uuid;
use workers::RecordPart;

use crate::error::RegistryResult;
use crate::lookup::FoundVersion;
use crate::records::{CatalogChange, StoredSchema, SubjectVersion};
use crate::settings::SubjectSettings;

const VERSIONS_MAX: usize = 100_000;
/// The deletion of a subject is one batch.
const VERSIONS_PER_SUBJECT_MAX: usize = 10_000;
const BYTES_MAX: usize = 128 << 20;
/// So that one producer cannot fill the registry. An import may exceed it.
const BYTES_PER_SUBJECT_MAX: usize = 16 << 20;
/// About what an entry takes in the maps, besides its texts.
const ENTRY_BYTES: usize = 300;

/// The catalog as of one offset.
#[derive(Default)]
pub struct CatalogState {
    /// The offset of the next change.
    pub end: Offset,
    /// The definitions of transforms, by name.
    pub transforms: BTreeMap<String, Bytes>,
    /// The error topics that no definition names any more, by name.
    pub error_topics: BTreeMap<String, Bytes>,
    /// Each with the offset of its record.
    pub(crate) schemas: BTreeMap<u32, (Arc<StoredSchema>, Offset)>,
    pub(crate) subjects: BTreeMap<String, BTreeMap<u32, SubjectVersion>>,
    pub(crate) settings: BTreeMap<String, SubjectSettings>,
    /// The id that the next new schema gets, or 0 before the first.
    pub next_id: u32,
    /// The ids by their content and by their GUID.
    digests: BTreeSet<(Uuid, u32)>,
    /// The ids by a hash of their text.
    texts: BTreeSet<(u64, u32)>,
    /// The subjects that are named like a record with a namespace.
    record_subjects: BTreeSet<String>,
    /// The size of each subject's schemas.
    subject_bytes: BTreeMap<String, usize>,
    /// Id, subject and number of every version.
    uses: BTreeSet<(u32, String, u32)>,
    /// Subject and number of a version, and the id of a schema that names it.
    referrers: BTreeSet<(String, u32, u32)>,
    bytes: usize,
}

impl CatalogState {
    /// The ids with which a topic's keys count as framed. A binary number may begin like a frame with any other.
    ///
    /// They are those of `TOPIC-key`. Without it they are those of the record-name strategies: `TOPIC-NAME` and `some.Name`.
    pub fn key_ids(&self, topic: &str) -> Vec<u32> {
        if let Some(own) = self.subjects.get(&RecordPart::Key.subject(topic)) {
            return own.values().map(|it| it.id).collect();
        }
        let prefix = format!("{topic}-");
        let of_topic = self.subjects_from(&prefix, "").filter(|name| {
            let rest = name.strip_prefix(&prefix);
            rest.is_some_and(|rest| rest != "value" && is_record_name(rest))
        });
        let names = of_topic.chain(self.record_subjects.iter().map(String::as_str));
        let subjects = names.filter_map(|name| self.subjects.get(name));
        subjects
            .flat_map(|versions| versions.values().map(|it| it.id))
            .collect()
    }

    /// Whether a subject exists, even if it is deleted softly.
    pub fn has_subject(&self, subject: &str) -> bool {
        self.subjects.contains_key(subject)
    }

    /// The number of versions in all subjects, and the memory that counts towards the limit.
    pub fn size(&self) -> (usize, usize) {
        (self.uses.len(), self.bytes)
    }

    pub(crate) fn apply(&mut self, change: CatalogChange, offset: Offset) {
        self.bytes += change.bytes();
        let old = match change {
            CatalogChange::Schema(id, new) => {
                let old = replace(&mut self.schemas, id, new.clone().map(|it| (it, offset)))
                    .map(|(old, _)| old);
                for (schema, is_new) in [(&old, false), (&new, true)] {
                    let Some(schema) = schema else { continue };
                    mark(&mut self.digests, (schema.content, id), is_new);
                    mark(&mut self.digests, (schema.guid, id), is_new);
                    mark(&mut self.texts, (hash_of(&schema.text), id), is_new);
                    // After compaction, a version may come before its schema.
                    let subjects = Vec::from_iter(self.uses_of(id).map(|(of, ..)| of.to_owned()));
                    for subject in subjects {
                        self.count_bytes(&subject, schema.bytes(), is_new);
                    }
                    for named in &schema.references {
                        let referrer = (named.subject.clone(), named.version, id);
                        mark(&mut self.referrers, referrer, is_new);
                    }
                }
                self.next_id = self.next_id.max(id.saturating_add(1));
                CatalogChange::Schema(id, old)
            }
            CatalogChange::Version(subject, number, new) => {
                let versions = self.subjects.entry(subject.clone()).or_default();
                let old = replace(versions, number, new);
                let exists = !versions.is_empty();
                if !exists {
                    self.subjects.remove(&subject);
                }
                if subject.contains('.') && is_record_name(&subject) {
                    mark(&mut self.record_subjects, subject.clone(), exists);
                }
                for (version, is_new) in [(old, false), (new, true)] {
                    if let Some((schema, _)) = version.and_then(|it| self.schemas.get(&it.id)) {
                        self.count_bytes(&subject, schema.bytes(), is_new);
                    }
                }
                old.inspect(|old| mark(&mut self.uses, (old.id, subject.clone(), number), false));
                self.uses
                    .extend(new.map(|new| (new.id, subject.clone(), number)));
                CatalogChange::Version(subject, number, old)
            }
            CatalogChange::Settings(subject, new) => {
                CatalogChange::Settings(subject.clone(), replace(&mut self.settings, subject, new))
            }
            CatalogChange::NextId(id) => return self.next_id = self.next_id.max(id),
            CatalogChange::Transform(name, new) => {
                return drop(replace(&mut self.transforms, name, new));
            }
            CatalogChange::ErrorTopic(name, new) => {
                return drop(replace(&mut self.error_topics, name, new));
            }
        };
        self.bytes -= old.bytes();
    }

    fn count_bytes(&mut self, subject: &str, bytes: usize, is_added: bool) {
        let before = self.subject_bytes.get(subject).copied().unwrap_or(0);
        let after = match is_added {
            true => before + bytes,
            false => before - bytes,
        };
        let after = Some(after).filter(|it| *it > 0);
        replace(&mut self.subject_bytes, subject.to_owned(), after);
    }

    /// Checks that these additions to a subject are within the limits.
    pub(crate) fn check_room(
        &self,
        subject: &str,
        additions: &[CatalogChange],
    ) -> RegistryResult<()> {
        let limit = if self.uses.len() >= VERSIONS_MAX {
            format!("{VERSIONS_MAX} versions")
        } else if self
            .subjects
            .get(subject)
            .is_some_and(|it| it.len() >= VERSIONS_PER_SUBJECT_MAX)
        {
            format!("{VERSIONS_PER_SUBJECT_MAX} versions in one subject")
        } else if self.bytes + additions.iter().map(CatalogChange::bytes).sum::<usize>() > BYTES_MAX
        {
            format!("{} MiB", BYTES_MAX >> 20)
        } else {
            return Ok(());
        };
        Err(full(&limit))
    }

    /// Checks that a subject has room for the text of another schema.
    pub(crate) fn check_share(&self, subject: &str, new: &StoredSchema) -> RegistryResult<()> {
        let known = self.subject_bytes.get(subject).copied().unwrap_or(0);
        match known + new.bytes() <= BYTES_PER_SUBJECT_MAX {
            true => Ok(()),
            false => Err(full(&format!(
                "{} MiB in one subject",
                BYTES_PER_SUBJECT_MAX >> 20
            ))),
        }
    }

    /// The schemas with this content or GUID, by id.
    pub(crate) fn with_digest(
        &self,
        digest: Uuid,
    ) -> impl Iterator<Item = (u32, &Arc<StoredSchema>)> {
        self.digests
            .range((digest, 0)..=(digest, u32::MAX))
            .filter_map(|(_, id)| Some((*id, &self.schemas.get(id)?.0)))
    }

    /// The ids of the schemas with this text, and perhaps of others.
    pub(crate) fn ids_with_text(&self, text: &str) -> impl Iterator<Item = u32> + use<'_> {
        let hash = hash_of(text);
        let found = self.texts.range((hash, 0)..=(hash, u32::MAX));
        found.map(|(_, id)| *id)
    }

    /// The versions of a subject that have this schema, also deleted ones. The time does not grow with the other versions.
    pub(crate) fn versions_with<'a>(
        &'a self,
        subject: &'a str,
        id: u32,
    ) -> impl Iterator<Item = FoundVersion> + use<'a> {
        let uses = self.uses_from(id, subject);
        let uses = uses.take_while(move |(of, ..)| *of == subject);
        uses.filter_map(move |(_, number, is_deleted)| {
            Some(FoundVersion {
                number,
                id,
                is_deleted,
                schema: self.schemas.get(&id)?.0.clone(),
            })
        })
    }

    /// The versions that have this schema: subject, number, and whether it is deleted.
    pub fn uses_of(&self, id: u32) -> impl Iterator<Item = (&str, u32, bool)> {
        self.uses_from(id, "")
    }

    /// Whether a version of the subject that is not deleted has this schema.
    pub fn has_schema(&self, subject: &str, id: u32) -> bool {
        self.uses_from(id, subject)
            .take_while(|(of, ..)| *of == subject)
            .any(|(.., is_deleted)| !is_deleted)
    }

    fn uses_from<'a>(
        &'a self,
        id: u32,
        subject: &str,
    ) -> impl Iterator<Item = (&'a str, u32, bool)> + use<'a> {
        let uses = self
            .uses
            .range((id, subject.to_owned(), 0)..)
            .take_while(move |(of, ..)| *of == id);
        uses.filter_map(|(_, subject, number)| {
            Some((
                subject.as_str(),
                *number,
                self.subjects.get(subject)?.get(number)?.is_deleted,
            ))
        })
    }

    /// The ids of the schemas that name a version.
    pub fn referrers_of(&self, subject: &str, number: u32, with_deleted: bool) -> Vec<u32> {
        let all = self
            .referrers
            .range((subject.to_owned(), number, 0)..=(subject.to_owned(), number, u32::MAX));
        all.map(|(.., id)| *id)
            .filter(|id| with_deleted || self.uses_of(*id).any(|(.., is_deleted)| !is_deleted))
            .collect()
    }
}

impl CatalogChange {
    fn bytes(&self) -> usize {
        match self {
            Self::Schema(_, Some(schema)) => schema.bytes(),
            Self::Version(subject, _, Some(_)) | Self::Settings(subject, Some(_)) => {
                ENTRY_BYTES + 2 * subject.len()
            }
            _ => 0,
        }
    }
}

impl StoredSchema {
    pub(crate) fn bytes(&self) -> usize {
        let texts = [
            &self.serialized,
            &self.metadata,
            &self.rule_set,
            &self.unreadable,
        ]
        .into_iter()
        .flatten()
        .map(String::len);
        let references = self
            .references
            .iter()
            .map(|it| ENTRY_BYTES / 2 + it.name.len() + 2 * it.subject.len());
        ENTRY_BYTES + self.text.len() + texts.chain(references).sum::<usize>()
    }
}

fn is_record_name(name: &str) -> bool {
    let is_word = |it: &str| it.chars().all(|it| it.is_alphanumeric() || it == '_');
    // The subjects of references are often named after files.
    let is_file = [".proto", ".json", ".avsc"]
        .iter()
        .any(|it| name.ends_with(it));
    name.split('.').all(is_word) && !is_file
}

fn hash_of(text: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    text.hash(&mut hasher);
    hasher.finish()
}

fn full(limit: &str) -> v1::Error {
    v1::Error::new(
        Reason::CatalogFull,
        format!("the registry holds at most {limit}; delete some versions permanently"),
    )
}

fn replace<K: Ord, V>(map: &mut BTreeMap<K, V>, key: K, value: Option<V>) -> Option<V> {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    }
}

fn mark<T: Ord>(set: &mut BTreeSet<T>, entry: T, is_member: bool) {
    match is_member {
        true => set.insert(entry),
        false => set.remove(&entry),
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(state: &mut CatalogState, subject: &str, id: Option<u32>) {
        let is_deleted = false;
        let version = id.map(|id| SubjectVersion { id, is_deleted });
        let change = CatalogChange::Version(subject.to_owned(), 1, version);
        state.apply(change, Offset::ZERO);
    }

    #[test]
    fn the_ids_of_keys_follow_the_subjects() {
        let mut state = CatalogState::default();
        let subjects = ["t-Key", "a.Key", "t-value", "u-a.Key", "a.proto", "Key"];
        for (id, subject) in (1..).zip(subjects) {
            put(&mut state, subject, Some(id));
        }
        assert_eq!(state.key_ids("t"), [1, 2]);
        put(&mut state, "a.Key", None);
        assert!(state.record_subjects.is_empty());
        put(&mut state, "t-key", Some(7));
        assert_eq!(state.key_ids("t"), [7]);
    }
}
