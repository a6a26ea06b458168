//! Avro schemas that Java's parser takes, those that explode, and what the registry asks about stored ones.

use formats::{CompiledSchema, SchemaForms, SchemaKind, SchemaSource};

use crate::fixture::{assert_refused, avro, compiled, decode, encode, source};

const SUIT: &str = r#"{"type":"enum","name":"Suit","symbols":["A","B"]}"#;

#[test]
fn what_java_takes_is_taken_and_its_values_are_read() {
    let defined_late = format!(r#""Suit"}},{{"name":"b","default":"A","type":{SUIT}"#);
    let defined_twice = format!(r#"{SUIT}}},{{"name":"b","default":"A","type":{SUIT}"#);
    let outside = format!(
        r#"{{"type":"record","name":"n.In","fields":[{{"name":"x","type":{}}},{{"name":"y","type":"Suit"}}]}}"#,
        SUIT.replace("\"symbols", "\"namespace\":\"\",\"symbols")
    );
    // Inside `In`, the name `R` is still the outer record.
    let alias_of_outer = r#"{"type":"record","name":"In","aliases":["R"],"fields":[{"name":"x","type":["null","R"]}]}"#;
    #[rustfmt::skip]
    let cases = [
        ("/* a \"note\" */ \"int\" // \" /*\n", "7"),
        (r#""double","default":NaN,"doc":"NaN // /* stay */""#, "1.5"),
        (r#""float","default":-Infinity"#, "1.5"),
        (r#"{"type":"record","name":"Maß","fields":[{"name":"größe","type":"int"}]}"#, r#"{"größe":1}"#),
        (r#"{"type":"enum","name":"E","symbols":["GRÜN","青"],"default":null,"doc":["d"]},"doc":5"#, r#""青""#),
        (r#"{"type":"enum","name":"E","namespace":"a b/c","symbols":["A"]}"#, r#""A""#),
        (r#"{"type":"array","items":"int","logicalType":"decimal","precision":4}"#, "[1]"),
        (&defined_late, r#""B""#),
        (&defined_twice, r#""B""#),
        (&outside, r#"{"x":"A","y":"B"}"#),
        (alias_of_outer, r#"{"x":{"a":{"x":null}}}"#),
    ];
    for (field, value) in cases {
        let schema = compiled(&avro(field));
        let read = decode(&schema, &encode(&schema, value).unwrap()).unwrap();
        assert!(read.starts_with(&format!(r#"{{"a":{value}"#)), "{read}");
        // Every client must be able to parse the stored text, and find it again.
        let first = forms(&avro(field));
        serde_json::from_str::<serde_json::Value>(&first.text).unwrap();
        let again = forms(&source(SchemaKind::Avro, &first.text));
        assert_eq!(first.normalized, again.normalized);
    }
    let in_order = forms(&avro(&format!(
        r#"{SUIT}}},{{"name":"b","default":"A","type":"Suit""#
    )));
    for field in [defined_late, defined_twice] {
        assert_eq!(forms(&avro(&field)).text, in_order.normalized);
    }
    let commented = forms(&avro(r#""double","default":NaN/**/,"doc":"NaN // /**/""#));
    assert!(
        commented
            .text
            .contains(r#""default":"NaN","doc":"NaN // /**/""#)
    );
}

#[test]
fn what_java_refuses_is_refused() {
    let other_suit = format!("[{SUIT},{}]", SUIT.replace('B', "C"));
    for (field, words) in [
        ("/*\n\n*/ int", "in line 3"),
        (r#""int" /*"#, "not JSON"),
        (r#"{"type":"enum","name":"E","symbols":["a-b"]}"#, "a-b"),
        (r#""int"},{"name":"1b","type":"int""#, "1b"),
        (&other_suit, "defined twice"),
    ] {
        assert_refused(CompiledSchema::new(&avro(field)), words);
    }
}

#[test]
fn the_normalized_text_is_that_of_stored_digests() {
    let text = r#"{"type":"record","name":"a.R","doc":null,"aliases":["Q"],"fields":[
        {"name":"x","order":"ascending","type":{"type":"fixed","name":"F","namespace":"b","size":2}},
        {"name":"y","type":[{"type":"null"},"b.F","R",{"type":"map","values":{"type":"enum","name":"E","symbols":["A"]}}]}]}"#;
    let normalized = concat!(
        r#"{"aliases":["a.Q"],"fields":[{"name":"x","type":{"name":"F","namespace":"b","size":2,"type":"fixed"}},"#,
        r#"{"name":"y","type":["null","b.F","a.R",{"type":"map","values":{"name":"E","symbols":["A"],"type":"enum"}}]}],"#,
        r#""name":"R","namespace":"a","type":"record"}"#
    );
    assert_eq!(
        forms(&source(SchemaKind::Avro, text)).normalized,
        normalized
    );
}

#[test]
fn inlined_references_give_the_text_of_a_generated_class() {
    let hand = r#"{"type":"record","name":"n.Hand","fields":[{"name":"s","type":"Suit"}]}"#;
    let suit = SUIT.replace("Suit", "n.Suit");
    let unused = r#"{"type":"fixed","name":"F","size":1}"#;
    let references = [("n.Suit", &*suit), ("n.Hand", hand), ("F", unused)];
    let with_references = SchemaSource {
        references: Vec::from(references.map(|(name, text)| (name.into(), text.into()))),
        ..avro(r#"["n.Hand","n.Suit"]"#)
    };
    let whole = avro(&format!(r#"[{},"n.Suit"]"#, hand.replace("\"Suit\"", SUIT)));
    assert_eq!(with_references.inlined_avro(), Ok(forms(&whole).normalized));
}

#[test]
fn a_schema_that_explodes_is_refused_with_its_limit() {
    let record = |name: &str, field: &str| {
        format!(r#"{{"type":"record","name":"{name}","fields":[{{"name":"a","type":{field}}}]}}"#)
    };
    let link = |number: u32| record(&format!("R{number}"), &format!("\"R{}\"", number + 1));
    let chain = Vec::from_iter((0..300).map(link)).join(",");
    let repeated = format!("[{}]", ["\"R\""; 100].join(","));
    let long = record(&format!("{}.R", "n".repeat(500_000)), &repeated);
    for (text, words) in [
        (format!("[{chain}]"), "nested more than 256"),
        (long, "its names exceed 32 MiB"),
    ] {
        assert_refused(CompiledSchema::new(&source(SchemaKind::Avro, &text)), words);
    }
}

#[test]
fn each_format_has_names_for_its_records() {
    let messages = "package p; message A { message B {} } message C {}";
    #[rustfmt::skip]
    let cases: [(_, _, &[&str]); 5] = [
        (SchemaKind::Avro, r#"{"type":"record","name":"R","namespace":"n","fields":[]}"#, &["n.R"]),
        (SchemaKind::Avro, r#""string""#, &["string"]),
        (SchemaKind::Json, r#"{"title":"Order"}"#, &["Order"]),
        (SchemaKind::Json, "true", &[]),
        (SchemaKind::Protobuf, messages, &["p.A.B", "p.A", "p.C"]),
    ];
    for (kind, text, names) in cases {
        assert_eq!(source(kind, text).record_names().unwrap(), names);
    }
}

fn forms(source: &SchemaSource) -> SchemaForms {
    compiled(source).forms(&source.text).unwrap()
}
