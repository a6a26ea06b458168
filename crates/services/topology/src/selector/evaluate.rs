//! Evaluates a selector over a message's headers.

use std::cmp::Ordering;
use std::iter;

use bytes::Bytes;

use super::{SelectorNode, SelectorOperator};
use crate::FieldValue;
use crate::route::budget::RouteBudget;
use SelectorValue::{Bool, Float, Integer, Literal, Other, Text, Unknown};

#[derive(Clone, Debug, PartialEq)]
pub(super) enum SelectorValue<'a> {
    Unknown,
    Bool(bool),
    Integer(i64),
    Float(f64),
    /// A header's text.
    Text(Bytes),
    /// A text in the selector.
    Literal(&'a [u8]),
    /// A header of a type that JMS does not have. It is not null, and equals nothing.
    Other,
}

/// The nodes of a selector that are not evaluated yet.
pub(super) struct SelectorReader<'a> {
    pub(super) nodes: &'a [u8],
}

impl<'a> SelectorReader<'a> {
    /// Evaluates the next node. It reads all its operands, also where one decides, so that the next call finds its own.
    pub(super) fn evaluate(&mut self, budget: &RouteBudget<'_>) -> SelectorValue<'a> {
        let Ok((node, rest)) = postcard::take_from_bytes::<SelectorNode<'a>>(self.nodes) else {
            return Unknown;
        };
        self.nodes = rest;
        let mut operand = || self.evaluate(budget);
        match node {
            SelectorNode::Bool(value) => Bool(value),
            SelectorNode::Integer(number) => Integer(number),
            SelectorNode::Float(number) => Float(number),
            SelectorNode::Text(text) => Literal(text),
            SelectorNode::Header(name) => budget.header(name).map_or(Unknown, SelectorValue::from),
            SelectorNode::Not => match operand() {
                Bool(value) => Bool(!value),
                _ => Unknown,
            },
            SelectorNode::IsNull => Bool(operand() == Unknown),
            SelectorNode::Binary(operator) => operator.apply(&operand(), &operand()),
            SelectorNode::Between => {
                let value = operand();
                let is_above = SelectorOperator::AtLeast.apply(&value, &operand());
                let is_below = SelectorOperator::AtMost.apply(&value, &operand());
                SelectorOperator::And.apply(&is_above, &is_below)
            }
            SelectorNode::In(nodes) => match operand() {
                Unknown => Unknown,
                value => {
                    let mut list = Self { nodes };
                    let mut items =
                        iter::from_fn(|| (!list.nodes.is_empty()).then(|| list.evaluate(budget)));
                    Bool(items.any(|item| value.equals(&item) == Some(true)))
                }
            },
            SelectorNode::Like(pattern) => match operand() {
                Unknown => Unknown,
                value => Bool(
                    value
                        .as_text()
                        .is_some_and(|text| pattern.matches(text, budget)),
                ),
            },
        }
    }
}

impl SelectorOperator {
    fn apply<'a>(self, left: &SelectorValue<'a>, right: &SelectorValue<'a>) -> SelectorValue<'a> {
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
fn connect<'a>(
    left: &SelectorValue<'a>,
    right: &SelectorValue<'a>,
    decisive: bool,
) -> SelectorValue<'a> {
    match (left, right) {
        _ if *left == Bool(decisive) || *right == Bool(decisive) => Bool(decisive),
        (Bool(_), Bool(_)) => Bool(!decisive),
        _ => Unknown,
    }
}

/// Uses `exact` on integers if it has a result, and otherwise `approximate`.
fn calculate<'a>(
    left: &SelectorValue<'a>,
    right: &SelectorValue<'a>,
    exact: fn(i64, i64) -> Option<i64>,
    approximate: fn(f64, f64) -> f64,
) -> SelectorValue<'a> {
    if let (Integer(a), Integer(b)) = (left, right)
        && let Some(result) = exact(*a, *b)
    {
        return Integer(result);
    }
    let operands = left.as_f64().zip(right.as_f64());
    operands.map_or(Unknown, |(a, b)| Float(approximate(a, b)))
}

impl SelectorValue<'_> {
    /// `None` if the types differ.
    fn equals(&self, other: &Self) -> Option<bool> {
        match (self, other) {
            (Bool(_), Bool(_)) => Some(self == other),
            (Text(_) | Literal(_), _) => Some(self.as_text()? == other.as_text()?),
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

    fn as_text(&self) -> Option<&[u8]> {
        match self {
            Text(text) => Some(text),
            Literal(text) => Some(text),
            _ => None,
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

impl From<FieldValue> for SelectorValue<'_> {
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
