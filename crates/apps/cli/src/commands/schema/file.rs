//! Finds the schema in a file, and its format.

use std::path::Path;

use cli_records::failure::CliError;
use rpc::v1;
use serde_json::Value;

/// Each of these shows that an object is a schema itself, even if it has a field `schema`.
const SCHEMA_KEYWORDS: [&str; 7] = [
    "type",
    "$schema",
    "$ref",
    "properties",
    "allOf",
    "anyOf",
    "oneOf",
];
/// Avro's types that JSON Schema lacks.
const AVRO_TYPES: [&str; 9] = [
    "record", "enum", "fixed", "map", "int", "long", "float", "double", "bytes",
];

/// The schema without its subject. `chosen` is the format that the user has named.
pub(super) fn schema_in(
    path: &Path,
    text: String,
    chosen: Option<&str>,
) -> Result<v1::SchemaVersion, CliError> {
    let json = text.parse::<Value>().unwrap_or_default();
    let ending = path
        .extension()
        .map(|it| it.to_string_lossy().to_lowercase());
    let is_schema = SCHEMA_KEYWORDS.iter().any(|it| json.get(it).is_some());
    if json.get("schema").is_some() && !is_schema {
        let by_ending = (ending.as_deref() == Some("proto")).then_some("protobuf");
        return unwrapped(&json, chosen.or(by_ending)).map_err(|reason| {
            let line = text.lines().position(|it| it.contains("\"schema\""));
            CliError::usage(format!(
                "{}, line {}: this is a request to a registry, and {reason}",
                path.display(),
                line.unwrap_or(0) + 1
            ))
        });
    }
    let kind = match (chosen, ending.as_deref()) {
        (Some(kind), _) => kind,
        (_, Some("avsc" | "avro")) => "avro",
        (_, Some("proto")) => "protobuf",
        (_, Some("json")) if is_avro(&json) => "avro",
        (_, Some("json")) => "json",
        _ => {
            return Err(CliError::usage(
                "the file's name does not tell its format; add --type avro, protobuf or json",
            ));
        }
    };
    Ok(v1::SchemaVersion {
        r#type: kind.to_uppercase(),
        schema: text,
        ..Default::default()
    })
}

/// Whether it can be an Avro schema, and cannot be a JSON Schema.
fn is_avro(schema: &Value) -> bool {
    match schema["type"].as_str() {
        Some("array") => {
            schema["items"].is_string() || schema["items"].is_object() && is_avro(&schema["items"])
        }
        Some(name) => AVRO_TYPES.contains(&name),
        None => schema.is_string() || schema.is_array(),
    }
}

/// Reads the body of `POST /subjects/NAME/versions`, or the response to its `GET`. There the default format is Avro.
fn unwrapped(request: &Value, chosen: Option<&str>) -> Result<v1::SchemaVersion, String> {
    let text = request["schema"].as_str();
    let text = text.ok_or("its `schema` is not a string; save that schema as a file of its own")?;
    let kind = match (request["schemaType"].as_str(), chosen) {
        (Some(own), Some(chosen)) if !own.eq_ignore_ascii_case(chosen) => {
            return Err(format!("its `schemaType` is {own:.20}, not {chosen}"));
        }
        (own, chosen) => own.or(chosen).unwrap_or("avro"),
    };
    let reference = |named: &Value| {
        Some(v1::SchemaReference {
            name: named["name"].as_str()?.to_owned(),
            subject: named["subject"].as_str()?.to_owned(),
            // There -1 is the latest, and here 0.
            version: named["version"].as_i64()?.max(0).try_into().ok()?,
        })
    };
    let references = request["references"].as_array().into_iter().flatten();
    let references = references.map(reference).collect::<Option<_>>();
    let [metadata_json, rule_set_json] = ["metadata", "ruleSet"].map(|name| match &request[name] {
        Value::Null => String::new(),
        given => given.to_string(),
    });
    Ok(v1::SchemaVersion {
        r#type: kind.to_uppercase(),
        schema: text.to_owned(),
        references: references
            .ok_or("each of its `references` needs a name, a subject and a version")?,
        metadata_json,
        rule_set_json,
        ..Default::default()
    })
}
