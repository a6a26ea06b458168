//! Compares the keywords that constrain one kind of value.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use apache_avro::BigDecimal;
use serde_json::Value;

use super::compatibility::{JsonInclusion, is_kept, undecided};
use super::node::{ANY, ARRAY, INTEGER, JsonSchemaNode, KINDS, NUMBER, OBJECT, STRING, kind_of};
use super::patterns;
use crate::Misfit;
use crate::schema::broken;

/// The kinds that each bound concerns, and how a stricter one compares.
const BOUNDS: [(&str, u8, Ordering); 8] = [
    ("minimum", NUMBER, Ordering::Greater),
    ("maximum", NUMBER, Ordering::Less),
    ("minLength", STRING, Ordering::Greater),
    ("maxLength", STRING, Ordering::Less),
    ("minItems", ARRAY, Ordering::Greater),
    ("maxItems", ARRAY, Ordering::Less),
    ("minProperties", OBJECT, Ordering::Greater),
    ("maxProperties", OBJECT, Ordering::Less),
];

impl JsonInclusion {
    pub(super) fn compare_assertions(
        &mut self,
        reader: JsonSchemaNode<'_>,
        writer: JsonSchemaNode<'_>,
        kinds: u8,
    ) -> Vec<Misfit> {
        let refused = kinds & !reader.declared_kinds();
        if refused != 0 {
            let names: Vec<_> = (0..)
                .zip(KINDS)
                .filter(|(bit, _)| refused & 1 << bit != 0)
                .map(|(_, name)| name)
                .collect();
            return vec![broken(
                "TYPE_NARROWED",
                format!("the reader does not take the writer's {}", names.join(", ")),
            )];
        }
        let mut found = Vec::new();
        for allowed in [
            reader.choices(),
            reader.get("enum").map(|_| reader.list("enum")),
        ]
        .into_iter()
        .flatten()
        {
            let reason = match writer.choices().map(|all| {
                all.iter()
                    .find(|it| kind_of(it) & kinds != 0 && !allowed.contains(it))
            }) {
                Some(None) => continue,
                Some(Some(missing)) => {
                    format!("the reader does not take the writer's value {missing}")
                }
                None => "only the reader lists its values".to_owned(),
            };
            found.push(broken("ENUM_ARRAY_NARROWED", reason));
        }
        let stricter = stricter_keywords(reader, writer, kinds).into_iter();
        found.extend(stricter.map(|keyword| {
            broken(
                "CONSTRAINT_NARROWED",
                format!("the reader's `{keyword}` is new, or may refuse more than the writer's"),
            )
        }));
        if kinds & ARRAY != 0 {
            found.extend(self.compare_items(reader, writer));
        }
        if kinds & OBJECT != 0 {
            found.extend(self.compare_properties(reader, writer));
            found.extend(self.compare_requirements(reader, writer));
        }
        found
    }

    fn compare_items(
        &mut self,
        reader: JsonSchemaNode<'_>,
        writer: JsonSchemaNode<'_>,
    ) -> Vec<Misfit> {
        let ((reads, further_reads), (writes, further_writes)) = (items(reader), items(writer));
        let mut found = Vec::new();
        for index in 0..reads.len().max(writes.len()) {
            let own = reads.get(index).map_or(further_reads, |it| reader.at(it));
            let written = writes.get(index).map_or(further_writes, |it| writer.at(it));
            found.extend(
                self.compare(own, written, ANY)
                    .into_iter()
                    .map(|it| it.in_element(index)),
            );
        }
        found.extend(
            self.compare(further_reads, further_writes, ANY)
                .into_iter()
                .map(|it| it.below("[]")),
        );
        found.extend(
            (!is_kept(reader, writer, &["contains", "minContains", "maxContains"]))
                .then(|| undecided("contains")),
        );
        found
    }

    fn compare_properties(
        &mut self,
        reader: JsonSchemaNode<'_>,
        writer: JsonSchemaNode<'_>,
    ) -> Vec<Misfit> {
        let mut found = Vec::new();
        let listed = [reader, writer].map(|it| it.entries("properties")).concat();
        for name in BTreeSet::from_iter(listed.into_iter().map(|(name, _)| name)) {
            let (Some(own), Some(written)) = (schemas_of(reader, name), schemas_of(writer, name))
            else {
                return vec![undecided("patternProperties")];
            };
            for own in own {
                let misfits = written
                    .iter()
                    .map(|written| self.compare(own, *written, ANY))
                    .min_by_key(Vec::len)
                    .unwrap_or_default();
                let misfits = match (
                    reader.named("properties", name),
                    writer.named("properties", name),
                ) {
                    _ if misfits.is_empty() => continue,
                    (_, None) if written.iter().all(|it| *it.value == true) => vec![broken(
                        "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                        "the writer allows any value under this name, since it lacks `\"additionalProperties\": false`, and the reader does not",
                    )],
                    (None, _) if *own.value == false => vec![broken(
                        "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                        "the reader lacks this property, and allows no others",
                    )],
                    _ => misfits,
                };
                found.extend(misfits.into_iter().map(|it| it.in_field(name)));
            }
        }
        // The names that neither lists. Two different patterns may match the same one.
        let patterns = reader.entries("patternProperties").into_iter();
        let further = (None, reader.child("additionalProperties"));
        for (pattern, own) in patterns.map(|(it, own)| (Some(it), own)).chain([further]) {
            let others = writer
                .entries("patternProperties")
                .into_iter()
                .filter(|(it, _)| {
                    pattern.is_some() || reader.named("patternProperties", it).is_none()
                })
                .map(|(_, schema)| schema)
                .chain([writer.child("additionalProperties")]);
            let written = pattern
                .and_then(|it| writer.named("patternProperties", it))
                .map_or_else(|| others.collect(), |same| vec![same]);
            for written in written {
                match self.compare(own, written, ANY) {
                    misfits if misfits.is_empty() || *own.value != false => {
                        found.extend(misfits.into_iter().map(|it| it.below("[]")))
                    }
                    _ => found.push(broken(
                        "ADDITIONAL_PROPERTIES_REMOVED",
                        "only the writer allows further properties",
                    )),
                }
            }
        }
        found
    }

    fn compare_requirements(
        &mut self,
        reader: JsonSchemaNode<'_>,
        writer: JsonSchemaNode<'_>,
    ) -> Vec<Misfit> {
        let required = writer.list("required");
        let added = reader
            .list("required")
            .iter()
            .filter(|it| !required.contains(it))
            .filter_map(Value::as_str);
        let mut found: Vec<_> = added
            .map(|name| {
                broken(
                    "REQUIRED_ATTRIBUTE_ADDED",
                    "only the reader requires this property",
                )
                .in_field(name)
            })
            .collect();
        for keyword in ["dependencies", "dependentRequired", "dependentSchemas"] {
            for (name, own) in reader.entries(keyword) {
                let written = writer.named(keyword, name).unwrap_or(writer);
                let holds = match own.value.as_array() {
                    Some(names) => names.iter().all(|it| {
                        required.contains(it)
                            || written.value.as_array().is_some_and(|all| all.contains(it))
                    }),
                    None => self.compare(own, written, OBJECT).is_empty(),
                };
                found.extend((!holds).then(|| {
                    broken(
                        "DEPENDENCY_ADDED",
                        format!("the reader's `{keyword}` asks for more beside this property"),
                    )
                    .in_field(name)
                }));
            }
        }
        let [own, written] = [reader, writer].map(|it| it.child("propertyNames"));
        if !self.compare(own, written, STRING).is_empty() {
            found.push(broken(
                "CONSTRAINT_NARROWED",
                "the reader's `propertyNames` may refuse names of the writer",
            ));
        }
        found
    }
}

fn stricter_keywords(
    reader: JsonSchemaNode<'_>,
    writer: JsonSchemaNode<'_>,
    kinds: u8,
) -> Vec<&'static str> {
    let mut found = Vec::new();
    for (keyword, concerns, stricter) in BOUNDS
        .into_iter()
        .filter(|(_, concerns, _)| kinds & concerns != 0)
    {
        let mut written = bounds(writer, keyword);
        written.extend(
            (concerns != NUMBER && stricter == Ordering::Greater).then(|| (0.into(), false)),
        );
        let holds = |(own, is_exclusive): &(BigDecimal, bool)| {
            written.iter().any(|(other, excludes)| {
                other.cmp(own) == stricter || (other == own && excludes >= is_exclusive)
            })
        };
        found.extend((!bounds(reader, keyword).iter().all(holds)).then_some(keyword));
    }
    if let Some(own) = number(reader, "multipleOf").filter(|_| kinds & NUMBER != 0) {
        let mut steps = number(writer, "multipleOf")
            .into_iter()
            .chain((kinds & NUMBER == INTEGER).then(|| 1.into()));
        found.extend((!steps.any(|step| step % &own == 0)).then_some("multipleOf"));
    }
    for (keyword, concerns) in [("pattern", STRING), ("uniqueItems", ARRAY)] {
        let [own, written] = [reader, writer].map(|it| it.get(keyword).filter(|it| **it != false));
        found.extend((kinds & concerns != 0 && own.is_some() && own != written).then_some(keyword));
    }
    found
}

/// Each with whether it is exclusive.
fn bounds(node: JsonSchemaNode<'_>, keyword: &str) -> Vec<(BigDecimal, bool)> {
    let exclusive = match keyword {
        "minimum" => Some("exclusiveMinimum"),
        "maximum" => Some("exclusiveMaximum"),
        _ => None,
    };
    // In draft 4 it is a flag.
    let is_exclusive = exclusive
        .and_then(|it| node.get(it))
        .is_some_and(|it| *it == true);
    let plain = number(node, keyword).map(|it| (it, is_exclusive));
    let strict = exclusive.and_then(|it| Some((number(node, it)?, true)));
    plain.into_iter().chain(strict).collect()
}

fn number(node: JsonSchemaNode<'_>, keyword: &str) -> Option<BigDecimal> {
    node.get(keyword)?.as_number()?.to_string().parse().ok()
}

/// The schemas of the first items, and that of the others.
fn items(node: JsonSchemaNode<'_>) -> (&[Value], JsonSchemaNode<'_>) {
    match node.get("items") {
        Some(Value::Array(first)) => (first, node.child("additionalItems")),
        _ => (node.list("prefixItems"), node.child("items")),
    }
}

/// All that apply to a property; `None` if a pattern cannot be read.
fn schemas_of<'a>(object: JsonSchemaNode<'a>, name: &str) -> Option<Vec<JsonSchemaNode<'a>>> {
    let mut found = Vec::from_iter(object.named("properties", name));
    for (pattern, schema) in object.entries("patternProperties") {
        found.extend(patterns::is_match(pattern, name)?.then_some(schema));
    }
    if found.is_empty() {
        found.push(object.child("additionalProperties"));
    }
    Some(found)
}
