//! The specification's "Schema Resolution", with the rules' names of Apache Avro's `SchemaCompatibility`.

use std::collections::HashMap;

use apache_avro::Schema;
use apache_avro::schema::RecordSchema;
use serde_json::Value;

use super::adapt::ALIASES;
use super::normalize::{DEFAULT, split_name};
use super::{AvroSchema, fixed_size, type_name};
use crate::Misfit;
use crate::schema::{INCOMPATIBILITIES_MAX, broken};

struct AvroResolution<'a> {
    reader: &'a AvroSchema,
    writer: &'a AvroSchema,
    /// The verdicts on pairs of records. A pair that is being compared counts as compatible.
    records: HashMap<[*const RecordSchema; 2], Vec<Misfit>>,
}

impl AvroSchema {
    pub(crate) fn cannot_read(&self, writer: &Self) -> Vec<Misfit> {
        AvroResolution {
            reader: self,
            writer,
            records: HashMap::new(),
        }
        .compare(self.root(), writer.root())
    }
}

impl AvroResolution<'_> {
    fn compare(&mut self, reader: &Schema, writer: &Schema) -> Vec<Misfit> {
        let (reader, writer) = (self.reader.resolved(reader), self.writer.resolved(writer));
        let (reads, writes) = (type_name(reader), type_name(writer));
        let in_each = |found: Vec<Misfit>| found.into_iter().map(|it| it.below("[]")).collect();
        let (rule, reason) = match (reader, writer) {
            (_, Schema::Union(union)) => {
                return union
                    .variants()
                    .iter()
                    .flat_map(|branch| self.compare(reader, branch))
                    .collect();
            }
            (Schema::Union(union), _) => {
                let mut closest = None;
                for branch in union.variants() {
                    let (found, branch) =
                        (self.compare(branch, writer), self.reader.resolved(branch));
                    if found.is_empty() {
                        return found;
                    }
                    closest = closest
                        .or((type_name(branch) == writes && names_match(branch, writer))
                            .then_some(found));
                }
                let reason = format!(
                    "the reader's union has no branch for the writer's {}",
                    described(writer)
                );
                return closest.unwrap_or_else(|| vec![broken("MISSING_UNION_BRANCH", reason)]);
            }
            _ if reads != writes && !is_promoted(writes, reads) => (
                "TYPE_MISMATCH",
                format!("the reader's {reads} cannot read the writer's {writes}"),
            ),
            _ if !names_match(reader, writer) => (
                "NAME_MISMATCH",
                format!(
                    "the reader's {} has no alias for the writer's {}",
                    described(reader),
                    described(writer)
                ),
            ),
            _ if fixed_size(reader) != fixed_size(writer) => (
                "FIXED_SIZE_MISMATCH",
                format!("the size of {} has changed", described(reader)),
            ),
            // The reader would move the point.
            (Schema::Decimal(reader), Schema::Decimal(writer)) if reader.scale != writer.scale => (
                "TYPE_MISMATCH",
                format!(
                    "the reader's decimal has the scale {}, the writer's {}",
                    reader.scale, writer.scale
                ),
            ),
            (Schema::Array(reader), Schema::Array(writer)) => {
                return in_each(self.compare(&reader.items, &writer.items));
            }
            (Schema::Map(reader), Schema::Map(writer)) => {
                return in_each(self.compare(&reader.types, &writer.types));
            }
            (Schema::Record(reader), Schema::Record(writer)) => {
                return self.compare_records(reader, writer);
            }
            (Schema::Enum(reader), Schema::Enum(writer)) if reader.default.is_none() => {
                let missing = writer
                    .symbols
                    .iter()
                    .filter(|it| !reader.symbols.contains(it));
                return missing
                    .map(|it| {
                        broken(
                            "MISSING_ENUM_SYMBOLS",
                            format!("the reader's enum lacks `{it}`, and has no default"),
                        )
                    })
                    .collect();
            }
            _ => return Vec::new(),
        };
        vec![broken(rule, reason)]
    }

    fn compare_records(&mut self, reader: &RecordSchema, writer: &RecordSchema) -> Vec<Misfit> {
        let pair = [reader, writer].map(std::ptr::from_ref);
        if let Some(known) = self.records.get(&pair) {
            return known.clone();
        }
        self.records.insert(pair, Vec::new());
        let written: HashMap<_, _> = writer
            .fields
            .iter()
            .map(|field| (&field.name, &field.schema))
            .collect();
        let mut all = Vec::new();
        for field in &reader.fields {
            let found = match [&field.name]
                .into_iter()
                .chain(&field.aliases)
                .find_map(|name| written.get(name))
            {
                Some(schema) => self.compare(&field.schema, schema),
                None if field.custom_attributes.contains_key(DEFAULT)
                    && self.reader.default_of(field).is_ok() =>
                {
                    continue;
                }
                None => vec![broken(
                    "READER_FIELD_MISSING_DEFAULT_VALUE",
                    "the writer lacks this field, and the reader has no valid default for it",
                )],
            };
            all.extend(found.into_iter().map(|it| it.in_field(&field.name)));
            all.truncate(INCOMPATIBILITIES_MAX);
        }
        if !all.is_empty() {
            // Verdicts since may have relied on this pair.
            self.records.retain(|_, found| !found.is_empty());
        }
        self.records.insert(pair, all.clone());
        all
    }
}

fn is_promoted(from: &str, to: &str) -> bool {
    matches!(
        (from, to),
        ("int", "long")
            | ("int" | "long", "float")
            | ("int" | "long" | "float", "double")
            | ("string", "bytes")
            | ("bytes", "string")
    )
}

fn names_match(reader: &Schema, writer: &Schema) -> bool {
    let Some((own, written)) = reader.name().zip(writer.name()) else {
        return true;
    };
    let attributes = reader.custom_attributes();
    let aliases = attributes.and_then(|it| it.get(ALIASES)?.as_array());
    let mut aliases = aliases.into_iter().flatten().filter_map(Value::as_str);
    split_name(own.name()).1 == split_name(written.name()).1
        || aliases.any(|alias| alias.trim_start_matches('.') == written.name())
}

fn described(schema: &Schema) -> String {
    let kind = type_name(schema);
    schema
        .name()
        .map_or_else(|| kind.to_owned(), |name| format!("{kind} `{name}`"))
}
