//! Converts between the library's values and a program's. Unions are unwrapped, and decimals are exact numbers.

use apache_avro::schema::{DecimalSchema, RecordField, RecordSchema};
use apache_avro::types::Value;
use apache_avro::{BigDecimal, Decimal, Schema};
use jaq_json::{Num, Val};

use super::normalize::DEFAULT;
use super::{AvroSchema, fixed_size, type_name};
use crate::json::{self, as_str, string};
use crate::{Misfit, scalar};

/// How bytes and decimals are written.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum AvroSpelling {
    /// As base64 and as numbers.
    Json,
    /// As in a field's default: a character for each byte.
    Default,
}

/// What a union's branch does to a value, from best to worst.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum AvroChange {
    Unchanged,
    /// A float that prints as the number, such as 0.1, but is less precise than a double or a decimal.
    Narrowed,
    StringParsed,
    FieldAdded,
    Rounded,
}

impl AvroSchema {
    pub(super) fn to_val(&self, schema: &Schema, value: Value) -> Val {
        match (value, self.resolved(schema)) {
            (Value::Boolean(flag), _) => flag.into(),
            (Value::Int(number), _) => scalar::from_integer(number),
            (Value::Long(number), _) => scalar::from_integer(number),
            (Value::Float(number), _) => scalar::from_float(number),
            (Value::Double(number), _) => scalar::from_double(number),
            (Value::Bytes(bytes) | Value::Fixed(_, bytes), _) => scalar::from_bytes(&bytes),
            (Value::String(text) | Value::Enum(_, text), _) => Val::utf8_str(text),
            (Value::Decimal(number), Schema::Decimal(decimal)) => {
                let digits = BigDecimal::new(number.into(), decimal.scale as i64).to_plain_string();
                Val::Num(
                    Num::from_str_radix(&digits, 10).unwrap_or_else(|| Num::Dec(digits.into())),
                )
            }
            (Value::Union(index, value), Schema::Union(union)) => {
                self.to_val(&union.variants()[index as usize], *value)
            }
            (Value::Array(items), Schema::Array(array)) => items
                .into_iter()
                .map(|item| self.to_val(&array.items, item))
                .collect(),
            (Value::Map(entries), Schema::Map(map)) => {
                let mut entries: jaq_json::Map = entries
                    .into_iter()
                    .map(|(name, value)| (Val::utf8_str(name), self.to_val(&map.types, value)))
                    .collect();
                // The library's order is random.
                entries.sort_unstable_keys();
                Val::obj(entries)
            }
            (Value::Record(values), Schema::Record(record)) => {
                let fields = values.into_iter().zip(&record.fields);
                Val::obj(
                    fields
                        .map(|((name, value), field)| {
                            (Val::utf8_str(name), self.to_val(&field.schema, value))
                        })
                        .collect(),
                )
            }
            (value, _) => {
                assert_eq!(value, Value::Null, "a decoded value has its schema's type");
                Val::Null
            }
        }
    }

    pub(super) fn to_avro(
        &self,
        schema: &Schema,
        value: &Val,
        spelling: AvroSpelling,
    ) -> Result<Value, Misfit> {
        let bytes = || match spelling {
            AvroSpelling::Json => scalar::as_bytes(value),
            AvroSpelling::Default => as_str(value)?
                .chars()
                .map(|it| u8::try_from(it).map_err(Misfit::new))
                .collect(),
        };
        Ok(match self.resolved(schema) {
            Schema::Null if matches!(value, Val::Null) => Value::Null,
            Schema::Boolean => Value::Boolean(scalar::as_bool(value)?),
            Schema::Int => Value::Int(scalar::as_integer(value, "an int")?),
            Schema::Long => Value::Long(scalar::as_integer(value, "a long")?),
            Schema::Float => Value::Float(scalar::as_float(value)?),
            Schema::Double => Value::Double(scalar::as_double(value)?),
            Schema::String => Value::String(as_str(value)?.to_owned()),
            Schema::Bytes => Value::Bytes(bytes()?),
            Schema::Fixed(fixed) => match bytes()? {
                bytes if bytes.len() == fixed.size => Value::Fixed(fixed.size, bytes),
                bytes => {
                    return Err(Misfit::new(format!(
                        "expected {} bytes, found {}",
                        fixed.size,
                        bytes.len()
                    )));
                }
            },
            schema @ Schema::Decimal(decimal) => {
                let is_raw = spelling == AvroSpelling::Default && !matches!(value, Val::Num(_));
                let bytes = if is_raw {
                    bytes()?
                } else {
                    unscaled(decimal, value)?
                };
                if fixed_size(schema).is_some_and(|size| size < bytes.len()) {
                    return Err(scalar::expected("a smaller decimal", value));
                }
                Value::Decimal(Decimal::new(bytes).map_err(Misfit::new)?)
            }
            Schema::Enum(known) => {
                let symbol = as_str(value)?;
                let index = known.symbols.iter().position(|it| it == symbol);
                let index = index.ok_or_else(|| {
                    Misfit::new(format!(
                        "`{symbol}` is none of {}",
                        known.symbols.join(", ")
                    ))
                })?;
                Value::Enum(index as u32, symbol.to_owned())
            }
            Schema::Array(array) => Value::Array(scalar::map_array(value, |item| {
                self.to_avro(&array.items, item, spelling)
            })?),
            Schema::Map(map) => {
                let entries = scalar::as_object(value)?.iter().map(|(name, value)| {
                    let name = scalar::as_name(name)?;
                    Ok((
                        name.to_owned(),
                        self.to_avro(&map.types, value, spelling)
                            .map_err(|it| it.in_field(name))?,
                    ))
                });
                Value::Map(entries.collect::<Result<_, Misfit>>()?)
            }
            Schema::Record(record) => self.to_record(record, value, spelling)?,
            Schema::Union(union) => self.to_union(union.variants(), value, spelling)?,
            other => return Err(scalar::expected(type_name(other), value)),
        })
    }

    fn to_record(
        &self,
        record: &RecordSchema,
        value: &Val,
        spelling: AvroSpelling,
    ) -> Result<Value, Misfit> {
        let given = scalar::as_object(value)?;
        let values: Vec<_> = record
            .fields
            .iter()
            .map(|field| given.get(&string(&field.name)))
            .collect();
        if values.iter().flatten().count() < given.len() {
            for name in given.keys().map(scalar::as_name) {
                let name = name?;
                if record.fields.iter().all(|field| field.name != name) {
                    return Err(Misfit::new(format!(
                        "the record `{}` has no such field",
                        record.name
                    ))
                    .in_field(name));
                }
            }
        }
        let fields = record.fields.iter().zip(values).map(|(field, value)| {
            let value = value.map_or_else(
                || self.default_of(field),
                |value| self.to_avro(&field.schema, value, spelling),
            );
            Ok((
                field.name.clone(),
                value.map_err(|it| it.in_field(&field.name))?,
            ))
        });
        fields.collect::<Result<_, _>>().map(Value::Record)
    }

    /// A field without a default is null, if it can be.
    pub(super) fn default_of(&self, field: &RecordField) -> Result<Value, Misfit> {
        let default = field
            .custom_attributes
            .get(DEFAULT)
            .map(|it| json::parse_text(&it.to_string()))
            .transpose()?;
        let value = self.to_avro(
            &field.schema,
            &default.unwrap_or_default(),
            AvroSpelling::Default,
        );
        value.map_err(|_| Misfit::new("the field is missing, and has no valid default"))
    }

    /// Takes the first of the branches that change the value least.
    fn to_union(
        &self,
        branches: &[Schema],
        value: &Val,
        spelling: AvroSpelling,
    ) -> Result<Value, Misfit> {
        let takes_first = spelling == AvroSpelling::Default
            || matches!(branches, [Schema::Null, _] | [_, Schema::Null]);
        let (mut inexact, mut misfits) = (Vec::new(), Vec::new());
        for (index, branch) in (0..).zip(branches) {
            if matches!(branch, Schema::Null) != matches!(value, Val::Null) {
                continue;
            }
            match self.to_avro(branch, value, spelling) {
                Ok(fitted) if takes_first || change_of(&fitted, value) == AvroChange::Unchanged => {
                    return Ok(Value::Union(index, fitted.into()));
                }
                Ok(fitted) => inexact.push(Value::Union(index, fitted.into())),
                Err(misfit) => misfits.push(misfit),
            }
        }
        let best = inexact.into_iter().min_by_key(|it| change_of(it, value));
        best.ok_or_else(|| {
            let is_alone = misfits.len() == 1;
            let closest = misfits
                .into_iter()
                .find(|it| is_alone || !it.path.is_empty());
            let names: Vec<_> = branches
                .iter()
                .map(|it| type_name(self.resolved(it)))
                .collect();
            closest.unwrap_or_else(|| scalar::expected(&names.join(" or "), value))
        })
    }
}

fn change_of(fitted: &Value, value: &Val) -> AvroChange {
    let rounding = |number| {
        (scalar::as_decimal(&number) != scalar::as_decimal(value)).then_some(AvroChange::Rounded)
    };
    let of_field = |given: &jaq_json::Map, name: &str, fitted| {
        given
            .get(&string(name))
            .map_or(AvroChange::FieldAdded, |value| change_of(fitted, value))
    };
    match (fitted, value) {
        (Value::Bytes(_) | Value::Fixed(..) | Value::Float(_) | Value::Double(_), Val::TStr(_)) => {
            Some(AvroChange::StringParsed)
        }
        (Value::Float(number), _) => rounding(scalar::from_double((*number).into()))
            .map(|_| rounding(scalar::from_float(*number)).unwrap_or(AvroChange::Narrowed)),
        (Value::Double(number), _) => rounding(scalar::from_double(*number)),
        (Value::Union(_, fitted), _) => Some(change_of(fitted, value)),
        (Value::Array(items), Val::Arr(given)) => items
            .iter()
            .zip(given.iter())
            .map(|(item, value)| change_of(item, value))
            .max(),
        (Value::Map(entries), Val::Obj(given)) => entries
            .iter()
            .map(|(name, it)| of_field(given, name, it))
            .max(),
        (Value::Record(fields), Val::Obj(given)) => fields
            .iter()
            .map(|(name, it)| of_field(given, name, it))
            .max(),
        _ => None,
    }
    .unwrap_or(AvroChange::Unchanged)
}

/// Never rounds.
fn unscaled(decimal: &DecimalSchema, value: &Val) -> Result<Vec<u8>, Misfit> {
    let (
        number,
        DecimalSchema {
            precision, scale, ..
        },
    ) = (scalar::as_decimal(value)?, decimal);
    let scaled = number.with_scale(*scale as i64);
    if scaled != number || scaled.digits() > precision.get() as u64 {
        return Err(scalar::expected(
            &format!("at most {precision} digits, {scale} of them after the point"),
            value,
        ));
    }
    Ok(scaled.into_bigint_and_exponent().0.to_signed_bytes_be())
}
