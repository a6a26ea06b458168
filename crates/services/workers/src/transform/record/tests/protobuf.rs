//! Random Protobuf schemas. Their values have unknown fields and unknown numbers of enums.

use std::rc::Rc;

use formats::SchemaKind;
use rand::prelude::*;

use super::fixture::source;
use super::sampler::{
    DOUBLE_BITS, FLOAT_BITS, GeneratedSchema, STRINGS, ValueWriter, one_of, varint, zigzag,
};

const VARINT: u64 = 0;
const EIGHT_BYTES: u64 = 1;
const DELIMITED: u64 = 2;
const FOUR_BYTES: u64 = 5;
const LABELS: [&str; 5] = ["plain", "optional", "oneof", "repeated", "map"];

struct ProtobufType {
    name: String,
    wire: u64,
    is_message: bool,
    /// Writes what follows a field's key.
    write: ValueWriter,
}

struct ProtobufGenerator<'a> {
    random: &'a mut StdRng,
    is_proto3: bool,
    /// The last is the outermost.
    messages: Vec<String>,
}

pub(super) fn schema(random: &mut StdRng) -> GeneratedSchema {
    let mut generator = ProtobufGenerator {
        is_proto3: random.random(),
        random,
        messages: Vec::new(),
    };
    let write = generator.message(&["a", "b", "list"], 2);
    generator.messages.reverse();
    let text = format!(
        r#"syntax = "proto{}"; {} enum E {{ option allow_alias = true; A = 0; B = 1; ALSO_B = 1; }}"#,
        2 + u8::from(generator.is_proto3),
        generator.messages.concat()
    );
    GeneratedSchema {
        source: Some(source(SchemaKind::Protobuf, &text)),
        // The message index comes first.
        write: Rc::new(move |sampler| [vec![0], write(sampler)].concat()),
    }
}

impl ProtobufGenerator<'_> {
    fn message(&mut self, names: &[&'static str], depth: u32) -> ValueWriter {
        let (mut text, mut fields) = ("optional string note = 1;".to_owned(), Vec::new());
        for (number, name) in (2..).zip(names) {
            let label = match *name {
                "list" => "repeated",
                _ => LABELS.choose(self.random).unwrap(),
            };
            let kind = self.any(depth);
            let declared = format!("{} {name} = {number};", kind.name);
            text += &match label {
                "plain" if self.is_proto3 => declared,
                "plain" => format!("required {declared}"),
                "oneof" => format!("oneof of_{name} {{ {declared} bool not_{name} = 1{number}; }}"),
                "map" => format!("map<string, {}> {name} = {number};", kind.name),
                _ => format!("{label} {declared}"),
            };
            fields.push((*name, self.field(number, label, kind)));
        }
        let count = self.messages.len();
        self.messages
            .push(format!("message M{count} {{ {text} }} "));
        // One of the programs picks the outermost message's fields.
        let is_outermost = names.contains(&"list");
        Rc::new(move |sampler| {
            let mut parts = vec![keyed(1, DELIMITED, &delimited(sampler.note().as_bytes()))];
            parts.extend(fields.iter().map(|(name, it)| sampler.field(name, it)));
            if !is_outermost && sampler.random.random() {
                parts.push([keyed(90, VARINT, &[0]), keyed(91, DELIMITED, b"\x01\xff")].concat());
            }
            if sampler.is_loose {
                parts.reverse();
            }
            parts.concat()
        })
    }

    fn field(&self, number: u64, label: &'static str, kind: ProtobufType) -> ValueWriter {
        let (is_proto3, wire) = (self.is_proto3, kind.wire);
        Rc::new(move |sampler| match label {
            "repeated" => {
                let items = sampler.elements(&kind.write);
                let is_packed = wire != DELIMITED && is_proto3 != sampler.is_loose;
                match is_packed && !items.is_empty() {
                    true => keyed(number, DELIMITED, &delimited(&items.concat())),
                    false => items
                        .iter()
                        .flat_map(|it| keyed(number, wire, it))
                        .collect(),
                }
            }
            "map" => {
                let entries = sampler
                    .entries(&["", "@unknown", "a"], &kind.write)
                    .into_iter();
                let entries = entries.flat_map(|(key, value)| {
                    let key = keyed(1, DELIMITED, &delimited(key.as_bytes()));
                    let entry = [key, keyed(2, wire, &value)].concat();
                    keyed(number, DELIMITED, &delimited(&entry))
                });
                entries.collect()
            }
            "optional" | "oneof" if sampler.random.random_ratio(1, 3) => Vec::new(),
            _ => {
                let value = (kind.write)(sampler);
                let has_presence = label != "plain" || !is_proto3 || kind.is_message;
                match has_presence || sampler.is_loose || value.iter().any(|it| *it != 0) {
                    true => keyed(number, wire, &value),
                    false => Vec::new(),
                }
            }
        })
    }

    fn any(&mut self, depth: u32) -> ProtobufType {
        if depth > 0 && self.random.random() {
            let write = self.message(&["a", "b"], depth - 1);
            return ProtobufType {
                name: format!("M{}", self.messages.len() - 1),
                wire: DELIMITED,
                is_message: true,
                write: Rc::new(move |sampler| delimited(&write(sampler))),
            };
        }
        let signed = |all: [i64; 3]| one_of(all.map(|it| varint(it as u64)));
        let scalars = [
            ("bool", VARINT, one_of([[0], [1]])),
            ("int32", VARINT, signed([0, -1, i32::MAX.into()])),
            ("int64", VARINT, signed([0, (1 << 53) + 1, i64::MIN])),
            ("uint32", VARINT, signed([0, 7, u32::MAX.into()])),
            ("uint64", VARINT, one_of([0, u64::MAX].map(varint))),
            ("sint32", VARINT, one_of([0, i32::MIN.into()].map(zigzag))),
            ("sint64", VARINT, one_of([0, -1, i64::MAX].map(zigzag))),
            ("E", VARINT, signed([0, 1, -9])),
            ("fixed32", FOUR_BYTES, one_of([[0; 4], [255; 4]])),
            ("sfixed32", FOUR_BYTES, one_of([[0; 4], [254; 4]])),
            (
                "float",
                FOUR_BYTES,
                one_of(FLOAT_BITS.map(u32::to_le_bytes)),
            ),
            ("fixed64", EIGHT_BYTES, one_of([[0; 8], [255; 8]])),
            ("sfixed64", EIGHT_BYTES, one_of([[0; 8], [254; 8]])),
            (
                "double",
                EIGHT_BYTES,
                one_of(DOUBLE_BITS.map(u64::to_le_bytes)),
            ),
            (
                "string",
                DELIMITED,
                one_of(STRINGS.map(|it| delimited(it.as_bytes()))),
            ),
            (
                "bytes",
                DELIMITED,
                one_of([&[][..], &[0], &[255; 200]].map(delimited)),
            ),
        ];
        let (name, wire, write) = scalars.choose(self.random).unwrap().clone();
        ProtobufType {
            name: name.to_owned(),
            wire,
            is_message: false,
            write,
        }
    }
}

fn keyed(number: u64, wire: u64, value: &[u8]) -> Vec<u8> {
    [&varint(number << 3 | wire), value].concat()
}

fn delimited(bytes: &[u8]) -> Vec<u8> {
    [&varint(bytes.len() as u64), bytes].concat()
}
