//! Framed values of the three formats. What decodes is written again, and reads as the same value.

use formats::framing::FramedBytes;
use formats::{CompiledSchema, SchemaKind, SchemaSource, json};

const AVRO: &str = r#"{"type": "record", "name": "R", "fields": [
    {"name": "n", "type": "long"}, {"name": "s", "type": "string"}, {"name": "b", "type": "bytes"}, {"name": "f", "type": "float"},
    {"name": "e", "type": {"type": "enum", "name": "E", "symbols": ["A", "B"]}},
    {"name": "d", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
    {"name": "l", "type": {"type": "array", "items": "int"}}, {"name": "m", "type": {"type": "map", "values": "boolean"}},
    {"name": "r", "type": ["null", "R"], "default": null}]}"#;
const PROTOBUF: &str = r#"syntax = "proto3"; message R {
    enum E { A = 0; B = 1; } sint64 n = 1; string s = 2; bytes b = 3; float f = 4; E e = 5;
    oneof o { double d = 6; R r = 9; } repeated int32 l = 7; map<string, bool> m = 8; }"#;
const JSON: &str = r##"{"properties": {"n": {"type": "integer"}, "s": {"pattern": "^a"}, "l": {"uniqueItems": true}, "r": {"$ref": "#"}}}"##;
const VALUE: &str = r#"{"n": -7, "s": "aé", "b": "AAE=", "f": 0.5, "e": "B", "d": 1.25, "l": [1, 2], "m": {"k": true}}"#;

thread_local! {
    static SCHEMAS: [CompiledSchema; 3] = [(SchemaKind::Avro, AVRO), (SchemaKind::Protobuf, PROTOBUF), (SchemaKind::Json, JSON)]
        .map(|(kind, text)| CompiledSchema::new(&SchemaSource { kind, text: text.into(), references: Vec::new() }).expect("it is valid"));
}

/// A valid input for each of [`avro`], [`protobuf`] and [`json_schema`].
pub fn seeds() -> [Vec<u8>; 3] {
    let value = json::parse(&VALUE.into()).expect("it is JSON");
    SCHEMAS.with(|all| {
        all.each_ref()
            .map(|it| it.encode(1, &[], &value).expect("it fits"))
    })
}

/// One input.
pub fn avro(data: &[u8]) {
    SCHEMAS.with(|all| run(&all[0], data));
}

/// One input.
pub fn protobuf(data: &[u8]) {
    SCHEMAS.with(|all| run(&all[1], data));
}

/// One input.
pub fn json_schema(data: &[u8]) {
    SCHEMAS.with(|all| run(&all[2], data));
}

fn run(schema: &CompiledSchema, data: &[u8]) {
    let decode = |bytes: &[u8]| schema.decode(FramedBytes::of(bytes, None)?).ok();
    let Some((value, indexes)) = decode(data) else {
        return;
    };
    match schema.encode(1, &indexes, &value) {
        Ok(again) => assert_eq!(decode(&again).map(|it| it.0), Some(value)),
        // Readers take a decimal with more digits than its schema allows.
        Err(misfit) => assert!(misfit.path.ends_with(".d"), "{misfit}"),
    }
}
