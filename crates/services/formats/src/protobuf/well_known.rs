//! The types that have a form of their own in Protobuf's standard JSON, and dates and times of day as text.
//! Source: protobuf.dev, "ProtoJSON Format".

use chrono::{Datelike, Timelike};
use jaq_json::Val;
use prost_reflect::{Kind, MessageDescriptor};

use super::write::ProtobufWriter;
use crate::json::{as_str, string};
use crate::{Misfit, scalar, times};

const WRAPPERS: [&str; 9] = [
    "Double", "Float", "Int64", "UInt64", "Int32", "UInt32", "Bool", "String", "Bytes",
];
/// The longest `Duration`, which is 10,000 years.
const SECONDS_MAX: i64 = 315_576_000_000;

/// Whether the standard form may be any object, and so may look like the message's own fields.
pub(super) fn is_object(message: &MessageDescriptor) -> bool {
    matches!(google_name(message), Some("Struct" | "Value"))
}

pub(super) fn holds_null(kind: &Kind) -> bool {
    match kind {
        Kind::Message(message) => google_name(message) == Some("Value"),
        Kind::Enum(known) => known.full_name() == "google.protobuf.NullValue",
        _ => false,
    }
}

/// The message's own fields, if the value has its standard form.
pub(super) fn fields_of(
    message: &MessageDescriptor,
    value: &Val,
    writer: ProtobufWriter<'_>,
) -> Result<Option<Val>, Misfit> {
    let only = |name| object([(name, value.clone())]);
    let name = google_name(message).unwrap_or(message.full_name());
    Ok(Some(match (name, value) {
        _ if !message.full_name().starts_with("google.") => return Ok(None),
        ("Struct", _) => only("fields"),
        ("ListValue", Val::Arr(_)) => only("values"),
        ("Value", Val::Null) => object([("null_value", scalar::from_integer(0))]),
        ("Value", Val::Bool(_)) => only("bool_value"),
        ("Value", Val::Num(_)) => only("number_value"),
        ("Value", Val::Arr(_)) => only("list_value"),
        ("Value", Val::Obj(_)) => only("struct_value"),
        ("Value", _) => only("string_value"),
        ("Any", Val::Obj(fields)) if fields.contains_key(&string("@type")) => {
            any(message, (**fields).clone(), writer)?
        }
        (_, Val::Obj(_)) => return Ok(None),
        (name, _) if is_wrapper(name) => only("value"),
        ("Timestamp", Val::TStr(_)) => {
            let time = times::instant(as_str(value)?)?;
            integers([
                ("seconds", time.timestamp()),
                ("nanos", time.nanosecond().into()),
            ])
        }
        ("Duration", Val::TStr(_)) => duration(as_str(value)?)
            .ok_or_else(|| scalar::expected("a duration such as \"1.5s\"", value))?,
        ("FieldMask", Val::TStr(_)) => {
            let paths = as_str(value)?.split(',').filter(|it| !it.is_empty());
            object([("paths", paths.map(snake_case).collect())])
        }
        ("google.type.Date", Val::TStr(_)) => {
            let date = times::date(as_str(value)?)?;
            integers([
                ("year", date.year().into()),
                ("month", date.month().into()),
                ("day", date.day().into()),
            ])
        }
        ("google.type.TimeOfDay", Val::TStr(_)) => {
            let time = times::time_of_day(as_str(value)?)?;
            integers([
                ("hours", time.hour().into()),
                ("minutes", time.minute().into()),
                ("seconds", time.second().into()),
                ("nanos", time.nanosecond().into()),
            ])
        }
        _ => return Ok(None),
    }))
}

fn google_name(message: &MessageDescriptor) -> Option<&str> {
    message.full_name().strip_prefix("google.protobuf.")
}

fn is_wrapper(name: &str) -> bool {
    (name.strip_suffix("Value")).is_some_and(|it| WRAPPERS.contains(&it))
}

fn any(
    message: &MessageDescriptor,
    mut fields: jaq_json::Map,
    writer: ProtobufWriter<'_>,
) -> Result<Val, Misfit> {
    let url = fields.shift_remove(&string("@type")).unwrap_or_default();
    let name = as_str(&url)?.rsplit('/').next().unwrap_or_default();
    let packed = (message.parent_pool().get_message_by_name(name)).ok_or_else(|| {
        Misfit::new(format!(
            "the schema has no message `{name}`; import it, or give `type_url` and the `value` in base64"
        ))
    })?;
    // A type with a form of its own has that in the field `value`.
    let has_own_form = google_name(&packed).is_some_and(|name| {
        let others = "Any Duration FieldMask ListValue Struct Timestamp Value";
        is_wrapper(name) || others.split(' ').any(|it| it == name)
    });
    let value = match fields.get(&string("value")) {
        Some(value) if has_own_form && fields.len() == 1 => value.clone(),
        _ => Val::obj(fields),
    };
    let mut bytes = Vec::new();
    writer.message(&packed, &value, &mut bytes)?;
    Ok(object([("type_url", url), ("value", Val::byte_str(bytes))]))
}

fn duration(text: &str) -> Option<Val> {
    let number = text.strip_suffix('s')?;
    let (sign, number) = number.strip_prefix('-').map_or((1, number), |it| (-1, it));
    let (seconds, fraction) = number.split_once('.').unwrap_or((number, ""));
    let parse = |digits: &str| {
        let is_plain = digits.bytes().all(|it| it.is_ascii_digit());
        digits.parse::<i64>().ok().filter(|_| is_plain)
    };
    let seconds = parse(seconds).filter(|it| *it <= SECONDS_MAX)?;
    let nanos = parse(&format!("{fraction:0<9}")).filter(|_| fraction.len() <= 9)?;
    Some(integers([
        ("seconds", sign * seconds),
        ("nanos", sign * nanos),
    ]))
}

fn snake_case(path: &str) -> Val {
    let mut snake = String::new();
    for letter in path.chars() {
        snake.extend(letter.is_ascii_uppercase().then_some('_'));
        snake.push(letter.to_ascii_lowercase());
    }
    Val::utf8_str(snake)
}

fn integers<const N: usize>(fields: [(&str, i64); N]) -> Val {
    object(fields.map(|(name, number)| (name, scalar::from_integer(number))))
}

fn object<const N: usize>(fields: [(&str, Val); N]) -> Val {
    Val::obj(
        fields
            .map(|(name, it)| (string(name), it))
            .into_iter()
            .collect(),
    )
}
