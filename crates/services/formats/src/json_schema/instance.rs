//! Lets the validator read parsed values where they are, with all the digits of their numbers.

use std::borrow::Cow;

use jaq_json::{Map, Num, Val};
use jsonschema::JsonType;
use jsonschema::json::{Array, Json, JsonNumber, Node, NodeIdentity, Object};
use serde_json::{Number, Value};

use super::decimal::DecimalDigits;
use crate::json;

/// The values that [`json::parse`] returns: their strings are UTF-8, and their keys are strings.
pub(super) struct ParsedJson;

#[derive(Clone, Copy)]
pub(super) struct ParsedNumber<'a>(&'a Num);

pub(super) struct ParsedMembers<'a>(<&'a Map as IntoIterator>::IntoIter);

impl Json for ParsedJson {
    type Node<'a> = &'a Val;
    type PreparedKey = String;
    type StringBuffer = ();

    // A lookup walks the object, because a `Val` cannot be a prepared key. One pass over the members is always cheaper.
    const KEYS_PER_LOOKUP: usize = 1 << 16;
    const MEMBERS_PER_PROPERTY: usize = 1 << 16;
    const ACYCLIC: bool = true;

    fn prepare_key(key: &str) -> String {
        key.to_owned()
    }

    fn with_string_node<T>(_: &mut (), text: &str, check: impl FnOnce(Self::Node<'_>) -> T) -> T {
        check(&json::string(text))
    }
}

impl<'a> Node<'a, ParsedJson> for &'a Val {
    type Object = &'a Map;
    type Array = &'a [Val];
    type Number = ParsedNumber<'a>;

    fn as_object(&self) -> Option<&'a Map> {
        match self {
            Val::Obj(fields) => Some(fields),
            _ => None,
        }
    }

    fn as_array(&self) -> Option<&'a [Val]> {
        match self {
            Val::Arr(items) => Some(items),
            _ => None,
        }
    }

    fn as_string(&self) -> Option<Cow<'a, str>> {
        text_of(self).map(Cow::Borrowed)
    }

    fn as_number(&self) -> Option<ParsedNumber<'a>> {
        match self {
            Val::Num(number) => Some(ParsedNumber(number)),
            _ => None,
        }
    }

    fn as_boolean(&self) -> Option<bool> {
        match self {
            Val::Bool(flag) => Some(*flag),
            _ => None,
        }
    }

    fn is_null(&self) -> bool {
        matches!(self, Val::Null)
    }

    fn json_type(&self) -> JsonType {
        match self {
            Val::Null => JsonType::Null,
            Val::Bool(_) => JsonType::Boolean,
            Val::Num(_) => JsonType::Number,
            Val::TStr(_) | Val::BStr(_) => JsonType::String,
            Val::Arr(_) => JsonType::Array,
            Val::Obj(_) => JsonType::Object,
        }
    }

    fn to_value(&self) -> Cow<'a, Value> {
        let owned = |value: &Val| value.to_value().into_owned();
        Cow::Owned(match self {
            Val::Null => Value::Null,
            Val::Bool(flag) => (*flag).into(),
            Val::Num(number) => ParsedNumber(number).to_number().into_owned().into(),
            Val::TStr(_) | Val::BStr(_) => text_of(self).into(),
            Val::Arr(items) => items.iter().map(owned).collect(),
            Val::Obj(fields) => ParsedMembers(fields.iter())
                .map(|(name, value)| (name, owned(value)))
                .collect(),
        })
    }

    fn identity(&self) -> Option<NodeIdentity> {
        Some(NodeIdentity::new(std::ptr::from_ref(*self).addr()))
    }
}

impl<'a> Object<'a, ParsedJson> for &'a Map {
    type Node = &'a Val;
    type MemberName = &'a str;
    type MembersIter = ParsedMembers<'a>;

    fn len(&self) -> usize {
        Map::len(self)
    }

    fn get(&self, key: &String) -> Option<&'a Val> {
        let is_key = |name: &Val| matches!(name, Val::TStr(text) if text[..] == *key.as_bytes());
        self.iter()
            .find_map(|(name, value)| is_key(name).then_some(value))
    }

    fn members(&self) -> ParsedMembers<'a> {
        ParsedMembers(self.iter())
    }
}

impl<'a> Iterator for ParsedMembers<'a> {
    type Item = (&'a str, &'a Val);

    fn next(&mut self) -> Option<Self::Item> {
        let (name, value) = self.0.next()?;
        Some((text_of(name).unwrap_or_default(), value))
    }
}

impl<'a> Array<'a, ParsedJson> for &'a [Val] {
    type Node = &'a Val;
    type ElementsIter = std::slice::Iter<'a, Val>;

    fn len(&self) -> usize {
        <[Val]>::len(self)
    }

    fn elements(&self) -> Self::ElementsIter {
        self.iter()
    }
}

impl ParsedNumber<'_> {
    fn whole<T: TryFrom<isize> + std::str::FromStr>(self) -> Option<T> {
        match self.0 {
            Num::Int(whole) => (*whole).try_into().ok(),
            Num::BigInt(whole) => whole.to_string().parse().ok(),
            _ => None,
        }
    }
}

impl JsonNumber for ParsedNumber<'_> {
    fn as_u64(&self) -> Option<u64> {
        self.whole()
    }

    fn as_i64(&self) -> Option<i64> {
        self.whole()
    }

    /// The validator expects a finite number, so a larger one counts as the largest double.
    fn as_f64(&self) -> Option<f64> {
        match self.0 {
            Num::Int(whole) => Some(*whole as f64),
            _ => Some(self.as_str().parse::<f64>().ok()?.clamp(f64::MIN, f64::MAX)),
        }
    }

    fn as_str(&self) -> Cow<'_, str> {
        match self.0 {
            Num::Dec(digits) => Cow::Borrowed(digits),
            other => Cow::Owned(other.to_string()),
        }
    }

    fn to_number(&self) -> Cow<'_, Number> {
        let whole = self.as_i64().map(Number::from);
        let number = whole
            .or_else(|| self.as_u64().map(Number::from))
            .or_else(|| Number::from_f64(self.as_f64()?));
        Cow::Owned(number.unwrap_or_else(|| 0.into()))
    }

    fn is_integer(&self) -> bool {
        matches!(self.0, Num::Int(_)) || DecimalDigits::of(&self.as_str()).is_integer()
    }
}

fn text_of(value: &Val) -> Option<&str> {
    match value {
        Val::TStr(text) => str::from_utf8(text).ok(),
        _ => None,
    }
}
