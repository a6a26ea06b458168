//! Which schemas are valid, and which are the same.

use base64::prelude::*;
use formats::{CompiledSchema, SchemaForms, SchemaKind, SchemaSource};
use prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;

use crate::fixture::{assert_refused, avro, compiled, json, protobuf, source};

#[test]
fn an_invalid_schema_is_refused_with_a_reason() {
    #[rustfmt::skip]
    let cases = [
        (avro(r#""Other""#), ".a: the type `Other` is not defined"),
        (avro(r#"{"type":"fixed","name":"R","size":1}"#), "defined twice"),
        (avro(&"[".repeat(100_000)), "nested more than 256"),
        (protobuf("\noptional int32 a;"), "at 2:17"),
        (source(SchemaKind::Protobuf, r#"edition = "2023";"#), "editions are not supported"),
        // This file exists.
        (source(SchemaKind::Protobuf, r#"import "Cargo.toml";"#), "add a reference"),
        (json(r#"{"$ref":"Cargo.toml"}"#), "add a reference"),
        (json(r#"{"$ref":"Cargo.toml#/package"}"#), "add a reference"),
        (json(r#"{"type":"text"}"#), "/properties/a/type"),
    ];
    for (source, words) in cases {
        let forms = CompiledSchema::new(&source).and_then(|it| it.forms(&source.text));
        assert_refused(forms, words);
    }
}

#[test]
fn a_copy_of_a_referenced_type_must_have_its_layout() {
    let part = r#"{"type":"record","name":"P","namespace":"n","fields":[{"name":"e","type":{"type":"enum","name":"E","symbols":["A"]}},
        {"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}},
        {"name":"next","type":["null",{"type":"array","items":"P"}]}]}"#;
    let with = |field: &str| SchemaSource {
        references: vec![("n.P".into(), part.into())],
        ..avro(field)
    };
    let named = forms(&with(r#""n.P""#)).normalized;
    let by_name = part.replace(
        r#"{"type":"enum","name":"E","symbols":["A"]}"#,
        r#""n.E","doc":"d""#,
    );
    for copy in [part, &by_name] {
        assert_eq!(forms(&with(copy)).normalized, named);
    }
    for (old, new) in [
        ("[\"A\"]", "[\"B\"]"),
        ("\"next\"", "\"last\""),
        (":2", ":4"),
        ("\"null\"", "\"int\""),
    ] {
        assert_refused(
            CompiledSchema::new(&with(&part.replace(old, new))),
            "differs from its definition",
        );
    }
}

#[test]
fn confluents_imports_need_no_references() {
    let text = r#"syntax = "proto3"; import "confluent/meta.proto"; import "confluent/type/decimal.proto";
        message M { confluent.type.Decimal a = 1 [(confluent.field_meta) = { params: [{ value: "2", key: "scale" }], tags: ["PII"] }]; }"#;
    let printed = forms(&source(SchemaKind::Protobuf, text)).normalized;
    assert!(
        printed.contains(r#"{ params: { key: "scale", value: "2" }, tags: "PII" }"#),
        "{printed}"
    );
}

#[test]
fn identity_ignores_spelling_but_not_meaning() {
    #[rustfmt::skip]
    let cases = [
        [r#""int""#, r#"{"type": "int"}"#, r#"{"type":"int","logicalType":"date"}"#].map(avro),
        [r#""int""#, r#""int","aliases":[]"#, r#""int","default":0"#].map(avro),
        [r#""int""#, r#"{"type":"int","name":"n","doc":"d"}"#, r#""int","doc":"d""#].map(avro),
        // A map as Confluent's Java client prints it.
        ["map<bool, M> a = 1;", "repeated AEntry a = 1; message AEntry { option map_entry = true; optional bool key = 1; optional M value = 2; }", "map<bool, bool> a = 1;"].map(protobuf),
        ["optional M a = 1;", "optional .M a=1; /* note */", "optional M b = 1;"].map(protobuf),
        [r#"{"title":"t","const":1}"#, r#"{"const":1, "title":"t"}"#, r#"{"const":1}"#].map(json),
    ];
    for sources in cases {
        let [first, same, other] = sources.map(|it| forms(&it).normalized);
        assert_eq!(first, same);
        assert_ne!(first, other);
    }
}

#[test]
fn a_default_as_protoc_spells_it_is_the_same_schema() {
    let own = forms(&protobuf("optional double a = 1 [default = 1e300];"));
    let bytes = BASE64_STANDARD.decode(own.serialized.unwrap()).unwrap();
    let mut file = FileDescriptorProto::decode(&*bytes).unwrap();
    file.message_type[0].field[0].default_value = Some("1e+300".to_owned());
    for text in [
        &BASE64_STANDARD.encode(file.encode_to_vec()),
        &own.normalized,
    ] {
        assert_eq!(
            forms(&source(SchemaKind::Protobuf, text)).text,
            own.normalized
        );
    }
}

fn forms(source: &SchemaSource) -> SchemaForms {
    compiled(source).forms(&source.text).unwrap()
}
