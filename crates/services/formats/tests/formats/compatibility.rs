//! Each row has a wider schema and a narrower one. The wider reads the narrower, and the reverse breaks a rule at a path.

use formats::SchemaSource;

use crate::fixture::{avro, compiled, json, protobuf};

#[test]
#[rustfmt::skip]
fn avro_follows_schema_resolution() {
    check(avro, &[
        [r#""long""#, r#""int""#, ".a", "TYPE_MISMATCH"],
        [r#"{"type":"map","values":"double"}"#, r#"{"type":"map","values":"float"}"#, ".a[]", "TYPE_MISMATCH"],
        [r#"["null","int","string"]"#, r#"["null","int"]"#, ".a", "MISSING_UNION_BRANCH"],
        [r#""int""#, r#""int"},{"name":"b","type":"int""#, ".b", "READER_FIELD_MISSING_DEFAULT_VALUE"],
        [r#"{"type":"enum","name":"E","symbols":["A"],"default":"A"}"#, r#"{"type":"enum","name":"E","symbols":["B"]}"#, ".a", "MISSING_ENUM_SYMBOLS"],
        [r#"{"type":"fixed","name":"G","aliases":["F"],"size":1}"#, r#"{"type":"fixed","name":"F","size":1}"#, ".a", "NAME_MISMATCH"],
    ]);
    let with_default = |value| avro(&format!(r#""int"}},{{"name":"b","type":"string","default":{value}"#));
    assert_eq!(compiled(&with_default(r#""""#)).cannot_read(&compiled(&avro(r#""int""#))), []);
    assert_breaks(&with_default("null"), &avro(r#""int""#), ".b", "READER_FIELD_MISSING_DEFAULT_VALUE");
}

#[test]
#[rustfmt::skip]
fn protobuf_compares_fields_by_number() {
    check(protobuf, &[
        ["optional int64 b = 1;", "required int32 a = 1;", "M.a", "REQUIRED_FIELD_ADDED"],
        ["message N {}", "", "M.N", "MESSAGE_REMOVED"],
        ["oneof o { M a = 1; M b = 2; }", "oneof o { M a = 1; }", "M.b", "ONEOF_FIELD_REMOVED"],
        ["optional M a = 1; optional M b = 2;", "oneof o { M a = 1; M b = 2; }", "M.o", "MULTIPLE_FIELDS_MOVED_TO_ONEOF"],
    ]);
    for (reader, writer, rule) in [
        ("optional sint32 a = 1;", "optional int32 a = 1;", "FIELD_SCALAR_KIND_CHANGED"),
        ("optional M a = 1;", "optional bytes a = 1;", "FIELD_KIND_CHANGED"),
        ("optional N a = 1; message N {}", "optional M a = 1;", "FIELD_NAMED_TYPE_CHANGED"),
        ("optional int32 a = 1;", "repeated int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED"),
    ] {
        assert_breaks(&protobuf(reader), &protobuf(writer), "M.a", rule);
    }
}

#[test]
#[rustfmt::skip]
fn a_json_schema_must_accept_every_value_of_the_writer() {
    check(json, &[
        [r#"{"type":"number"}"#, r#"{"type":"integer"}"#, ".a", "TYPE_NARROWED"],
        [r#"{"enum":[1,2]}"#, r#"{"const":1}"#, ".a", "ENUM_ARRAY_NARROWED"],
        [r#"{"items":{"minimum":0}}"#, r#"{"items":{"exclusiveMinimum":0}}"#, ".a[]", "CONSTRAINT_NARROWED"],
        ["{}", r#"{"required":["b"]}"#, ".a.b", "REQUIRED_ATTRIBUTE_ADDED"],
        ["{}", r#"{"properties":{"b":{"type":"null"}}}"#, ".a.b", "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"],
        [r#"{"properties":{"b":{}},"additionalProperties":false}"#, r#"{"additionalProperties":false}"#, ".a.b", "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"],
        [r#"{"oneOf":[{"type":"null"},{"type":"string"}]}"#, r#"{"oneOf":[{"type":"null"}]}"#, ".a", "SUM_TYPE_NARROWED"],
        ["{}", r#"{"contains":{}}"#, ".a", "UNDECIDED"],
    ]);
}

fn check(schema: fn(&str) -> SchemaSource, rows: &[[&str; 4]]) {
    for [wider, narrower, path, rule] in rows {
        let (wider, narrower) = (schema(wider), schema(narrower));
        assert_eq!(compiled(&wider).cannot_read(&compiled(&narrower)), []);
        assert_breaks(&narrower, &wider, path, rule);
    }
}

fn assert_breaks(reader: &SchemaSource, writer: &SchemaSource, path: &str, rule: &str) {
    let found = compiled(reader).cannot_read(&compiled(writer));
    assert!(
        matches!(&found[..], [only] if only.path == path && only.reason.ends_with(&format!("({rule})"))),
        "expected {rule} at {path}, found {found:?}"
    );
}
