#![allow(clippy::unwrap_used)]

use formats::framing::FramedBytes;
use formats::{SchemaKind, json};
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

use super::*;
use crate::PlainRecord;
use crate::jq::JqProgram;

const AVRO_ROW: &str = r#"{"type":"record","name":"Value","namespace":"shop","doc":"has a secret","connect.name":"shop.Value","fields":[
    {"name":"id","type":"int"},
    {"name":"email","type":{"type":"string","connect.default":"secret"},"default":"secret","doc":"secret"},
    {"name":"phone","type":["null","string"],"default":null},
    {"name":"card","type":{"type":"record","name":"Card","fields":[{"name":"secret","type":"long"}]}},
    {"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":24,"scale":4}},
    {"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","OLD"]},"default":"NEW"},
    {"name":"items","type":{"type":"array","items":{"type":"record","name":"Item","fields":[
        {"name":"sku","type":"string"},{"name":"count","type":"int"}]}}},
    {"name":"spares","type":{"type":"map","values":"Item"}},
    {"name":"boss","type":["null",{"type":"record","name":"Boss","namespace":"","fields":[{"name":"boss","type":["null","Boss"]}]}]}]}"#;
const AVRO_ENVELOPE: &str = r#"{"type":"record","name":"Envelope","namespace":"shop","fields":[
    {"name":"before","type":["null","Value"],"default":null},{"name":"after","type":["null","Value"],"default":null},
    {"name":"op","type":"string"}]}"#;
const PROTOBUF: &str = r#"syntax = "proto3"; package shop; import "confluent/meta.proto"; import "google/protobuf/timestamp.proto";
    import "google/protobuf/wrappers.proto";
    message Envelope {
        Value before = 1; Value after = 2; string op = 3;
        message Value {
            int32 id = 1 [(confluent.field_meta) = {params: [{key: "connect.type", value: "int16"}]}];
            string email = 2; optional string phone = 3; Card card = 4; double price = 5; State state = 6;
            repeated Item items = 7; map<string, Item> spares = 8; Boss boss = 9;
            oneof contact { string fax = 10; google.protobuf.Timestamp seen = 11; }
            google.protobuf.StringValue note = 12; Other.State other = 13;
        }
    }
    message Card { int64 secret = 1; }
    message Other { enum State { NEW = 0; } }
    message Item { string sku = 1; int32 count = 2; }
    message Boss { Boss boss = 1; }
    enum State { NEW = 0; OLD = 1; }"#;
const ROW: &str = r#"{"id":7,"email":"a@b.c","phone":"12345","card":{"secret":41},"price":2.5,"state":"OLD",
    "items":[{"sku":"a","count":2}],"spares":{"x":{"sku":"b","count":3}},"boss":{"boss":{"boss":null}}}"#;

fn envelopes() -> [CompiledSchema; 2] {
    let row = vec![("shop.Value".to_owned(), AVRO_ROW.into())];
    [
        (SchemaKind::Avro, AVRO_ENVELOPE, row),
        (SchemaKind::Protobuf, PROTOBUF, Vec::new()),
    ]
    .map(|(kind, text, references)| {
        let text = text.into();
        CompiledSchema::new(&SchemaSource {
            kind,
            text,
            references,
        })
        .unwrap()
    })
}

fn written_and_read(schema: &CompiledSchema, value: &Val) -> Result<Val, Misfit> {
    let bytes = schema.encode(1, &[], value)?;
    Ok(schema.decode(FramedBytes::of(&bytes, None).unwrap())?.0)
}

fn parsed(text: &str) -> Val {
    json::parse(&text.to_owned().into()).unwrap()
}

fn output(program: &str, input: Val) -> Val {
    jq::set_hash_key(Some(b"key"));
    let program = JqProgram::compile(program).unwrap();
    let first = program.run(input, &PlainRecord::default(), None).next();
    jq::split_emitted(first.unwrap().unwrap()).0
}

/// Protobuf leaves such fields out, and Avro adds them.
fn without_nulls(value: Val) -> Val {
    match value {
        Val::Obj(fields) => {
            let kept = fields.iter().filter(|(_, it)| **it != Val::Null);
            Val::obj(
                kept.map(|(name, it)| (name.clone(), without_nulls(it.clone())))
                    .collect(),
            )
        }
        Val::Arr(items) => items.iter().cloned().map(without_nulls).collect(),
        other => other,
    }
}

fn event(schema: &CompiledSchema, before: &str, after: &str) -> Val {
    let text = format!(r#"{{"before":{before},"after":{after},"op":"u"}}"#);
    written_and_read(schema, &parsed(&text)).unwrap()
}

#[track_caller]
fn derived(program: &str, input: &CompiledSchema) -> Result<DerivedSchema, Misfit> {
    match Derivation::new(program, input, &[]).unwrap() {
        Derivation::Derived { schema, .. } => schema,
        Derivation::Same { .. } => panic!("`{program}` keeps the input's schema"),
    }
}

#[test]
fn the_usual_steps_give_outputs_that_their_derived_schema_holds_whole() {
    let programs = [
        ".after",
        ".after // .before",
        ".after | values | del(.card, .items[].count)",
        ".after | .email |= hash | .phone |= mask(2) | .id |= hash | .absent |= mask(1)",
        ".after | (.email, .card.secret) |= hash | (.phone | values) |= ascii_upcase",
        ".after | {id, mail: .email, items, spares, boss, state, absent, first: .items[0]}",
        ".after | pick(.id, .state, .price)",
        "{id: .after.id, old: .before.state, op, at: $timestamp, skus: [.after.items[].sku]}",
        r#"(.after // .before) + {deleted: (.op == "d")}"#,
        ".op as $op | .after | . + {$op} | .total = .price * .items[0].count | .id /= 2",
        r#"if .op == "d" then emit({tombstone: true}) else .after | select(.id > 1) | emit({key: .id}) end"#,
        r#"def hide: .email = "\(.email[:1])*"; .after | if .id > 1 then hide else del(.phone) end"#,
        r#".after | .items |= map({sku, even: (.count % 2 == 0)}) | .phone //= "none" | .state = null"#,
        ".after | .spares |= with_entries(.value.count += 1) | .more.size = (.items | length)",
        ".after.email |= hash | .extra = 1",
    ];
    for input in envelopes() {
        for program in programs {
            let schema = derived(program, &input).unwrap_or_else(|it| panic!("{program}: {it}"));
            let value = output(program, event(&input, ROW, ROW));
            let read = written_and_read(&CompiledSchema::new(&schema.source).unwrap(), &value);
            let context = format!("{program}\n{}", schema.source.text);
            assert_eq!(
                read.map(without_nulls),
                Ok(without_nulls(value)),
                "{context}"
            );
        }
    }
}

/// `STRAND_TEST_PROGRAMS` is the number of programs.
#[test]
fn an_output_that_fits_the_inputs_schema_keeps_it_and_another_fits_its_derived_one() {
    const STEPS: &str = r#"del(.id); del(.phone); del(.items[]?.count); del(.card.secret); .id |= hash; .id = 3; .id += 1;
        .email |= mask(2); .email = .phone; .email = null; .phone //= "none"; .new = .id; .new = [.items[]?.sku];
        .boss = .boss.boss; .items[]?.sku |= hash; .items |= (. // [] | map({sku})); .copy = .card; .price = .id;
        {id, email, card}; pick(.id, .items); . + {flag: true}; if .id then del(.email) end; if .id then . else .x = 1 end;
        (.phone | values) |= hash; (.id | strings) |= length; select(.id != 0); .state = "NEW"; . as $row | .old = $row.email"#;
    let count = std::env::var("STRAND_TEST_PROGRAMS").map_or(24, |it| it.parse().unwrap());
    // The seed is fixed, since so few programs could all be of one kind.
    let mut random = StdRng::seed_from_u64(1);
    let (steps, inputs): (Vec<_>, _) = (STEPS.split(';').collect(), envelopes());
    let (mut kept, mut written) = (0, 0);
    jq::set_hash_key(Some(b"key"));
    for frame in [".after | (…)", ".after |= (…)"].iter().cycle().take(count) {
        let chosen = [(); 2].map(|()| format!("({})", steps.choose(&mut random).unwrap()));
        let text = frame.replace('…', &chosen.join(" | "));
        let program = JqProgram::compile(&text).unwrap();
        for input in &inputs {
            let Some(Ok(value)) = program
                .run(event(input, ROW, ROW), &PlainRecord::default(), None)
                .next()
            else {
                continue;
            };
            let Derivation::Derived {
                schema,
                certain_fields,
                ..
            } = Derivation::new(&text, input, &[]).unwrap()
            else {
                kept += 1;
                continue;
            };
            assert!(written_and_read(input, &value).is_err(), "{text}");
            assert!(!is_deleted(&value, &certain_fields), "{text}");
            let schema = schema.unwrap_or_else(|it| panic!("{text}: {it}"));
            let read = written_and_read(&CompiledSchema::new(&schema.source).unwrap(), &value);
            assert_eq!(
                read.map(without_nulls),
                Ok(without_nulls(value)),
                "{text}\n{}",
                schema.source.text
            );
            written += 1;
        }
    }
    assert!(kept > 0 && written > 0);
}

#[test]
fn a_derived_schema_says_nothing_of_what_is_deleted_or_masked() {
    for input in envelopes() {
        assert!(
            derived(".after", &input)
                .unwrap()
                .normalized
                .contains("secret")
        );
        for program in [
            ".after | del(.card) | .email |= hash",
            ".after | del(.card) | .email = null",
            ".after | del(.card) | .email |= (explode | reverse | first(implode))",
            ".after | .card |= hash | if .id > 1 then del(.email) end",
            ".after | {id, items}",
        ] {
            let text = derived(program, &input).unwrap().normalized;
            for word in ["secret", "Card", "Envelope"] {
                assert!(!text.contains(word), "{program}: {text}");
            }
        }
    }
}

/// Derived schemas are stored, and records name their numbers.
#[test]
fn kept_fields_keep_their_declarations_and_new_ones_have_fixed_ones() {
    let program = ".after | {id, email: (.email | hash), price, mail: .phone, seen, note} | (.note | values).value |= hash";
    let [avro, protobuf] = envelopes().map(|it| derived(program, &it).unwrap().normalized);
    let expected = r#"{"connect.name":"shop.Value","fields":[{"name":"id","type":"int"},
        {"default":null,"name":"email","type":["null","string"]},
        {"name":"price","type":{"logicalType":"decimal","precision":24,"scale":4,"type":"bytes"}},
        {"default":null,"name":"mail","type":["null","string"]},{"default":null,"name":"seen","type":["null"]},
        {"default":null,"name":"note","type":["null",{"fields":[{"default":null,"name":"value","type":["null","string"]}],"name":"Record","namespace":"","type":"record"}]}],
        "name":"Value","namespace":"shop","type":"record"}"#;
    assert_eq!(parsed(&avro), parsed(expected));
    for line in [
        "package shop;",
        "message Value {",
        "  int32 id = 1 [",
        "connect.type",
        "  string email = 2;",
        "  .google.protobuf.StringValue note = 12;",
        "  optional string mail = 198670;",
        "  oneof contact {\n    .google.protobuf.Timestamp seen = 11;",
    ] {
        assert!(protobuf.contains(line), "{line}\n{protobuf}");
    }
}

#[test]
fn a_program_whose_outputs_may_fit_keeps_the_inputs_schema() {
    for input in envelopes() {
        for program in [
            ".",
            "del(.before)",
            ".before = null",
            ".before = .after",
            ".after.email |= hash | .after.id += 1 | .after.id /= 2",
            "{after, op}",
            r#".after.price = "NaN" | .after.id = "1970-01-01""#,
            "(.after.id | strings) |= hash",
            "(.absent | values) |= hash",
            ".after.absent[]?.card |= mask(4)",
            r#"if .op == "x" then .extra = 1 end"#,
            r#".after.id |= if . == 0 then "text" else . end"#,
            "def again: again | again; again",
            "def hash: 1; .after.id |= hash",
            "with_entries(.)",
            "empty",
        ] {
            let derivation = Derivation::new(program, &input, &[]).unwrap();
            assert!(matches!(derivation, Derivation::Same { .. }), "{program}");
        }
    }
    let [avro, _] = envelopes();
    assert!(
        !derived("del(.op)", &avro)
            .unwrap()
            .normalized
            .contains(r#""op""#)
    );
}

#[test]
fn only_an_output_of_a_missing_row_is_a_tombstone() {
    for input in envelopes() {
        for (program, is_tombstone) in [
            (".after", true),
            (".after | .email |= hash | del(.card)", true),
            (r#".after | .source = "shop""#, true),
            (".after | {id, phone}", true),
            (".after | {id: (.id | hash)}", true),
            (".after | {phone}", false),
            (".after // .before", false),
            (".after + {op}", true),
            (".op as $op | .after | .op = $op", true),
            (r#".after | {id: (.id | hash), source: "shop"}"#, true),
            (".before + .after", false),
            ("{id: .after.id}", false),
        ] {
            let Ok(Derivation::Derived {
                certain_fields,
                schema,
                ..
            }) = Derivation::new(program, &input, &[])
            else {
                panic!("`{program}` keeps the input's schema");
            };
            let inserted = event(&input, "null", &ROW.replace(r#""12345""#, "null"));
            assert!(
                !is_deleted(&output(program, inserted), &certain_fields),
                "{program}"
            );
            let value = output(program, event(&input, ROW, "null"));
            assert_eq!(
                is_deleted(&value, &certain_fields),
                is_tombstone,
                "{program}"
            );
            let schema = CompiledSchema::new(&schema.unwrap().source).unwrap();
            assert!(
                is_tombstone || written_and_read(&schema, &value).is_ok(),
                "{program}"
            );
        }
    }
}

#[test]
fn a_number_that_a_double_would_round_is_refused() {
    let program = ".after | .items[].sku |= tonumber";
    for input in envelopes() {
        let Ok(Derivation::Derived { shape, .. }) = Derivation::new(program, &input, &[]) else {
            panic!("it keeps the input's schema");
        };
        for (digits, is_exact) in [
            ("19.990", true),
            ("12345678901234.5678", false),
            ("9007199254740993", false),
        ] {
            let row = ROW.replace(r#""a""#, &format!("{digits:?}"));
            let checked = shape.check_exact(&output(program, event(&input, "null", &row)));
            assert_eq!(
                checked.err().map(|it| it.path),
                (!is_exact).then(|| ".items[0].sku".to_owned())
            );
        }
    }
}

#[test]
fn what_gives_no_schema_is_named_with_a_remedy() {
    for input in envelopes() {
        for (program, path, words) in [
            (
                ".after | .tenant = $headers.tenant",
                ".tenant",
                "`tostring`",
            ),
            (r#".after | {"e-mail": .email}"#, r#"."e-mail""#, "letters"),
            (".after.id", "", "no objects"),
        ] {
            let misfit = derived(program, &input).unwrap_err();
            assert!(
                misfit.path == path
                    && misfit.reason.contains(words)
                    && misfit.reason.contains(REMEDY),
                "{misfit}"
            );
        }
    }
}
