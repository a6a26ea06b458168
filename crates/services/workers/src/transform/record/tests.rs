//! A transform changes only what its program changes.
//!
//! Each format has a generator of schemas and a writer of its own. The writer makes a random value twice: as the input, and with
//! the change that a program should make. The transform must turn the one into the bytes of the other.

#![allow(clippy::unwrap_used)]

mod avro;
mod examples;
mod fixture;
mod json;
mod protobuf;
mod sampler;

use rand::prelude::*;

use self::fixture::TransformFixture;
use self::sampler::{ExpectedEdit, GeneratedSchema, Sampler};

const SCHEMAS: usize = 40;
const VALUES_PER_SCHEMA: usize = 4;

/// Every generated value has the fields `note`, `a`, `b` and `list`, and every record in it has a `note`.
#[rustfmt::skip]
const PROGRAMS: [(&str, ExpectedEdit); 9] = [
    ("walk(.)", ExpectedEdit::Nothing),
    ("with_entries(.)", ExpectedEdit::Nothing),
    (r#".note = "new""#, ExpectedEdit::FirstNote),
    (r#"{note: "new", a, b, list}"#, ExpectedEdit::FirstNote),
    (r#"setpath($headers.path | fromjson; "new")"#, ExpectedEdit::NoteAtPath),
    (r#"(.. | objects | select(has("note")) | .note) |= "new""#, ExpectedEdit::AllNotes),
    (r#"walk(if type == "object" and has("note") then . + {note: "new"} end)"#, ExpectedEdit::AllNotes),
    (".list |= reverse", ExpectedEdit::ReversedList),
    (".list |= .[1:]", ExpectedEdit::ShortenedList),
];

#[test]
fn only_what_a_program_changes_is_changed_in_avro() {
    check(avro::schema);
}

#[test]
fn only_what_a_program_changes_is_changed_in_protobuf() {
    check(protobuf::schema);
}

#[test]
fn only_what_a_program_changes_is_changed_in_json() {
    check(json::schema);
}

fn check(generate: fn(&mut StdRng) -> GeneratedSchema) {
    let mut random = StdRng::seed_from_u64(test_features::seed());
    let mut fixture = TransformFixture::default();
    for _ in 0..SCHEMAS {
        let schema = generate(&mut random);
        let frame = schema.source.as_ref().map(|it| fixture.register(it));
        let frame = frame.unwrap_or_default();
        for _ in 0..VALUES_PER_SCHEMA {
            let seed = random.random();
            let write = |sampler: &mut Sampler| [frame.clone(), (schema.write)(sampler)].concat();
            let mut sampler = Sampler::new(seed, ExpectedEdit::Nothing, 0);
            sampler.is_loose = random.random();
            let input = write(&mut sampler);
            let note = random.random_range(0..sampler.note_paths.len());
            fixture.path.clone_from(&sampler.note_paths[note]);
            assert_eq!(fixture.run(".", &input), Ok(input.clone()));
            for (program, edit) in PROGRAMS {
                let expected = write(&mut Sampler::new(seed, edit, note));
                let output = fixture.run(&format!("keep_unknown | {program}"), &input);
                // A program that changes nothing may leave the input's own spelling.
                let is_copied = expected
                    == write(&mut Sampler::new(seed, ExpectedEdit::Nothing, 0))
                    && output.as_ref() == Ok(&input);
                assert!(
                    is_copied || output.as_ref() == Ok(&expected),
                    "{program} with the path {}\n{:?}\n   input {}\nexpected {}\n  output {:?}",
                    fixture.path,
                    schema.source,
                    input.escape_ascii(),
                    expected.escape_ascii(),
                    output.map(|it| it.escape_ascii().to_string()),
                );
            }
        }
    }
}
