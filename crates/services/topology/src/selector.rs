//! JMS message selectors, as RabbitMQ's JMS client sends them: compiled to the text of an Erlang term, such as
//! `{'=',{'ident',<<"color">>},<<"red">>}.`
//!
//! Their meaning is that of Jakarta Messaging 3.1, §3.8.1: an absent header is unknown, logic has three values, and
//! values of different types compare as false. As in RabbitMQ, division is never rounded.

mod evaluate;
mod like;
mod term;

use std::mem;

use serde::{Deserialize, Serialize};

use crate::format::put;
use crate::route::budget::RouteBudget;
use crate::{FieldTable, FieldValue, TopologyError};
use evaluate::{SelectorReader, SelectorValue};
use like::LikePattern;
use term::ErlangTerm;

const ARGUMENT: &str = "rjms_erlang_selector";

/// A parsed selector: its nodes in prefix order, in postcard's encoding. That is about half of the text, and a tree would
/// take eight times the text or more. Its depth is bounded by that of a term.
#[derive(Debug)]
pub(crate) struct JmsSelector(Box<[u8]>);

/// A literal, a header, or an operator, which its operands follow.
#[derive(Serialize, Deserialize)]
enum SelectorNode<'a> {
    Bool(bool),
    Integer(i64),
    Float(f64),
    Text(&'a [u8]),
    Header(&'a [u8]),
    Not,
    IsNull,
    Binary(SelectorOperator),
    /// The value, and its inclusive bounds.
    Between,
    /// The value. The list is in the node, as the nodes of its literals, so that a search can stop early.
    In(&'a [u8]),
    Like(#[serde(borrow)] LikePattern<'a>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum SelectorOperator {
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
        let mut writer = SelectorWriter::default();
        let parsed = match arguments.get(ARGUMENT) {
            Some(FieldValue::Text(text)) => {
                ErlangTerm::parse(&text).and_then(|term| writer.term(&term))
            }
            _ => Err(format!(
                "the binding needs the argument '{ARGUMENT}' as a string"
            )),
        };
        parsed.map_err(|fault| TopologyError::invalid(format!("invalid JMS selector: {fault}")))?;
        Ok(Self(writer.nodes.as_slice().into()))
    }

    /// Whether the selector is true, rather than false or unknown.
    pub(crate) fn accepts(&self, budget: &RouteBudget<'_>) -> bool {
        SelectorReader { nodes: &self.0 }.evaluate(budget) == SelectorValue::Bool(true)
    }
}

#[derive(Default)]
struct SelectorWriter {
    nodes: Vec<u8>,
}

impl SelectorWriter {
    fn term(&mut self, term: &ErlangTerm) -> Result<(), String> {
        match term {
            ErlangTerm::Tuple(items) => match items.split_first() {
                Some((ErlangTerm::Atom(name), operands)) => self.operation(name, operands),
                _ => Err("a tuple must start with an operator".to_owned()),
            },
            other => self.node(&literal(other)?, &[]),
        }
    }

    fn node(&mut self, node: &SelectorNode<'_>, operands: &[&ErlangTerm]) -> Result<(), String> {
        self.nodes = put(mem::take(&mut self.nodes), node);
        operands.iter().try_for_each(|operand| self.term(operand))
    }

    fn operation(&mut self, name: &str, operands: &[ErlangTerm]) -> Result<(), String> {
        use ErlangTerm::{Atom, Binary, Integer, List, Tuple};
        let unknown = || {
            format!(
                "no operator '{name}' takes these {} operands",
                operands.len()
            )
        };
        let binary = || {
            SelectorOperator::named(name)
                .map(SelectorNode::Binary)
                .ok_or_else(unknown)
        };
        match (name, operands) {
            ("ident", [Binary(header)]) => self.node(&SelectorNode::Header(header), &[]),
            ("not", [inner]) => self.node(&SelectorNode::Not, &[inner]),
            ("is_null", [inner]) => self.node(&SelectorNode::IsNull, &[inner]),
            ("not_null", _) => self.negated("is_null", operands),
            ("between", [value, least, most]) => {
                self.node(&SelectorNode::Between, &[value, least, most])
            }
            ("between", [value, Tuple(range)]) => match range.as_slice() {
                [Atom(tag), least, most] if tag == "range" => {
                    self.node(&SelectorNode::Between, &[value, least, most])
                }
                _ => Err(unknown()),
            },
            ("not_between", _) => self.negated("between", operands),
            ("in", [value, List(items)]) => {
                let mut list = Self::default();
                match (items.iter()).try_for_each(|item| list.node(&literal(item)?, &[])) {
                    Ok(()) => self.node(&SelectorNode::In(&list.nodes), &[value]),
                    Err(fault) => self.term(value).and(Err(fault)),
                }
            }
            ("not_in", _) => self.negated("in", operands),
            ("like", [value, Binary(pattern), Binary(escape)]) => {
                self.like(value, LikePattern::new(pattern, Some(escape)))
            }
            ("like", [value, Binary(pattern), Atom(tag)]) if tag == "no_escape" => {
                self.like(value, LikePattern::new(pattern, None))
            }
            ("not_like", _) => self.negated("like", operands),
            // A sign is an operation on zero.
            ("+" | "-", [inner]) => self.node(&binary()?, &[&Integer(0), inner]),
            (_, [left, right]) => self.node(&binary()?, &[left, right]),
            _ => Err(unknown()),
        }
    }

    fn negated(&mut self, name: &str, operands: &[ErlangTerm]) -> Result<(), String> {
        self.node(&SelectorNode::Not, &[])?;
        self.operation(name, operands)
    }

    /// A fault of the value is reported before one of the pattern, as all releases do.
    fn like(
        &mut self,
        value: &ErlangTerm,
        pattern: Result<LikePattern<'_>, String>,
    ) -> Result<(), String> {
        match pattern {
            Ok(pattern) => self.node(&SelectorNode::Like(pattern), &[value]),
            Err(fault) => self.term(value).and(Err(fault)),
        }
    }
}

impl SelectorOperator {
    fn named(name: &str) -> Option<Self> {
        Some(match name {
            "and" => Self::And,
            "or" => Self::Or,
            "=" => Self::Equal,
            "<>" => Self::NotEqual,
            "<" => Self::Less,
            "<=" => Self::AtMost,
            ">" => Self::Greater,
            ">=" => Self::AtLeast,
            "+" => Self::Add,
            "-" => Self::Subtract,
            "*" => Self::Multiply,
            "/" => Self::Divide,
            _ => return None,
        })
    }
}

fn literal(term: &ErlangTerm) -> Result<SelectorNode<'_>, String> {
    match term {
        ErlangTerm::Atom(name) => name
            .parse()
            .map(SelectorNode::Bool)
            .map_err(|_| format!("'{name}' is not a value")),
        ErlangTerm::Integer(number) => Ok(SelectorNode::Integer(*number)),
        ErlangTerm::Float(number) => Ok(SelectorNode::Float(*number)),
        ErlangTerm::Binary(text) => Ok(SelectorNode::Text(text)),
        ErlangTerm::Tuple(_) | ErlangTerm::List(_) => {
            Err("expected a string, a number, true or false".to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parsed_selector_is_smaller_than_its_text() {
        let header = r#"{'ident',<<"color">>}"#;
        for text in [
            format!("{{'in',{header},[{}0]}}.", "1,".repeat(30_000)),
            format!(
                r#"{{'like',{header},<<"{}">>,'no_escape'}}."#,
                "a%".repeat(500)
            ),
            format!(r#"{{'or',{{'=',{header},<<"red">>}},{{'is_null',{header}}}}}."#),
        ] {
            let arguments = FieldTable::from_iter([(ARGUMENT, text.as_str().into())]);
            let JmsSelector(nodes) = JmsSelector::of(&arguments).unwrap();
            assert!(nodes.len() < text.len(), "{} bytes", nodes.len());
        }
    }
}
