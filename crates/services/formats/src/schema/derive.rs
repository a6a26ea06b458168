//! Derives a schema for a program's outputs from the schema of its input.
//!
//! A derived schema has no references, and only the types that its fields use. So it says nothing of what the program drops.

use std::collections::BTreeSet;

use super::{AnySchema, CompiledSchema, SchemaKind, SchemaSource};
use crate::Misfit;
use crate::avro::derive::AvroDeclarations;
use crate::protobuf::derive::ProtobufDeclarations;
use crate::shape::{SchemaOutline, ValueShape};

/// An input's schema, ready for deriving others from it.
pub struct InputSchema {
    /// The shapes in it.
    pub outline: SchemaOutline,
    /// The shape of a whole value.
    pub root: ValueShape,
    declarations: InputDeclarations,
}

enum InputDeclarations {
    Avro(AvroDeclarations),
    Protobuf(ProtobufDeclarations),
}

/// The names of a derived schema's types.
#[derive(Default)]
pub(crate) struct DerivedNames(BTreeSet<String>);

impl InputSchema {
    /// `indexes` choose a Protobuf message. `None` for a JSON Schema, and for a schema that cannot do without its references.
    pub fn of(schema: &CompiledSchema, indexes: &[usize]) -> Option<Self> {
        let mut outline = SchemaOutline::default();
        let (root, declarations) = match &schema.0 {
            AnySchema::Avro(schema) => {
                let mut declarations = AvroDeclarations::default();
                let root = declarations.read(schema, &mut outline).ok()?;
                (root, InputDeclarations::Avro(declarations))
            }
            AnySchema::Protobuf(schema) => {
                let mut declarations = ProtobufDeclarations::default();
                let root = declarations.read(schema, indexes, &mut outline).ok()?;
                (root, InputDeclarations::Protobuf(declarations))
            }
            AnySchema::Json(_) => return None,
        };
        Some(Self {
            outline,
            root,
            declarations,
        })
    }

    /// A schema of the same format for values of this shape. In Protobuf they are its first message.
    pub fn derive(&self, shape: &ValueShape) -> Result<SchemaSource, Misfit> {
        if self.outline.object(shape).is_none() {
            return Err(Misfit::new("the outputs are no objects"));
        }
        let (kind, text) = match &self.declarations {
            InputDeclarations::Avro(all) => (SchemaKind::Avro, all.write(&self.outline, shape)?),
            InputDeclarations::Protobuf(all) => {
                (SchemaKind::Protobuf, all.write(&self.outline, shape)?)
            }
        };
        Ok(SchemaSource {
            kind,
            text: text.into(),
            references: Vec::new(),
        })
    }
}

impl DerivedNames {
    /// For an object that is made from no record.
    pub(crate) const NEW: &str = "Record";

    /// The wanted name, with a number if another type has it.
    pub(crate) fn take(&mut self, wanted: &str) -> String {
        let numbered = (2..).map(|number| format!("{wanted}{number}"));
        let mut candidates = [wanted.to_owned()].into_iter().chain(numbered);
        (candidates.find(|it| self.0.insert(it.clone()))).unwrap_or_default()
    }
}

pub(crate) fn unknown_type() -> Misfit {
    Misfit::new(
        "its type does not follow from the program; end it with `tostring`, `tonumber` or `floor`",
    )
}

/// Both formats take these names for a field.
pub(crate) fn check_new_name(name: &str) -> Result<(), Misfit> {
    let is_valid = name.starts_with(|first: char| !first.is_ascii_digit())
        && name
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || it == '_');
    is_valid.then_some(()).ok_or_else(|| {
        Misfit::new("a field's name has only letters, digits and `_`, and no digit first")
    })
}
