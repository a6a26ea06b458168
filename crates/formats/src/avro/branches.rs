//! Finds the unions whose branch is lost once they are unwrapped, such as the second of two records with the same fields.

use apache_avro::Schema;
use apache_avro::types::Value;

use super::values::AvroSpelling;
use super::{AvroSchema, malformed, type_name};
use crate::{Misfit, Val};

pub(super) fn has_choices(schema: &Schema) -> bool {
    match schema {
        Schema::Union(union) => {
            union.variants().len() > 1 + usize::from(union.is_nullable())
                || union.variants().iter().any(has_choices)
        }
        Schema::Record(record) => record.fields.iter().any(|it| has_choices(&it.schema)),
        Schema::Array(array) => has_choices(&array.items),
        Schema::Map(map) => has_choices(&map.types),
        _ => false,
    }
}

impl AvroSchema {
    pub(crate) fn check_rewritable(&self, mut payload: &[u8]) -> Result<(), Misfit> {
        if !self.has_choices {
            return Ok(());
        }
        let value = self
            .parsed
            .borrow_dependent()
            .reader
            .read_value(&mut payload);
        self.check_branches(self.root(), &value.map_err(|error| malformed(&error))?)
    }

    fn check_branches(&self, schema: &Schema, value: &Value) -> Result<(), Misfit> {
        match (value, self.resolved(schema)) {
            (Value::Union(index, inner), Schema::Union(union)) => {
                let branch = |index: u32| self.resolved(&union.variants()[index as usize]);
                let unwrapped = self.to_val(schema, value.clone());
                match self.to_avro(schema, &unwrapped, AvroSpelling::Json) {
                    // A number means the same in any branch.
                    Ok(Value::Union(other, _))
                        if other != *index && !matches!(unwrapped, Val::Num(_)) =>
                    {
                        Err(Misfit::new(format!(
                            "its branch `{}` looks like `{}`, and would be written as that; leave the value untouched, or use --output json",
                            type_name(branch(*index)),
                            type_name(branch(other))
                        )))
                    }
                    _ => self.check_branches(branch(*index), inner),
                }
            }
            (Value::Record(values), Schema::Record(record)) => values
                .iter()
                .zip(&record.fields)
                .try_for_each(|((name, value), field)| {
                    self.check_branches(&field.schema, value)
                        .map_err(|it| it.in_field(name))
                }),
            (Value::Array(items), Schema::Array(array)) => {
                items.iter().enumerate().try_for_each(|(index, item)| {
                    self.check_branches(&array.items, item)
                        .map_err(|it| it.in_element(index))
                })
            }
            (Value::Map(entries), Schema::Map(map)) => {
                entries.iter().try_for_each(|(name, value)| {
                    self.check_branches(&map.types, value)
                        .map_err(|it| it.in_field(name))
                })
            }
            _ => Ok(()),
        }
    }
}
