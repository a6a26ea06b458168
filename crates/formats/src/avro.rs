//! Avro, read and written by `apache-avro`. Source: the Apache Avro specification, 1.12.

mod branches;
mod compatibility;
mod normalize;
mod values;

use std::sync::Once;

use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::schema::{DecimalSchema, InnerDecimalSchema, ResolvedSchema};
use apache_avro::writer::datum::GenericDatumWriter;
use apache_avro::{Schema, util, validator};
use jaq_json::Val;
use prost::encoding::decode_varint;
use self_cell::self_cell;
use serde_json::json;

use crate::{Misfit, SchemaSource, json};

/// What one value may allocate: a few bytes can announce an array of a billion nulls.
const VALUE_BYTES_MAX: usize = 64 << 20;

pub(crate) struct AvroSchema {
    parsed: ParsedAvro,
    /// Whether a union has two branches besides null.
    has_choices: bool,
    pub(crate) normalized: String,
}

self_cell!(
    /// Owns a record whose fields are the references and, last, the schema.
    struct ParsedAvro {
        owner: Schema,
        #[covariant]
        dependent: AvroCodec,
    }
);

struct AvroCodec<'a> {
    root: &'a Schema,
    names: ResolvedSchema<'a>,
    reader: GenericDatumReader<'a>,
    writer: GenericDatumWriter<'a>,
}

impl AvroSchema {
    pub(crate) fn new(source: &SchemaSource) -> Result<Self, Misfit> {
        static CONFIGURED: Once = Once::new();
        CONFIGURED.call_once(|| {
            util::max_allocation_bytes(VALUE_BYTES_MAX);
            util::max_decode_recursion_depth(json::DEPTH_MAX);
            // These fail only if they are set already.
            let _ = validator::set_schema_name_validator(Box::new(normalize::CheckedNames));
            let _ = validator::set_schema_namespace_validator(Box::new(normalize::CheckedNames));
        });
        let (mut names, mut fields, mut normalized) =
            (normalize::AvroNames::default(), Vec::new(), String::new());
        for text in source
            .references
            .iter()
            .map(|(_, text)| text)
            .chain([&source.text])
        {
            let mut schema = json::to_serde(&json::parse_text(text)?)?;
            normalized = names.normalize(&mut schema)?;
            fields.push(json!({"name": format!("f{}", fields.len()), "type": schema}));
        }
        let all = Schema::parse(json!({"type": "record", "name": "the schemas", "fields": fields}))
            .map_err(Misfit::new)?;
        let has_choices = branches::has_choices(&all);
        let parsed = ParsedAvro::try_new(all, |all| {
            let root = match all {
                Schema::Record(record) => record.fields.last().map_or(all, |last| &last.schema),
                other => other,
            };
            Ok::<_, apache_avro::Error>(AvroCodec {
                root,
                names: ResolvedSchema::new(all)?,
                reader: reader_of(root, all)?,
                writer: GenericDatumWriter::builder(root)
                    .schemata(vec![all])?
                    .validate(false)
                    .build()?,
            })
        });
        Ok(Self {
            parsed: parsed.map_err(Misfit::new)?,
            has_choices,
            normalized,
        })
    }

    pub(crate) fn decode(&self, payload: &[u8]) -> Result<Val, Misfit> {
        let mut rest = payload;
        match self.parsed.borrow_dependent().reader.read_value(&mut rest) {
            Ok(value) if rest.is_empty() => Ok(self.to_val(self.root(), value)),
            Ok(_) => Err(Misfit::new(format!(
                "{} bytes follow the Avro value",
                rest.len()
            ))),
            Err(error) => Err(self
                .locate(self.root(), &mut &*payload, &mut 200)
                .err()
                .flatten()
                .unwrap_or_else(|| malformed(&error))),
        }
    }

    pub(crate) fn encode(&self, value: &Val, out: &mut Vec<u8>) -> Result<(), Misfit> {
        let value = self.to_avro(self.root(), value, values::AvroSpelling::Json)?;
        self.parsed
            .borrow_dependent()
            .writer
            .write_value_ref(out, &value)
            .map(drop)
            .map_err(Misfit::new)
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

    /// Reads field by field, because the library's errors name none. Gives up with `None` when `steps` are used up.
    fn locate(
        &self,
        schema: &Schema,
        bytes: &mut &[u8],
        steps: &mut u32,
    ) -> Result<(), Option<Misfit>> {
        *steps = steps.checked_sub(1).ok_or(None)?;
        match self.resolved(schema) {
            Schema::Record(record) => record.fields.iter().try_for_each(|field| {
                self.locate(&field.schema, bytes, steps)
                    .map_err(|it| Some(it?.in_field(&field.name)))
            }),
            Schema::Union(union) => {
                let branch = decode_varint(bytes)
                    .ok()
                    .filter(|it| it % 2 == 0)
                    .and_then(|it| union.variants().get(it as usize / 2));
                self.locate(
                    branch.ok_or_else(|| {
                        Misfit::new("malformed Avro: it names no branch of the union")
                    })?,
                    bytes,
                    steps,
                )
            }
            other => {
                let read = reader_of(other, self.parsed.borrow_owner())
                    .and_then(|reader| reader.read_value(bytes));
                read.map(drop).map_err(|error| Some(malformed(&error)))
            }
        }
    }
}

fn reader_of<'a>(
    schema: &'a Schema,
    all: &'a Schema,
) -> apache_avro::AvroResult<GenericDatumReader<'a>> {
    GenericDatumReader::builder(schema)
        .writer_schemata(vec![all])?
        .build()
}

fn malformed(error: &apache_avro::Error) -> Misfit {
    Misfit::new(format!("malformed Avro: {error}"))
}

/// The type's name in the specification. Logical types other than decimals are removed before parsing.
fn type_name(schema: &Schema) -> &'static str {
    match schema {
        Schema::Null => "null",
        Schema::Boolean => "boolean",
        Schema::Int => "int",
        Schema::Long => "long",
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
