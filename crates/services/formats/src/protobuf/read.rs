//! Reads a message into a program's value. Fields have their declared names, and enums their symbols.
//!
//! A field that cannot be absent appears with its default, so that `select(.count == 0)` works.

use jaq_json::{Map, Val};
use prost::Message;
use prost::encoding::{DecodeContext, decode_key, decode_varint};
use prost_reflect::{DynamicMessage, Kind, MapKey, MessageDescriptor, ReflectMessage, Value};

use super::names::declared;
use super::write::{required, too_deep};
use crate::json::string;
use crate::reading::ValueReading;
use crate::{Misfit, ValueMarks, scalar};

/// The entry of an object that holds the fields which its Protobuf message does not declare, in base64. A program sees it, so
/// one that picks the fields that it knows passes on no others.
pub const UNKNOWN_FIELDS: &str = "@unknown";

/// Why a message is read.
pub(crate) enum ProtobufPurpose<'a> {
    /// To show it, or with marks to write it again.
    Decoding(Option<&'a mut ValueMarks>),
    /// Fields that the schema lacks are refused.
    Validation,
}

struct ProtobufReader<'a> {
    reading: ValueReading<'a>,
    takes_unknown: bool,
}

pub(super) fn decode(
    descriptor: &MessageDescriptor,
    payload: &[u8],
    purpose: ProtobufPurpose<'_>,
) -> Result<Val, Misfit> {
    let message = DynamicMessage::decode(descriptor.clone(), payload).map_err(|error| {
        // The library's errors have no kinds.
        match error.to_string().contains("recursion limit") {
            true => too_deep(),
            false => locate(descriptor, payload, Misfit::new(error), 16),
        }
    })?;
    let (marks, takes_unknown) = match purpose {
        ProtobufPurpose::Decoding(marks) => (marks, true),
        ProtobufPurpose::Validation => (None, false),
    };
    let mut reader = ProtobufReader {
        reading: ValueReading::new(payload, marks),
        takes_unknown,
    };
    reader.message(&message)
}

impl ProtobufReader<'_> {
    fn message(&mut self, message: &DynamicMessage) -> Result<Val, Misfit> {
        let (descriptor, mut fields) = (message.descriptor(), Map::default());
        for field in descriptor.fields() {
            if !field.supports_presence() || message.has_field(&field) {
                let value = message.get_field(&field);
                self.field(declared(&field), &value, &field.kind(), &mut fields)?;
            } else if field.is_required() {
                return Err(required(&field));
            }
        }
        for (extension, value) in message.extensions() {
            self.field(extension.json_name(), value, &extension.kind(), &mut fields)?;
        }
        let mut unknown = Vec::new();
        for field in message.unknown_fields() {
            if !self.takes_unknown {
                return Err(Misfit::new(format!(
                    "the message `{}` has no field number {}",
                    descriptor.full_name(),
                    field.number()
                )));
            }
            field.encode(&mut unknown);
        }
        if !unknown.is_empty() {
            fields.insert(string(UNKNOWN_FIELDS), scalar::from_bytes(&unknown));
        }
        Ok(Val::obj(fields))
    }

    fn field(
        &mut self,
        name: &str,
        value: &Value,
        kind: &Kind,
        fields: &mut Map,
    ) -> Result<(), Misfit> {
        let value = self.value(value, kind).map_err(|it| it.in_field(name))?;
        fields.insert(self.reading.name(name)?, value);
        Ok(())
    }

    fn value(&mut self, value: &Value, kind: &Kind) -> Result<Val, Misfit> {
        Ok(match value {
            Value::Bool(flag) => (*flag).into(),
            Value::I32(number) => scalar::from_integer(*number),
            Value::I64(number) => scalar::from_integer(*number),
            Value::U32(number) => scalar::from_integer(*number),
            Value::U64(number) => scalar::from_integer(*number),
            Value::F32(number) => self.reading.float(*number),
            Value::F64(number) => self.reading.double(*number),
            Value::String(text) => string(text),
            Value::Bytes(bytes) => scalar::from_bytes(bytes),
            Value::EnumNumber(number) => {
                match kind.as_enum().and_then(|it| it.get_value(*number)) {
                    Some(symbol) => self.reading.symbol(symbol.name())?,
                    None => scalar::from_integer(*number),
                }
            }
            Value::Message(message) => self.message(message)?,
            Value::List(items) => {
                self.reading.count_elements(items.len())?;
                let each = items.iter().enumerate();
                each.map(|(index, item)| self.value(item, kind).map_err(|it| it.in_element(index)))
                    .collect::<Result<_, _>>()?
            }
            Value::Map(entries) => {
                let kind = kind
                    .as_message()
                    .map_or(kind.clone(), |entry| entry.map_entry_value_field().kind());
                let mut fields = Map::default();
                for (key, value) in entries {
                    let name = match key {
                        MapKey::String(text) => text.clone(),
                        other => self.value(&other.clone().into(), &kind)?.to_string(),
                    };
                    self.field(&name, value, &kind, &mut fields)?;
                }
                // The library's order is random.
                fields.sort_unstable_keys();
                Val::obj(fields)
            }
        })
    }
}

/// Adds the path of the first field that does not decode, because the library's errors name none.
fn locate(descriptor: &MessageDescriptor, mut bytes: &[u8], misfit: Misfit, depth: u32) -> Misfit {
    let mut message = DynamicMessage::new(descriptor.clone());
    while let Ok((number, wire)) = decode_key(&mut bytes)
        && depth > 0
    {
        let mut value = bytes;
        if message
            .merge_field(number, wire, &mut bytes, DecodeContext::default())
            .is_ok()
        {
            continue;
        }
        let Some(field) = descriptor.get_field(number) else {
            break;
        };
        let inner = decode_varint(&mut value)
            .ok()
            .and_then(|length| value.get(..length as usize));
        return match (field.kind(), inner) {
            (Kind::Message(nested), Some(inner)) => locate(&nested, inner, misfit, depth - 1),
            _ => misfit,
        }
        .in_field(declared(&field));
    }
    misfit
}
