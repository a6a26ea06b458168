//! Turns the texts of a request into a draft, in the same way for every protocol.

use formats::SchemaKind;
use serde_json::Value;
use uuid::Uuid;

use super::{CONTRACT_BYTES_MAX, SchemaDraft};
use crate::error::{RegistryResult, invalid_schema};
use crate::records::{StoredSchema, VersionReference};

/// The parts of a schema as a request has them.
pub struct SentSchema<'a> {
    /// Empty if the schema has none yet.
    pub guid: &'a str,
    /// The name of its format. Empty means Avro.
    pub kind: &'a str,
    /// Its text.
    pub text: String,
    /// The versions whose definitions it uses.
    pub references: Vec<VersionReference>,
    /// A JSON object, or empty.
    pub metadata: &'a str,
    /// A JSON object, or empty.
    pub rule_set: &'a str,
}

impl SchemaDraft {
    /// A draft without options. The schema's text is checked only later, by a worker.
    pub fn parse(sent: SentSchema<'_>) -> RegistryResult<Self> {
        let schema = StoredSchema {
            guid: guid_of(sent.guid)?,
            kind: kind_named(sent.kind)?,
            text: sent.text.into(),
            references: sent.references,
            metadata: contract_text(sent.metadata)?,
            rule_set: contract_text(sent.rule_set)?,
            ..StoredSchema::default()
        };
        Ok(Self {
            schema,
            ..Self::default()
        })
    }
}

fn guid_of(text: &str) -> RegistryResult<Uuid> {
    match text {
        "" => Ok(Uuid::nil()),
        _ => text.parse().map_err(invalid_schema),
    }
}

fn kind_named(name: &str) -> RegistryResult<SchemaKind> {
    let kind = SchemaKind::ALL
        .into_iter()
        .find(|kind| kind.as_str().eq_ignore_ascii_case(name))
        .or(name.is_empty().then_some(SchemaKind::Avro));
    kind.ok_or_else(|| {
        invalid_schema(format!(
            "`{name:.20}` is no type of schema; use AVRO, PROTOBUF or JSON"
        ))
    })
}

/// Metadata or rules in their stored form: with sorted keys, and without the nulls that only some clients send.
fn contract_text(text: &str) -> RegistryResult<Option<String>> {
    fn prune(value: &mut Value) {
        value.as_array_mut().into_iter().flatten().for_each(prune);
        value.as_object_mut().into_iter().for_each(|fields| {
            fields.retain(|_, it| {
                prune(it);
                !it.is_null()
            })
        });
    }
    let mut value = match text.len() {
        0 => Value::Null,
        1..=CONTRACT_BYTES_MAX => serde_json::from_str(text).map_err(invalid_schema)?,
        _ => {
            return Err(invalid_schema(format!(
                "its metadata or rule set exceeds {CONTRACT_BYTES_MAX} bytes"
            )));
        }
    };
    prune(&mut value);
    match value {
        Value::Null => Ok(None),
        Value::Object(_) => Ok(Some(value.to_string())),
        _ => Err(invalid_schema(
            "its metadata and its rule set must be JSON objects",
        )),
    }
}
