//! Random Avro schemas, with many unions whose branches look alike.

use std::rc::Rc;

use formats::SchemaKind;
use rand::prelude::*;

use super::fixture::source;
use super::sampler::{
    DOUBLE_BITS, FLOAT_BITS, GeneratedSchema, STRINGS, ValueWriter, one_of, zigzag,
};

/// A `twin` is a record with the same fields as the others, and `money` a decimal of fixed size.
const KINDS: [&str; 16] = [
    "record", "twin", "array", "map", "empty", "enum", "fixed", "money", "null", "boolean", "int",
    "long", "float", "double", "string", "bytes",
];

#[derive(Clone)]
struct AvroType {
    text: String,
    write: ValueWriter,
}

struct AvroGenerator<'a> {
    random: &'a mut StdRng,
    names: usize,
}

pub(super) fn schema(random: &mut StdRng) -> GeneratedSchema {
    let mut generator = AvroGenerator { random, names: 0 };
    let [a, b, item] = [(); 3].map(|()| generator.any(2));
    let root = record("Root", vec![("a", a), ("b", b), ("list", array(item))]);
    GeneratedSchema {
        source: Some(source(SchemaKind::Avro, &root.text)),
        write: root.write,
    }
}

impl AvroGenerator<'_> {
    fn any(&mut self, depth: u32) -> AvroType {
        let mut kinds = KINDS.to_vec();
        kinds.retain(|it| depth > 0 || !matches!(*it, "record" | "array" | "map"));
        kinds.shuffle(self.random);
        if self.random.random_ratio(1, 3) {
            return self.of_kind(kinds[0], depth);
        }
        // Only named types may occur twice in a union.
        kinds.extend(["twin", "empty", "enum", "fixed"]);
        kinds.shuffle(self.random);
        kinds.truncate(self.random.random_range(1..8));
        let branches: Vec<_> = kinds.iter().map(|it| self.of_kind(it, depth)).collect();
        let texts: Vec<_> = branches.iter().map(|it| it.text.clone()).collect();
        AvroType {
            text: format!("[{}]", texts.join(",")),
            write: Rc::new(move |sampler| {
                let index = sampler.random.random_range(0..branches.len());
                [zigzag(index as i64), (branches[index].write)(sampler)].concat()
            }),
        }
    }

    fn of_kind(&mut self, kind: &str, depth: u32) -> AvroType {
        self.names += 1;
        let name = format!("some.T{}", self.names);
        let named = |kind, rest| format!(r#"{{"type":"{kind}","name":"{name}",{rest}}}"#);
        let logical = |logical| format!(r#"{{"type":"{kind}",{logical}}}"#);
        let (plain, is_logical) = (format!("{kind:?}"), self.random.random());
        let decimal = r#""logicalType":"decimal","precision":20,"scale":4"#;
        // The last has more digits than its precision.
        let amounts = [0, 20_000, -1, 123_456_789_012_345_678, 10_i128.pow(21)];
        let (text, write) = match kind {
            "record" => {
                let fields = ["a", "b"].map(|it| (it, self.any(depth - 1)));
                return record(&name, fields.into());
            }
            "twin" => return record(&name, vec![("a", self.of_kind("int", 0))]),
            "array" => return array(self.any(depth - 1)),
            "map" => return map(self.any(depth - 1)),
            "empty" => (named("record", r#""fields":[]"#), one_of([[]])),
            "enum" => (
                named("enum", r#""symbols":["A","NaN","AAAA"]"#),
                one_of([0, 1, 2].map(zigzag)),
            ),
            "fixed" => (named("fixed", r#""size":3"#), one_of([[0; 3], [255; 3]])),
            "money" => (
                named("fixed", &format!(r#""size":16,{decimal}"#)),
                one_of(amounts.map(i128::to_be_bytes)),
            ),
            "null" => (plain, one_of([[]])),
            "boolean" => (plain, one_of([[0], [1]])),
            "int" => (
                if is_logical {
                    logical(r#""logicalType":"date""#)
                } else {
                    plain
                },
                one_of([0, 2, 7, i32::MIN.into()].map(zigzag)),
            ),
            "long" => (
                if is_logical {
                    logical(r#""logicalType":"timestamp-millis""#)
                } else {
                    plain
                },
                one_of([0, 2, 7, 1_769_846_400_123, (1 << 53) + 1, i64::MIN].map(zigzag)),
            ),
            "float" => (plain, one_of(FLOAT_BITS.map(u32::to_le_bytes))),
            "double" => (plain, one_of(DOUBLE_BITS.map(u64::to_le_bytes))),
            "bytes" if is_logical => (
                logical(decimal),
                one_of([&[0][..], &[0x4e, 0x20], &[0xff]].map(counted)),
            ),
            "bytes" => (plain, one_of([&[][..], &[0; 3], &[255]].map(counted))),
            _ => (plain, one_of(STRINGS.map(|it| counted(it.as_bytes())))),
        };
        AvroType { text, write }
    }
}

fn record(name: &str, fields: Vec<(&'static str, AvroType)>) -> AvroType {
    let texts = fields.iter();
    let texts: String = texts
        .map(|(name, it)| format!(r#",{{"name":"{name}","type":{}}}"#, it.text))
        .collect();
    AvroType {
        text: format!(
            r#"{{"type":"record","name":"{name}","fields":[{{"name":"note","type":"string"}}{texts}]}}"#
        ),
        write: Rc::new(move |sampler| {
            let mut bytes = counted(sampler.note().as_bytes());
            for (name, field) in &fields {
                bytes.extend(sampler.field(name, &field.write));
            }
            bytes
        }),
    }
}

fn array(item: AvroType) -> AvroType {
    AvroType {
        text: format!(r#"{{"type":"array","items":{}}}"#, item.text),
        write: Rc::new(move |sampler| blocks(sampler.elements(&item.write), sampler.is_loose)),
    }
}

fn map(value: AvroType) -> AvroType {
    AvroType {
        text: format!(r#"{{"type":"map","values":{}}}"#, value.text),
        write: Rc::new(move |sampler| {
            // The keys are not sorted, and one is also the name of a branch.
            let entries = sampler
                .entries(&["string", "", "a"], &value.write)
                .into_iter();
            let items = entries.map(|(key, value)| [counted(key.as_bytes()), value].concat());
            blocks(items.collect(), sampler.is_loose)
        }),
    }
}

/// Loosely written, each item has a block with a size, as Java's blocking encoder may write it.
fn blocks(items: Vec<Vec<u8>>, is_loose: bool) -> Vec<u8> {
    let mut bytes = Vec::new();
    if !is_loose && !items.is_empty() {
        bytes.extend(zigzag(items.len() as i64));
    }
    for item in items {
        bytes.extend(match is_loose {
            true => [zigzag(-1), counted(&item)].concat(),
            false => item,
        });
    }
    bytes.push(0);
    bytes
}

fn counted(bytes: &[u8]) -> Vec<u8> {
    [&zigzag(bytes.len() as i64), bytes].concat()
}
