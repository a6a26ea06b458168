//! The records of the catalog topic. The state is a function of each key's last value, so compaction keeps it.
//!
//! ```text
//! key                    value
//! schema/ID              JSON of StoredSchema
//! version/N/SUBJECT      JSON of SubjectVersion
//! settings/SUBJECT       JSON of SubjectSettings; without a subject, the defaults
//! next-id/               a number, so that the id of a deleted schema is not used again
//! transform/NAME         opaque here
//! errors/TOPIC           opaque here: an error topic that outlasts its transform's use of it; since format 15
//! ```
//! A reader refuses keys and fields that it does not know. A newer form needs a newer format of the metadata.

use std::sync::Arc;

use bytes::Bytes;
use formats::SchemaKind;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::settings::SubjectSettings;

/// A key's new value. `None` deletes it.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq)]
pub enum CatalogChange {
    Schema(u32, Option<Arc<StoredSchema>>),
    Version(String, u32, Option<SubjectVersion>),
    Settings(String, Option<SubjectSettings>),
    NextId(u32),
    Transform(String, Option<Bytes>),
    ErrorTopic(String, Option<Bytes>),
}

/// A schema, which never changes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StoredSchema {
    /// Identifies the schema in a record's header, as its id does in a record's frame.
    pub guid: Uuid,
    /// A digest of its format, its normalized text and its references.
    pub(crate) content: Uuid,
    /// Its format.
    pub kind: SchemaKind,
    /// Its text, as clients get it.
    pub text: Arc<str>,
    /// Protobuf's descriptor, so that serving it needs no worker.
    pub serialized: Option<String>,
    /// The versions whose definitions it uses.
    pub references: Vec<VersionReference>,
    /// Its metadata: JSON that only clients use.
    pub metadata: Option<String>,
    /// Its rules: JSON that only clients use.
    pub rule_set: Option<String>,
    /// Why an imported schema does not parse here.
    pub unreadable: Option<String>,
}

/// A version whose definitions another schema uses.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct VersionReference {
    /// The name by which the other schema imports it.
    pub name: String,
    /// The subject that has the version.
    pub subject: String,
    /// The version's number. In a request, 0 means the latest.
    pub version: u32,
}

/// One version of a subject.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SubjectVersion {
    pub(crate) id: u32,
    pub(crate) is_deleted: bool,
}

impl CatalogChange {
    pub(crate) fn encode(&self) -> (String, Option<Bytes>) {
        // These types have no value that JSON cannot hold.
        let (key, json) = match self {
            Self::Schema(id, schema) => (
                format!("schema/{id}"),
                schema.as_ref().map(serde_json::to_vec),
            ),
            Self::Version(subject, number, version) => (
                format!("version/{number}/{subject}"),
                version.as_ref().map(serde_json::to_vec),
            ),
            Self::Settings(subject, settings) => (
                format!("settings/{subject}"),
                settings.as_ref().map(serde_json::to_vec),
            ),
            Self::NextId(id) => ("next-id/".to_owned(), Some(serde_json::to_vec(id))),
            Self::Transform(name, bytes) => return (format!("transform/{name}"), bytes.clone()),
            Self::ErrorTopic(name, bytes) => return (format!("errors/{name}"), bytes.clone()),
        };
        (key, json.map(|it| it.unwrap_or_default().into()))
    }

    pub(crate) fn decode(key: &[u8], value: Option<&[u8]>) -> Option<Self> {
        let json = value.unwrap_or(b"null");
        Some(match str::from_utf8(key).ok()?.split_once('/')? {
            ("schema", id) => Self::Schema(id.parse().ok()?, serde_json::from_slice(json).ok()?),
            ("version", rest) => {
                let (number, subject) = rest.split_once('/')?;
                Self::Version(
                    subject.to_owned(),
                    number.parse().ok()?,
                    serde_json::from_slice(json).ok()?,
                )
            }
            ("settings", subject) => {
                Self::Settings(subject.to_owned(), serde_json::from_slice(json).ok()?)
            }
            ("next-id", "") => Self::NextId(serde_json::from_slice(json).ok()?),
            // Copied, or it would keep a segment mapped.
            ("transform", name) => {
                Self::Transform(name.to_owned(), value.map(Bytes::copy_from_slice))
            }
            ("errors", name) => {
                Self::ErrorTopic(name.to_owned(), value.map(Bytes::copy_from_slice))
            }
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_records_are_read_and_written_unchanged() {
        let schema = r#"{"guid":"00000000-0000-0000-0000-000000000001","content":"00000000-0000-0000-0000-000000000002","kind":"PROTOBUF","text":"t","serialized":"s","references":[{"name":"n","subject":"s","version":1}],"metadata":"{}","rule_set":null,"unreadable":null}"#;
        for (key, value) in [
            ("schema/7", Some(schema)),
            ("schema/7", None),
            ("version/2/a/b.proto", Some(r#"{"id":7,"is_deleted":true}"#)),
            (
                "settings/",
                Some(r#"{"level":"FULL_TRANSITIVE","normalizes":true,"mode":"READONLY"}"#),
            ),
            ("next-id/", Some("8")),
            ("transform/t", Some("\u{1}")),
            ("errors/t.errors", Some("\u{1}")),
        ] {
            let change = CatalogChange::decode(key.as_bytes(), value.map(str::as_bytes)).unwrap();
            assert_eq!(change.encode(), (key.to_owned(), value.map(Bytes::from)));
        }
        assert_eq!(CatalogChange::decode(b"other/1", None), None);
        assert_eq!(
            CatalogChange::decode(b"settings/s", Some(br#"{"new":1}"#)),
            None
        );
    }
}
