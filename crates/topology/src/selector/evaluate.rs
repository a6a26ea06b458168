//! Evaluates a selector over a message's headers.

use std::cmp::Ordering;

use bytes::Bytes;

use super::{JmsSelector, SelectorOperator};
use crate::FieldValue;
use crate::route::budget::RouteBudget;
use SelectorValue::{Bool, Float, Integer, Other, Text, Unknown};

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum SelectorValue {
    Unknown,
    Bool(bool),
    Integer(i64),
    Float(f64),
    Text(Bytes),
    /// A header of a type that JMS does not have. It is not null, and equals nothing.
    Other,
}

impl JmsSelector {
    pub(super) fn evaluate(&self, budget: &RouteBudget<'_>) -> SelectorValue {
        match self {
            Self::Literal(value) => value.clone(),
            Self::Header(name) => budget.header(name).map_or(Unknown, SelectorValue::from),
            Self::Not(inner) => match inner.evaluate(budget) {
                Bool(value) => Bool(!value),
                _ => Unknown,
            },
            Self::IsNull(inner) => Bool(inner.evaluate(budget) == Unknown),
            Self::Binary(operator, operands) => {
                let [left, right] = operands.each_ref().map(|operand| operand.evaluate(budget));
                operator.apply(&left, &right)
            }
            Self::Between(operands) => {
                let [value, least, most] =
                    operands.each_ref().map(|operand| operand.evaluate(budget));
                let is_above = SelectorOperator::AtLeast.apply(&value, &least);
                let is_below = SelectorOperator::AtMost.apply(&value, &most);
                SelectorOperator::And.apply(&is_above, &is_below)
            }
            Self::In(inner, items) => match inner.evaluate(budget) {
                Unknown => Unknown,
                value => Bool(items.iter().any(|item| value.equals(item) == Some(true))),
            },
            Self::Like(inner, pattern) => match inner.evaluate(budget) {
                Unknown => Unknown,
                Text(text) => Bool(pattern.matches(&text, budget)),
                _ => Bool(false),
            },
        }
    }
}

impl SelectorOperator {
    fn apply(self, left: &SelectorValue, right: &SelectorValue) -> SelectorValue {
        let ordered = |holds: fn(Ordering) -> bool| Bool(left.order(right).is_some_and(holds));
        match self {
            Self::And => connect(left, right, false),
            Self::Or => connect(left, right, true),
            _ if *left == Unknown || *right == Unknown => Unknown,
            Self::Equal => Bool(left.equals(right) == Some(true)),
            Self::NotEqual => Bool(left.equals(right) == Some(false)),
            Self::Less => ordered(Ordering::is_lt),
            Self::AtMost => ordered(Ordering::is_le),
            Self::Greater => ordered(Ordering::is_gt),
            Self::AtLeast => ordered(Ordering::is_ge),
            Self::Add => calculate(left, right, i64::checked_add, |a, b| a + b),
            Self::Subtract => calculate(left, right, i64::checked_sub, |a, b| a - b),
            Self::Multiply => calculate(left, right, i64::checked_mul, |a, b| a * b),
            Self::Divide => calculate(left, right, |_, _| None, |a, b| a / b),
        }
    }
}

/// `AND` and `OR`: one operand with the value `decisive` decides, even if the other is unknown.
fn connect(left: &SelectorValue, right: &SelectorValue, decisive: bool) -> SelectorValue {
    match (left, right) {
        _ if *left == Bool(decisive) || *right == Bool(decisive) => Bool(decisive),
        (Bool(_), Bool(_)) => Bool(!decisive),
        _ => Unknown,
    }
}

/// Uses `exact` on integers if it has a result, and otherwise `approximate`.
fn calculate(
    left: &SelectorValue,
    right: &SelectorValue,
    exact: fn(i64, i64) -> Option<i64>,
    approximate: fn(f64, f64) -> f64,
) -> SelectorValue {
    if let (Integer(a), Integer(b)) = (left, right)
        && let Some(result) = exact(*a, *b)
    {
        return Integer(result);
    }
    let operands = left.as_f64().zip(right.as_f64());
    operands.map_or(Unknown, |(a, b)| Float(approximate(a, b)))
}

impl SelectorValue {
    /// `None` if the types differ.
    fn equals(&self, other: &Self) -> Option<bool> {
        match (self, other) {
            (Bool(_), Bool(_)) | (Text(_), Text(_)) => Some(self == other),
            _ => self.order(other).map(Ordering::is_eq),
        }
    }

    /// Only numbers have an order.
    fn order(&self, other: &Self) -> Option<Ordering> {
        match (self, other) {
            (Integer(a), Integer(b)) => Some(a.cmp(b)),
            _ => self.as_f64()?.partial_cmp(&other.as_f64()?),
        }
    }

    fn as_f64(&self) -> Option<f64> {
        match *self {
            Integer(number) => Some(number as f64),
            Float(number) => Some(number),
            _ => None,
        }
    }
}

impl From<FieldValue> for SelectorValue {
    fn from(value: FieldValue) -> Self {
        match value {
            FieldValue::Void => Unknown,
            FieldValue::Bool(value) => Bool(value),
            FieldValue::Text(text) => Text(text),
            _ => value
                .as_i64()
                .map(Integer)
                .or_else(|| value.as_f64().map(Float))
                .unwrap_or(Other),
        }
    }
}
