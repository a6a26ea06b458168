//! Rewrites a schema whose meaning is clear into one that the validator takes. Clients never see the result.

use std::collections::{BTreeMap, HashSet};

use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};
use serde_json::{Map, Value};

use super::patterns;

/// The year or number of each draft, and its `$schema`.
const DRAFTS: [(u16, &str); 5] = [
    (4, "http://json-schema.org/draft-04/schema#"),
    (6, "http://json-schema.org/draft-06/schema#"),
    (7, "http://json-schema.org/draft-07/schema#"),
    (2019, "https://json-schema.org/draft/2019-09/schema"),
    (2020, "https://json-schema.org/draft/2020-12/schema"),
];
/// As in Confluent's clients.
pub(super) const DEFAULT_DRAFT: u16 = 7;

/// These keywords assert nothing, so their form does not matter.
#[rustfmt::skip]
const ANNOTATIONS: [&str; 9] = [
    "$comment", "title", "description", "deprecated", "readOnly", "writeOnly", "format", "contentEncoding", "contentMediaType",
];
/// The keywords that hold a subschema or an array of them.
#[rustfmt::skip]
const APPLICATORS: [&str; 16] = [
    "allOf", "anyOf", "oneOf", "not", "if", "then", "else", "items", "prefixItems", "additionalItems", "unevaluatedItems",
    "contains", "additionalProperties", "unevaluatedProperties", "propertyNames", "contentSchema",
];
/// The keywords that hold a subschema or a list of properties under each name.
#[rustfmt::skip]
const MAPS: [&str; 7] = [
    "properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas", "dependentRequired",
];

/// What a URI's path or fragment cannot hold.
#[rustfmt::skip]
const ESCAPED: &AsciiSet = &CONTROLS
    .add(b' ').add(b'"').add(b'<').add(b'>').add(b'\\').add(b'^').add(b'`').add(b'{').add(b'|').add(b'}');
const ESCAPED_IN_FRAGMENT: &AsciiSet = &ESCAPED.add(b'%').add(b'#').add(b'[').add(b']');

#[derive(Default)]
pub(super) struct JsonDialect {
    /// The author's spelling of each pattern that was respelled, for errors.
    pub(super) patterns: BTreeMap<String, String>,
}

/// Where a subschema stands.
#[derive(Clone, Copy)]
struct SubschemaPlace {
    draft: u16,
    /// False below an unknown keyword: an object there is a schema only if a `$ref` names it, and else may hold schemas
    /// under any name.
    is_certain: bool,
}

/// The draft that `$schema` names, in any spelling. `None` also for a meta-schema of the author's own.
pub(super) fn draft_of(schema: &Value) -> Option<u16> {
    let (_, path) = schema
        .get("$schema")?
        .as_str()?
        .split_once("json-schema.org/")?;
    let (version, _) = path
        .rsplit_once("schema")
        .filter(|(it, _)| !it.is_empty())
        .unwrap_or(("2020-12", ""));
    let version = version.trim_end_matches("hyper-");
    let known = DRAFTS.iter().find(|(_, url)| url.contains(version));
    known.map(|(draft, _)| *draft)
}

impl JsonDialect {
    /// `draft` holds unless the document names one.
    pub(super) fn rewritten(&mut self, document: &Value, draft: u16) -> Value {
        let (draft, mut document) = (draft_of(document).unwrap_or(draft), document.clone());
        let is_certain = true;
        self.rewrite(&mut document, SubschemaPlace { draft, is_certain });
        if let Some(keywords) = document.as_object_mut() {
            name_draft(keywords, draft);
        }
        document
    }

    fn rewrite(&mut self, schema: &mut Value, mut place: SubschemaPlace) {
        let named = draft_of(schema);
        let keywords = match schema {
            Value::Object(keywords) => keywords,
            Value::Array(all) => return all.iter_mut().for_each(|it| self.rewrite(it, place)),
            _ => return,
        };
        // Only a resource, which has an id, may change the draft.
        if keywords.get("$schema").is_some_and(Value::is_string) {
            keywords.remove("$schema");
            let has_id =
                |draft: &u16| keywords.contains_key(if *draft == 4 { "id" } else { "$id" });
            if let Some(draft) = named.filter(has_id) {
                place.draft = draft;
                name_draft(keywords, draft);
            }
        }
        keywords.retain(|keyword, value| {
            let may_go = place.is_certain || value.is_string();
            !(may_go && has_no_effect(keyword, value))
        });
        for (keyword, value) in keywords {
            self.rewrite_keyword(keyword, value, place);
        }
    }

    fn rewrite_keyword(&mut self, keyword: &str, value: &mut Value, mut place: SubschemaPlace) {
        match (keyword, value) {
            ("pattern", Value::String(pattern)) => *pattern = self.respelled(pattern),
            ("$ref" | "$dynamicRef" | "$id" | "id", Value::String(uri)) => *uri = escaped(uri),
            ("required" | "type" | "enum", Value::Array(all)) => remove_repeats(all),
            ("const" | "default" | "examples", _) if place.is_certain => {}
            ("const", _) => {}
            (_, Value::Object(named)) if MAPS.contains(&keyword) => {
                place.is_certain &= keyword != "$defs" || place.draft >= 2019;
                for value in named.values_mut() {
                    match value {
                        Value::Array(names) => remove_repeats(names),
                        schema => self.rewrite(schema, place),
                    }
                }
                if keyword == "patternProperties" {
                    for (pattern, schema) in std::mem::take(named) {
                        let mut pattern = self.respelled(&pattern);
                        while named.contains_key(&pattern) {
                            pattern += "(?:)";
                        }
                        named.insert(pattern, schema);
                    }
                }
            }
            (_, value) => {
                place.is_certain &= APPLICATORS.contains(&keyword);
                self.rewrite(value, place);
            }
        }
    }

    fn respelled(&mut self, pattern: &str) -> String {
        let respelled = patterns::respelled(pattern);
        if respelled != pattern {
            self.patterns.insert(respelled.clone(), pattern.to_owned());
        }
        respelled
    }
}

fn name_draft(keywords: &mut Map<String, Value>, draft: u16) {
    let named = DRAFTS.iter().filter(|(known, _)| *known == draft);
    keywords.extend(named.map(|(_, url)| ("$schema".to_owned(), (*url).into())));
}

fn has_no_effect(keyword: &str, value: &Value) -> bool {
    match keyword {
        "examples" => !value.is_array(),
        "required" => value.as_array().is_some_and(Vec::is_empty),
        _ => ANNOTATIONS.contains(&keyword),
    }
}

fn remove_repeats(all: &mut Vec<Value>) {
    let mut seen = HashSet::new();
    all.retain(|it| seen.insert(it.to_string()));
}

/// Generators write a type's name into a reference as it is, with spaces and brackets.
fn escaped(uri: &str) -> String {
    let Some((resource, fragment)) = uri.split_once('#') else {
        return utf8_percent_encode(uri, ESCAPED).to_string();
    };
    let fragment = percent_decode_str(fragment).decode_utf8_lossy();
    let fragment = utf8_percent_encode(&fragment, ESCAPED_IN_FRAGMENT);
    format!("{}#{fragment}", escaped(resource))
}
