//! What the readers of Avro and Protobuf share while they build one value: its limit of memory, and its marks.

use jaq_json::Val;

use crate::marks::ValueMark;
use crate::{Misfit, ValueMarks, json, scalar};

/// What any value may take. A few bytes can announce a billion nulls, or empty messages with a thousand defaults each.
const VALUE_BYTES: usize = 64 << 20;
/// What it may take besides, for each byte of its payload.
const BYTES_PER_PAYLOAD_BYTE: usize = 64;
/// About the memory of an array's element, and of an object's field without its name.
const ELEMENT_BYTES: usize = 32;
const FIELD_BYTES: usize = 64;

pub(crate) struct ValueReading<'a> {
    pub(crate) marks: Option<&'a mut ValueMarks>,
    bytes_max: usize,
    bytes: usize,
}

impl<'a> ValueReading<'a> {
    pub(crate) fn new(payload: &[u8], mut marks: Option<&'a mut ValueMarks>) -> Self {
        if let Some(marks) = &mut marks {
            marks.is_binary = true;
        }
        Self {
            marks,
            bytes_max: VALUE_BYTES + BYTES_PER_PAYLOAD_BYTE * payload.len(),
            bytes: 0,
        }
    }

    /// Counts memory before it is allocated.
    pub(crate) fn count_bytes(&mut self, bytes: usize) -> Result<(), Misfit> {
        self.bytes = self.bytes.saturating_add(bytes);
        if self.bytes > self.bytes_max {
            return Err(Misfit::new(format!(
                "decoded, the value takes more than {} MiB, which is the limit for its size; split it into several records",
                self.bytes_max >> 20
            )));
        }
        Ok(())
    }

    pub(crate) fn count_elements(&mut self, count: usize) -> Result<(), Misfit> {
        self.count_bytes(count.saturating_mul(ELEMENT_BYTES))
    }

    /// The name of an object's next field.
    pub(crate) fn name(&mut self, name: &str) -> Result<Val, Misfit> {
        self.count_bytes(FIELD_BYTES + name.len())?;
        Ok(json::string(name))
    }

    pub(crate) fn symbol(&mut self, symbol: &str) -> Result<Val, Misfit> {
        self.count_bytes(symbol.len())?;
        Ok(json::string(symbol))
    }

    pub(crate) fn float(&mut self, number: f32) -> Val {
        let value = scalar::from_float(number);
        match number.is_nan() {
            true => self.mark(value, |it| it.nan = Some(number.to_le_bytes().into())),
            false => value,
        }
    }

    pub(crate) fn double(&mut self, number: f64) -> Val {
        let value = scalar::from_double(number);
        match number.is_nan() {
            true => self.mark(value, |it| it.nan = Some(number.to_le_bytes().into())),
            false => value,
        }
    }

    /// Does nothing unless the value is read to be written again.
    pub(crate) fn mark(&mut self, value: Val, edit: impl FnOnce(&mut ValueMark)) -> Val {
        match &mut self.marks {
            Some(marks) => marks.mark(value, edit),
            None => value,
        }
    }
}
