//! Reads Avro's binary encoding into a program's value. Unions are unwrapped, and decimals are exact numbers.
//!
//! The library's own reader loses the order of a map, and its errors name no field.

use std::rc::Rc;

use apache_avro::Schema;
use apache_avro::schema::{DecimalSchema, RecordSchema, UnionSchema};
use jaq_json::{Map, Val};
use prost::encoding::decode_varint;

use super::branches::{branch_name, has_choice};
use super::{AvroSchema, fixed_size, logical, type_name};
use crate::marks::BranchName;
use crate::reading::ValueReading;
use crate::{Misfit, ValueMarks, decimal, json, scalar};

struct AvroReader<'a> {
    schema: &'a AvroSchema,
    rest: &'a [u8],
    reading: ValueReading<'a>,
}

impl AvroSchema {
    pub(crate) fn decode(
        &self,
        payload: &[u8],
        marks: Option<&mut ValueMarks>,
    ) -> Result<Val, Misfit> {
        let mut reader = AvroReader {
            schema: self,
            rest: payload,
            reading: ValueReading::new(payload, marks),
        };
        let value = reader.value(self.root(), json::DEPTH_MAX)?;
        if !reader.rest.is_empty() {
            let count = reader.rest.len();
            return Err(Misfit::new(format!("{count} bytes follow the Avro value")));
        }
        if let Some(marks) = reader.reading.marks {
            marks.root_branch = marks.branch_of(&value).cloned();
        }
        Ok(value)
    }

    /// Whether the whole schema is `bytes`. Confluent's serializers write such a value without its length. A decimal
    /// keeps it, since a stored length would be read as part of the amount.
    pub(super) fn is_only_bytes(&self) -> bool {
        matches!(self.resolved(self.root()), Schema::Bytes)
    }
}

impl<'a> AvroReader<'a> {
    /// `depth` is how many more levels the value may nest.
    fn value(&mut self, schema: &Schema, depth: usize) -> Result<Val, Misfit> {
        Ok(match self.schema.resolved(schema) {
            Schema::Null => Val::Null,
            Schema::Boolean => match self.array()? {
                [byte @ (0 | 1)] => (byte == 1).into(),
                [byte] => return Err(malformed(format!("{byte} is no boolean"))),
            },
            Schema::Float => {
                let number = f32::from_le_bytes(self.array()?);
                self.reading.float(number)
            }
            Schema::Double => {
                let number = f64::from_le_bytes(self.array()?);
                self.reading.double(number)
            }
            Schema::String => json::string(self.text()?),
            schema @ (Schema::Bytes | Schema::Fixed(_)) => scalar::from_bytes(self.bytes(schema)?),
            schema @ Schema::Decimal(decimal) => {
                let bytes = self.bytes(schema)?;
                self.decimal(decimal, bytes)?
            }
            Schema::Enum(known) => {
                let symbol = self.one_of(&known.symbols, "symbol of the enum")?;
                self.reading.symbol(symbol)?
            }
            Schema::Union(union) => self.union(union, depth)?,
            Schema::Array(_) | Schema::Map(_) | Schema::Record(_) if depth == 0 => {
                return Err(json::too_deep());
            }
            Schema::Array(array) => self.elements(&array.items, depth - 1)?,
            Schema::Map(map) => self.entries(&map.types, depth - 1)?,
            Schema::Record(record) => self.record(record, depth - 1)?,
            whole => match self.long()? {
                number if type_name(whole) == "int" && i32::try_from(number).is_err() => {
                    return Err(malformed(format!("{number} is no int")));
                }
                number => scalar::from_integer(number),
            },
        })
    }

    fn union(&mut self, union: &UnionSchema, depth: usize) -> Result<Val, Misfit> {
        let branch = self.one_of(union.variants(), "branch of the union")?;
        let mut value = self.value(branch, depth)?;
        let Some(marks) = self.reading.marks.as_mut().filter(|_| has_choice(union)) else {
            return Ok(value);
        };
        let branch = BranchName::from(branch_name(branch));
        if let Val::Obj(fields) = value {
            marks.object_branches.insert(branch.clone());
            let marked = Rc::unwrap_or_clone(fields).into_iter().map(|(name, it)| {
                let name = marks.mark(name, |it| it.object_branch = Some(branch.clone()));
                (name, it)
            });
            value = Val::obj(marked.collect());
        }
        Ok(marks.mark(value, |it| it.branch = Some(branch)))
    }

    fn record(&mut self, record: &RecordSchema, depth: usize) -> Result<Val, Misfit> {
        let mut fields = Map::with_capacity_and_hasher(record.fields.len(), Default::default());
        for field in &record.fields {
            self.field(&field.name, &field.schema, depth, &mut fields)?;
        }
        Ok(Val::obj(fields))
    }

    fn entries(&mut self, schema: &Schema, depth: usize) -> Result<Val, Misfit> {
        let mut fields = Map::default();
        while let count @ 1.. = self.block()? {
            for _ in 0..count {
                let name = self.text()?;
                self.field(name, schema, depth, &mut fields)?;
            }
        }
        Ok(Val::obj(fields))
    }

    fn field(
        &mut self,
        name: &str,
        schema: &Schema,
        depth: usize,
        fields: &mut Map,
    ) -> Result<(), Misfit> {
        let mut key = self.reading.name(name)?;
        let value = self.value(schema, depth).map_err(|it| it.in_field(name))?;
        if let (Schema::Union(_), Some(marks)) = (schema, &mut self.reading.marks)
            && let Some(branch) = marks.of(&value).and_then(|it| it.branch.clone())
        {
            key = marks.mark(key, |it| it.field_branch = Some(branch));
        }
        fields.insert(key, value);
        Ok(())
    }

    fn elements(&mut self, schema: &Schema, depth: usize) -> Result<Val, Misfit> {
        let mut items = Vec::new();
        while let count @ 1.. = self.block()? {
            self.reading.count_elements(count)?;
            for _ in 0..count {
                let item = self.value(schema, depth);
                items.push(item.map_err(|it| it.in_element(items.len()))?);
            }
        }
        Ok(Val::Arr(items.into()))
    }

    /// The count of the next block's items. A negative one is followed by the block's size.
    fn block(&mut self) -> Result<usize, Misfit> {
        let count = self.long()?;
        if count < 0 {
            self.long()?;
        }
        Ok(count.unsigned_abs().try_into().unwrap_or(usize::MAX))
    }

    fn decimal(&mut self, schema: &DecimalSchema, bytes: &[u8]) -> Result<Val, Misfit> {
        self.reading.count_bytes(schema.scale)?;
        if let Some(marks) = &mut self.reading.marks {
            marks.decimal_scale = marks.decimal_scale.max(Some(schema.scale));
        }
        let number = logical::scaled(schema, bytes)?;
        let (value, precision) = (decimal::exact(&number), schema.precision.get());
        // Not every writer checks the precision.
        Ok(match number.digits() > precision as u64 {
            true => (self.reading).mark(value, |it| it.exceeded_precision = Some(precision)),
            false => value,
        })
    }

    fn one_of<'s, T>(&mut self, all: &'s [T], what: &str) -> Result<&'s T, Misfit> {
        let index = self.long()?;
        let found = usize::try_from(index).ok().and_then(|it| all.get(it));
        found.ok_or_else(|| malformed(format!("{index} is no {what}")))
    }

    fn text(&mut self) -> Result<&'a str, Misfit> {
        str::from_utf8(self.bytes(&Schema::String)?).map_err(|_| malformed("a string is not UTF-8"))
    }

    fn bytes(&mut self, schema: &Schema) -> Result<&'a [u8], Misfit> {
        let length = match fixed_size(schema) {
            Some(size) => size,
            None if self.schema.is_only_bytes() => self.rest.len(),
            None => usize::try_from(self.long()?).map_err(|_| malformed("a length is negative"))?,
        };
        self.rest.split_off(..length).ok_or_else(ends_early)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Misfit> {
        let (bytes, rest) = self.rest.split_first_chunk().ok_or_else(ends_early)?;
        self.rest = rest;
        Ok(*bytes)
    }

    fn long(&mut self) -> Result<i64, Misfit> {
        let zigzag = decode_varint(&mut self.rest)
            .map_err(|_| malformed("a number is cut off or has over 64 bits"))?;
        Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64))
    }
}

fn ends_early() -> Misfit {
    malformed("the payload ends early")
}

fn malformed(reason: impl std::fmt::Display) -> Misfit {
    Misfit::new(format!("malformed Avro: {reason}"))
}
