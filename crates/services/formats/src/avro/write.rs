//! Writes a program's value in Avro's binary encoding.

use apache_avro::Schema;
use apache_avro::schema::{RecordField, RecordSchema};
use jaq_json::{Num, Val};

use super::normalize::DEFAULT;
use super::{AvroSchema, fixed_size, logical, type_name};
use crate::json::{self, as_str, string};
use crate::marks::{self, BranchName};
use crate::{Misfit, ValueMarks, scalar};

pub(super) struct AvroWriter<'a> {
    pub(super) schema: &'a AvroSchema,
    pub(super) marks: Option<&'a ValueMarks>,
    pub(super) spelling: AvroSpelling,
    /// Whether a union compares its branches. Only then does it matter what a float does to a number.
    pub(super) is_comparing: bool,
    pub(super) out: &'a mut Vec<u8>,
    /// How many more levels the value may nest.
    depth: usize,
}

/// How unions, bytes and decimals are given.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum AvroSpelling {
    /// As they are decoded: unwrapped, as base64 and as numbers.
    Plain,
    /// As in Avro's JSON encoding: wrapped, and with a character for each byte.
    Standard,
    /// As in a field's default: unwrapped, and with a character for each byte.
    Default,
}

/// What writing does to a value, from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AvroChange {
    Unchanged,
    /// A float that prints as the number, such as 0.1, but is less precise than a double or a decimal.
    Narrowed,
    StringParsed,
    FieldAdded,
    Rounded,
    /// Something is spelled as only Avro's JSON encoding does: a union as `{"string": "a"}`, or bytes as `"\u00ff"`.
    Respelled,
}

impl AvroSchema {
    /// A value without marks is in Avro's JSON encoding if it has a spelling that only that has.
    pub(crate) fn encode(
        &self,
        value: &Val,
        marks: Option<&ValueMarks>,
        out: &mut Vec<u8>,
    ) -> Result<(), Misfit> {
        let (start, former) = (out.len(), marks.and_then(|it| it.root_branch.as_ref()));
        let mut write = |spelling| {
            out.truncate(start);
            AvroWriter::new(self, marks, spelling, out).value(self.root(), value, former)
        };
        match write(AvroSpelling::Plain) {
            Ok(AvroChange::Respelled) if marks.is_none() => write(AvroSpelling::Standard).map(drop),
            Err(misfit) if marks.is_none() => match write(AvroSpelling::Standard) {
                Ok(AvroChange::Respelled) => Ok(()),
                _ => Err(misfit),
            },
            written => written.map(drop),
        }
    }

    /// The bytes of a field's default.
    pub(super) fn default_of(&self, field: &RecordField) -> Result<Vec<u8>, Misfit> {
        let mut out = Vec::new();
        AvroWriter::new(self, None, AvroSpelling::Default, &mut out).default(field)?;
        Ok(out)
    }
}

impl<'a> AvroWriter<'a> {
    fn new(
        schema: &'a AvroSchema,
        marks: Option<&'a ValueMarks>,
        spelling: AvroSpelling,
        out: &'a mut Vec<u8>,
    ) -> Self {
        Self {
            schema,
            marks,
            spelling,
            is_comparing: false,
            out,
            depth: json::DEPTH_MAX,
        }
    }

    /// `former` is the branch of the value that was read in this place.
    pub(super) fn value(
        &mut self,
        schema: &Schema,
        value: &Val,
        former: Option<&BranchName>,
    ) -> Result<AvroChange, Misfit> {
        match self.schema.resolved(schema) {
            Schema::Union(union) => self.union(union, value, former),
            Schema::Array(array) => self.nested(|it| it.elements(&array.items, value)),
            Schema::Map(map) => self.nested(|it| it.entries(&map.types, value)),
            Schema::Record(record) => self.nested(|it| it.record(record, value)),
            other => {
                self.scalar(other, value)?;
                let is_respelled = self.spelling == AvroSpelling::Standard
                    && matches!(type_name(other), "bytes" | "fixed")
                    && as_str(value).is_ok_and(|it| !is_printable(it));
                Ok(match self.is_comparing {
                    _ if is_respelled => AvroChange::Respelled,
                    true => change_of(other, value),
                    false => AvroChange::Unchanged,
                })
            }
        }
    }

    pub(super) fn long(&mut self, number: i64) {
        scalar::put_zigzag(number, self.out);
    }

    fn scalar(&mut self, schema: &Schema, value: &Val) -> Result<(), Misfit> {
        match schema {
            // Java takes any number in a string as a default.
            Schema::Float | Schema::Double
                if self.spelling == AvroSpelling::Default && matches!(value, Val::TStr(_)) =>
            {
                let number: f64 = as_str(value)?.parse().map_err(Misfit::new)?;
                self.scalar(schema, &number.into())?;
            }
            Schema::Null if matches!(value, Val::Null) => {}
            Schema::Null => return Err(scalar::expected("null", value)),
            Schema::Boolean => self.out.push(scalar::as_bool(value)?.into()),
            Schema::Float => self.out.extend(marks::float_bytes(value, self.marks)?),
            Schema::Double => self.out.extend(marks::double_bytes(value, self.marks)?),
            Schema::String => self.bytes(schema, as_str(value)?.as_bytes())?,
            Schema::Bytes | Schema::Fixed(_) => match self.spelling {
                AvroSpelling::Plain => self.bytes(schema, &scalar::as_bytes(value)?)?,
                _ => self.bytes(schema, &characters_as_bytes(value)?)?,
            },
            Schema::Decimal(decimal) => {
                let bytes = match (self.spelling, as_str(value)) {
                    (AvroSpelling::Default, Ok(_)) => characters_as_bytes(value)?,
                    (AvroSpelling::Standard, Ok(text)) if !may_be_amount(text) => {
                        let number = logical::scaled(decimal, &characters_as_bytes(value)?)?;
                        logical::unscaled(decimal, &crate::decimal::exact(&number), None)?
                    }
                    _ => logical::unscaled(decimal, value, self.marks)?,
                };
                let extended = logical::sign_extended(bytes, fixed_size(schema));
                let bytes = extended.ok_or_else(|| scalar::expected("a smaller decimal", value))?;
                self.bytes(schema, &bytes)?;
            }
            Schema::Enum(known) => {
                let symbol = as_str(value)?;
                let index = known.symbols.iter().position(|it| it == symbol);
                self.long(index.ok_or_else(|| {
                    let symbols = known.symbols.join(", ");
                    Misfit::new(format!("`{symbol}` is none of {symbols}"))
                })? as i64);
            }
            whole => {
                let time = match (self.spelling, value) {
                    (AvroSpelling::Plain | AvroSpelling::Standard, Val::TStr(_)) => {
                        logical::time(whole, as_str(value)?)?
                    }
                    _ => None,
                };
                self.long(match (time, type_name(whole)) {
                    (Some(number), _) => number,
                    (None, "int") => scalar::as_integer::<i32>(value, "an int")?.into(),
                    (None, _) => scalar::as_integer(value, "a long")?,
                });
            }
        }
        Ok(())
    }

    fn bytes(&mut self, schema: &Schema, bytes: &[u8]) -> Result<(), Misfit> {
        match fixed_size(schema) {
            Some(size) if size != bytes.len() => {
                let found = bytes.len();
                return Err(Misfit::new(format!("expected {size} bytes, found {found}")));
            }
            Some(_) => {}
            None if self.schema.is_only_bytes() => {}
            None => self.long(bytes.len() as i64),
        }
        self.out.extend(bytes);
        Ok(())
    }

    fn nested(
        &mut self,
        write: impl FnOnce(&mut Self) -> Result<AvroChange, Misfit>,
    ) -> Result<AvroChange, Misfit> {
        self.depth = self.depth.checked_sub(1).ok_or_else(json::too_deep)?;
        let written = write(self);
        self.depth += 1;
        written
    }

    fn elements(&mut self, schema: &Schema, value: &Val) -> Result<AvroChange, Misfit> {
        let items = scalar::as_array(value)?;
        self.block(items.iter().enumerate(), |writer, (index, item)| {
            let written = writer.value(schema, item, None);
            written.map_err(|it| it.in_element(index))
        })
    }

    fn entries(&mut self, schema: &Schema, value: &Val) -> Result<AvroChange, Misfit> {
        self.block(scalar::as_object(value)?.iter(), |writer, (key, value)| {
            let name = scalar::as_name(key)?;
            writer.bytes(&Schema::String, name.as_bytes())?;
            writer
                .field(schema, key, value)
                .map_err(|it| it.in_field(name))
        })
    }

    /// Writes all items in one block, and the empty block that ends them.
    fn block<T>(
        &mut self,
        items: impl ExactSizeIterator<Item = T>,
        write: impl Fn(&mut Self, T) -> Result<AvroChange, Misfit>,
    ) -> Result<AvroChange, Misfit> {
        if items.len() > 0 {
            self.long(items.len() as i64);
        }
        let mut worst = AvroChange::Unchanged;
        for item in items {
            worst = worst.max(write(self, item)?);
        }
        self.long(0);
        Ok(worst)
    }

    fn record(&mut self, record: &RecordSchema, value: &Val) -> Result<AvroChange, Misfit> {
        let given = scalar::as_object(value)?;
        let find = |(index, field): (usize, &RecordField)| {
            // Most objects have the schema's order, which spares hashing.
            let at_index = given.get_index(index);
            at_index
                .filter(|(key, _)| matches!(key, Val::TStr(name) if **name == field.name))
                .or_else(|| given.get_key_value(&string(&field.name)))
        };
        let entries: Vec<_> = record.fields.iter().enumerate().map(find).collect();
        // Java ignores the other fields of a default.
        if entries.iter().flatten().count() < given.len() && self.spelling != AvroSpelling::Default
        {
            for name in given.keys().map(scalar::as_name) {
                let name = name?;
                if record.fields.iter().all(|field| field.name != name) {
                    let reason = format!("the record `{}` has no such field", record.name);
                    return Err(Misfit::new(reason).in_field(name));
                }
            }
        }
        let mut worst = AvroChange::Unchanged;
        for (field, entry) in record.fields.iter().zip(entries) {
            let written = match entry {
                Some((key, value)) => self.field(&field.schema, key, value),
                None => self.default(field),
            };
            worst = worst.max(written.map_err(|it| it.in_field(&field.name))?);
        }
        Ok(worst)
    }

    fn field(&mut self, schema: &Schema, key: &Val, value: &Val) -> Result<AvroChange, Misfit> {
        let mark = self.marks.and_then(|it| it.of(key));
        self.value(schema, value, mark.and_then(|it| it.field_branch.as_ref()))
    }

    /// A field without a default is null, if it can be.
    fn default(&mut self, field: &RecordField) -> Result<AvroChange, Misfit> {
        let default = field.custom_attributes.get(DEFAULT);
        let default = default.map_or(Ok(Val::Null), |it| json::parse_text(&it.to_string()))?;
        let spelling = std::mem::replace(&mut self.spelling, AvroSpelling::Default);
        let written = self.value(&field.schema, &default, None);
        self.spelling = spelling;
        written
            .map(|_| AvroChange::FieldAdded)
            .map_err(|_| Misfit::new("the field is missing, and has no valid default"))
    }
}

/// As bytes, a text such as "19,99" or "£5" would be another amount than the one that is probably meant.
fn may_be_amount(text: &str) -> bool {
    // The second range has the no-break space and the signs of currencies.
    let is_usual = |it: char| matches!(it, ' '..='~' | '\u{a0}'..='¥' | '\t' | '\n' | '\r');
    text.is_empty() || (text.chars().all(is_usual) && text.contains(|it: char| it.is_ascii_digit()))
}

fn is_printable(text: &str) -> bool {
    text.bytes().all(|it| matches!(it, b' '..=b'~'))
}

fn characters_as_bytes(value: &Val) -> Result<Vec<u8>, Misfit> {
    let bytes = as_str(value)?.chars().map(u8::try_from);
    bytes
        .collect::<Result<_, _>>()
        .map_err(|_| scalar::expected("bytes as characters up to \\u00ff", value))
}

/// What this type does to a value that fits it.
fn change_of(schema: &Schema, value: &Val) -> AvroChange {
    let is_same = |written: Val| scalar::as_decimal(&written) == scalar::as_decimal(value);
    match (schema, value) {
        (Schema::String | Schema::Enum(_), _) | (Schema::Double, Val::Num(Num::Float(_))) => {
            AvroChange::Unchanged
        }
        (_, Val::TStr(_)) => AvroChange::StringParsed,
        (Schema::Float, _) => match scalar::as_float(value) {
            Ok(number) if is_same(scalar::from_double(number.into())) => AvroChange::Unchanged,
            Ok(number) if is_same(scalar::from_float(number)) => AvroChange::Narrowed,
            _ => AvroChange::Rounded,
        },
        (Schema::Double, _) if !scalar::as_double(value).is_ok_and(|it| is_same(it.into())) => {
            AvroChange::Rounded
        }
        _ => AvroChange::Unchanged,
    }
}
