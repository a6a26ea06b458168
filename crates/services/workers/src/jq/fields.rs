//! Finds the fields that a program uses of its input, so that the others need not be parsed.
//!
//! A program may pass its input on, and read, set or delete fields that it names. Any other use needs all of them.

use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{BinaryOp, Pattern, Term};
use jaq_core::path::{Part, Path};

/// `None` if it may use any.
pub(super) fn used_by(program: &Term<&str>) -> Option<Vec<String>> {
    let mut used = UsedFields(Vec::new());
    used.passes(program)?;
    used.0.sort_unstable();
    used.0.dedup();
    // Each field of a record is compared with each name.
    Some(used.0).filter(|it| it.len() <= 32)
}

/// Each method takes a term whose input may be the record, and returns `None` if that term may use any of its fields.
struct UsedFields(Vec<String>);

impl UsedFields {
    /// Whether the record, changed or not, may be among the term's outputs.
    fn passes(&mut self, term: &Term<&str>) -> Option<bool> {
        Some(match term {
            Term::Id => true,
            Term::Label(_, body) | Term::TryCatch(body, _) => self.passes(body)?,
            Term::Call("select" | "emit", one) if one.len() == 1 => {
                self.derives(one).map(|()| true)?
            }
            Term::Call("del", one) if one.len() == 1 => self.changes(&one[0]).map(|()| true)?,
            Term::IfThenElse(cases, otherwise) => {
                let mut passes = otherwise
                    .as_ref()
                    .map_or(Some(true), |it| self.passes(it))?;
                for (test, then) in cases {
                    self.derives([test])?;
                    passes |= self.passes(then)?;
                }
                passes
            }
            Term::BinOp(left, operator, right) => match operator {
                BinaryOp::Pipe(None) => self.passes(left)? && self.passes(right)?,
                BinaryOp::Pipe(Some(Pattern::Var(_))) => {
                    self.derives([&**left])?;
                    self.passes(right)?
                }
                BinaryOp::Pipe(Some(_)) => return None,
                BinaryOp::Comma | BinaryOp::Alt => self.passes(left)? | self.passes(right)?,
                BinaryOp::Update => self.changes(left).map(|()| true)?,
                BinaryOp::Assign | BinaryOp::UpdateMath(_) | BinaryOp::UpdateAlt => {
                    self.changes(left)?;
                    self.derives([&**right]).map(|()| true)?
                }
                BinaryOp::Or | BinaryOp::And | BinaryOp::Math(_) | BinaryOp::Cmp(_) => {
                    self.derives([&**left, right]).map(|()| false)?
                }
            },
            other => self.reads(other).map(|()| false)?,
        })
    }

    /// For the terms that never pass the record on.
    fn reads(&mut self, term: &Term<&str>) -> Option<()> {
        match term {
            Term::Num(_) | Term::Var(_) | Term::Break(_) => Some(()),
            Term::Call("empty" | "null" | "true" | "false", none) if none.is_empty() => Some(()),
            Term::Call("has", one) if one.len() == 1 => self.name(&one[0]),
            Term::Call("error", one) if one.len() == 1 => self.derives(one),
            Term::Arr(items) => self.derives(items.as_deref()),
            Term::Neg(number) => self.derives([&**number]),
            Term::Str(_, parts) => parts.iter().try_for_each(|part| match part {
                StrPart::Term(inner) => self.derives([inner]),
                _ => Some(()),
            }),
            Term::Obj(fields) => fields.iter().try_for_each(|field| match field {
                (name, Some(value)) => self.derives([name, value]),
                (Term::Var(_), None) => Some(()),
                (name, None) => self.name(name),
            }),
            Term::Fold(_, source, Pattern::Var(_), steps) => {
                self.derives([&**source, steps.first()?])
            }
            Term::Path(start, Path(parts)) => {
                if self.passes(start)? {
                    let (Part::Index(name), _) = parts.first()? else {
                        return None;
                    };
                    self.name(name)?;
                }
                parts.iter().try_for_each(|(part, _)| match part {
                    Part::Index(index) => self.derives([index]),
                    Part::Range(from, to) => self.derives(from.iter().chain(to)),
                })
            }
            _ => None,
        }
    }

    /// For terms whose outputs are looked into, so that the record must not be among them.
    fn derives<'t, 'a: 't>(
        &mut self,
        terms: impl IntoIterator<Item = &'t Term<&'a str>>,
    ) -> Option<()> {
        let mut terms = terms.into_iter();
        terms
            .all(|term| self.passes(term) == Some(false))
            .then_some(())
    }

    /// For what is assigned to or deleted. An error about anything but a path would quote the record.
    fn changes(&mut self, target: &Term<&str>) -> Option<()> {
        match target {
            Term::Path(start, _) if matches!(**start, Term::Id) => self.reads(target),
            Term::BinOp(left, BinaryOp::Pipe(None), _) => self.changes(left),
            Term::BinOp(left, BinaryOp::Comma, right) => {
                self.changes(left).and_then(|()| self.changes(right))
            }
            _ => None,
        }
    }

    fn name(&mut self, term: &Term<&str>) -> Option<()> {
        let Term::Str(None, parts) = term else {
            return None;
        };
        let [StrPart::Str(name)] = parts[..] else {
            return None;
        };
        self.0.push(name.to_owned());
        Some(())
    }
}

#[cfg(test)]
mod tests;
