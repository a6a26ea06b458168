//! Short ways to write schemas, and to use them.

use formats::framing::FramedBytes;
use formats::{CompiledSchema, Misfit, SchemaKind, SchemaSource};

pub(crate) fn source(kind: SchemaKind, text: &str) -> SchemaSource {
    SchemaSource {
        kind,
        text: text.into(),
        references: Vec::new(),
    }
}

/// The record `R` with the field `a` of this type.
pub(crate) fn avro(field: &str) -> SchemaSource {
    let text =
        format!(r#"{{"type":"record","name":"R","fields":[{{"name":"a","type":{field}}}]}}"#);
    source(SchemaKind::Avro, &text)
}

/// The proto2 message `M` with this body.
pub(crate) fn protobuf(body: &str) -> SchemaSource {
    source(SchemaKind::Protobuf, &format!("message M {{ {body} }}"))
}

/// An object whose property `a` has this schema.
pub(crate) fn json(property: &str) -> SchemaSource {
    source(
        SchemaKind::Json,
        &format!(r#"{{"properties":{{"a":{property}}}}}"#),
    )
}

pub(crate) fn compiled(source: &SchemaSource) -> CompiledSchema {
    CompiledSchema::new(source).unwrap()
}

/// What follows the id, if `a` has this value.
pub(crate) fn encode(schema: &CompiledSchema, value: &str) -> Result<Vec<u8>, Misfit> {
    let value = formats::json::parse(&format!(r#"{{"a":{value}}}"#).into())?;
    let framed = schema.encode(7, &[], &value)?;
    Ok(framed.strip_prefix(b"\0\0\0\0\x07").unwrap().to_vec())
}

pub(crate) fn decode(schema: &CompiledSchema, payload: &[u8]) -> Result<String, Misfit> {
    let framed = [b"\0\0\0\0\x07", payload].concat();
    formats::json::to_text(&schema.decode(FramedBytes::of(&framed, None).unwrap())?.0)
}

#[track_caller]
pub(crate) fn assert_refused<T>(result: Result<T, Misfit>, words: &str) {
    let message = result.err().map(|it| it.to_string()).unwrap_or_default();
    assert!(message.contains(words), "`{message}` lacks `{words}`");
}
