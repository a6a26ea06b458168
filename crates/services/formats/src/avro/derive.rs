//! Reads the shapes in an Avro schema, and writes a schema for a shape. Both use the JSON, which has all attributes.
//!
//! A field that a program changes or adds is optional, with the default `null`. So the derived schemas of two compatible
//! versions are compatible, although the field's own default is left out.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::AvroSchema;
use super::normalize::split_name;
use crate::Misfit;
use crate::schema::derive::{DerivedNames, check_new_name, unknown_type};
use crate::shape::{ObjectShape, OutlineField, SchemaOutline, ShapeKind, ShapeOrigin, ValueShape};

/// Where Kafka Connect's converters repeat a field's default and description in its type.
const REPEATED_IN_TYPE: [&str; 2] = ["connect.default", "connect.doc"];
/// What a changed record keeps. Its other attributes may describe the fields that it has lost.
const RECORD_IDENTITY: [&str; 2] = ["aliases", "connect.name"];

#[derive(Default)]
pub(crate) struct AvroDeclarations {
    /// Each is a field's JSON, in which named types are only named. Of a list's element it has only `type`.
    declared: Vec<Value>,
    /// By their full names.
    types: BTreeMap<String, AvroDefinition>,
    /// The full names of the outline's records.
    records: Vec<String>,
}

struct AvroDefinition {
    attributes: Map<String, Value>,
    kind: ShapeKind,
}

struct AvroDeriver<'a> {
    input: &'a AvroDeclarations,
    outline: &'a SchemaOutline,
    names: DerivedNames,
    /// The output's name for each type of the input that is defined by now.
    copies: BTreeMap<&'a str, String>,
    objects: Vec<(ObjectShape, String)>,
}

impl AvroDeclarations {
    /// Returns the shape of a whole value.
    pub(crate) fn read(
        &mut self,
        schema: &AvroSchema,
        outline: &mut SchemaOutline,
    ) -> Result<ValueShape, Misfit> {
        let text = schema.inlined.as_ref().map_err(Misfit::clone)?;
        let mut root = json!({"type": crate::json::to_serde(&crate::json::parse_text(text)?)?});
        Ok(self.declare(&mut root, "", outline))
    }

    pub(crate) fn write(
        &self,
        outline: &SchemaOutline,
        shape: &ValueShape,
    ) -> Result<String, Misfit> {
        let mut writer = AvroDeriver {
            input: self,
            outline,
            names: DerivedNames::default(),
            copies: BTreeMap::new(),
            objects: Vec::new(),
        };
        Ok(writer.of_kind(shape)?.to_string())
    }

    fn declare(
        &mut self,
        field: &mut Value,
        namespace: &str,
        outline: &mut SchemaOutline,
    ) -> ValueShape {
        let kind = self.hoist(&mut field["type"], namespace, outline);
        let is_nullable = branches(&field["type"]).iter().any(|it| it == "null");
        self.declared.push(field.clone());
        ValueShape::declared(kind, self.declared.len() - 1, is_nullable)
    }

    /// Moves the definitions in a type to `types`, leaves their full names, and returns the type's kind.
    fn hoist(
        &mut self,
        schema: &mut Value,
        namespace: &str,
        outline: &mut SchemaOutline,
    ) -> ShapeKind {
        if let Value::Array(union) = schema {
            let kinds = union
                .iter_mut()
                .map(|it| self.hoist(it, namespace, outline));
            let mut kinds: Vec<_> = kinds.filter(|it| *it != ShapeKind::Null).collect();
            return kinds
                .pop()
                .filter(|_| kinds.is_empty())
                .unwrap_or(ShapeKind::Unknown);
        }
        let Value::Object(attributes) = schema else {
            return self.kind_named(schema.as_str().unwrap_or_default());
        };
        let is_decimal = attributes
            .get("logicalType")
            .is_some_and(|it| it == "decimal");
        match attributes.get("type").and_then(Value::as_str) {
            Some("record" | "error" | "enum" | "fixed") => {
                let name = self.define(std::mem::take(attributes), is_decimal, namespace, outline);
                *schema = name.into();
                self.hoist(schema, namespace, outline)
            }
            Some("array") => {
                let mut element = json!({"type": schema["items"].take()});
                let shape = self.declare(&mut element, namespace, outline);
                schema["items"] = element["type"].take();
                ShapeKind::List(shape.into())
            }
            Some("map") => {
                self.hoist(&mut schema["values"], namespace, outline);
                ShapeKind::Unknown
            }
            Some("bytes") if is_decimal => ShapeKind::Decimal,
            _ => self.hoist(&mut schema["type"], namespace, outline),
        }
    }

    /// Returns the type's full name.
    fn define(
        &mut self,
        mut attributes: Map<String, Value>,
        is_decimal: bool,
        outer: &str,
        outline: &mut SchemaOutline,
    ) -> String {
        let [namespace, short] = ["namespace", "name"].map(|it| attributes.remove(it));
        let namespace = namespace.as_ref().and_then(Value::as_str).unwrap_or(outer);
        let short = short.as_ref().and_then(Value::as_str).unwrap_or_default();
        let name = format!("{namespace}.{short}")
            .trim_start_matches('.')
            .to_owned();
        let index = outline.records.len();
        let kind = match attributes.get_mut("fields").and_then(Value::as_array_mut) {
            None if is_decimal => ShapeKind::Decimal,
            None => ShapeKind::Unknown,
            Some(fields) => {
                // The fields may name the record itself.
                let (kind, attributes) = (ShapeKind::Record(index), Map::new());
                self.types
                    .insert(name.clone(), AvroDefinition { attributes, kind });
                self.records.push(name.clone());
                outline.records.push(Vec::new());
                for field in fields {
                    let shape = self.declare(field, namespace, outline);
                    outline.records[index].push(OutlineField {
                        name: field["name"].as_str().unwrap_or_default().to_owned(),
                        is_required: !shape.is_nullable && field.get("default").is_none(),
                        shape,
                    });
                }
                ShapeKind::Record(index)
            }
        };
        self.types
            .insert(name.clone(), AvroDefinition { attributes, kind });
        name
    }

    fn kind_named(&self, name: &str) -> ShapeKind {
        match name {
            "null" => ShapeKind::Null,
            "boolean" => ShapeKind::Boolean,
            "int" | "long" => ShapeKind::Integer,
            "float" | "double" => ShapeKind::Number,
            "string" => ShapeKind::Text,
            _ => (self.types.get(name)).map_or(ShapeKind::Unknown, |it| it.kind.clone()),
        }
    }
}

impl AvroDeriver<'_> {
    fn field(&mut self, name: &str, shape: &ValueShape) -> Result<Value, Misfit> {
        let ShapeOrigin::Kept(index) = shape.origin else {
            let schema = with_null(self.of_shape(shape)?);
            return Ok(json!({"name": name, "type": schema, "default": null}));
        };
        let mut field = self.input.declared[index].clone();
        self.define_named(&mut field["type"]);
        if let Value::Object(attributes) = &mut field
            && attributes.insert("name".to_owned(), name.into()) != Some(name.into())
        {
            attributes.remove("aliases");
        }
        Ok(field)
    }

    fn of_shape(&mut self, shape: &ValueShape) -> Result<Value, Misfit> {
        let Some(index) = shape.origin.declaration() else {
            return self.of_kind(shape);
        };
        let mut schema = self.input.declared[index]["type"].clone();
        self.define_named(&mut schema);
        if shape.origin != ShapeOrigin::Kept(index) {
            let mut all = branches(&schema).to_vec();
            for attributes in all.iter_mut().filter_map(Value::as_object_mut) {
                attributes.retain(|name, _| !REPEATED_IN_TYPE.contains(&name.as_str()));
            }
            schema = if schema.is_array() {
                all.into()
            } else {
                all.remove(0)
            };
        }
        Ok(schema)
    }

    fn of_kind(&mut self, shape: &ValueShape) -> Result<Value, Misfit> {
        Ok(match &shape.kind {
            ShapeKind::Nothing | ShapeKind::Null => "null".into(),
            ShapeKind::Boolean => "boolean".into(),
            ShapeKind::Integer => "long".into(),
            ShapeKind::Number => "double".into(),
            ShapeKind::Text => "string".into(),
            ShapeKind::List(element) => {
                let items = self.of_shape(element).map_err(|it| it.below("[]"))?;
                let is_kept = matches!(element.origin, ShapeOrigin::Kept(_));
                let items = if element.is_nullable && !is_kept {
                    with_null(items)
                } else {
                    items
                };
                json!({"type": "array", "items": items})
            }
            ShapeKind::Record(index) => {
                let mut schema = self.input.records[*index].as_str().into();
                self.define_named(&mut schema);
                schema
            }
            ShapeKind::Object(object) => self.object(object)?,
            ShapeKind::Decimal | ShapeKind::Unknown => return Err(unknown_type()),
        })
    }

    fn object(&mut self, object: &ObjectShape) -> Result<Value, Misfit> {
        if let Some((_, name)) = self.objects.iter().find(|(known, _)| known == object) {
            return Ok(name.as_str().into());
        }
        let original = object.record.map(|index| &self.input.records[index]);
        let name = self
            .names
            .take(original.map_or(DerivedNames::NEW, String::as_str));
        let mut attributes =
            original.map_or_else(Map::new, |it| self.input.types[it].attributes.clone());
        attributes.retain(|name, _| RECORD_IDENTITY.contains(&name.as_str()));
        let mut schema = named(attributes, &name);
        let declared = object
            .record
            .map_or(&[][..], |index| &self.outline.records[index]);
        let fields = object.fields.iter().map(|(name, shape)| {
            let is_declared = declared.iter().any(|it| it.name == *name);
            let checked = if is_declared {
                Ok(())
            } else {
                check_new_name(name)
            };
            (checked.and_then(|()| self.field(name, shape))).map_err(|it| it.in_field(name))
        });
        schema["fields"] = fields.collect::<Result<_, _>>()?;
        schema["type"] = "record".into();
        self.objects.push((object.clone(), name));
        Ok(schema)
    }

    /// Puts each named type's definition in the place of its first use.
    fn define_named(&mut self, schema: &mut Value) {
        match schema {
            Value::Array(all) => all.iter_mut().for_each(|it| self.define_named(it)),
            Value::Object(attributes) => {
                for key in ["type", "items", "values", "fields"] {
                    attributes
                        .get_mut(key)
                        .into_iter()
                        .for_each(|it| self.define_named(it));
                }
            }
            Value::String(name) => {
                let Some((original, definition)) = self.input.types.get_key_value(name) else {
                    return;
                };
                if let Some(copy) = self.copies.get(original.as_str()) {
                    return name.clone_from(copy);
                }
                let copy = self.names.take(original);
                *schema = named(definition.attributes.clone(), &copy);
                self.copies.insert(original, copy);
                (schema.get_mut("fields").into_iter()).for_each(|it| self.define_named(it));
            }
            _ => {}
        }
    }
}

/// The namespace is always given, since the type may now lie within another than before.
fn named(attributes: Map<String, Value>, full_name: &str) -> Value {
    let (namespace, name) = split_name(full_name);
    let mut schema = Value::Object(attributes);
    schema["name"] = name.into();
    schema["namespace"] = namespace.into();
    schema
}

fn branches(schema: &Value) -> &[Value] {
    schema
        .as_array()
        .map_or(std::slice::from_ref(schema), Vec::as_slice)
}

/// `null` comes first, as its default requires.
fn with_null(schema: Value) -> Value {
    let others = branches(&schema).iter().filter(|it| *it != "null").cloned();
    ["null".into()]
        .into_iter()
        .chain(others)
        .collect::<Vec<Value>>()
        .into()
}
