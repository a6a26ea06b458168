//! Builds and inspects the terms of a parsed program.

use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{BinaryOp, Pattern, Term};
use jaq_core::path::{Opt, Part, Path};

pub(super) type JqTerm<'a> = Term<&'a str>;

pub(super) fn call<'a, const N: usize>(name: &'a str, arguments: [JqTerm<'a>; N]) -> JqTerm<'a> {
    Term::Call(name, arguments.into())
}

/// `left | right`
pub(super) fn pipe<'a>(left: JqTerm<'a>, right: JqTerm<'a>) -> JqTerm<'a> {
    match left {
        Term::Id => right,
        left => Term::BinOp(left.into(), BinaryOp::Pipe(None), right.into()),
    }
}

/// `left, right`
pub(super) fn comma<'a>(left: JqTerm<'a>, right: JqTerm<'a>) -> JqTerm<'a> {
    Term::BinOp(left.into(), BinaryOp::Comma, right.into())
}

/// `source as $name | body`
pub(super) fn bind<'a>(source: JqTerm<'a>, name: &'a str, body: JqTerm<'a>) -> JqTerm<'a> {
    let pattern = Some(Pattern::Var(name));
    Term::BinOp(source.into(), BinaryOp::Pipe(pattern), body.into())
}

pub(super) fn string(text: &str) -> JqTerm<'_> {
    Term::Str(None, vec![StrPart::Str(text)])
}

/// The term that all of a pipeline's input passes first.
pub(super) fn first_step<'t, 'a>(term: &'t JqTerm<'a>) -> &'t JqTerm<'a> {
    match term {
        Term::BinOp(first, BinaryOp::Pipe(None), _) | Term::Def(_, first) => first_step(first),
        step => step,
    }
}

/// Whether the term is a string without interpolation.
pub(super) fn is_text(term: &JqTerm<'_>) -> bool {
    matches!(term, Term::Str(_, parts) if !parts.iter().any(|it| matches!(it, StrPart::Term(_))))
}

pub(super) fn is_keyword_value(term: &JqTerm<'_>) -> bool {
    matches!(term, Term::Call("null" | "true" | "false", none) if none.is_empty())
}

/// Whether the term evidently has exactly one output, or fails as an operator does. The order of such terms does not matter.
pub(super) fn is_single(term: &JqTerm<'_>) -> bool {
    match term {
        Term::Id | Term::Num(_) | Term::Var(_) | Term::Arr(None) => true,
        Term::Arr(Some(only)) | Term::Neg(only) => is_single(only),
        Term::Str(_, parts) => parts.iter().all(|part| match part {
            StrPart::Term(inner) => is_single(inner),
            _ => true,
        }),
        Term::Obj(fields) => fields
            .iter()
            .all(|(name, value)| is_single(name) && value.iter().all(is_single)),
        Term::BinOp(left, operator, right) => {
            use BinaryOp::{Alt, And, Cmp, Math, Or, Pipe};
            matches!(operator, Pipe(None) | Alt | Or | And | Math(_) | Cmp(_))
                && is_single(left)
                && is_single(right)
        }
        Term::IfThenElse(cases, otherwise) => {
            let mut cases = cases.iter();
            cases.all(|(test, then)| is_single(test) && is_single(then))
                && otherwise.as_deref().is_none_or(is_single)
        }
        Term::Path(start, Path(parts)) => {
            is_single(start)
                && parts.iter().all(|part| match part {
                    (_, Opt::Optional) | (Part::Range(None, None), _) => false,
                    (Part::Index(index), _) => is_single(index),
                    (Part::Range(from, to), _) => from.iter().chain(to).all(is_single),
                })
        }
        other => is_keyword_value(other),
    }
}

/// Whether `test` holds for the term or for any term in it.
pub(super) fn contains<'a>(term: &mut JqTerm<'a>, test: &dyn Fn(&JqTerm<'a>) -> bool) -> bool {
    test(term) || children(term).into_iter().any(|it| contains(it, test))
}

pub(super) fn children<'t, 'a>(term: &'t mut Term<&'a str>) -> Vec<&'t mut Term<&'a str>> {
    match term {
        Term::Id
        | Term::Recurse
        | Term::Num(_)
        | Term::Break(_)
        | Term::Var(_)
        | Term::Arr(None) => Vec::new(),
        Term::Arr(Some(only)) | Term::Neg(only) | Term::Label(_, only) => vec![only],
        Term::Str(_, parts) => parts
            .iter_mut()
            .filter_map(|part| match part {
                StrPart::Term(term) => Some(term),
                _ => None,
            })
            .collect(),
        Term::Obj(fields) => fields
            .iter_mut()
            .flat_map(|(name, value)| value.iter_mut().chain([name]))
            .collect(),
        Term::BinOp(left, BinaryOp::Pipe(Some(pattern)), right) => in_pattern(pattern)
            .into_iter()
            .chain([&mut **left, right])
            .collect(),
        Term::BinOp(left, _, right) => vec![left, right],
        Term::Fold(_, source, pattern, steps) => steps
            .iter_mut()
            .chain([&mut **source])
            .chain(in_pattern(pattern))
            .collect(),
        Term::TryCatch(body, handler) => handler
            .as_deref_mut()
            .into_iter()
            .chain([&mut **body])
            .collect(),
        Term::IfThenElse(cases, otherwise) => cases
            .iter_mut()
            .flat_map(|(test, then)| [test, then])
            .chain(otherwise.as_deref_mut())
            .collect(),
        Term::Def(definitions, body) => definitions
            .iter_mut()
            .map(|it| &mut it.body)
            .chain([&mut **body])
            .collect(),
        Term::Call(_, arguments) => arguments.iter_mut().collect(),
        Term::Path(start, Path(parts)) => {
            let indexes = parts.iter_mut().flat_map(|(part, _)| match part {
                Part::Index(index) => [Some(index), None],
                Part::Range(from, to) => [from.as_mut(), to.as_mut()],
            });
            indexes.flatten().chain([&mut **start]).collect()
        }
    }
}

fn in_pattern<'t, 'a>(pattern: &'t mut Pattern<&'a str>) -> Vec<&'t mut Term<&'a str>> {
    match pattern {
        Pattern::Var(_) => Vec::new(),
        Pattern::Arr(items) => items.iter_mut().flat_map(in_pattern).collect(),
        Pattern::Obj(fields) => fields
            .iter_mut()
            .flat_map(|(name, inner)| in_pattern(inner).into_iter().chain([name]))
            .collect(),
    }
}
