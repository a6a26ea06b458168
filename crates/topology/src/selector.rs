//! JMS message selectors, as RabbitMQ's JMS client sends them: compiled to the text of an Erlang term, such as
//! `{'=',{'ident',<<"color">>},<<"red">>}.`
//!
//! Their meaning is that of Jakarta Messaging 3.1, §3.8.1: an absent header is unknown, logic has three values, and
//! values of different types compare as false. As in RabbitMQ, division is never rounded.

mod evaluate;
mod like;
mod term;

use bytes::Bytes;

use crate::route::budget::RouteBudget;
use crate::{FieldTable, FieldValue, TopologyError};
use evaluate::SelectorValue;
use like::LikePattern;
use term::ErlangTerm;

const ARGUMENT: &str = "rjms_erlang_selector";

/// A parsed selector. Its depth is bounded by that of a term.
#[derive(Debug)]
pub(crate) enum JmsSelector {
    Literal(SelectorValue),
    Header(Bytes),
    Not(Box<Self>),
    IsNull(Box<Self>),
    Binary(SelectorOperator, Box<[Self; 2]>),
    /// The value, and its inclusive bounds.
    Between(Box<[Self; 3]>),
    In(Box<Self>, Vec<SelectorValue>),
    Like(Box<Self>, LikePattern),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SelectorOperator {
    And,
    Or,
    Equal,
    NotEqual,
    Less,
    AtMost,
    Greater,
    AtLeast,
    Add,
    Subtract,
    Multiply,
    Divide,
}

impl JmsSelector {
    /// The selector in a binding's arguments.
    pub(crate) fn of(arguments: &FieldTable) -> Result<Self, TopologyError> {
        let parsed = match arguments.get(ARGUMENT) {
            Some(FieldValue::Text(text)) => {
                ErlangTerm::parse(&text).and_then(|term| Self::from_term(&term))
            }
            _ => Err(format!(
                "the binding needs the argument '{ARGUMENT}' as a string"
            )),
        };
        parsed.map_err(|fault| TopologyError::invalid(format!("invalid JMS selector: {fault}")))
    }

    /// Whether the selector is true, rather than false or unknown.
    pub(crate) fn accepts(&self, budget: &RouteBudget<'_>) -> bool {
        self.evaluate(budget) == SelectorValue::Bool(true)
    }

    fn from_term(term: &ErlangTerm) -> Result<Self, String> {
        match term {
            ErlangTerm::Tuple(items) => match items.split_first() {
                Some((ErlangTerm::Atom(name), operands)) => Self::operation(name, operands),
                _ => Err("a tuple must start with an operator".to_owned()),
            },
            other => literal(other).map(Self::Literal),
        }
    }

    fn operation(name: &str, operands: &[ErlangTerm]) -> Result<Self, String> {
        use ErlangTerm::{Atom, Binary, List, Tuple};
        let boxed = |term| Self::from_term(term).map(Box::new);
        let between = |value, least, most| {
            let operands = [
                Self::from_term(value)?,
                Self::from_term(least)?,
                Self::from_term(most)?,
            ];
            Ok::<_, String>(Self::Between(Box::new(operands)))
        };
        let negated =
            |positive| Self::operation(positive, operands).map(|inner| Self::Not(Box::new(inner)));
        let unknown = || {
            format!(
                "no operator '{name}' takes these {} operands",
                operands.len()
            )
        };
        Ok(match (name, operands) {
            ("ident", [Binary(header)]) => Self::Header(header.clone()),
            ("not", [inner]) => Self::Not(boxed(inner)?),
            ("is_null", [inner]) => Self::IsNull(boxed(inner)?),
            ("not_null", _) => negated("is_null")?,
            ("between", [value, least, most]) => between(value, least, most)?,
            ("between", [value, Tuple(range)]) => match range.as_slice() {
                [Atom(tag), least, most] if tag == "range" => between(value, least, most)?,
                _ => return Err(unknown()),
            },
            ("not_between", _) => negated("between")?,
            ("in", [value, List(items)]) => Self::In(
                boxed(value)?,
                items.iter().map(literal).collect::<Result<_, _>>()?,
            ),
            ("not_in", _) => negated("in")?,
            ("like", [value, Binary(pattern), Binary(escape)]) => {
                Self::Like(boxed(value)?, LikePattern::new(pattern, Some(escape))?)
            }
            ("like", [value, Binary(pattern), Atom(tag)]) if tag == "no_escape" => {
                Self::Like(boxed(value)?, LikePattern::new(pattern, None)?)
            }
            ("not_like", _) => negated("like")?,
            // A sign is an operation on zero.
            ("+" | "-", [inner]) => {
                Self::binary(name, &ErlangTerm::Integer(0), inner).ok_or_else(unknown)??
            }
            (_, [left, right]) => Self::binary(name, left, right).ok_or_else(unknown)??,
            _ => return Err(unknown()),
        })
    }

    /// `None` if no binary operator has this name.
    fn binary(name: &str, left: &ErlangTerm, right: &ErlangTerm) -> Option<Result<Self, String>> {
        let operator = match name {
            "and" => SelectorOperator::And,
            "or" => SelectorOperator::Or,
            "=" => SelectorOperator::Equal,
            "<>" => SelectorOperator::NotEqual,
            "<" => SelectorOperator::Less,
            "<=" => SelectorOperator::AtMost,
            ">" => SelectorOperator::Greater,
            ">=" => SelectorOperator::AtLeast,
            "+" => SelectorOperator::Add,
            "-" => SelectorOperator::Subtract,
            "*" => SelectorOperator::Multiply,
            "/" => SelectorOperator::Divide,
            _ => return None,
        };
        let operands = Self::from_term(left).and_then(|left| Ok([left, Self::from_term(right)?]));
        Some(operands.map(|operands| Self::Binary(operator, Box::new(operands))))
    }
}

fn literal(term: &ErlangTerm) -> Result<SelectorValue, String> {
    match term {
        ErlangTerm::Atom(name) => name
            .parse()
            .map(SelectorValue::Bool)
            .map_err(|_| format!("'{name}' is not a value")),
        ErlangTerm::Integer(number) => Ok(SelectorValue::Integer(*number)),
        ErlangTerm::Float(number) => Ok(SelectorValue::Float(*number)),
        ErlangTerm::Binary(text) => Ok(SelectorValue::Text(text.clone())),
        ErlangTerm::Tuple(_) | ErlangTerm::List(_) => {
            Err("expected a string, a number, true or false".to_owned())
        }
    }
}
