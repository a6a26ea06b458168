//! Values as the formats' own tools write them in JSON, and dates and times as people do.

use formats::{SchemaKind, SchemaSource};

use crate::fixture::{assert_refused, avro, compiled, decode, encode, source};

const NAMED: &str = r#"["null","bytes",{"type":"record","name":"shop.Item","fields":[{"name":"b","type":"bytes"}]}]"#;
const MONEY: &str = r#"["null",{"type":"bytes","logicalType":"decimal","precision":20,"scale":2}]"#;

/// The proto3 message `M` with the field `a` of this type.
fn proto3(kind: &str) -> SchemaSource {
    let google = "any duration field_mask struct timestamp wrappers".split(' ');
    let files = google.map(|it| format!("protobuf/{it}"));
    let imports: String = (files.chain(["type/date".into(), "type/timeofday".into()]))
        .map(|it| format!(r#"import "google/{it}.proto";"#))
        .collect();
    let kind = kind.replace("g.", "google.protobuf.");
    let text = format!(
        r#"syntax = "proto3"; {imports} message M {{ {kind} a = 1; }} enum E {{ X = 0; Y = 1; }}
        message Order {{ int64 order_id = 1; string note = 2 [json_name = "remark"]; }}"#
    );
    source(SchemaKind::Protobuf, &text)
}

fn logical(kind: &str, name: &str) -> SchemaSource {
    avro(&format!(r#"{{"type":"{kind}","logicalType":"{name}"}}"#))
}

#[track_caller]
fn assert_read_as(source: &SchemaSource, given: &str, decoded: &str) {
    let schema = compiled(source);
    let payload = encode(&schema, given).unwrap_or_else(|it| panic!("{given}: {it}"));
    assert_eq!(
        decode(&schema, &payload),
        Ok(format!(r#"{{"a":{decoded}}}"#)),
        "{given}"
    );
    let again = encode(&schema, decoded).unwrap_or_else(|it| panic!("{decoded}: {it}"));
    assert_eq!(again, payload, "{decoded}");
}

#[test]
fn the_standard_json_of_protobuf_is_taken() {
    #[rustfmt::skip]
    let cases = [
        ("Order", r#"{"orderId":"7","remark":"x"}"#, r#"{"order_id":7,"note":"x"}"#),
        ("uint64", r#""18446744073709551615""#, "18446744073709551615"),
        ("int32", r#""1e2""#, "100"),
        ("double", r#""-1.5""#, "-1.5"),
        ("double", "-0.0", "-0"),
        ("E", "1", r#""Y""#),
        ("bytes", r#""-_8""#, r#""+/8=""#),
        ("g.Timestamp", r#""1970-01-01T01:00:07.5+01:00""#, r#"{"seconds":7,"nanos":500000000}"#),
        ("g.Timestamp", r#""1969-12-31T23:59:59.25Z""#, r#"{"seconds":-1,"nanos":250000000}"#),
        ("g.Duration", r#""-0.5s""#, r#"{"seconds":0,"nanos":-500000000}"#),
        ("g.FieldMask", r#""user.displayName,id""#, r#"{"paths":["user.display_name","id"]}"#),
        ("g.Int64Value", r#""0""#, r#"{"value":0}"#),
        ("repeated g.StringValue", r#"["x"]"#, r#"[{"value":"x"}]"#),
        ("g.Value", "null", r#"{"null_value":"NULL_VALUE"}"#),
        ("g.Value", "{}", r#"{"struct_value":{"fields":{}}}"#),
        ("g.Value", r#"[false,"7"]"#, r#"{"list_value":{"values":[{"bool_value":false},{"string_value":"7"}]}}"#),
        ("g.Struct", r#"{"fields":{"n":1}}"#, r#"{"fields":{"fields":{"struct_value":{"fields":{"n":{"number_value":1}}}}}}"#),
        ("g.Any", r#"{"orderId":"7","@type":"t/Order"}"#, r#"{"type_url":"t/Order","value":"CAc="}"#),
        ("g.Any", r#"{"@type":"t/google.protobuf.Duration","value":"7s"}"#, r#"{"type_url":"t/google.protobuf.Duration","value":"CAc="}"#),
        ("google.type.Date", r#""2026-01-31""#, r#"{"year":2026,"month":1,"day":31}"#),
        ("google.type.TimeOfDay", r#""08:30""#, r#"{"hours":8,"minutes":30,"seconds":0,"nanos":0}"#),
    ];
    for (kind, given, decoded) in cases {
        assert_read_as(&proto3(kind), given, decoded);
    }
}

#[test]
fn the_json_encoding_of_avro_is_taken() {
    #[rustfmt::skip]
    let cases = [
        (r#"["null","string"]"#, r#"{"string":"x"}"#, r#""x""#),
        (r#"["null",{"type":"array","items":["null","int"]}]"#, r#"{"array":[{"int":1},null,2]}"#, "[1,null,2]"),
        // Beside a wrapped union, bytes have a character each, even if they look like base64.
        (NAMED, r#"{"bytes":"AAAA"}"#, r#""QUFBQQ==""#),
        (NAMED, r#"{"shop.Item":{"b":"\u00ff"}}"#, r#"{"b":"/w=="}"#),
        (NAMED, r#"{"Item":{"b":""}}"#, r#"{"b":""}"#),
        (MONEY, r#"{"bytes":"\u0007\u00cf"}"#, "19.99"),
        (MONEY, r#"{"bytes":19.99}"#, "19.99"),
        (MONEY, r#""\u0007\u00cf""#, "19.99"),
        // What fits as it is stays as it is.
        (r#"["string",{"type":"map","values":"string"}]"#, r#"{"string":"x"}"#, r#"{"string":"x"}"#),
    ];
    for (field, given, decoded) in cases {
        assert_read_as(&avro(field), given, decoded);
    }
    let numbers = compiled(&avro(r#"["double","int","long"]"#));
    for (given, branch) in [("2.0", 0), ("2", 2), (r#"{"long":2}"#, 4)] {
        assert_eq!(encode(&numbers, given).unwrap()[0], branch, "{given}");
    }
}

#[test]
fn dates_and_times_are_taken_as_text() {
    #[rustfmt::skip]
    let cases = [
        ("int", "date", "2026-01-31", "20484"),
        ("int", "date", "1969-12-31", "-1"),
        ("int", "time-millis", "08:00", "28800000"),
        ("long", "time-micros", "00:00:01.000002", "1000002"),
        ("long", "timestamp-millis", "2026-01-31T08:00:00.123Z", "1769846400123"),
        ("long", "timestamp-millis", "2026-01-31 09:00+01", "1769846400000"),
        ("long", "timestamp-millis", "2026-01-31 02:30:00 -0530", "1769846400000"),
        ("long", "timestamp-millis", "2026-01-31 08:00:00", "1769846400000"),
        ("long", "timestamp-micros", "1970-01-02", "86400000000"),
        ("long", "timestamp-nanos", "1969-12-31T23:59:59.999999999Z", "-1"),
        ("long", "local-timestamp-millis", "2026-01-31T08:00", "1769846400000"),
    ];
    for (kind, name, given, decoded) in cases {
        assert_read_as(&logical(kind, name), &format!("{given:?}"), decoded);
    }
}

#[test]
fn a_text_that_could_mean_another_value_is_refused() {
    let millis = || logical("long", "timestamp-millis");
    #[rustfmt::skip]
    let cases = [
        (logical("int", "date"), r#""2026-02-30""#, ".a: expected a date such as 2026-01-31"),
        (logical("int", "date"), r#""31-01-26""#, "expected a date"),
        (logical("int", "date"), r#""2026-01-31T08:00""#, "expected a date"),
        (millis(), r#""2026-01-31T08:00:00.0001Z""#, "holds 3 digits of a second"),
        (millis(), r#""2026-01-31T08:00:00 CET""#, "expected a time"),
        (millis(), r#""2016-12-31T23:59:60Z""#, "expected a time"),
        (logical("long", "timestamp-nanos"), r#""2300-01-01""#, "beyond the years"),
        (logical("long", "timestamp-nanos"), r#""2026-01-31T08:00:00.0000000001Z""#, "expected a time"),
        (logical("long", "local-timestamp-millis"), r#""2026-01-31T08:00Z""#, "expected a local time"),
        (avro(r#""long""#), r#""2026-01-31""#, "expected a long"),
        (avro(r#""bytes""#), r#""****""#, "expected bytes in base64"),
        (avro(MONEY), r#"{"bytes":"19,99"}"#, "expected a decimal number"),
        (avro(MONEY), r#""£19.99""#, "expected a decimal number"),
        (avro(MONEY), r#""1\u00a0200""#, "expected a decimal number"),
        (avro(MONEY), r#""19.99\n""#, "expected a decimal number"),
        (avro(MONEY), r#"{"bytes":""}"#, "expected a decimal number"),
        (avro(MONEY), r#"{"bytes":"not an amount"}"#, "expected a decimal number"),
        (avro(MONEY), r#"{"bytes":"19.99"}"#, "expected a decimal number"),
        (avro(r#"["null","string"]"#), r#"{"string":7}"#, ".a: expected a string, found 7"),
        (proto3("int64"), r#""7.5""#, "expected an int64"),
        (proto3("Order"), r#"{"order_id":1,"orderId":2}"#, "`order_id` is the same field"),
        (proto3("g.Duration"), r#""1.0000000001s""#, "expected a duration"),
        (proto3("g.Any"), r#"{"@type":"t/Other"}"#, "no message `Other`"),
    ];
    for (source, given, words) in cases {
        assert_refused(encode(&compiled(&source), given), words);
    }
}
