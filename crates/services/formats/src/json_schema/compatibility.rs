//! Decides whether a reader accepts every value that a writer does. What it cannot prove is incompatible.
//!
//! Each keyword of the reader must follow from the writer. A keyword of the writer may be ignored, since that only adds values.

use std::collections::HashMap;

use serde_json::Value;

use super::JsonSchema;
use super::node::{ANY, JsonSchemaNode, KINDS, NUMBER, OBJECT, kind_of};
use crate::Misfit;
use crate::schema::{INCOMPATIBILITIES_MAX, broken};

#[derive(Default)]
pub(super) struct JsonInclusion {
    /// The verdicts so far. A pair that is being compared counts as compatible.
    known: HashMap<([*const Value; 2], u8), Vec<Misfit>>,
    /// The pairs without a misfit, in the order of their beginning.
    assumed: Vec<([*const Value; 2], u8)>,
}

impl JsonSchema {
    pub(crate) fn cannot_read(&self, writer: &Self) -> Vec<Misfit> {
        if let Err(invalid) = self.validator().and(writer.validator()) {
            return vec![broken(
                "UNDECIDED",
                format!("a schema is invalid: {invalid}"),
            )];
        }
        JsonInclusion::default().compare(
            JsonSchemaNode::root(self),
            JsonSchemaNode::root(writer),
            ANY,
        )
    }
}

impl JsonInclusion {
    /// Compares only the writer's values of these kinds.
    pub(super) fn compare(
        &mut self,
        reader: JsonSchemaNode<'_>,
        writer: JsonSchemaNode<'_>,
        kinds: u8,
    ) -> Vec<Misfit> {
        let kinds = kinds & writer.kinds();
        if kinds == 0 || *reader.value == true {
            return Vec::new();
        }
        let pair = ([reader.value, writer.value].map(std::ptr::from_ref), kinds);
        if let Some(known) = self.known.get(&pair) {
            return known.clone();
        }
        let earlier = self.assumed.len();
        self.assumed.push(pair);
        self.known.insert(pair, Vec::new());
        let mut found = if reader.equals(writer) {
            Vec::new()
        } else {
            self.compare_parts(reader, writer, kinds)
        };
        if !found.is_empty() {
            // Verdicts since may have relied on this pair.
            for later in self.assumed.drain(earlier..) {
                self.known.remove(&later);
            }
            found.dedup();
            found.truncate(INCOMPATIBILITIES_MAX);
            self.known.insert(pair, found.clone());
        }
        found
    }

    /// It is enough that the reader accepts any one of the things that the writer's values satisfy.
    fn compare_parts(
        &mut self,
        reader: JsonSchemaNode<'_>,
        writer: JsonSchemaNode<'_>,
        kinds: u8,
    ) -> Vec<Misfit> {
        let mut closest = self.compare_keywords(reader, writer, kinds);
        let mut is_bare = writer.get("type").or(writer.get("properties")).is_none()
            && writer.list("allOf").len() < 2;
        let conjuncts = writer.conjuncts().map(|it| vec![it]);
        let unions = ["anyOf", "oneOf"].map(|keyword| writer.children(keyword));
        for branches in conjuncts.chain(unions).filter(|it| !it.is_empty()) {
            if closest.is_empty() {
                break;
            }
            let found: Vec<_> = branches
                .into_iter()
                .flat_map(|branch| self.compare(reader, branch, kinds))
                .collect();
            if std::mem::take(&mut is_bare) || found.is_empty() {
                closest = found;
            }
        }
        closest
    }

    fn compare_keywords(
        &mut self,
        reader: JsonSchemaNode<'_>,
        writer: JsonSchemaNode<'_>,
        kinds: u8,
    ) -> Vec<Misfit> {
        let mut found = self.compare_assertions(reader, writer, kinds);
        for part in reader.conjuncts() {
            found.extend(self.compare(part, writer, kinds));
        }
        for keyword in ["anyOf", "oneOf"]
            .into_iter()
            .filter(|it| !is_kept(reader, writer, &[it]))
        {
            for kind in (0..KINDS.len())
                .map(|bit| 1 << bit)
                .filter(|kind| kinds & kind != 0)
            {
                found.extend(self.compare_union(reader, keyword, writer, kind));
            }
        }
        if reader.get("not").is_some() {
            let excluded = reader.child("not");
            let is_excluded = are_disjoint(excluded, writer, kinds, 4)
                || (writer.get("not").is_some()
                    && self
                        .compare(writer.child("not"), excluded, kinds)
                        .is_empty());
            found.extend((!is_excluded).then(|| {
                broken(
                    "NOT_TYPE_EXTENDED",
                    "the reader's `not` may exclude values of the writer",
                )
            }));
        }
        let opaque = [
            "unevaluatedProperties",
            "unevaluatedItems",
            "$dynamicRef",
            "$recursiveRef",
        ]
        .into_iter()
        .chain(reader.target().is_none().then_some("$ref"));
        found.extend(
            opaque
                .filter(|it| reader.get(it).is_some_and(|it| *it != true))
                .map(undecided),
        );
        found.extend((!is_kept(reader, writer, &["if", "then", "else"])).then(|| undecided("if")));
        found
    }

    fn compare_union(
        &mut self,
        reader: JsonSchemaNode<'_>,
        keyword: &str,
        writer: JsonSchemaNode<'_>,
        kind: u8,
    ) -> Vec<Misfit> {
        let mut candidates = reader.children(keyword);
        candidates.retain(|it| !are_disjoint(*it, writer, kind, 4));
        match candidates[..] {
            [only] => self.compare(only, writer, kind),
            _ if !candidates
                .iter()
                .any(|it| self.compare(*it, writer, kind).is_empty()) =>
            {
                let kind = KINDS[kind.trailing_zeros() as usize];
                vec![broken(
                    "SUM_TYPE_NARROWED",
                    format!(
                        "no branch of the reader's `{keyword}` takes every {kind} of the writer"
                    ),
                )]
            }
            _ if keyword == "anyOf" => Vec::new(),
            _ => vec![broken(
                "SUM_TYPE_OVERLAPS",
                "a value may match two branches of the reader's `oneOf`; use `anyOf`, or a required `const` property",
            )],
        }
    }
}

/// Whether the reader lacks the first of these keywords, or has all of them as the writer does.
pub(super) fn is_kept(
    reader: JsonSchemaNode<'_>,
    writer: JsonSchemaNode<'_>,
    keywords: &[&str],
) -> bool {
    let is_same = |keyword: &&str| {
        reader.get(keyword).is_some() == writer.get(keyword).is_some()
            && reader.child(keyword).equals(writer.child(keyword))
    };
    keywords
        .first()
        .is_none_or(|first| reader.get(first).is_none())
        || keywords.iter().all(is_same)
}

pub(super) fn undecided(keyword: &str) -> Misfit {
    broken(
        "UNDECIDED",
        format!(
            "the reader has `{keyword}`, whose effect on this change cannot be decided; leave that part as it is"
        ),
    )
}

/// Whether certainly no value of these kinds fits both.
fn are_disjoint(one: JsonSchemaNode<'_>, other: JsonSchemaNode<'_>, kinds: u8, depth: u8) -> bool {
    let kinds = kinds & one.kinds() & other.kinds();
    // 1 and 1.0 are the same value, also inside an array or an object.
    let differ = |left: &Value, right: &Value| match kind_of(left) & NUMBER {
        0 => left != right && !left.is_array() && !left.is_object(),
        _ => left.as_f64() != right.as_f64(),
    };
    if kinds == 0
        || one
            .choices()
            .zip(other.choices())
            .is_some_and(|(left, right)| {
                left.iter()
                    .all(|left| right.iter().all(|right| differ(left, right)))
            })
    {
        return true;
    }
    let Some(depth) = depth.checked_sub(1) else {
        return false;
    };
    let mut required = one
        .list("required")
        .iter()
        .chain(other.list("required"))
        .filter_map(Value::as_str);
    match (one.target(), other.target()) {
        (None, None) => {
            kinds == OBJECT
                && required.any(|name| {
                    are_disjoint(property(one, name), property(other, name), ANY, depth)
                })
        }
        (first, second) => {
            are_disjoint(first.unwrap_or(one), second.unwrap_or(other), kinds, depth)
        }
    }
}

/// A schema that this property's values certainly fit.
fn property<'a>(object: JsonSchemaNode<'a>, name: &str) -> JsonSchemaNode<'a> {
    object.named("properties", name).unwrap_or_else(|| {
        match object.entries("patternProperties").is_empty() {
            true => object.child("additionalProperties"),
            false => object.anything(),
        }
    })
}
