//! From JSON to payloads and back.

use formats::framing::FramedBytes;
use formats::{SchemaKind, SchemaSource, Val};
use rand::prelude::*;

use crate::fixture::{assert_refused, avro, compiled, decode, encode, json, protobuf, source};

const DECIMAL: &str = r#"{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}"#;
const RECORDS: &str = r#"[
    {"type":"record","name":"A","fields":[{"name":"x","type":["float","bytes"]},{"name":"y","type":"int","default":0}]},
    {"type":"record","name":"B","fields":[{"name":"x","type":"bytes"}]},
    {"type":"map","values":"int"}]"#;

#[rustfmt::skip]
fn examples() -> Vec<(SchemaSource, &'static str, &'static [u8])> {
    vec![
        (avro(r#""long""#), "-9223372036854775808", b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
        (avro(r#""float""#), "0.1", b"\xcd\xcc\xcc\x3d"),
        (avro(r#""float""#), r#""-Infinity""#, b"\0\0\x80\xff"),
        (avro(DECIMAL), "-1.29", b"\x04\xff\x7f"),
        (avro(r#"["null","R"]"#), r#"{"a":null}"#, b"\x02\0"),
        (avro(r#"{"type":"array","items":"boolean"}"#), "[true]", b"\x02\x01\0"),
        // The first branch fits too, but would change the value.
        (avro(r#"["bytes","string"]"#), r#""AAAA""#, b"\x02\x08AAAA"),
        (avro(r#"["float","double"]"#), "0.1", b"\x02\x9a\x99\x99\x99\x99\x99\xb9\x3f"),
        (avro(RECORDS), r#"{"x":"/w=="}"#, b"\x02\x02\xff"),
        (avro(&RECORDS.replace(r#",{"name":"y","type":"int","default":0}"#, "")), r#"{"x":16777217}"#, b"\x04\x02\x02x\x82\x80\x80\x10\0"),
        (protobuf("required fixed64 a = 1;"), "18446744073709551615", b"\0\x09\xff\xff\xff\xff\xff\xff\xff\xff"),
        (protobuf("required E a = 1; enum E { X = 3; }"), r#""X""#, b"\0\x08\x03"),
        (protobuf("map<sint32, bytes> a = 1;"), r#"{"-1":"/w=="}"#, b"\0\x0a\x05\x08\x01\x12\x01\xff"),
        (json(r#"{"type":"number"}"#), "1.10", br#"{"a":1.10}"#),
        (json(r#"{"type":"number"}"#), "-0", br#"{"a":-0}"#),
    ]
}

#[test]
fn values_have_the_bytes_of_the_specifications() {
    for (source, value, payload) in examples() {
        let schema = compiled(&source);
        assert_eq!(encode(&schema, value).unwrap(), payload, "{value}");
        assert_eq!(decode(&schema, payload), Ok(format!(r#"{{"a":{value}}}"#)));
    }
}

#[test]
fn a_schema_of_bytes_alone_has_no_length_as_in_confluents_serializers() {
    let schema = compiled(&source(SchemaKind::Avro, r#""bytes""#));
    assert_eq!(decode(&schema, b"\x04hi").unwrap(), r#""BGhp""#);
    let framed = schema.encode(7, &[], &formats::json::string("BGhp"));
    assert_eq!(framed.unwrap(), b"\0\0\0\0\x07\x04hi");
}

#[test]
fn a_decimal_alone_keeps_its_length() {
    let schema = compiled(&source(SchemaKind::Avro, DECIMAL));
    assert_eq!(decode(&schema, b"\x02\x7b").unwrap(), "1.23");
}

#[test]
fn a_truncated_payload_is_refused() {
    for (source, value, payload) in examples() {
        let schema = compiled(&source);
        // An empty Protobuf message is whole.
        for cut in (0..payload.len())
            .map(|end| &payload[..end])
            .filter(|it| *it != b"\0")
        {
            assert!(decode(&schema, cut).is_err(), "{value} as {cut:?}");
        }
    }
}

#[test]
fn a_damaged_payload_causes_no_panic() {
    let mut random = StdRng::seed_from_u64(test_features::seed());
    for (source, _, payload) in examples() {
        let schema = compiled(&source);
        for _ in 0..200 {
            let mut damaged = payload.to_vec();
            damaged[random.random_range(..payload.len())] = random.random();
            drop(decode(&schema, &damaged));
        }
    }
}

#[test]
fn a_value_that_does_not_fit_is_refused_with_its_path() {
    #[rustfmt::skip]
    let cases = [
        (avro(r#"{"type":"array","items":"int"}"#), "[1,2147483648]", ".a[1]: expected an int"),
        (avro(DECIMAL), "0.001", ".a: expected at most 4 digits"),
        (avro(DECIMAL), "1e999999999", ".a: expected a decimal"),
        (avro(r#"["null","R"]"#), r#"{"b":1}"#, ".a.b: the record `R` has no such field"),
        (protobuf("repeated uint32 a = 1;"), "[-1]", ".a[0]: expected a uint32"),
        (protobuf("required bool a = 1;"), "null", ".a: the field is required"),
        (protobuf("oneof o { M a = 1; M b = 2; }"), r#"{"a":{},"b":{}}"#, ".a.b: `a` of the same oneof"),
        (json(r#"{"items":{"minimum":0}}"#), "[0,-1]", ".a[1]: "),
    ];
    for (source, value, words) in cases {
        assert_refused(encode(&compiled(&source), value), words);
    }
}

#[test]
fn a_hostile_payload_is_refused() {
    let huge = b"\xfe\xff\xff\xff\xff\x0f\0";
    let wide = format!(
        "repeated M a = 1; repeated bool {} = 2;",
        "x".repeat(10_000)
    );
    #[rustfmt::skip]
    let cases: [(_, &[u8], _); _] = [
        (avro(r#"{"type":"array","items":"null"}"#), huge, ".a: decoded, the value takes more than 64 MiB"),
        (avro(r#"{"type":"array","items":{"type":"record","name":"E","fields":[]}}"#), huge, "more than 64 MiB"),
        (avro(r#"{"type":"map","values":"null"}"#), huge, ".a: malformed Avro"),
        (avro(r#""R""#), b"", "nested more than 256 levels"),
        (avro(DECIMAL), &[&b"\x82\x80\x08"[..], &[1; 65_537]].concat(), "the limit is 65536"),
        (avro(r#""bytes""#), huge, ".a: malformed Avro"),
        (avro(r#""string""#), b"\x02\xff", ".a: malformed Avro"),
        (avro(r#""int""#), b"\0\0\0", "2 bytes follow"),
        (avro(r#"["null","R"]"#), b"\x02\x04", ".a.a: malformed Avro"),
        (avro(r#"["null","R"]"#), &[2; 100_000], "nested more than 256 levels"),
        (protobuf("optional bytes a = 1;"), b"\0\x0a\xff\xff\xff\xff\x0f", ".a: "),
        (protobuf(""), &[&[0][..], &[0x0b; 100_000]].concat(), "nested more than 100 messages"),
        (protobuf(&wide), &[&[0][..], &b"\x0a\0".repeat(10_000)].concat(), "more than 65 MiB"),
        (protobuf(""), b"\x02\x02", "no message at the indexes [1]"),
        // As KafkaJS writes it.
        (protobuf("optional string a = 1;"), b"\x0a\x03tea", "missing or malformed"),
        (json("true"), &[b'['; 100_000], "nested more than 256"),
        (json("true"), b"NaN", "not JSON"),
    ];
    on_a_large_stack(|| {
        for (source, payload, words) in cases {
            assert_refused(decode(&compiled(&source), payload), words);
        }
    });
}

#[test]
fn a_value_is_written_only_if_it_can_be_read_again() {
    let nested = |depth| r#"{"a":"#.repeat(depth) + "null" + &"}".repeat(depth);
    on_a_large_stack(|| {
        for (source, depth) in [
            (avro(r#"["null","R"]"#), 255),
            (protobuf("optional M a = 1;"), 100),
        ] {
            let schema = compiled(&source);
            decode(&schema, &encode(&schema, &nested(depth)).unwrap()).unwrap();
            let deepest = formats::json::parse(&nested(depth + 1).into()).unwrap();
            let deeper = Val::obj(
                [(formats::json::string("a"), deepest)]
                    .into_iter()
                    .collect(),
            );
            assert_refused(schema.encode(7, &[], &deeper), "nested more than");
        }
    });
}

/// A worker has a larger stack than a test.
fn on_a_large_stack(check: impl FnOnce() + Send) {
    let thread = std::thread::Builder::new().stack_size(64 << 20);
    std::thread::scope(|scope| drop(thread.spawn_scoped(scope, check).unwrap()));
}

#[test]
fn a_field_that_the_schema_lacks_is_shown_but_fails_validation() {
    let schema = compiled(&protobuf(""));
    assert_eq!(
        decode(&schema, b"\0\x10\x01").unwrap(),
        r#"{"@unknown":"EAE="}"#
    );
    let framed = FramedBytes::of(b"\0\0\0\0\x07\0\x10\x01", None).unwrap();
    assert_refused(schema.validate(framed), "no field number 2");
}

#[test]
fn indexes_that_clients_count_differently_are_refused() {
    let schema = compiled(&protobuf(
        "map<bool, bool> m = 1; message A { optional bool a = 1; } message B { optional bool b = 1; }",
    ));
    let nested = |index: u8| decode(&schema, &[4, 0, 2 * index, 8, 1]);
    assert_eq!(
        [0, 2].map(|index| nested(index).unwrap()),
        [r#"{"a":true}"#, r#"{"b":true}"#]
    );
    assert_refused(nested(1), "`A` to some clients and `B` to others");
}
