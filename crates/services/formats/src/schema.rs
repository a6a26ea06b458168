//! A schema of any of the three formats.

pub(crate) mod derive;

use std::sync::Arc;

use jaq_json::Val;
use serde::{Deserialize, Serialize};

use crate::avro::AvroSchema;
use crate::framing::{self, FramedBytes};
use crate::json_schema::JsonSchema;
use crate::protobuf::{ProtobufPurpose, ProtobufSchema};
use crate::{Misfit, ValueMarks, json};

/// The most incompatibilities that one comparison reports.
pub(crate) const INCOMPATIBILITIES_MAX: usize = 20;

/// A schema's format.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum SchemaKind {
    #[default]
    Avro,
    Json,
    Protobuf,
}

/// A schema's text with all that it names. Nothing else is ever opened or fetched.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SchemaSource {
    /// Its format.
    pub kind: SchemaKind,
    /// For Protobuf, also a file descriptor in base64.
    pub text: Arc<str>,
    /// The name and text of each reference, after its own references.
    pub references: Vec<(String, Arc<str>)>,
}

/// The ways to write one schema.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SchemaForms {
    /// As its author has ordered it.
    pub text: String,
    /// Equal for two schemas that differ only in layout or spelling.
    pub normalized: String,
    /// What clients get in place of `normalized`, which for Protobuf need not be valid.
    pub printed: Option<String>,
    /// Protobuf's file descriptor in base64.
    pub serialized: Option<String>,
}

/// A schema that is ready for use.
pub struct CompiledSchema(AnySchema);

enum AnySchema {
    Avro(AvroSchema),
    Json(JsonSchema),
    Protobuf(ProtobufSchema),
}

impl SchemaKind {
    /// All, as Confluent lists them.
    pub const ALL: [Self; 3] = [Self::Json, Self::Protobuf, Self::Avro];

    /// Confluent's `schemaType`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Avro => "AVRO",
            Self::Json => "JSON",
            Self::Protobuf => "PROTOBUF",
        }
    }
}

impl CompiledSchema {
    /// Whether this is a Protobuf schema, whose values may have [`UNKNOWN_FIELDS`](crate::UNKNOWN_FIELDS).
    pub fn is_protobuf(&self) -> bool {
        matches!(self.0, AnySchema::Protobuf(_))
    }

    /// Parses and checks a schema.
    pub fn new(source: &SchemaSource) -> Result<Self, Misfit> {
        Ok(Self(match source.kind {
            SchemaKind::Avro => AnySchema::Avro(AvroSchema::new(source)?),
            SchemaKind::Json => AnySchema::Json(JsonSchema::new(source)?),
            SchemaKind::Protobuf => AnySchema::Protobuf(ProtobufSchema::new(source)?),
        }))
    }

    /// `text` is that of its source.
    pub fn forms(&self, text: &str) -> Result<SchemaForms, Misfit> {
        let normalized = match &self.0 {
            AnySchema::Avro(schema) => return schema.forms(text),
            AnySchema::Json(schema) => schema.normalized()?,
            AnySchema::Protobuf(schema) => return schema.forms(text),
        };
        Ok(SchemaForms {
            text: json::to_text(&crate::avro::text::parse(text)?)?,
            normalized,
            printed: None,
            serialized: None,
        })
    }

    /// Reads a whole payload. Also returns Protobuf's message indexes.
    pub fn decode(&self, framed: FramedBytes<'_>) -> Result<(Val, Vec<usize>), Misfit> {
        self.decode_marked(framed, None)
    }

    /// Like [`Self::decode`], and fills in the marks that [`Self::encode_marked`] needs.
    pub fn decode_marked(
        &self,
        framed: FramedBytes<'_>,
        marks: Option<&mut ValueMarks>,
    ) -> Result<(Val, Vec<usize>), Misfit> {
        Ok(match &self.0 {
            AnySchema::Avro(schema) => (schema.decode(framed.rest, marks)?, Vec::new()),
            AnySchema::Json(schema) => (schema.decode(framed.rest)?, Vec::new()),
            AnySchema::Protobuf(schema) => {
                let (indexes, payload) = framed.split_indexes()?;
                let purpose = ProtobufPurpose::Decoding(marks);
                (schema.decode(&indexes, payload, purpose)?, indexes)
            }
        })
    }

    /// Fails unless a payload fits. Decoding alone takes any JSON, and Protobuf fields that the schema lacks.
    pub fn validate(&self, framed: FramedBytes<'_>) -> Result<(), Misfit> {
        match &self.0 {
            AnySchema::Avro(schema) => schema.decode(framed.rest, None).map(drop),
            AnySchema::Json(schema) => schema.check(framed.rest),
            AnySchema::Protobuf(schema) => {
                let (indexes, payload) = framed.split_indexes()?;
                (schema.decode(&indexes, payload, ProtobufPurpose::Validation)).map(drop)
            }
        }
    }

    /// Writes a value, framed with this id and, for Protobuf, these message indexes. The value is spelled as it is decoded, or
    /// as in its format's standard JSON.
    pub fn encode(&self, id: u32, indexes: &[usize], value: &Val) -> Result<Vec<u8>, Misfit> {
        self.encode_marked(id, indexes, value, None)
    }

    /// Like [`Self::encode`], for a value that a program has made from the one with these marks, which may have another schema.
    pub fn encode_marked(
        &self,
        id: u32,
        indexes: &[usize],
        value: &Val,
        marks: Option<&ValueMarks>,
    ) -> Result<Vec<u8>, Misfit> {
        let (mut out, marks) = (Vec::new(), marks.filter(|it| it.is_binary));
        framing::put_id(id, &mut out);
        match &self.0 {
            AnySchema::Avro(schema) => schema.encode(value, marks, &mut out)?,
            AnySchema::Json(schema) => schema.encode(value, &mut out)?,
            AnySchema::Protobuf(schema) => {
                framing::put_indexes(indexes, &mut out);
                schema.encode(indexes, value, marks, &mut out)?;
            }
        }
        Ok(out)
    }

    /// The indexes of the Protobuf message with this name. An empty name means the first.
    pub fn message_indexes(&self, name: &str) -> Result<Vec<usize>, Misfit> {
        match &self.0 {
            _ if name.is_empty() => Ok(Vec::new()),
            AnySchema::Protobuf(schema) => schema.indexes_of(name),
            _ => Err(Misfit::new(
                "only a Protobuf schema has messages to choose from",
            )),
        }
    }

    /// Why this schema cannot read all that `writer` writes. Each reason ends with the name of its rule.
    pub fn cannot_read(&self, writer: &Self) -> Vec<Misfit> {
        let mut found = match (&self.0, &writer.0) {
            (AnySchema::Avro(reader), AnySchema::Avro(writer)) => reader.cannot_read(writer),
            (AnySchema::Json(reader), AnySchema::Json(writer)) => reader.cannot_read(writer),
            (AnySchema::Protobuf(reader), AnySchema::Protobuf(writer)) => {
                reader.cannot_read(writer)
            }
            _ => vec![broken(
                "SCHEMA_TYPE_CHANGED",
                "the schemas have different formats",
            )],
        };
        found.truncate(INCOMPATIBILITIES_MAX);
        found
    }
}

pub(crate) fn broken(rule: &str, reason: impl std::fmt::Display) -> Misfit {
    Misfit::new(format!("{reason} ({rule})"))
}
