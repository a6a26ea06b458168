//! Random field tables, compared with an independent implementation.

use std::collections::BTreeMap;
use std::io::Cursor;

use amq_protocol_types::generation::gen_field_table;
use amq_protocol_types::parsing::parse_field_table;
use amq_protocol_types::{AMQPValue, DecimalValue, FieldTable as TheirTable};
use amqp_wire::{FieldTable, FieldValue};
use bytes::Bytes;
use rand::Rng;
use rand::rngs::StdRng;

use crate::seeded;

#[test]
fn tables_encode_and_decode_as_in_amq_protocol_types() {
    let mut random = seeded();
    for _ in 0..2_000 {
        let (entries, theirs) = random_table(&mut random, 4);
        let ours: FieldTable = entries.iter().cloned().collect();
        let length = u32::try_from(ours.as_bytes().len()).unwrap().to_be_bytes();
        let our_bytes = [&length[..], ours.as_bytes()].concat();
        assert_eq!(
            parse_field_table(&our_bytes[..]).unwrap(),
            (&[][..], theirs.clone())
        );

        let mut their_bytes = vec![0; our_bytes.len()];
        gen_field_table(&theirs)(Cursor::new(&mut their_bytes[..]).into()).unwrap();
        assert_eq!(their_bytes, our_bytes);
        let parsed = FieldTable::parse(Bytes::from(their_bytes).slice(4..)).unwrap();
        assert_eq!(parsed.iter().collect::<Vec<_>>(), entries);
    }
}

/// The same entries for both implementations, sorted by key as the other one keeps them.
fn random_table(random: &mut StdRng, levels: u32) -> (Vec<(Bytes, FieldValue)>, TheirTable) {
    let (mut ours, mut theirs) = (BTreeMap::new(), TheirTable::default());
    for _ in 0..random.random_range(0..8) {
        let length = [0, 1, 2, 9, 255][random.random_range(0..5)];
        let key: String = (0..length)
            .map(|_| random.random_range('a'..='z'))
            .collect();
        let (our_value, their_value) = random_value(random, levels - 1);
        theirs.insert(key.as_str().into(), their_value);
        ours.insert(Bytes::from(key), our_value);
    }
    (ours.into_iter().collect(), theirs)
}

fn random_value(random: &mut StdRng, levels: u32) -> (FieldValue, AMQPValue) {
    use {AMQPValue as Their, FieldValue as Our};
    let n: u64 = random.random();
    let bytes: Vec<u8> = (0..n % 20).map(|_| random.random()).collect();
    let float = (n as i64) as f64 / 1e9;
    match random.random_range(0..if levels == 0 { 15 } else { 19 }) {
        0 => (
            Our::Text(bytes.clone().into()),
            Their::LongString(bytes.into()),
        ),
        1 => (
            Our::Bytes(bytes.clone().into()),
            Their::ByteArray(bytes.into()),
        ),
        2 => (Our::Timestamp(n), Their::Timestamp(n)),
        3 => (Our::I8(n as i8), Their::ShortShortInt(n as i8)),
        4 => (Our::U8(n as u8), Their::ShortShortUInt(n as u8)),
        5 => (Our::I16(n as i16), Their::ShortInt(n as i16)),
        6 => (Our::U16(n as u16), Their::ShortUInt(n as u16)),
        7 => (Our::I32(n as i32), Their::LongInt(n as i32)),
        8 => (Our::U32(n as u32), Their::LongUInt(n as u32)),
        9 => (Our::I64(n as i64), Their::LongLongInt(n as i64)),
        10 => (Our::F32(float as f32), Their::Float(float as f32)),
        11 => (Our::F64(float), Their::Double(float)),
        12 => (Our::Bool(float < 0.0), Their::Boolean(float < 0.0)),
        13 => {
            let (scale, value) = (random.random(), n as u32);
            (
                Our::Decimal { scale, value },
                Their::DecimalValue(DecimalValue { scale, value }),
            )
        }
        14 => (Our::Void, Their::Void),
        15 | 16 => {
            let (ours, theirs) = random_table(random, levels);
            (
                Our::Table(ours.into_iter().collect()),
                Their::FieldTable(theirs),
            )
        }
        _ => {
            let (ours, theirs): (Vec<_>, Vec<_>) =
                (0..n % 5).map(|_| random_value(random, levels - 1)).unzip();
            (Our::Array(ours), Their::FieldArray(theirs.into()))
        }
    }
}
