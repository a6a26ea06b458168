//! Gives an Avro schema one spelling, and then adapts it to the library.
//!
//! Clients rewrite a schema before they look it up, so its identity must not depend on how names are qualified. Avro's
//! Parsing Canonical Form will not do: it drops defaults and logical types.

use std::collections::BTreeMap;

use apache_avro::AvroResult;
use apache_avro::validator::{SchemaNameValidator, SchemaNamespaceValidator};
use serde_json::{Map, Value, json};

use crate::Misfit;

/// The attribute that holds a field's default. The library would refuse defaults that other registries have accepted.
pub(super) const DEFAULT: &str = "the default";
const PRIMITIVES: [&str; 8] = [
    "null", "boolean", "int", "long", "float", "double", "bytes", "string",
];

/// The named types of a schema and of its references, each with the layout of its values.
#[derive(Default)]
pub(super) struct AvroNames {
    defined: BTreeMap<String, Value>,
    /// Those of the references. Some clients send a schema with their definitions in it again.
    inherited: BTreeMap<String, Value>,
}

/// Leaves the names of types to [`AvroNames`], which takes hyphens, as connectors derive them from topics.
pub(super) struct CheckedNames;

impl AvroNames {
    /// Returns the normalized text, and leaves what the library parses. References come first.
    pub(super) fn normalize(&mut self, schema: &mut Value) -> Result<String, Misfit> {
        self.qualify(schema, "")?;
        self.inherited.append(&mut self.defined);
        let text = schema.to_string();
        adapt(schema);
        Ok(text)
    }

    /// Returns what the encoding and the meaning of its values depend on, with the names of named types.
    fn qualify(&mut self, schema: &mut Value, namespace: &str) -> Result<Value, Misfit> {
        Ok(match schema {
            Value::String(name) if !PRIMITIVES.contains(&name.as_str()) => {
                let candidates = [full_name(name, namespace), full_name(name, "")];
                let known = candidates
                    .into_iter()
                    .find(|it| self.defined.contains_key(it) || self.inherited.contains_key(it));
                *name = known.ok_or_else(|| {
                    Misfit::new(format!(
                        "the type `{name}` is not defined; define it first, or add a reference"
                    ))
                })?;
                schema.clone()
            }
            Value::Array(branches) => branches
                .iter_mut()
                .map(|branch| self.qualify(branch, namespace))
                .collect::<Result<_, _>>()?,
            Value::Object(attributes) => {
                let key = match attributes.get("type").and_then(Value::as_str) {
                    Some("record" | "error" | "enum" | "fixed") => {
                        let name = self.define(attributes, namespace)?;
                        if self.inherited.contains_key(&name) {
                            *schema = name.clone().into();
                        }
                        return Ok(name.into());
                    }
                    Some("array") => "items",
                    Some("map") => "values",
                    _ => "type",
                };
                // Java's parser drops these from a type that defines no name.
                attributes
                    .retain(|key, _| !matches!(&**key, "name" | "namespace" | "aliases" | "doc"));
                let (is_alone, logical) = (attributes.len() == 1, logical_type(attributes));
                let inner = attributes
                    .get_mut(key)
                    .ok_or_else(|| Misfit::new(format!("a type lacks `{key}`")))?;
                let layout = self.qualify(inner, namespace)?;
                if is_alone {
                    *schema = inner.take();
                }
                match logical {
                    None if key == "type" => layout,
                    _ => json!([key, layout, logical]),
                }
            }
            other => other.clone(),
        })
    }

    /// Returns the type's full name.
    fn define(
        &mut self,
        attributes: &mut Map<String, Value>,
        outer: &str,
    ) -> Result<String, Misfit> {
        let own = attributes.remove("namespace");
        let name = attributes
            .get("name")
            .and_then(Value::as_str)
            .ok_or_else(|| Misfit::new("a record, enum or fixed lacks its `name`"))?;
        let name = full_name(name, own.as_ref().and_then(Value::as_str).unwrap_or(outer));
        let (namespace, short) = name.rsplit_once('.').unwrap_or(("", &name));
        let is_valid = short.starts_with(|it: char| it.is_alphabetic() || it == '_')
            && name
                .chars()
                .all(|it| it.is_alphanumeric() || "_-.$".contains(it));
        if !is_valid || PRIMITIVES.contains(&name.as_str()) {
            return Err(Misfit::new(format!(
                "`{name}` cannot name a type; use letters, digits and `_`"
            )));
        }
        let is_new = !self.inherited.contains_key(&name);
        if is_new && self.defined.insert(name.clone(), Value::Null).is_some() {
            return Err(Misfit::new(format!("the type `{name}` is defined twice")));
        }
        attributes.insert("name".to_owned(), short.into());
        if namespace != outer {
            attributes.insert("namespace".to_owned(), namespace.into());
        }
        drop_empty(attributes);
        for alias in elements(attributes, "aliases") {
            if let Value::String(alias) = alias
                && !alias.contains('.')
            {
                *alias = full_name(alias, namespace);
            }
        }
        let mut fields = Vec::new();
        for field in elements(attributes, "fields").filter_map(Value::as_object_mut) {
            drop_empty(field);
            let qualified = field
                .get_mut("type")
                .map_or(Ok(Value::Null), |schema| self.qualify(schema, namespace));
            let name = field
                .get("name")
                .and_then(Value::as_str)
                .unwrap_or_default();
            fields.push(json!([name, qualified.map_err(|it| it.in_field(name))?]));
        }
        let layout = json!([
            fields,
            attributes.get("symbols"),
            attributes.get("size"),
            logical_type(attributes)
        ]);
        if is_new {
            self.defined.insert(name.clone(), layout);
        } else if self.inherited.get(&name) != Some(&layout) {
            return Err(Misfit::new(format!(
                "the type `{name}` differs from its definition in a reference; register that first, and name its new version"
            )));
        }
        Ok(name)
    }
}

fn logical_type(attributes: &Map<String, Value>) -> Option<Value> {
    let scale = attributes.get("scale").filter(|it| **it != 0);
    Some(json!([attributes.get("logicalType")?, scale]))
}

fn full_name(name: &str, namespace: &str) -> String {
    match name.contains('.') || namespace.is_empty() {
        true => name.trim_start_matches('.').to_owned(),
        false => format!("{namespace}.{name}"),
    }
}

fn elements<'a>(
    attributes: &'a mut Map<String, Value>,
    name: &str,
) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    attributes
        .get_mut(name)
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
}

fn drop_empty(attributes: &mut Map<String, Value>) {
    attributes.retain(|name, value| match name.as_str() {
        "doc" | "aliases" => !value.is_null() && !value.as_array().is_some_and(Vec::is_empty),
        "order" => value != "ascending",
        _ => true,
    });
}

/// Removes the logical types whose values the library would change or refuse, such as a UUID in capitals.
fn adapt(schema: &mut Value) {
    match schema {
        Value::Array(branches) => branches.iter_mut().for_each(adapt),
        Value::Object(attributes) => {
            attributes.retain(|name, value| name != "logicalType" || value == "decimal");
            for field in elements(attributes, "fields").filter_map(Value::as_object_mut) {
                match field.remove("default") {
                    Some(default) => field.insert(DEFAULT.to_owned(), default),
                    None => field.remove(DEFAULT),
                };
            }
            for name in ["type", "items", "values", "fields"] {
                match attributes.get_mut(name) {
                    Some(kind) if name == "type" && kind == "error" => *kind = "record".into(),
                    Some(inner) => adapt(inner),
                    None => {}
                }
            }
        }
        _ => {}
    }
}

impl SchemaNameValidator for CheckedNames {
    fn validate(&self, name: &str) -> AvroResult<usize> {
        Ok(name.rfind('.').map_or(0, |dot| dot + 1))
    }
}

impl SchemaNamespaceValidator for CheckedNames {
    fn validate(&self, _: &str) -> AvroResult<()> {
        Ok(())
    }
}
