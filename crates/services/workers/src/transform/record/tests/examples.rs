//! What becomes of the values that a program does change.

use formats::framing::{FramedBytes, RecordPart};
use formats::{CompiledSchema, SchemaKind, SchemaSource, json};

use super::fixture::{TransformFixture, source};

const ORDERS: &str = r#"[
    {"type":"record","name":"Order","fields":[{"name":"id","type":"int"}]},
    {"type":"record","name":"Refund","fields":[{"name":"id","type":"int"}]}]"#;
const MONEY: &str = r#"{"type":"bytes","logicalType":"decimal","precision":24,"scale":4}"#;

/// The record `R` with the field `a` of this type.
fn avro(field: &str) -> SchemaSource {
    let text =
        format!(r#"{{"type":"record","name":"R","fields":[{{"name":"a","type":{field}}}]}}"#);
    source(SchemaKind::Avro, &text)
}

/// The framed value whose `a` has this JSON, in which a union may name its branch.
fn encoded(schema: &SchemaSource, id: u32, a: &str) -> Vec<u8> {
    let value = json::parse(&format!(r#"{{"a":{a}}}"#).into()).unwrap();
    CompiledSchema::new(schema)
        .unwrap()
        .encode(id, &[], &value)
        .unwrap()
}

/// The output has the input's schema, whatever the program does.
fn transformed(schema: &SchemaSource, program: &str, a: &str) -> Result<Vec<u8>, String> {
    let mut fixture = TransformFixture::default();
    fixture.register(schema);
    fixture.output = Some(0);
    fixture.run(program, &encoded(schema, 0, a))
}

#[track_caller]
fn assert_fails(result: Result<Vec<u8>, String>, words: &str) {
    assert!(
        result.as_ref().is_err_and(|it| it.contains(words)),
        "{result:?} lacks `{words}`"
    );
}

#[test]
fn a_changed_value_keeps_its_branch_if_that_holds_it() {
    let list = format!(r#"{{"type":"array","items":{ORDERS}}}"#);
    let time = r#"["null","double",{"type":"long","logicalType":"timestamp-millis"}]"#;
    #[rustfmt::skip]
    let cases = [
        (time, ".a += 1000", r#"{"long":5}"#, r#"{"long":1005}"#),
        (time, ".a += 0.5", r#"{"long":5}"#, r#"{"double":5.5}"#),
        (time, ".a += 1", r#"{"double":2}"#, r#"{"double":3}"#),
        (time, ".a = 7", "null", r#"{"long":7}"#),
        (r#"["int","long"]"#, ".a += 1", r#"{"long":7}"#, r#"{"long":8}"#),
        (r#"["int","long"]"#, ".a *= 1000000", r#"{"int":7000}"#, r#"{"long":7000000000}"#),
        (r#"["int","long"]"#, r#".a = ([5, 6][.a])"#, r#"{"long":1}"#, r#"{"long":6}"#),
        (ORDERS, ".a = {id: 2}", r#"{"Refund":{"id":1}}"#, r#"{"Refund":{"id":2}}"#),
        (ORDERS, ".a = {Order: .a}", r#"{"Refund":{"id":1}}"#, r#"{"Order":{"id":1}}"#),
        (&list, ".a |= (map(.id += 10) | sort_by(.id))",
            r#"[{"Order":{"id":2}},{"Refund":{"id":1}}]"#, r#"[{"Refund":{"id":11}},{"Order":{"id":12}}]"#),
        (&list, ".a |= map({id})", r#"[{"Order":{"id":2}}]"#, r#"[{"Order":{"id":2}}]"#),
    ];
    for (field, program, before, after) in cases {
        let schema = avro(field);
        let output = transformed(&schema, program, before);
        assert_eq!(
            output,
            Ok(encoded(&schema, 0, after)),
            "{program} on {before}"
        );
    }
    assert_fails(
        transformed(&avro(&list), ".a |= map({id})", r#"[{"Refund":{"id":1}}]"#),
        ".a[0]: the new object fits the union's branches `Order` and `Refund`",
    );
}

#[test]
fn a_value_keeps_its_branch_in_another_schema() {
    let mut fixture = TransformFixture::default();
    let input = avro(r#"{"type":"array","items":["long","int"]}"#);
    let output = avro(r#"["null","double","int","long"]"#);
    fixture.register(&input);
    fixture.register(&output);
    fixture.output = Some(1);
    let value = encoded(&input, 0, r#"[{"int":7},{"long":7}]"#);
    for (program, after) in [
        ("{a: .a[0]}", r#"{"int":7}"#),
        ("{a: .a[1]}", r#"{"long":7}"#),
    ] {
        assert_eq!(fixture.run(program, &value), Ok(encoded(&output, 1, after)));
    }
}

#[test]
fn an_amount_is_exact_or_an_error() {
    let (schema, large) = (avro(MONEY), "12345678901234.5678");
    for (program, before, after) in [
        (".a += 0.2", "0.1", "0.3"),
        (".a += 0.2", large, "12345678901234.7678"),
        (".a *= 3", large, "37037036703703.7034"),
        (".a /= 2", large, "6172839450617.2839"),
    ] {
        let output = transformed(&schema, program, before);
        assert_eq!(
            output,
            Ok(encoded(&schema, 0, after)),
            "{program} on {before}"
        );
    }
    assert_fails(
        transformed(&schema, ".a /= 3", "1"),
        "4 of them after the point",
    );
    assert_fails(
        transformed(&schema, ".a |= pow(.; 1)", large),
        "computed as a double",
    );
    let either = avro(&format!(r#"[{MONEY},"double"]"#));
    assert_fails(
        transformed(&either, ".a /= 3", "1"),
        "4 of them after the point",
    );
}

#[test]
fn a_double_takes_a_ratio_but_rounds_no_amount() {
    let fields = format!(r#"[{{"name":"sum","type":{MONEY}}},{{"name":"real","type":"double"}}]"#);
    let schema = avro(&format!(
        r#"{{"type":"record","name":"S","fields":{fields}}}"#
    ));
    let value = |sum, real| format!(r#"{{"sum":{sum},"real":{real}}}"#);
    for (program, sum, real) in [
        (".a.real = .a.sum", "19.99", "19.99"),
        (".a.real = .a.sum / 3", "1", "0.3333333333333333"),
    ] {
        let output = transformed(&schema, program, &value(sum, "0"));
        assert_eq!(output, Ok(encoded(&schema, 0, &value(sum, real))));
    }
    let output = transformed(
        &schema,
        ".a.real = .a.sum",
        &value("12345678901234.5678", "0"),
    );
    assert_fails(output, "would round the amount 12345678901234.5678");
}

#[test]
fn a_long_double_of_a_union_keeps_its_branch_and_is_no_amount() {
    let fields =
        format!(r#"[{{"name":"sum","type":{MONEY}}},{{"name":"real","type":["float","double"]}}]"#);
    let schema = avro(&format!(
        r#"{{"type":"record","name":"S","fields":{fields}}}"#
    ));
    let value = |sum: &str, real: &str| format!(r#"{{"sum":{sum},"real":{{"double":{real}}}}}"#);
    for program in [".a.sum = .a.real", ".a.sum += .a.real", ".a.sum = -.a.real"] {
        let output = transformed(&schema, program, &value("0", "12345678901234.568"));
        assert_fails(output, "computed as a double");
    }
    // The branch `float` holds the second number too.
    for (program, sum, real) in [
        (".a.sum = .a.real", "19.99", "19.99"),
        (".a.sum = 1", "1", "0.10000000149011612"),
    ] {
        let output = transformed(&schema, program, &value("0", real));
        assert_eq!(output, Ok(encoded(&schema, 0, &value(sum, real))));
    }
}

#[test]
fn a_changed_value_has_unknown_fields_only_if_the_program_keeps_them() {
    let mut fixture = TransformFixture::default();
    let text = "message M { optional int32 a = 1; repeated group G = 2 { optional int32 b = 1; } }";
    let frame = fixture.register(&source(SchemaKind::Protobuf, text));
    let framed = |payload: &[u8]| [&frame, &b"\0"[..], payload].concat();
    let input = framed(b"\x08\x01\x13\x08\x05\x10\x06\x14\x4a\x03ann");
    fixture.output = Some(0);
    for program in [
        ".a += 1",
        "del(.name) | tojson",
        "{a}",
        "tojson | drop_unknown",
    ] {
        assert_fails(fixture.run(program, &input), "`drop_unknown |`");
    }
    assert_eq!(
        fixture.run("drop_unknown | .a += 1", &input),
        Ok(framed(b"\x08\x02\x13\x08\x05\x14"))
    );
    assert_eq!(
        fixture.run("keep_unknown | .a += 1", &input),
        Ok(framed(b"\x08\x02\x13\x08\x05\x10\x06\x14\x4a\x03ann"))
    );
    assert_eq!(
        fixture.run("keep_unknown | {a}", &input),
        Ok(framed(b"\x08\x01"))
    );
    assert_fails(
        fixture.run("keep_unknown | (.. | strings) |= mask(0)", &input),
        "leave this entry",
    );
    assert_fails(
        fixture.run(r#"keep_unknown | .["@unknown"] = "CAk=""#, &input),
        "declares the field number 1",
    );
    fixture.output = None;
    assert_eq!(fixture.run("select(.a)", &input), Ok(input.clone()));
    assert_fails(fixture.run("del(.name)", &input), "`drop_unknown |`");
    fixture.fully_validated = vec![RecordPart::Value];
    assert_fails(
        fixture.run(".", &input),
        "no field number 2; `out` validates every value",
    );
}

#[test]
fn a_damaged_struct_is_not_taken_for_another_object() {
    let text = r#"import "google/protobuf/struct.proto"; message M { optional google.protobuf.Struct a = 1; }"#;
    let (schema, before) = (source(SchemaKind::Protobuf, text), r#"{"mail":"x","n":1}"#);
    let after = Ok(encoded(&schema, 0, r#"{"mail":"*","n":1}"#));
    for program in [
        ".a.fields.mail.string_value |= mask(0)",
        r#".a = {mail: "*", n: 1}"#,
    ] {
        assert_eq!(transformed(&schema, program, before), after);
    }
    let output = transformed(&schema, r#".a.fields.mail = "*""#, before);
    assert_fails(output, ".a.fields.mail: expected an object");
}

#[test]
fn json_that_does_not_fit_its_schema_is_copied_only_where_nothing_validates() {
    let mut fixture = TransformFixture::default();
    let schema = source(SchemaKind::Json, r#"{"required":["a"]}"#);
    let input = [fixture.register(&schema), b"{}".into()].concat();
    let framed = FramedBytes::of(&input, None).unwrap();
    assert!(
        CompiledSchema::new(&schema)
            .unwrap()
            .validate(framed)
            .is_err()
    );
    assert_eq!(fixture.run(".", &input), Ok(input.clone()));
    fixture.fully_validated = vec![RecordPart::Value];
    assert_fails(fixture.run(".", &input), "`out` validates every value");
}
