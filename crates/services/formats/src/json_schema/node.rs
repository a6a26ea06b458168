//! One subschema, with the keywords that its draft knows.

use percent_encoding::percent_decode_str;
use serde_json::Value;

use super::dialect::draft_of;
use super::{JsonReferences, JsonSchema};

/// The kinds of values, as bits of a set. A number is an integer or a fraction.
pub(super) const KINDS: [&str; 7] = [
    "null", "boolean", "integer", "number", "string", "array", "object",
];
pub(super) const INTEGER: u8 = 1 << 2;
pub(super) const NUMBER: u8 = INTEGER | 1 << 3;
pub(super) const STRING: u8 = 1 << 4;
pub(super) const ARRAY: u8 = 1 << 5;
pub(super) const OBJECT: u8 = 1 << 6;
pub(super) const ANY: u8 = (1 << KINDS.len()) - 1;

#[derive(Clone, Copy)]
pub(super) struct JsonSchemaNode<'a> {
    pub(super) value: &'a Value,
    /// What a `$ref` that begins with `#` is relative to.
    resource: &'a Value,
    schema: &'a JsonSchema,
    pub(super) draft: u16,
}

impl<'a> JsonSchemaNode<'a> {
    pub(super) fn root(schema: &'a JsonSchema) -> Self {
        Self::document(&schema.root, schema)
    }

    fn document(value: &'a Value, schema: &'a JsonSchema) -> Self {
        Self {
            value,
            resource: value,
            schema,
            draft: schema.references.draft_of(value),
        }
    }

    /// A subschema of this one.
    pub(super) fn at(self, value: &'a Value) -> Self {
        let node = Self { value, ..self };
        match node.id() {
            Some(_) => Self {
                resource: value,
                draft: draft_of(value).unwrap_or(self.draft),
                ..node
            },
            None => node,
        }
    }

    /// The schema that accepts everything.
    pub(super) fn anything(self) -> Self {
        self.at(&Value::Bool(true))
    }

    /// `None` also if it has no effect in this draft.
    pub(super) fn get(self, keyword: &str) -> Option<&'a Value> {
        let drafts = match keyword {
            "$ref" => 4..=2020,
            _ if self.draft <= 7 && self.value.get("$ref").is_some() => return None,
            "additionalItems" => 4..=2019,
            "const" | "contains" | "propertyNames" => 6..=2020,
            "if" | "then" | "else" => 7..=2020,
            "dependentRequired"
            | "dependentSchemas"
            | "minContains"
            | "maxContains"
            | "unevaluatedItems"
            | "unevaluatedProperties" => 2019..=2020,
            "prefixItems" => 2020..=2020,
            _ => 4..=2020,
        };
        self.value
            .get(keyword)
            .filter(|_| drafts.contains(&self.draft))
    }

    pub(super) fn child(self, keyword: &str) -> Self {
        self.get(keyword)
            .map_or(self.anything(), |value| self.at(value))
    }

    pub(super) fn list(self, keyword: &str) -> &'a [Value] {
        self.get(keyword)
            .and_then(Value::as_array)
            .map_or(&[], Vec::as_slice)
    }

    /// The subschemas in a keyword's array.
    pub(super) fn children(self, keyword: &str) -> Vec<Self> {
        self.list(keyword).iter().map(|it| self.at(it)).collect()
    }

    /// The other schemas that all of its values fit: those of `$ref` and `allOf`.
    pub(super) fn conjuncts(self) -> impl Iterator<Item = Self> {
        self.target().into_iter().chain(self.children("allOf"))
    }

    /// The subschemas in a keyword's object, with their names.
    pub(super) fn entries(self, keyword: &str) -> Vec<(&'a str, Self)> {
        let object = self.get(keyword).and_then(Value::as_object);
        let all = object.into_iter().flatten();
        all.map(|(name, it)| (name.as_str(), self.at(it))).collect()
    }

    pub(super) fn named(self, keyword: &str, name: &str) -> Option<Self> {
        Some(self.at(self.get(keyword)?.get(name)?))
    }

    /// The values of its `const` or `enum`.
    pub(super) fn choices(self) -> Option<&'a [Value]> {
        self.get("const")
            .map(std::slice::from_ref)
            .or_else(|| Some(self.get("enum")?.as_array()?))
    }

    /// The kinds that its `type` allows.
    pub(super) fn declared_kinds(self) -> u8 {
        let named = |name: &Value| match KINDS.iter().position(|it| name == it) {
            Some(3) => NUMBER,
            bit => bit.map_or(0, |bit| 1 << bit),
        };
        match self.get("type") {
            Some(Value::Array(names)) => names.iter().fold(0, |all, name| all | named(name)),
            Some(name) => named(name),
            None if *self.value == false => 0,
            None => ANY,
        }
    }

    /// At least the kinds that it accepts.
    pub(super) fn kinds(self) -> u8 {
        self.declared_kinds()
            & self
                .choices()
                .map_or(ANY, |all| all.iter().fold(0, |all, it| all | kind_of(it)))
    }

    /// What its `$ref` names. `None` also for an anchor or an embedded `$id`.
    pub(super) fn target(self) -> Option<Self> {
        let reference = self.get("$ref")?.as_str()?;
        let (url, pointer) = reference.split_once('#').unwrap_or((reference, ""));
        let own = Self {
            value: self.resource,
            ..self
        };
        let mut node = match url.is_empty() || own.id() == Some(url) {
            true => own,
            false => Self::document(self.schema.references.find(url)?, self.schema),
        };
        let pointer = percent_decode_str(pointer).decode_utf8().ok()?;
        let mut steps = pointer.split('/');
        steps.next().filter(|anchor| anchor.is_empty())?;
        for step in steps {
            node = node.at(node.value.pointer(&format!("/{step}"))?);
        }
        Some(node)
    }

    /// Whether both have the same text, and so has all that they name.
    pub(super) fn equals(self, other: Self) -> bool {
        self.equals_assuming(other, &mut Vec::new())
    }

    fn equals_assuming(self, other: Self, assumed: &mut Vec<[*const Value; 2]>) -> bool {
        self.value == other.value
            && (self.draft == other.draft || self.value.is_boolean())
            && self.names_the_same(other, assumed)
    }

    fn names_the_same(self, other: Self, assumed: &mut Vec<[*const Value; 2]>) -> bool {
        let has = |keyword| self.value.get(keyword).is_some_and(Value::is_string);
        let (pair, is_dynamic) = (
            [self.value, other.value].map(std::ptr::from_ref),
            has("$dynamicRef") || has("$recursiveRef"),
        );
        if (has("$ref") || is_dynamic) && !assumed.contains(&pair) {
            assumed.push(pair);
            let (JsonReferences(own), JsonReferences(others)) =
                (&self.schema.references, &other.schema.references);
            let is_same = match self.target().zip(other.target()).filter(|_| !is_dynamic) {
                Some((own, other)) => own.equals_assuming(other, assumed),
                None => self.schema.root == other.schema.root && own == others,
            };
            if !is_same {
                return false;
            }
        }
        let mut is_same = |(own, others)| self.at(own).names_the_same(other.at(others), assumed);
        match (self.value, other.value) {
            (Value::Array(own), Value::Array(others)) => own.iter().zip(others).all(&mut is_same),
            (Value::Object(own), Value::Object(others)) => {
                own.values().zip(others.values()).all(&mut is_same)
            }
            _ => true,
        }
    }

    fn id(self) -> Option<&'a str> {
        let id = self
            .get(if self.draft == 4 { "id" } else { "$id" })?
            .as_str()?;
        id.split('#').next().filter(|url| !url.is_empty())
    }
}

pub(super) fn kind_of(value: &Value) -> u8 {
    match value {
        Value::Null => 1,
        Value::Bool(_) => 2,
        Value::Number(number) if number.as_f64().is_some_and(|it| it.fract() == 0.0) => INTEGER,
        Value::Number(_) => NUMBER & !INTEGER,
        Value::String(_) => STRING,
        Value::Array(_) => ARRAY,
        Value::Object(_) => OBJECT,
    }
}
