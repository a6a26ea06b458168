//! Reads the shapes in a Protobuf message, and writes a file for a shape.
//!
//! Each message of the file is at the top level. A field keeps its number. One that the input's message lacks gets a number
//! from its name, so that no later version of the input or of the program gives it another meaning.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost::Message;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, OneofDescriptorProto,
};
use prost_reflect::{
    Cardinality, DynamicMessage, EnumDescriptor, FieldDescriptor, FileDescriptor, Kind,
    MessageDescriptor, Syntax,
};

use super::compatibility::oneof_of;
use super::{ProtobufSchema, built_in, names};
use crate::Misfit;
use crate::schema::derive::{DerivedNames, check_new_name, unknown_type};
use crate::shape::{ObjectShape, OutlineField, SchemaOutline, ShapeKind, ShapeOrigin, ValueShape};

/// The numbers of new fields: above those that Protobuf reserves, with tags of three bytes.
const NEW_NUMBERS: std::ops::Range<u32> = 20_000..262_144;

#[derive(Default)]
pub(crate) struct ProtobufDeclarations {
    declared: Vec<ProtobufDeclaration>,
    /// The outline's records. The first is the whole value.
    messages: Vec<MessageDescriptor>,
}

struct ProtobufDeclaration {
    field: FieldDescriptor,
    /// Whether it stands for one element of the repeated field.
    is_element: bool,
}

/// The parts of `descriptor.proto` that hold options, as bytes. The generated types would lose custom options, such as the
/// scale of a decimal.
#[derive(Message)]
struct DerivedFile {
    #[prost(string, optional, tag = "2")]
    package: Option<String>,
    #[prost(string, repeated, tag = "3")]
    imports: Vec<String>,
    #[prost(message, repeated, tag = "4")]
    messages: Vec<DerivedMessage>,
    #[prost(string, tag = "12")]
    syntax: String,
}

#[derive(Message)]
struct DerivedMessage {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(bytes = "vec", repeated, tag = "2")]
    fields: Vec<Vec<u8>>,
    #[prost(message, repeated, tag = "3")]
    nested: Vec<DescriptorProto>,
    #[prost(message, repeated, tag = "4")]
    enums: Vec<EnumDescriptorProto>,
    #[prost(message, repeated, tag = "8")]
    oneofs: Vec<OneofDescriptorProto>,
}

struct ProtobufDeriver<'a> {
    input: &'a ProtobufDeclarations,
    outline: &'a SchemaOutline,
    file: DerivedFile,
    names: DerivedNames,
    /// The fields of each of the file's messages.
    objects: Vec<ObjectShape>,
    imports: BTreeSet<String>,
}

impl ProtobufDeclarations {
    /// Returns the shape of a whole value.
    pub(crate) fn read(
        &mut self,
        schema: &ProtobufSchema,
        indexes: &[usize],
        outline: &mut SchemaOutline,
    ) -> Result<ValueShape, Misfit> {
        outline.takes_any_null = true;
        self.messages.push(schema.message(indexes)?);
        while let Some(message) = self.messages.get(outline.records.len()).cloned() {
            let fields = message.fields().map(|field| OutlineField {
                name: names::declared(&field).to_owned(),
                is_required: field.cardinality() == Cardinality::Required,
                shape: self.declare(&field, false),
            });
            outline.records.push(fields.collect());
        }
        Ok(ValueShape::of(ShapeKind::Record(0)))
    }

    /// Returns a file descriptor in base64.
    pub(crate) fn write(
        &self,
        outline: &SchemaOutline,
        shape: &ValueShape,
    ) -> Result<String, Misfit> {
        let original = self.messages[0].parent_file();
        let is_proto3 = original.syntax() == Syntax::Proto3;
        let mut writer = ProtobufDeriver {
            input: self,
            outline,
            file: DerivedFile {
                package: original.file_descriptor_proto().package.clone(),
                syntax: if is_proto3 { "proto3" } else { "proto2" }.to_owned(),
                ..DerivedFile::default()
            },
            names: DerivedNames::default(),
            objects: Vec::new(),
            imports: BTreeSet::new(),
        };
        writer.message(outline.object(shape).ok_or_else(unknown_type)?)?;
        writer.file.imports.extend(writer.imports);
        Ok(STANDARD.encode(writer.file.encode_to_vec()))
    }

    fn declare(&mut self, field: &FieldDescriptor, is_element: bool) -> ValueShape {
        let kind = match field.kind() {
            _ if field.is_list() && !is_element => {
                ShapeKind::List(self.declare(field, true).into())
            }
            // The values of a map need a record too.
            Kind::Message(entry) if field.is_map() => {
                self.declare(&entry.map_entry_value_field(), false);
                ShapeKind::Unknown
            }
            Kind::Message(message) => {
                let known = self.messages.iter().position(|it| *it == message);
                self.messages.extend(known.is_none().then_some(message));
                ShapeKind::Record(known.unwrap_or(self.messages.len() - 1))
            }
            Kind::Bool => ShapeKind::Boolean,
            Kind::String => ShapeKind::Text,
            Kind::Float | Kind::Double => ShapeKind::Number,
            Kind::Bytes | Kind::Enum(_) => ShapeKind::Unknown,
            _ => ShapeKind::Integer,
        };
        let is_nullable = field.supports_presence() && field.cardinality() == Cardinality::Optional;
        let field = field.clone();
        self.declared
            .push(ProtobufDeclaration { field, is_element });
        ValueShape::declared(kind, self.declared.len() - 1, is_nullable)
    }
}

impl ProtobufDeriver<'_> {
    /// Returns the message's full name.
    fn message(&mut self, object: ObjectShape) -> Result<String, Misfit> {
        if let Some(index) = self.objects.iter().position(|it| *it == object) {
            return Ok(self.full_name(&self.file.messages[index].name));
        }
        let original = object.record.map(|index| &self.input.messages[index]);
        let name = self
            .names
            .take(original.map_or(DerivedNames::NEW, |it| it.name()));
        let [named, mut message] = [name.clone(), name].map(|name| DerivedMessage {
            name,
            ..DerivedMessage::default()
        });
        // The fields may name the message itself.
        let index = self.objects.len();
        self.objects.push(object.clone());
        self.file.messages.push(named);
        let mut taken: BTreeSet<_> = original
            .iter()
            .flat_map(|it| it.fields())
            .map(|it| it.number())
            .collect();
        for (name, shape) in &object.fields {
            let namesake = original.and_then(|it| names::field_named(it, name));
            let number = match &namesake {
                Some(field) => Ok(field.number()),
                None => check_new_name(name).map(|()| new_number(name, &mut taken)),
            };
            number
                .and_then(|number| self.field(&mut message, name, number, namesake.as_ref(), shape))
                .map_err(|it| it.in_field(name))?;
        }
        self.file.messages[index] = message;
        Ok(self.full_name(&self.file.messages[index].name))
    }

    /// `namesake` is the field of this name in the message that `parent` is made from.
    fn field(
        &mut self,
        parent: &mut DerivedMessage,
        name: &str,
        number: u32,
        namesake: Option<&FieldDescriptor>,
        shape: &ValueShape,
    ) -> Result<(), Misfit> {
        let (value, is_list) = match &shape.kind {
            ShapeKind::List(element) => (&**element, true),
            _ => (shape, false),
        };
        let mut field = FieldDescriptorProto {
            name: Some(name.to_owned()),
            number: Some(number.cast_signed()),
            ..FieldDescriptorProto::default()
        };
        let declaration = value
            .origin
            .declaration()
            .map(|it| &self.input.declared[it]);
        let repeats = declaration
            .is_some_and(|it| it.field.cardinality() == Cardinality::Repeated && !it.is_element);
        if is_list && repeats {
            return Err(list_of_lists());
        }
        match declaration {
            Some(declaration) => self.copy_type(parent, &mut field, &declaration.field)?,
            None => self.new_type(&mut field, value)?,
        }
        let original = declaration.map(|it| &it.field);
        let kept = original
            .filter(|it| matches!(shape.origin, ShapeOrigin::Kept(_)) && Some(*it) == namesake);
        field.set_label(if is_list || repeats {
            Label::Repeated
        } else {
            Label::Optional
        });
        if let Some(kept) = kept.map(FieldDescriptor::field_descriptor_proto) {
            field.label = kept.label;
            field.json_name.clone_from(&kept.json_name);
            field.default_value.clone_from(&kept.default_value);
        }
        if let Some(oneof) = kept.and_then(oneof_of) {
            let known = parent
                .oneofs
                .iter()
                .position(|it| it.name() == oneof.name());
            field.oneof_index = Some(known.unwrap_or(parent.oneofs.len()) as i32);
            parent
                .oneofs
                .extend(known.is_none().then(|| OneofDescriptorProto {
                    name: Some(oneof.name().to_owned()),
                    options: None,
                }));
        } else if self.file.syntax == "proto3" && field.label() == Label::Optional {
            field.proto3_optional = Some(match kept {
                Some(kept) => kept.field_descriptor_proto().proto3_optional(),
                None => {
                    (shape.is_nullable || shape.may_be_absent) && field.r#type() != Type::Message
                }
            });
        }
        let mut bytes = field.encode_to_vec();
        // An option such as `packed` holds only for the same label.
        if let Some(original) =
            original.filter(|it| it.is_list() == (field.label() == Label::Repeated))
        {
            self.append_options(&original.options(), &mut bytes);
        }
        parent.fields.push(bytes);
        Ok(())
    }

    fn new_type(
        &mut self,
        field: &mut FieldDescriptorProto,
        shape: &ValueShape,
    ) -> Result<(), Misfit> {
        let kind = match &shape.kind {
            // Such a field is never set, but the encoder must know its name.
            ShapeKind::Nothing | ShapeKind::Null | ShapeKind::Boolean => Type::Bool,
            ShapeKind::Integer => Type::Int64,
            ShapeKind::Number => Type::Double,
            ShapeKind::Text => Type::String,
            ShapeKind::List(_) => return Err(list_of_lists()),
            ShapeKind::Record(index) => {
                field.type_name = Some(self.copy_message(&self.input.messages[*index])?);
                Type::Message
            }
            _ => {
                let object = self.outline.object(shape).ok_or_else(unknown_type)?;
                let record = object.record.filter(|index| {
                    let declared = ValueShape::of(ShapeKind::Record(*index));
                    self.outline.may_fit(shape, &declared)
                });
                // Readers know a built-in message, such as the wrapper of a nullable column, by its name.
                field.type_name = Some(match record.map(|index| &self.input.messages[index]) {
                    Some(known) if self.import(&known.parent_file()) => {
                        format!(".{}", known.full_name())
                    }
                    _ => self.message(object)?,
                });
                Type::Message
            }
        };
        field.set_type(kind);
        Ok(())
    }

    /// An enum and a map's entry are defined within `parent`.
    fn copy_type(
        &mut self,
        parent: &mut DerivedMessage,
        field: &mut FieldDescriptorProto,
        original: &FieldDescriptor,
    ) -> Result<(), Misfit> {
        field.r#type = original.field_descriptor_proto().r#type;
        let scope = self.full_name(&parent.name);
        field.type_name = match original.kind() {
            Kind::Message(entry) if entry.is_map_entry() => {
                let mut copy = entry.descriptor_proto().clone();
                copy.name = Some(names::usual_json_name(&format!("_{}_entry", field.name())));
                for (part, original) in copy.field.iter_mut().zip(entry.fields()) {
                    self.copy_type(parent, part, &original)?;
                }
                let name = format!("{scope}.{}", copy.name());
                parent.nested.push(copy);
                Some(name)
            }
            Kind::Message(message) => {
                field.set_type(Type::Message);
                Some(self.copy_message(&message)?)
            }
            Kind::Enum(known) if self.import(&known.parent_file()) => {
                Some(format!(".{}", known.full_name()))
            }
            Kind::Enum(known) => Some(format!("{scope}.{}", parent.add_enum(&known))),
            _ => None,
        };
        Ok(())
    }

    /// Returns its full name in the file.
    fn copy_message(&mut self, message: &MessageDescriptor) -> Result<String, Misfit> {
        if self.import(&message.parent_file()) {
            return Ok(format!(".{}", message.full_name()));
        }
        let index = self.input.messages.iter().position(|it| it == message);
        let object =
            index.and_then(|it| self.outline.object(&ValueShape::of(ShapeKind::Record(it))));
        self.message(object.ok_or_else(unknown_type)?)
    }

    /// An option that is not built in is lost, since the file cannot import its definition.
    fn append_options(&mut self, options: &DynamicMessage, field: &mut Vec<u8>) {
        const OPTIONS_TAG: u32 = 8;
        for (extension, _) in options.extensions() {
            self.import(&extension.parent_file());
        }
        prost::encoding::message::encode(OPTIONS_TAG, options, field);
    }

    /// Returns false unless the file is built in.
    fn import(&mut self, file: &FileDescriptor) -> bool {
        let name = file.name();
        let is_built_in = name.starts_with("google/protobuf/") || built_in::text(name).is_some();
        self.imports.extend(is_built_in.then(|| name.to_owned()));
        is_built_in
    }

    fn full_name(&self, message: &str) -> String {
        match self.file.package.as_deref() {
            None | Some("") => format!(".{message}"),
            Some(package) => format!(".{package}.{message}"),
        }
    }
}

impl DerivedMessage {
    /// Returns its name within the message. Enums of one scope share their symbols, so one that collides gets a scope of its own.
    fn add_enum(&mut self, known: &EnumDescriptor) -> String {
        let copy = known.enum_descriptor_proto();
        let collides = |other: &EnumDescriptorProto| {
            other != copy
                && (other.name == copy.name
                    || other
                        .value
                        .iter()
                        .any(|it| known.get_value_by_name(it.name()).is_some()))
        };
        if !self.enums.iter().any(collides) {
            let is_new = !self.enums.contains(copy);
            self.enums.extend(is_new.then(|| copy.clone()));
            return known.name().to_owned();
        }
        let scope = DescriptorProto {
            name: Some(format!("{}_scope", known.full_name().replace('.', "_"))),
            enum_type: vec![copy.clone()],
            ..DescriptorProto::default()
        };
        let (name, is_new) = (
            format!("{}.{}", scope.name(), known.name()),
            !self.nested.contains(&scope),
        );
        self.nested.extend(is_new.then_some(scope));
        name
    }
}

/// FNV-1a of the name, or the next number that is free. Records are stored with it, so the function must not change.
fn new_number(name: &str, taken: &mut BTreeSet<u32>) -> u32 {
    let step = |hash: u32, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    let hash = name.bytes().fold(0x811c_9dc5, step);
    let mut number = NEW_NUMBERS.start + hash % (NEW_NUMBERS.end - NEW_NUMBERS.start);
    while !taken.insert(number) {
        number += 1;
    }
    number
}

fn list_of_lists() -> Misfit {
    Misfit::new("Protobuf has no list of lists or of maps; put each element into an object")
}
