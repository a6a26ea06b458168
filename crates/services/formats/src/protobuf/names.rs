//! Fields that protoc tells apart and the library does not, such as `id` and `_id`.
//!
//! The library refuses two equal JSON names, and in proto3 two names that differ only in case and underscores. So the
//! later one is padded in the pool. Code that shows a field's name or looks for one uses [`declared`] and [`field_named`].

use std::collections::{HashMap, HashSet};

use prost_reflect::{DynamicMessage, FieldDescriptor, MessageDescriptor, Value};

use super::descriptors::{children, text_of};

/// No name has this character, and an error that quotes a padded name does not show it.
const PAD: char = '\u{2060}';

/// A field's name as its schema has it.
pub(super) fn declared(field: &FieldDescriptor) -> &str {
    unpadded(field.name())
}

/// The field with this declared name.
pub(super) fn field_named(message: &MessageDescriptor, name: &str) -> Option<FieldDescriptor> {
    let padded = || message.fields().find(|it| declared(it) == name);
    message.get_field_by_name(name).or_else(padded)
}

pub(super) fn unpadded(name: &str) -> &str {
    name.trim_end_matches(PAD)
}

/// The JSON name of a field that sets none.
pub(super) fn usual_json_name(name: &str) -> String {
    let mut words = name.split('_');
    let mut usual = words.next().unwrap_or_default().to_owned();
    for mut letters in words.map(str::chars) {
        usual.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        usual.extend(letters);
    }
    usual
}

/// Pads the names in a `DescriptorProto`. A name that is declared twice stays an error.
pub(super) fn pad(message: &mut DynamicMessage, is_proto3: bool) {
    let (mut declared, mut names, mut json_names) =
        (HashSet::new(), HashMap::new(), HashMap::new());
    for field in children(message, "field") {
        let name = text_of(field, "name");
        let json_name = match field.has_field_by_name("json_name") {
            true => unpadded(&text_of(field, "json_name")).to_owned(),
            false => usual_json_name(&name),
        };
        let folded = name.replace('_', "").to_ascii_lowercase();
        let json_name = padded(&json_name, json_name.clone(), &mut json_names);
        field.set_field_by_name("json_name", json_name);
        if declared.insert(name.clone()) && is_proto3 {
            field.set_field_by_name("name", padded(&name, folded, &mut names));
        }
    }
    rename_synthetic_oneofs(message, declared);
}

/// Undoes [`pad`].
pub(super) fn unpad(message: &mut DynamicMessage) {
    for field in children(message, "field") {
        for part in ["name", "json_name"] {
            let name = unpadded(&text_of(field, part)).to_owned();
            field.set_field_by_name(part, Value::String(name));
        }
    }
}

fn padded(name: &str, key: String, seen: &mut HashMap<String, usize>) -> Value {
    let count = seen.entry(key).or_default();
    *count += 1;
    Value::String(
        name.chars()
            .chain(std::iter::repeat_n(PAD, *count - 1))
            .collect(),
    )
}

/// The parser calls the oneof of `optional int32 id` `_id`, even beside a field `_id`. protoc prepends `X` until it is free.
fn rename_synthetic_oneofs(message: &mut DynamicMessage, mut taken: HashSet<String>) {
    let optional = children(message, "field").filter(|it| it.has_field_by_name("proto3_optional"));
    let synthetic: HashSet<_> = optional
        .filter_map(|it| it.get_field_by_name("oneof_index")?.as_i32())
        .collect();
    for (index, oneof) in (0..).zip(children(message, "oneof_decl")) {
        let mut name = text_of(oneof, "name");
        while !taken.insert(name.clone()) && synthetic.contains(&index) {
            name.insert(0, 'X');
        }
        oneof.set_field_by_name("name", Value::String(name));
    }
}
