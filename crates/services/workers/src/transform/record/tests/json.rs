//! Random JSON, framed or not. Its numbers have more spellings and digits than a double keeps.

use std::rc::Rc;

use formats::SchemaKind;
use rand::prelude::*;

use super::fixture::source;
use super::sampler::{GeneratedSchema, Sampler, ValueWriter, one_of};

#[rustfmt::skip]
const SCALARS: [&str; 18] = [
    "null", "true", "0", "-0", "-0.0", "2.0", "1.10", "1E2", "1e+2", "0e0", "1e-400", "1e400", "9007199254740993",
    "-123456789012345678901234567890", "12345678901234.5678", "0.1000000000000000000001", r#""""#, r#""é\"\n😀\u0001""#,
];

pub(super) fn schema(random: &mut StdRng) -> GeneratedSchema {
    let [a, b, item] = [(); 3].map(|()| any(random, 3));
    let text = r#"{"type":"object","properties":{"note":{"type":"string"}},"required":["list"]}"#;
    GeneratedSchema {
        source: (random.random::<bool>()).then(|| source(SchemaKind::Json, text)),
        write: object(vec![("a", a), ("b", b), ("list", array(item))]),
    }
}

fn any(random: &mut StdRng, depth: u32) -> ValueWriter {
    match random.random_range(0..3) {
        0 if depth > 0 => array(any(random, depth - 1)),
        1 if depth > 0 => object(["z", "", "é"].map(|it| (it, any(random, depth - 1))).into()),
        _ => one_of(SCALARS),
    }
}

fn object(fields: Vec<(&'static str, ValueWriter)>) -> ValueWriter {
    Rc::new(move |sampler| {
        let mut items = vec![format!(r#""note":"{}""#, sampler.note()).into_bytes()];
        for (name, write) in &fields {
            items.push([format!("{name:?}:").into(), sampler.field(name, write)].concat());
        }
        joined("{", &items, "}", sampler)
    })
}

fn array(item: ValueWriter) -> ValueWriter {
    Rc::new(move |sampler| joined("[", &sampler.elements(&item), "]", sampler))
}

fn joined(open: &str, items: &[Vec<u8>], close: &str, sampler: &Sampler) -> Vec<u8> {
    let comma = if sampler.is_loose { " ,\n" } else { "," };
    [
        open.as_bytes(),
        &items.join(comma.as_bytes()),
        close.as_bytes(),
    ]
    .concat()
}
