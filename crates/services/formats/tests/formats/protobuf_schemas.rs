//! Protobuf files as protoc and Confluent's clients write them, and the text that the registry makes of them.

use base64::prelude::*;
use formats::{CompiledSchema, SchemaForms, SchemaKind, SchemaSource};
use prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;

use crate::fixture::{assert_refused, compiled, decode, encode, source};

const OPTIONS: &str = r#"import "google/protobuf/descriptor.proto";
    extend google.protobuf.MessageOptions { repeated double limit = 5000; }
    extend google.protobuf.ExtensionRangeOptions { optional bool note = 5000; }"#;

#[test]
fn what_protoc_takes_is_taken_and_printed() {
    // A file, and a part of its printed text.
    #[rustfmt::skip]
    let cases = [
        (r#"syntax = "proto3"; message M { optional int32 id = 1; optional int32 _id = 2; }"#.to_owned(), "optional int32 _id = 2;"),
        (r#"syntax = "proto3"; message M { string username = 1; string user_name = 2; }"#.to_owned(), "string user_name = 2;"),
        ("message M { optional int32 a_b = 1; optional int32 aB = 2; }".to_owned(), "optional int32 aB = 2;"),
        (format!("{OPTIONS} message M {{ extensions 5 to 7, 100 [(note) = true]; }}"), "extensions 100;"),
        (format!("{OPTIONS} message M {{ option (limit) = inf; option (limit) = -inf; }}"), "(limit) = -inf;"),
        (format!("{OPTIONS} message M {{ option (limit) = -nan; }}"), "(limit) = nan;"),
        (format!("package p; {OPTIONS} message M {{ option (m) = {{ [x]: 1 }}; extensions 1; }} extend M {{ optional int32 x = 1; }}
            extend google.protobuf.MessageOptions {{ optional M m = 5001; }}"), "(p.m) = { [p.x]: 1 }"),
        ("message M { optional double a = 1 [default = 100000000000000000000]; }".to_owned(), "default = 1e20"),
        ("\u{feff}message M { optional string a = 1 [default = '= -inf']; }".to_owned(), "\"= -inf\""),
        ("message M { option message_set_wire_format = true; extensions 4 to max; }".to_owned(), "extensions 4 to"),
    ];
    for (text, words) in cases {
        let printed = printed_alike(&file(&text));
        assert!(printed.contains(words), "{printed}");
    }
}

#[test]
fn what_protoc_refuses_is_refused() {
    let with_itself = |text: &str| SchemaSource {
        references: vec![("a.proto".into(), text.into())],
        ..file(text)
    };
    let edition = FileDescriptorProto {
        syntax: Some("editions".to_owned()),
        ..FileDescriptorProto::default()
    };
    #[rustfmt::skip]
    let cases = [
        (file("syntax = 'proto3';\nmessage M { int32 id = 1; int32 id = 2; }"), "at 2:33: "),
        (file("message M { option (nothing) = 1; }"), "'nothing' is not defined"),
        (with_itself("import 'a.proto';"), "cycle: default -> a.proto -> a.proto"),
        (file(&BASE64_STANDARD.encode(edition.encode_to_vec())), "editions are not supported"),
    ];
    for (source, words) in cases {
        assert_refused(CompiledSchema::new(&source), words);
    }
}

#[test]
fn fields_with_similar_names_keep_them() {
    let source = file(
        r#"syntax = "proto3"; message M { N a = 1; } message N { int32 id = 1; int32 _id = 2; int32 ID = 3; }"#,
    );
    let (schema, value) = (compiled(&source), r#"{"id":1,"_id":2,"ID":3}"#);
    let payload = encode(&schema, value).unwrap();
    assert_eq!(payload, b"\0\x0a\x06\x08\x01\x10\x02\x18\x03");
    assert_eq!(decode(&schema, &payload), Ok(format!(r#"{{"a":{value}}}"#)));
    let fields = descriptor(&source).message_type.remove(1).field;
    let names = fields.iter().map(|it| [it.name(), it.json_name()]);
    assert_eq!(
        Vec::from_iter(names),
        [["id", "id"], ["_id", "Id"], ["ID", "ID"]]
    );
}

#[test]
fn public_imports_are_followed_to_any_depth() {
    let files = [
        ("d", "message D {}"),
        ("c", "import public 'd';"),
        ("b", "import public 'c';"),
        ("a", "import public 'b';"),
    ];
    let source = SchemaSource {
        references: files.map(|(name, text)| (name.into(), text.into())).into(),
        ..file("import 'a'; message M { optional D d = 1; }")
    };
    printed_alike(&source);
    assert_eq!(descriptor(&source).dependency, ["a"]);
}

#[test]
fn connects_options_need_no_import() {
    let body = r#"message Value { int32 n = 1 [(confluent.field_meta) = { params: [{ key: "connect.type", value: "int16" }] }]; }"#;
    let [without, with] = ["", "import 'confluent/meta.proto';"].map(|import| {
        printed_alike(&file(&format!(
            "syntax = 'proto3'; package db.shop; {import} {body}"
        )))
    });
    assert_eq!(without, with);
    assert!(
        with.contains("[(confluent.field_meta) = { params"),
        "{with}"
    );
}

#[test]
fn an_option_keeps_the_dot_that_it_needs_and_the_schema_its_identity() {
    let text = "syntax = 'proto3'; package io.confluent.shop; import 'confluent/meta.proto';
        message Order { string mail = 1 [(.confluent.field_meta) = {tags: 'private'}]; }";
    // As 0.3.0 has stored it.
    let stored = "syntax = \"proto3\";\npackage io.confluent.shop;\n\nimport \"confluent/meta.proto\";\n\n\
        message Order {\n  string mail = 1 [(confluent.field_meta) = { tags: \"private\" }];\n}\n";
    assert_eq!(
        printed_alike(&file(text)),
        stored.replace("(confluent", "(.confluent")
    );
    assert_eq!(
        [text, stored].map(|it| forms(&file(it)).normalized),
        [stored; 2]
    );
}

#[test]
fn the_text_of_a_descriptor_declares_the_entries_that_indexes_count() {
    let source = file(
        "syntax = 'proto3'; message M { map<bool, M> a = 1; message Inner {} map<bool, M> b = 2; }",
    );
    assert!(!forms(&source).printed.unwrap().contains("Entry"));
    let printed = printed_alike(&source);
    let lines = printed.lines().map(str::trim);
    let declared = lines.filter(|it| it.starts_with("message") || it.contains("map"));
    #[rustfmt::skip]
    assert_eq!(Vec::from_iter(declared), [
        "message M {", "message AEntry {", "option map_entry = true;", "message Inner {", "map<bool, .M> b = 2;",
    ]);
}

#[test]
fn a_descriptor_without_a_valid_text_is_refused() {
    let mut invalid = descriptor(&file("message M {}"));
    invalid.message_type[0].name = Some("two words".to_owned());
    let source = file(&BASE64_STANDARD.encode(invalid.encode_to_vec()));
    assert_refused(compiled(&source).forms(&source.text), "has no valid text");
}

/// Returns the text of the file's descriptor. That text and the descriptor must be the same schema as the file.
fn printed_alike(source: &SchemaSource) -> String {
    let of_text = |text: &str| {
        forms(&SchemaSource {
            text: text.into(),
            ..source.clone()
        })
    };
    let own = forms(source);
    let of_descriptor = of_text(&own.serialized.unwrap());
    let again = of_text(&of_descriptor.text);
    assert_eq!(
        [&of_descriptor.normalized, &again.normalized],
        [&own.normalized; 2]
    );
    assert_eq!(again.printed.as_ref(), Some(&of_descriptor.text));
    of_descriptor.text
}

fn descriptor(source: &SchemaSource) -> FileDescriptorProto {
    let bytes = BASE64_STANDARD.decode(forms(source).serialized.unwrap());
    FileDescriptorProto::decode(&*bytes.unwrap()).unwrap()
}

fn file(text: &str) -> SchemaSource {
    source(SchemaKind::Protobuf, text)
}

fn forms(source: &SchemaSource) -> SchemaForms {
    compiled(source).forms(&source.text).unwrap()
}
