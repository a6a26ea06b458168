//! Avro, whose schemas `apache-avro` parses. Source: the Apache Avro specification, 1.12.

mod adapt;
mod branches;
mod compatibility;
pub(crate) mod derive;
mod logical;
mod normalize;
mod read;
pub(crate) mod text;
mod write;

use std::sync::Once;

use apache_avro::Schema;
use apache_avro::schema::{DecimalSchema, InnerDecimalSchema, ResolvedSchema};
use self_cell::self_cell;
use serde_json::json;

use crate::{Misfit, SchemaForms, SchemaSource, json};

pub(crate) struct AvroSchema {
    parsed: ParsedAvro,
    pub(crate) normalized: String,
    /// The same with the definitions of its references inside.
    pub(crate) inlined: Result<String, Misfit>,
    is_rearranged: bool,
}

self_cell!(
    /// Owns a record whose fields are the references and, last, the schema.
    struct ParsedAvro {
        owner: Schema,
        #[covariant]
        dependent: AvroTypes,
    }
);

struct AvroTypes<'a> {
    root: &'a Schema,
    names: ResolvedSchema<'a>,
}

impl AvroSchema {
    pub(crate) fn new(source: &SchemaSource) -> Result<Self, Misfit> {
        static CONFIGURED: Once = Once::new();
        CONFIGURED.call_once(adapt::set_name_rules);
        let (mut names, mut fields, mut normalized) =
            (normalize::AvroNames::default(), Vec::new(), String::new());
        for text in source
            .references
            .iter()
            .map(|(_, text)| text)
            .chain([&source.text])
        {
            let mut schema = names.normalize(json::to_serde(&text::parse(text)?)?)?;
            normalized = schema.to_string();
            adapt::adapt(&mut schema, "");
            fields.push(json!({"name": format!("f{}", fields.len()), "type": schema}));
        }
        let all = Schema::parse(json!({"type": "record", "name": "the schemas", "fields": fields}))
            .map_err(Misfit::new)?;
        let parsed = ParsedAvro::try_new(all, |all| {
            let root = match all {
                Schema::Record(record) => record.fields.last().map_or(all, |last| &last.schema),
                other => other,
            };
            Ok::<_, apache_avro::Error>(AvroTypes {
                root,
                names: ResolvedSchema::new(all)?,
            })
        });
        Ok(Self {
            parsed: parsed.map_err(Misfit::new)?,
            normalized,
            inlined: names.inlined().map(|it| it.to_string()),
            is_rearranged: names.is_rearranged,
        })
    }

    /// Its text is one that every client parses. `written` is that of its source.
    pub(crate) fn forms(&self, written: &str) -> Result<SchemaForms, Misfit> {
        // Serializers send a primitive type in either form, and expect the short one.
        let text = match self.is_rearranged || self.normalized.starts_with('"') {
            true => self.normalized.clone(),
            false => json::to_text(&text::parse(written)?)?,
        };
        // Definitions that were moved may nest deeper than a text can.
        if self.is_rearranged {
            json::parse_text(&text)?;
        }
        Ok(SchemaForms {
            text,
            normalized: self.normalized.clone(),
            printed: None,
            serialized: None,
        })
    }

    /// The full name of its type.
    pub(crate) fn record_name(&self) -> String {
        let root = self.resolved(self.root());
        let name = root.name().map(ToString::to_string);
        name.unwrap_or_else(|| type_name(root).to_owned())
    }

    fn root(&self) -> &Schema {
        self.parsed.borrow_dependent().root
    }

    /// The definition that a name stands for.
    fn resolved<'a>(&'a self, schema: &'a Schema) -> &'a Schema {
        match schema {
            Schema::Ref { name } => self
                .parsed
                .borrow_dependent()
                .names
                .get_names()
                .get(name)
                .copied()
                .unwrap_or(schema),
            other => other,
        }
    }
}

/// The type's name in the specification. Logical types other than decimals, dates and times are removed before parsing.
fn type_name(schema: &Schema) -> &'static str {
    match schema {
        Schema::Null => "null",
        Schema::Boolean => "boolean",
        Schema::Int | Schema::Date | Schema::TimeMillis => "int",
        Schema::Long
        | Schema::TimeMicros
        | Schema::TimestampMillis
        | Schema::TimestampMicros
        | Schema::TimestampNanos
        | Schema::LocalTimestampMillis
        | Schema::LocalTimestampMicros
        | Schema::LocalTimestampNanos => "long",
        Schema::Float => "float",
        Schema::Double => "double",
        Schema::String => "string",
        Schema::Array(_) => "array",
        Schema::Map(_) => "map",
        Schema::Union(_) => "union",
        Schema::Record(_) => "record",
        Schema::Enum(_) => "enum",
        other if fixed_size(other).is_some() => "fixed",
        _ => "bytes",
    }
}

fn fixed_size(schema: &Schema) -> Option<usize> {
    match schema {
        Schema::Fixed(fixed)
        | Schema::Decimal(DecimalSchema {
            inner: InnerDecimalSchema::Fixed(fixed),
            ..
        }) => Some(fixed.size),
        _ => None,
    }
}
