//! Writes a program's value as a message. It may be spelled as it is decoded, or as in Protobuf's standard JSON.
//!
//! The library's own writer drops `-0.0`, and gives a map a random order.

use jaq_json::Val;
use prost::encoding::{DecodeContext, WireType, decode_key, encode_key, encode_varint, skip_field};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

use super::names::{declared, field_named};
use super::read::UNKNOWN_FIELDS;
use super::well_known;
use crate::json::{self, as_str, string};
use crate::{Misfit, ValueMarks, marks, scalar};

/// How many messages may nest in another. Readers refuse more.
const DEPTH_MAX: usize = 100;

#[derive(Clone, Copy)]
pub(super) struct ProtobufWriter<'a> {
    marks: Option<&'a ValueMarks>,
    /// Whether to refuse the standard JSON, to tell a `Struct` as it is decoded from an object with the same names.
    is_literal: bool,
    depth: usize,
}

/// How a field or an extension is written.
struct WireField {
    number: u32,
    kind: Kind,
    is_list: bool,
    is_packed: bool,
    is_group: bool,
    omits_default: bool,
}

struct GivenField<'a> {
    name: &'a str,
    field: WireField,
    value: &'a Val,
}

macro_rules! wire_field {
    ($descriptor:expr) => {
        WireField {
            number: $descriptor.number(),
            kind: $descriptor.kind(),
            is_list: $descriptor.is_list(),
            is_packed: $descriptor.is_packed(),
            is_group: $descriptor.is_group(),
            omits_default: !$descriptor.supports_presence() && !$descriptor.is_list(),
        }
    };
}

pub(super) fn too_deep() -> Misfit {
    Misfit::new(format!(
        "nested more than {DEPTH_MAX} messages deep, which is the limit"
    ))
}

pub(super) fn required(field: &FieldDescriptor) -> Misfit {
    Misfit::new("the field is required").in_field(declared(field))
}

impl<'a> ProtobufWriter<'a> {
    pub(super) fn new(marks: Option<&'a ValueMarks>) -> Self {
        Self {
            marks,
            is_literal: false,
            depth: 0,
        }
    }

    pub(super) fn message(
        mut self,
        descriptor: &MessageDescriptor,
        value: &Val,
        out: &mut Vec<u8>,
    ) -> Result<(), Misfit> {
        if self.depth > DEPTH_MAX {
            return Err(too_deep());
        }
        self.depth += 1;
        if self.is_literal {
            return self.fields(descriptor, value, out);
        }
        // A `Value` without any field is invalid, so only a decoded one means that.
        if let Val::Obj(fields) = value
            && well_known::is_object(descriptor)
            && (self.marks.is_some() || !fields.is_empty())
        {
            let (start, mut literal) = (out.len(), self);
            literal.is_literal = true;
            let written = literal.fields(descriptor, value, out);
            // If a program has damaged a decoded one, taking it for any object would change all that is in it.
            let is_declared =
                |name| as_str(name).is_ok_and(|it| field_named(descriptor, it).is_some());
            if written.is_ok() || (self.marks.is_some() && fields.keys().any(is_declared)) {
                return written;
            }
            out.truncate(start);
        }
        match well_known::fields_of(descriptor, value, self)? {
            Some(fields) => self.fields(descriptor, &fields, out),
            None => self.fields(descriptor, value, out),
        }
    }

    /// Writes them in the order of their numbers, as other writers do, so that equal keys have equal bytes.
    fn fields(
        self,
        descriptor: &MessageDescriptor,
        value: &Val,
        out: &mut Vec<u8>,
    ) -> Result<(), Misfit> {
        let (mut given, mut unknown) = (Vec::new(), Vec::new());
        for (name, value) in scalar::as_object(value)? {
            let name = scalar::as_name(name)?;
            let added = match name {
                UNKNOWN_FIELDS => unknown_fields(descriptor, value).map(|it| unknown = it),
                _ => self.add(descriptor, name, value, &mut given),
            };
            added.map_err(|it| it.in_field(name))?;
        }
        given.sort_by_key(|it| it.field.number);
        if let Some([one, other]) = (given.windows(2))
            .find(|it| matches!(it, [one, other] if one.field.number == other.field.number))
        {
            let reason = format!("`{}` is the same field", one.name);
            return Err(Misfit::new(reason).in_field(other.name));
        }
        let is_given = |number| given.iter().any(|it| it.field.number == number);
        if let Some(field) =
            (descriptor.fields()).find(|it| it.is_required() && !is_given(it.number()))
        {
            return Err(required(&field));
        }
        for GivenField { name, field, value } in &given {
            self.field(field, value, out)
                .map_err(|it| it.in_field(name))?;
        }
        out.extend(unknown);
        Ok(())
    }

    fn add<'v>(
        self,
        descriptor: &MessageDescriptor,
        name: &'v str,
        value: &'v Val,
        given: &mut Vec<GivenField<'v>>,
    ) -> Result<(), Misfit> {
        let by_json_name =
            || (descriptor.get_field_by_json_name(name)).filter(|_| !self.is_literal);
        let found = field_named(descriptor, name).or_else(by_json_name);
        let field = match &found {
            Some(field) => wire_field!(field),
            None => {
                let extension = descriptor.get_extension_by_json_name(name).ok_or_else(|| {
                    let message = descriptor.full_name();
                    Misfit::new(format!("the message `{message}` has no such field"))
                })?;
                wire_field!(extension)
            }
        };
        // Null leaves a field unset, except where the standard JSON means a value by it.
        let is_standard = !self.is_literal && self.marks.is_none();
        if matches!(value, Val::Null)
            && !(is_standard && !field.is_list && well_known::holds_null(&field.kind))
        {
            return Ok(());
        }
        if let Some(oneof) = found.and_then(|it| it.containing_oneof())
            && let Some(other) = (given.iter())
                .find(|other| oneof.fields().any(|it| it.number() == other.field.number))
        {
            let other = other.name;
            return Err(Misfit::new(format!(
                "`{other}` of the same oneof is set too"
            )));
        }
        given.push(GivenField { name, field, value });
        Ok(())
    }

    fn field(self, field: &WireField, value: &Val, out: &mut Vec<u8>) -> Result<(), Misfit> {
        match &field.kind {
            Kind::Message(entry) if entry.is_map_entry() => {
                for (name, value) in scalar::as_object(value)? {
                    let name = scalar::as_name(name)?;
                    encode_key(field.number, WireType::LengthDelimited, out);
                    delimited(out, |out| self.entry(entry, name, value, out))
                        .map_err(|it| it.in_field(name))?;
                }
                Ok(())
            }
            _ if field.is_list => {
                let items = scalar::as_array(value)?;
                let write_all = |out: &mut Vec<u8>| {
                    items.iter().enumerate().try_for_each(|(index, item)| {
                        match field.is_packed {
                            true => self.value(&field.kind, item, out),
                            false => self.keyed(field, item, out),
                        }
                        .map_err(|it| it.in_element(index))
                    })
                };
                if !field.is_packed || items.is_empty() {
                    return write_all(out);
                }
                encode_key(field.number, WireType::LengthDelimited, out);
                delimited(out, write_all)
            }
            _ => self.keyed(field, value, out),
        }
    }

    fn entry(
        self,
        entry: &MessageDescriptor,
        name: &str,
        value: &Val,
        out: &mut Vec<u8>,
    ) -> Result<(), Misfit> {
        let fields = [entry.map_entry_key_field(), entry.map_entry_value_field()];
        let [key_field, value_field] = fields.map(|it| WireField {
            omits_default: false,
            ..wire_field!(it)
        });
        let key = match key_field.kind {
            Kind::String => string(name),
            _ => json::parse_text(name)?,
        };
        self.keyed(&key_field, &key, out)?;
        self.keyed(&value_field, value, out)
    }

    /// Writes one value after its field's key.
    fn keyed(self, field: &WireField, value: &Val, out: &mut Vec<u8>) -> Result<(), Misfit> {
        if let (true, Kind::Message(group)) = (field.is_group, &field.kind) {
            encode_key(field.number, WireType::StartGroup, out);
            self.message(group, value, out)?;
            encode_key(field.number, WireType::EndGroup, out);
            return Ok(());
        }
        let start = out.len();
        encode_key(field.number, field.kind.wire_type(), out);
        let key_end = out.len();
        self.value(&field.kind, value, out)?;
        // The default of every type is written as zeros.
        if field.omits_default && out[key_end..].iter().all(|it| *it == 0) {
            out.truncate(start);
        }
        Ok(())
    }

    fn value(self, kind: &Kind, value: &Val, out: &mut Vec<u8>) -> Result<(), Misfit> {
        let quoted = self.quoted_number(kind, value);
        let value = quoted.as_ref().unwrap_or(value);
        let int32 = || scalar::as_integer::<i32>(value, "an int32");
        let int64 = || scalar::as_integer::<i64>(value, "an int64");
        let uint32 = || scalar::as_integer::<u32>(value, "a uint32");
        let uint64 = || scalar::as_integer::<u64>(value, "a uint64");
        match kind {
            Kind::Bool => out.push(scalar::as_bool(value)?.into()),
            Kind::Int32 => encode_varint(i64::from(int32()?) as u64, out),
            Kind::Int64 => encode_varint(int64()? as u64, out),
            Kind::Uint32 => encode_varint(uint32()?.into(), out),
            Kind::Uint64 => encode_varint(uint64()?, out),
            Kind::Sint32 => scalar::put_zigzag(int32()?.into(), out),
            Kind::Sint64 => scalar::put_zigzag(int64()?, out),
            Kind::Fixed32 => out.extend(uint32()?.to_le_bytes()),
            Kind::Fixed64 => out.extend(uint64()?.to_le_bytes()),
            Kind::Sfixed32 => out.extend(int32()?.to_le_bytes()),
            Kind::Sfixed64 => out.extend(int64()?.to_le_bytes()),
            Kind::Float => out.extend(marks::float_bytes(value, self.marks)?),
            Kind::Double => out.extend(marks::double_bytes(value, self.marks)?),
            Kind::String => put_bytes(as_str(value)?.as_bytes(), out),
            Kind::Bytes => put_bytes(&scalar::as_any_base64(value)?, out),
            Kind::Enum(known) => {
                let number = match value {
                    Val::Null if well_known::holds_null(kind) => 0,
                    Val::TStr(_) => {
                        let symbol = as_str(value)?;
                        let found = known.get_value_by_name(symbol).ok_or_else(|| {
                            let name = known.full_name();
                            Misfit::new(format!("the enum `{name}` has no symbol `{symbol}`"))
                        });
                        found?.number()
                    }
                    _ => scalar::as_integer(value, "a symbol")?,
                };
                encode_varint(i64::from(number) as u64, out);
            }
            Kind::Message(message) => delimited(out, |out| self.message(message, value, out))?,
        }
        Ok(())
    }

    /// The standard JSON may give any number as a string.
    fn quoted_number(self, kind: &Kind, value: &Val) -> Option<Val> {
        let is_number = !matches!(kind, Kind::String | Kind::Bytes | Kind::Message(_));
        match value {
            // The first byte spares each symbol of an enum the making of an error.
            Val::TStr(text)
                if is_number
                    && !self.is_literal
                    && matches!(text.first(), Some(b'-' | b'0'..=b'9')) =>
            {
                json::parse(text).ok()
            }
            _ => None,
        }
    }
}

/// The bytes of [`UNKNOWN_FIELDS`]. They must be whole fields, and must not set one that the message declares.
fn unknown_fields(descriptor: &MessageDescriptor, value: &Val) -> Result<Vec<u8>, Misfit> {
    let refused = |reason: String| {
        Misfit::new(format!(
            "{reason}; leave this entry as it was decoded, or delete it"
        ))
    };
    let bytes = match value {
        Val::Null => Vec::new(),
        _ => scalar::as_bytes(value).map_err(|it| refused(it.reason))?,
    };
    let mut rest = bytes.as_slice();
    while !rest.is_empty() {
        let skipped = decode_key(&mut rest).and_then(|(number, wire)| {
            skip_field(wire, number, &mut rest, DecodeContext::default()).map(|()| number)
        });
        let number = skipped.map_err(|error| refused(error.to_string()))?;
        if descriptor.get_field(number).is_some() || descriptor.get_extension(number).is_some() {
            let message = descriptor.full_name();
            return Err(refused(format!(
                "the message `{message}` declares the field number {number}"
            )));
        }
    }
    Ok(bytes)
}

fn put_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    encode_varint(bytes.len() as u64, out);
    out.extend(bytes);
}

/// Puts the length of what `write` appends before it.
fn delimited(
    out: &mut Vec<u8>,
    write: impl FnOnce(&mut Vec<u8>) -> Result<(), Misfit>,
) -> Result<(), Misfit> {
    let start = out.len();
    write(out)?;
    let length = out.len() - start;
    encode_varint(length as u64, out);
    let length_bytes = out.len() - start - length;
    out[start..].rotate_right(length_bytes);
    Ok(())
}
