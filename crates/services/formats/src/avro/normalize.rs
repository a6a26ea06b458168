//! Gives an Avro schema one spelling: every name is qualified, and a type is defined where it is first used.
//!
//! Clients rewrite a schema before they look it up, so its identity must not depend on how names are qualified. Avro's
//! Parsing Canonical Form will not do: it drops defaults and logical types. The registry stores digests of this spelling,
//! so it must never change.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use crate::{Misfit, json};

/// The attribute that holds a field's default for the library, which would refuse some that other registries have accepted.
pub(super) const DEFAULT: &str = "the default";
const PRIMITIVES: [&str; 8] = [
    "null", "boolean", "int", "long", "float", "double", "bytes", "string",
];
/// All qualified names together. One long namespace can be repeated in thousands of them.
const NAME_BYTES_MAX: usize = 32 << 20;

/// The named types of a schema and of its references.
#[derive(Default)]
pub(super) struct AvroNames {
    /// `None` while the type's fields are read.
    types: BTreeMap<String, Option<NamedType>>,
    /// The types that the normalized texts so far define.
    written: BTreeSet<String>,
    name_bytes: usize,
    /// The last schema, with each named type replaced by its full name.
    root: Value,
    /// Whether the last schema defines a type late or twice, which Java takes and other clients do not.
    pub(super) is_rearranged: bool,
}

struct NamedType {
    /// Its fields have the full names of named types, and no definitions.
    attributes: Map<String, Value>,
    /// What the encoding and the meaning of its values depend on.
    layout: Value,
}

/// Writes each named type's definition at its first use.
struct DefinitionWriter<'a> {
    types: &'a BTreeMap<String, Option<NamedType>>,
    written: &'a mut BTreeSet<String>,
    depth: usize,
}

impl AvroNames {
    /// References come first. Some clients send a schema with the references' definitions in it again; those become names.
    pub(super) fn normalize(&mut self, mut schema: Value) -> Result<Value, Misfit> {
        self.is_rearranged = false;
        self.qualify(&mut schema, "")?;
        self.root = schema;
        DefinitionWriter::spell(&self.root, &self.types, &mut self.written)
    }

    /// The last schema with the definitions of its references: what `normalize` makes of a text that has them inside.
    pub(super) fn inlined(&self) -> Result<Value, Misfit> {
        DefinitionWriter::spell(&self.root, &self.types, &mut BTreeSet::new())
    }

    /// Takes the definitions out of a schema, and returns its layout.
    fn qualify(&mut self, schema: &mut Value, namespace: &str) -> Result<Value, Misfit> {
        Ok(match schema {
            Value::String(name) if !PRIMITIVES.contains(&name.as_str()) => {
                let (inside, outside) = (self.qualified(name, namespace)?, full_name(name, ""));
                let is_outside =
                    !self.types.contains_key(&inside) && self.types.contains_key(&outside);
                *name = if is_outside { outside } else { inside };
                self.is_rearranged |= !self.types.contains_key(name.as_str());
                schema.clone()
            }
            Value::Array(branches) => branches
                .iter_mut()
                .map(|branch| self.qualify(branch, namespace))
                .collect::<Result<_, _>>()?,
            Value::Object(attributes) if is_named(attributes) => {
                *schema = self.define(std::mem::take(attributes), namespace)?.into();
                schema.clone()
            }
            Value::Object(attributes) => {
                // Java's parser drops these from a type that defines no name.
                attributes
                    .retain(|key, _| !matches!(&**key, "name" | "namespace" | "aliases" | "doc"));
                let (is_alone, logical) = (attributes.len() == 1, logical_type(attributes));
                let key = inner_key(attributes);
                let inner = attributes
                    .get_mut(key)
                    .ok_or_else(|| Misfit::new(format!("a type lacks `{key}`")))?;
                let layout = self.qualify(inner, namespace)?;
                if is_alone {
                    *schema = inner.take();
                }
                match logical {
                    None if key == "type" => layout,
                    _ => Value::Array(vec![key.into(), layout, logical.into()]),
                }
            }
            other => other.clone(),
        })
    }

    /// Returns the type's full name.
    fn define(
        &mut self,
        mut attributes: Map<String, Value>,
        outer: &str,
    ) -> Result<String, Misfit> {
        let own = attributes.remove("namespace");
        let name = attributes
            .get("name")
            .and_then(Value::as_str)
            .ok_or_else(|| Misfit::new("a record, enum or fixed lacks its `name`"))?;
        let name = self.qualified(name, own.as_ref().and_then(Value::as_str).unwrap_or(outer))?;
        let (namespace, short) = split_name(&name);
        // Connectors derive names from topics, so hyphens are taken. Confluent's registry takes any namespace.
        let is_valid = short.starts_with(|it: char| it.is_alphabetic() || it == '_')
            && short
                .chars()
                .all(|it| it.is_alphanumeric() || "_-$".contains(it));
        if !is_valid || PRIMITIVES.contains(&name.as_str()) {
            return Err(Misfit::new(format!(
                "`{name}` cannot name a type; use letters, digits and `_`"
            )));
        }
        let is_new = match self.types.get(&name) {
            Some(None) => return Err(defined_twice(&name)),
            known => known.is_none(),
        };
        self.types.entry(name.clone()).or_default();
        attributes.insert("name".to_owned(), short.into());
        let layout = self.qualify_members(&mut attributes, namespace)?;
        let is_inherited = self.written.contains(&name);
        self.is_rearranged |= !is_new && !is_inherited;
        let slot = self.types.entry(name.clone()).or_default();
        match slot {
            None => *slot = Some(NamedType { attributes, layout }),
            Some(first) if first.layout == layout => {}
            Some(_) if is_inherited => {
                return Err(Misfit::new(format!(
                    "the type `{name}` differs from its definition in a reference; register that first, and name its new version"
                )));
            }
            Some(_) => return Err(defined_twice(&name)),
        }
        Ok(name)
    }

    /// Qualifies a named type's aliases and fields, and returns its layout.
    fn qualify_members(
        &mut self,
        attributes: &mut Map<String, Value>,
        namespace: &str,
    ) -> Result<Value, Misfit> {
        drop_empty(attributes);
        for alias in elements(attributes, "aliases") {
            if let Value::String(alias) = alias
                && !alias.contains('.')
            {
                *alias = self.qualified(alias, namespace)?;
            }
        }
        let mut fields = Vec::new();
        for field in elements(attributes, "fields").filter_map(Value::as_object_mut) {
            drop_empty(field);
            let layout = field
                .get_mut("type")
                .map_or(Ok(Value::Null), |schema| self.qualify(schema, namespace));
            let name = name_of(field);
            fields.push(json!([name, layout.map_err(|it| it.in_field(name))?]));
        }
        Ok(json!([
            fields,
            attributes.get("symbols"),
            attributes.get("size"),
            logical_type(attributes)
        ]))
    }

    fn qualified(&mut self, name: &str, namespace: &str) -> Result<String, Misfit> {
        let name = full_name(name, namespace);
        self.name_bytes += name.len();
        match self.name_bytes <= NAME_BYTES_MAX {
            true => Ok(name),
            false => Err(Misfit::new(format!(
                "with their namespaces, its names exceed {} MiB; shorten the namespaces",
                NAME_BYTES_MAX >> 20
            ))),
        }
    }
}

impl<'a> DefinitionWriter<'a> {
    fn spell(
        root: &Value,
        types: &'a BTreeMap<String, Option<NamedType>>,
        written: &'a mut BTreeSet<String>,
    ) -> Result<Value, Misfit> {
        let mut writer = Self {
            types,
            written,
            depth: 0,
        };
        let mut schema = root.clone();
        writer.expand(&mut schema, "").map(|()| schema)
    }

    fn expand(&mut self, schema: &mut Value, outer: &str) -> Result<(), Misfit> {
        // Names can chain deeper than a text may nest.
        if self.depth > json::DEPTH_MAX {
            return Err(json::too_deep());
        }
        self.depth += 1;
        match schema {
            Value::String(name) if PRIMITIVES.contains(&name.as_str()) => {}
            Value::String(name) if self.written.contains(name.as_str()) => {}
            Value::String(name) => *schema = self.definition(name, outer)?.into(),
            Value::Array(branches) => branches
                .iter_mut()
                .try_for_each(|branch| self.expand(branch, outer))?,
            Value::Object(attributes) => {
                if let Some(inner) = attributes.get_mut(inner_key(attributes)) {
                    self.expand(inner, outer)?;
                }
            }
            _ => {}
        }
        self.depth -= 1;
        Ok(())
    }

    fn definition(&mut self, name: &str, outer: &str) -> Result<Map<String, Value>, Misfit> {
        let Some(Some(known)) = self.types.get(name) else {
            return Err(Misfit::new(format!(
                "the type `{name}` is not defined; define it, or add a reference"
            )));
        };
        self.written.insert(name.to_owned());
        let (mut attributes, (namespace, _)) = (known.attributes.clone(), split_name(name));
        if namespace != outer {
            attributes.insert("namespace".to_owned(), namespace.into());
        }
        for field in elements(&mut attributes, "fields").filter_map(Value::as_object_mut) {
            let expanded = field
                .get_mut("type")
                .map_or(Ok(()), |schema| self.expand(schema, namespace));
            expanded.map_err(|it| it.in_field(name_of(field)))?;
        }
        Ok(attributes)
    }
}

pub(super) fn is_named(attributes: &Map<String, Value>) -> bool {
    matches!(
        attributes.get("type").and_then(Value::as_str),
        Some("record" | "error" | "enum" | "fixed")
    )
}

/// The attribute in which a type without a name has its inner type.
pub(super) fn inner_key(attributes: &Map<String, Value>) -> &'static str {
    match attributes.get("type").and_then(Value::as_str) {
        Some("array") => "items",
        Some("map") => "values",
        _ => "type",
    }
}

pub(super) fn full_name(name: &str, namespace: &str) -> String {
    match name.contains('.') || namespace.is_empty() {
        true => name.trim_start_matches('.').to_owned(),
        false => format!("{namespace}.{name}"),
    }
}

/// The namespace and the short name.
pub(super) fn split_name(name: &str) -> (&str, &str) {
    name.rsplit_once('.').unwrap_or(("", name))
}

pub(super) fn elements<'a>(
    attributes: &'a mut Map<String, Value>,
    name: &str,
) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    attributes
        .get_mut(name)
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
}

fn name_of(field: &Map<String, Value>) -> &str {
    let name = field.get("name").and_then(Value::as_str);
    name.unwrap_or_default()
}

fn logical_type(attributes: &Map<String, Value>) -> Option<Value> {
    let scale = attributes.get("scale").filter(|it| **it != 0);
    Some(json!([attributes.get("logicalType")?, scale]))
}

fn drop_empty(attributes: &mut Map<String, Value>) {
    attributes.retain(|name, value| match name.as_str() {
        "doc" | "aliases" => !value.is_null() && !value.as_array().is_some_and(Vec::is_empty),
        "order" => value != "ascending",
        _ => true,
    });
}

fn defined_twice(name: &str) -> Misfit {
    Misfit::new(format!(
        "the type `{name}` is defined twice, in different ways"
    ))
}
