//! Converts between messages and a program's values. Fields have their declared names, and enums their symbols.
//!
//! A field that cannot be absent appears with its default, so that `select(.count == 0)` works.

use jaq_json::{Map, Val};
use prost::Message;
use prost::encoding::{DecodeContext, decode_key, decode_varint};
use prost_reflect::{
    Cardinality, DynamicMessage, Kind, MapKey, MessageDescriptor, ReflectMessage, Value,
};

use crate::json::{self, as_str, string};
use crate::{Misfit, scalar};

pub(super) fn to_val(message: &DynamicMessage) -> Result<Val, Misfit> {
    let descriptor = message.descriptor();
    // A program could neither keep nor mask it.
    if let Some(unknown) = message.unknown_fields().next() {
        return Err(Misfit::new(format!(
            "the message `{}` has no field number {}",
            descriptor.full_name(),
            unknown.number()
        )));
    }
    check_required(message)?;
    let mut fields = Map::default();
    let mut add = |name: &str, value: &Value, kind| {
        fields.insert(
            string(name),
            field_to_val(value, &kind).map_err(|it| it.in_field(name))?,
        );
        Ok::<_, Misfit>(())
    };
    for field in descriptor
        .fields()
        .filter(|it| !it.supports_presence() || message.has_field(it))
    {
        add(field.name(), &message.get_field(&field), field.kind())?;
    }
    for (extension, value) in message.extensions() {
        add(extension.json_name(), value, extension.kind())?;
    }
    Ok(Val::obj(fields))
}

pub(super) fn to_message(
    descriptor: MessageDescriptor,
    value: &Val,
) -> Result<DynamicMessage, Misfit> {
    let mut message = DynamicMessage::new(descriptor);
    for (name, value) in scalar::as_object(value)? {
        let name = scalar::as_name(name)?;
        set(&mut message, name, value).map_err(|it| it.in_field(name))?;
    }
    check_required(&message)?;
    Ok(message)
}

/// Adds the path of the first field that does not decode, because the library's errors name none.
pub(super) fn locate(
    descriptor: &MessageDescriptor,
    mut bytes: &[u8],
    misfit: Misfit,
    depth: u32,
) -> Misfit {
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
        .in_field(field.name());
    }
    misfit
}

fn check_required(message: &DynamicMessage) -> Result<(), Misfit> {
    let descriptor = message.descriptor();
    let missing = descriptor
        .fields()
        .find(|it| it.cardinality() == Cardinality::Required && !message.has_field(it));
    missing.map_or(Ok(()), |field| {
        Err(Misfit::new("the field is required").in_field(field.name()))
    })
}

fn field_to_val(value: &Value, kind: &Kind) -> Result<Val, Misfit> {
    Ok(match value {
        Value::Bool(flag) => (*flag).into(),
        Value::I32(number) => scalar::from_integer(*number),
        Value::I64(number) => scalar::from_integer(*number),
        Value::U32(number) => scalar::from_integer(*number),
        Value::U64(number) => scalar::from_integer(*number),
        Value::F32(number) => scalar::from_float(*number),
        Value::F64(number) => scalar::from_double(*number),
        Value::String(text) => string(text),
        Value::Bytes(bytes) => scalar::from_bytes(bytes),
        Value::EnumNumber(number) => {
            let symbol = kind.as_enum().and_then(|it| it.get_value(*number));
            symbol.map_or_else(|| scalar::from_integer(*number), |it| string(it.name()))
        }
        Value::Message(message) => to_val(message)?,
        Value::List(items) => items
            .iter()
            .enumerate()
            .map(|(index, item)| field_to_val(item, kind).map_err(|it| it.in_element(index)))
            .collect::<Result<_, _>>()?,
        Value::Map(entries) => {
            let kind = kind
                .as_message()
                .map_or(kind.clone(), |entry| entry.map_entry_value_field().kind());
            let mut fields = Map::default();
            for (key, value) in entries {
                let name = match key {
                    MapKey::String(text) => text.clone(),
                    other => field_to_val(&other.clone().into(), &kind)?.to_string(),
                };
                fields.insert(
                    string(&name),
                    field_to_val(value, &kind).map_err(|it| it.in_field(&name))?,
                );
            }
            // The library's order is random.
            fields.sort_unstable_keys();
            Val::obj(fields)
        }
    })
}

/// Null leaves a field unset.
fn set(message: &mut DynamicMessage, name: &str, value: &Val) -> Result<(), Misfit> {
    let descriptor = message.descriptor();
    let field = descriptor.get_field_by_name(name);
    let extension = field
        .is_none()
        .then(|| descriptor.get_extension_by_json_name(name))
        .flatten();
    match (field, extension) {
        (None, None) => {
            return Err(Misfit::new(format!(
                "the message `{}` has no such field",
                descriptor.full_name()
            )));
        }
        _ if matches!(value, Val::Null) => {}
        (Some(field), _) => {
            if let Some(oneof) = field.containing_oneof()
                && let Some(other) = oneof.fields().find(|it| message.has_field(it))
            {
                return Err(Misfit::new(format!(
                    "`{}` of the same oneof is set too",
                    other.name()
                )));
            }
            message.set_field(&field, to_field(&field.kind(), field.is_list(), value)?);
        }
        (_, Some(extension)) => message.set_extension(
            &extension,
            to_field(&extension.kind(), extension.is_list(), value)?,
        ),
    }
    Ok(())
}

fn to_field(kind: &Kind, is_list: bool, value: &Val) -> Result<Value, Misfit> {
    Ok(match kind {
        _ if is_list => Value::List(scalar::map_array(value, |it| to_field(kind, false, it))?),
        Kind::Bool => Value::Bool(scalar::as_bool(value)?),
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => {
            Value::I32(scalar::as_integer(value, "an int32")?)
        }
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => {
            Value::I64(scalar::as_integer(value, "an int64")?)
        }
        Kind::Uint32 | Kind::Fixed32 => Value::U32(scalar::as_integer(value, "a uint32")?),
        Kind::Uint64 | Kind::Fixed64 => Value::U64(scalar::as_integer(value, "a uint64")?),
        Kind::Float => Value::F32(scalar::as_float(value)?),
        Kind::Double => Value::F64(scalar::as_double(value)?),
        Kind::String => Value::String(as_str(value)?.to_owned()),
        Kind::Bytes => Value::Bytes(scalar::as_bytes(value)?.into()),
        Kind::Enum(known) => Value::EnumNumber(match as_str(value) {
            Ok(symbol) => known
                .get_value_by_name(symbol)
                .ok_or_else(|| {
                    Misfit::new(format!(
                        "the enum `{}` has no symbol `{symbol}`",
                        known.full_name()
                    ))
                })?
                .number(),
            Err(_) => scalar::as_integer(value, "a symbol")?,
        }),
        Kind::Message(entry) if entry.is_map_entry() => {
            let entries = scalar::as_object(value)?.iter().map(|(key, value)| {
                let name = scalar::as_name(key)?;
                to_entry(entry, name, value).map_err(|it| it.in_field(name))
            });
            Value::Map(entries.collect::<Result<_, _>>()?)
        }
        Kind::Message(message) => Value::Message(to_message(message.clone(), value)?),
    })
}

fn to_entry(entry: &MessageDescriptor, name: &str, value: &Val) -> Result<(MapKey, Value), Misfit> {
    let kind = entry.map_entry_key_field().kind();
    let key = if kind == Kind::String {
        string(name)
    } else {
        json::parse_text(name)?
    };
    let key = to_field(&kind, false, &key)?
        .into_map_key()
        .ok_or_else(|| Misfit::new("a map cannot have such keys"))?;
    Ok((
        key,
        to_field(&entry.map_entry_value_field().kind(), false, value)?,
    ))
}
