//! Adapts a normalized schema to the library, which refuses or misreads some that Java's Avro takes.

use apache_avro::AvroResult;
use apache_avro::error::Details;
use apache_avro::validator::{
    self, EnumSymbolNameValidator, RecordFieldNameValidator, SchemaNameValidator,
    SchemaNamespaceValidator,
};
use serde_json::{Map, Value};

use super::normalize::{DEFAULT, elements, full_name, inner_key, is_named};

/// The attribute that holds a type's aliases. The library would copy the type for each, and resolve names by them.
pub(super) const ALIASES: &str = "the aliases";

/// Java's rules for names. Those of types are checked when they are normalized.
struct JavaNames;

/// Makes the library follow Java's rules for names, in the whole process.
pub(super) fn set_name_rules() {
    // These fail only if they are set already.
    let _ = validator::set_schema_name_validator(Box::new(JavaNames));
    let _ = validator::set_schema_namespace_validator(Box::new(JavaNames));
    let _ = validator::set_record_field_name_validator(Box::new(JavaNames));
    let _ = validator::set_enum_symbol_name_validator(Box::new(JavaNames));
}

/// `outer` is the namespace of the enclosing type.
pub(super) fn adapt(schema: &mut Value, outer: &str) {
    match schema {
        Value::Array(branches) => branches.iter_mut().for_each(|it| adapt(it, outer)),
        Value::Object(attributes) => {
            if !keeps_logical_type(attributes) {
                attributes.remove("logicalType");
            }
            if is_named(attributes) {
                adapt_definition(attributes, outer);
            } else if let Some(inner) = attributes.get_mut(inner_key(attributes)) {
                adapt(inner, outer);
            }
        }
        _ => {}
    }
}

/// The library would change or refuse the values of the others, such as a UUID in capitals.
fn keeps_logical_type(attributes: &Map<String, Value>) -> bool {
    let text = |name| attributes.get(name).and_then(Value::as_str);
    let is_complex = matches!(
        text("type"),
        Some("record" | "error" | "enum" | "array" | "map")
    );
    match text("logicalType").unwrap_or_default() {
        "decimal" => !is_complex,
        "date" | "time-millis" => text("type") == Some("int"),
        other => other.contains("time") && text("type") == Some("long"),
    }
}

fn adapt_definition(attributes: &mut Map<String, Value>, outer: &str) {
    let own = attributes.remove("namespace");
    let namespace = own.as_ref().and_then(Value::as_str).unwrap_or(outer);
    if let Some(Value::String(name)) = attributes.get_mut("name") {
        *name = full_name(name, namespace);
    }
    if let Some(kind) = attributes.get_mut("type").filter(|it| **it == "error") {
        *kind = "record".into();
    }
    rename(attributes, "aliases", ALIASES);
    drop_unless_text(attributes, "doc");
    drop_unless_text(attributes, "default");
    for field in elements(attributes, "fields").filter_map(Value::as_object_mut) {
        rename(field, "default", DEFAULT);
        drop_unless_text(field, "doc");
        if let Some(schema) = field.get_mut("type") {
            adapt(schema, namespace);
        }
    }
}

fn rename(attributes: &mut Map<String, Value>, from: &str, to: &str) {
    match attributes.remove(from) {
        Some(value) => attributes.insert(to.to_owned(), value),
        None => attributes.remove(to),
    };
}

/// Java ignores such an attribute.
fn drop_unless_text(attributes: &mut Map<String, Value>, name: &str) {
    attributes.retain(|key, value| key != name || value.is_string());
}

fn is_identifier(name: &str) -> bool {
    name.starts_with(|it: char| it.is_alphabetic() || it == '_')
        && name.chars().all(|it| it.is_alphanumeric() || it == '_')
}

impl SchemaNameValidator for JavaNames {
    /// The library sees each full name as a name without a namespace. Otherwise a type that has a namespace could not name
    /// one that has none.
    fn validate(&self, _: &str) -> AvroResult<usize> {
        Ok(0)
    }
}

impl SchemaNamespaceValidator for JavaNames {
    fn validate(&self, _: &str) -> AvroResult<()> {
        Ok(())
    }
}

impl RecordFieldNameValidator for JavaNames {
    fn validate(&self, name: &str) -> AvroResult<()> {
        match is_identifier(name) {
            true => Ok(()),
            false => Err(Details::FieldName(name.to_owned()).into()),
        }
    }
}

impl EnumSymbolNameValidator for JavaNames {
    fn validate(&self, symbol: &str) -> AvroResult<()> {
        match is_identifier(symbol) {
            true => Ok(()),
            false => Err(Details::EnumSymbolName(symbol.to_owned()).into()),
        }
    }
}
