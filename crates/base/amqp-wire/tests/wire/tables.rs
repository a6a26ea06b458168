//! Field tables and their values.

use amqp_wire::{AmqpDecodeError, AmqpFieldError, FieldTable, FieldValue, TABLE_DEPTH_MAX};
use bytes::Bytes;
use rand::Rng;
use serde::Deserialize;
use serde::de::value::{BytesDeserializer, Error};

use crate::{golden, seeded};

fn table(notation: &str) -> FieldTable {
    FieldTable::parse(golden(notation)).unwrap()
}

fn refused(cause: AmqpFieldError) -> Result<FieldTable, AmqpDecodeError> {
    Err(AmqpDecodeError::Table(cause))
}

/// Each type's bytes, value, name and display.
fn samples() -> [(&'static str, FieldValue, &'static str, &'static str); 17] {
    use FieldValue as V;
    [
        ("'S' 00000002 'hi'", "hi".into(), "longstr", "hi"),
        (
            "'T' 0000000000000102",
            V::Timestamp(258),
            "timestamp",
            "258",
        ),
        ("'b' fe", V::I8(-2), "byte", "-2"),
        ("'B' fe", V::U8(254), "unsignedbyte", "254"),
        ("'s' fffe", V::I16(-2), "short", "-2"),
        ("'u' fffe", V::U16(65534), "unsignedshort", "65534"),
        ("'I' fffffffe", V::I32(-2), "signedint", "-2"),
        (
            "'i' fffffffe",
            V::U32(u32::MAX - 1),
            "unsignedint",
            "4294967294",
        ),
        ("'l' fffffffffffffffe", V::I64(-2), "long", "-2"),
        ("'f' 3fc00000", V::F32(1.5), "float", "1.5"),
        ("'d' 3ff8000000000000", V::F64(1.5), "double", "1.5"),
        ("'t' 01", true.into(), "bool", "true"),
        (
            "'D' 03 00000019",
            V::Decimal {
                scale: 3,
                value: 25,
            },
            "decimal",
            "0.025",
        ),
        (
            "'F' 00000006 01 'a' 'V' 01 'b' 'V'",
            table("01 'a' 'V' 01 'b' 'V'").into(),
            "table",
            "{a: void, b: void}",
        ),
        (
            "'A' 00000003 'B' 01 'V'",
            V::Array(vec![V::U8(1), V::Void]),
            "array",
            "[1, void]",
        ),
        ("'x' 00000001 ff", V::Bytes(golden("ff")), "binary", "\\xff"),
        ("'V'", V::Void, "void", "void"),
    ]
}

/// A table of `levels` levels: the inner ones are all tables (`F`) or all arrays (`A`).
fn nested(tag: u8, levels: usize) -> Bytes {
    let key: &[u8] = if tag == b'F' { &[0] } else { &[] };
    let mut bytes = vec![0];
    for below in (0..levels - 1).rev() {
        bytes.push(tag);
        bytes.extend(
            u32::try_from(below * (5 + key.len()))
                .unwrap()
                .to_be_bytes(),
        );
        bytes.extend(if below > 0 { key } else { &[] });
    }
    bytes.into()
}

#[test]
fn every_type_matches_its_golden_bytes_and_is_refused_when_cut() {
    for (notation, value, name, shown) in samples() {
        let encoded = golden(&format!("01 'k' {notation}"));
        assert_eq!(
            (value.type_name(), value.to_string().as_str()),
            (name, shown)
        );
        assert_eq!(
            FieldTable::from_iter([("k", value.clone())]).as_bytes(),
            &encoded
        );
        assert_eq!(
            FieldTable::parse(encoded.clone()).unwrap().get("k"),
            Some(value)
        );
        for end in 1..encoded.len() {
            assert_eq!(
                FieldTable::parse(encoded.slice(..end)),
                refused(AmqpFieldError::Truncated)
            );
        }
    }
}

#[test]
fn accessors_take_only_their_types() {
    let values = samples().map(|(_, value, ..)| value);
    let integers: Vec<_> = values.iter().filter_map(FieldValue::as_i64).collect();
    assert_eq!(integers, [-2, 254, -2, 65534, -2, 4_294_967_294, -2]);
    let numbers: Vec<_> = values.iter().filter_map(FieldValue::as_f64).collect();
    assert_eq!(numbers[6..], [-2.0, 1.5, 1.5, 0.025]);
    assert!(values.iter().filter_map(FieldValue::as_str).eq(["hi"]));
    assert!(values.iter().filter_map(FieldValue::as_bool).eq([true]));
    assert_eq!(FieldValue::Text(golden("ff")).as_str(), None);
}

#[test]
fn faults_inside_nested_values_are_found_when_parsing() {
    for (notation, cause) in [
        ("00 'U' 0001", AmqpFieldError::UnknownType(b'U')),
        ("00 'A' 00000001 'Z'", AmqpFieldError::UnknownType(b'Z')),
        ("00 'F' 00000002 00 'Z'", AmqpFieldError::UnknownType(b'Z')),
        ("00 'A' 00000001 't' 00 'V'", AmqpFieldError::Truncated),
        ("00 'S' ffffffff", AmqpFieldError::Truncated),
    ] {
        assert_eq!(
            FieldTable::parse(golden(notation)),
            refused(cause),
            "{notation}"
        );
    }
}

#[test]
fn nesting_is_refused_from_17_levels_to_20000() {
    for tag in [b'F', b'A'] {
        let deepest = FieldTable::parse(nested(tag, TABLE_DEPTH_MAX)).unwrap();
        assert_eq!(deepest.iter().collect::<FieldTable>(), deepest);
        for levels in [17, 20_000] {
            assert_eq!(
                FieldTable::parse(nested(tag, levels)),
                refused(AmqpFieldError::TooDeep)
            );
        }
    }
}

#[test]
fn a_built_table_always_parses() {
    let deepest = |tag| FieldTable::parse(nested(tag, TABLE_DEPTH_MAX)).unwrap();
    let built = FieldTable::default()
        .with("table", deepest(b'F').into())
        .with(
            "array",
            FieldValue::Array(vec![deepest(b'A').get("").unwrap()]),
        )
        .with("k".repeat(300), 1.into())
        .with("k".repeat(300), 2.into());
    assert_eq!(
        FieldTable::parse(built.as_bytes().clone()),
        Ok(built.clone())
    );
    assert_eq!(built.get("table"), Some(FieldValue::Void));
    assert_eq!(built.get(&"k".repeat(255)), Some(2.into()));
}

/// `L` and a `t` of 7 would change if they were decoded and encoded again.
#[test]
fn edits_keep_the_bytes_of_other_entries() {
    let (z, m1, a, m2) = (
        "01 'z' 'L' ffffffffffffffff",
        "01 'm' 'B' 01",
        "01 'a' 't' 07",
        "01 'm' 'B' 00",
    );
    let of = |entries: &[&str]| table(&entries.join(" "));
    let original = of(&[z, m1, a, m2]);
    assert_eq!(original.get("z"), Some(FieldValue::I64(-1)));
    assert_eq!(original.get("a"), Some(true.into()));
    assert_eq!(original.get("m"), Some(FieldValue::U8(1)));
    assert_eq!(original.get("n"), None);
    assert_eq!(
        original.with("m", FieldValue::Void),
        of(&[z, "01 'm' 'V'", a])
    );
    assert_eq!(
        original.with("n", FieldValue::Void),
        of(&[z, m1, a, m2, "01 'n' 'V'"])
    );
    assert_eq!(original.without("m"), of(&[z, a]));
    assert_eq!(original.without("n"), original);
    assert_eq!(original.sorted(), of(&[a, m1, m2, z]));
    assert!(of(&[m1, m2]).without("m").is_empty());
}

#[test]
fn deserializing_validates() {
    let from =
        |notation| FieldTable::deserialize(BytesDeserializer::<Error>::new(&golden(notation)));
    assert_eq!(from("00 'V'"), Ok(table("00 'V'")));
    assert_eq!(
        from("00 'Z'").unwrap_err().to_string(),
        "malformed field table: unknown field type 'Z'"
    );
}

#[test]
fn a_damaged_table_is_refused_or_decodes_completely() {
    let mut random = seeded();
    let sound: FieldTable = samples()
        .into_iter()
        .map(|(_, value, name, _)| (name, value))
        .collect();
    let mut accepted = 0;
    for _ in 0..10_000 {
        let mut bytes = sound.as_bytes().to_vec();
        for _ in 0..random.random_range(1..4) {
            let at = random.random_range(0..bytes.len());
            bytes[at] = random.random();
        }
        if let Ok(damaged) = FieldTable::parse(bytes.into()) {
            let rebuilt: FieldTable = damaged.iter().collect();
            assert_eq!(rebuilt.as_bytes().len(), damaged.as_bytes().len());
            assert_eq!(rebuilt.to_string(), damaged.to_string());
            accepted += 1;
        }
    }
    assert!((100..9_900).contains(&accepted), "{accepted}");
}
