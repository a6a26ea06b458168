//! Changes a parsed program so that jaq runs it as jq would.

use std::mem::take;

use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{BinaryOp, Pattern, Term};
use jaq_core::path::{Opt, Part, Path};

use super::paths::OR_OBJECT;

/// Also collects the names of all functions and variables that it uses.
pub(super) fn as_in_jq<'a>(term: &mut Term<&'a str>, names: &mut Vec<&'a str>) {
    match term {
        Term::Call(name, _) | Term::Var(name) => names.push(name),
        // jaq's own interpolation writes `2.0` for `4 / 2`.
        Term::Str(format, _) => *format = format.or(Some("@text")),
        Term::BinOp(
            target,
            BinaryOp::Assign | BinaryOp::Update | BinaryOp::UpdateMath(_) | BinaryOp::UpdateAlt,
            _,
        ) => create_missing_objects(target),
        _ => {}
    }
    for child in children(term) {
        as_in_jq(child, names);
    }
}

/// Whether a term calls one of the functions that emit. An error is such a call whose result is no output of the program.
pub(super) fn emits<'a>(
    term: &mut Term<&'a str>,
    is_last: bool,
    emitting: &mut Vec<&'a str>,
) -> Result<bool, &'a str> {
    let mut found = false;
    // Which of its children's outputs are its own.
    let passes: fn(usize, usize) -> bool = match term {
        Term::Call(name, _) if emitting.contains(name) => {
            found = is_last.then_some(true).ok_or(*name)?;
            |_, _| false
        }
        Term::Def(definitions, body) => {
            for definition in definitions {
                if emits(&mut definition.body, true, emitting)? {
                    emitting.push(definition.name);
                    emits(&mut definition.body, true, emitting)?;
                }
            }
            return emits(body, is_last, emitting);
        }
        Term::BinOp(_, BinaryOp::Comma | BinaryOp::Alt, _)
        | Term::TryCatch(..)
        | Term::Label(..) => |_, _| true,
        Term::BinOp(_, BinaryOp::Pipe(_), _) | Term::Call("first" | "limit", _) => {
            |index, last| index == last
        }
        Term::IfThenElse(..) => |index, last| index % 2 == 1 || index == last,
        Term::Fold("foreach", .., steps) if steps.len() == 3 => |index, _| index == 2,
        _ => |_, _| false,
    };
    let children = children(term);
    let last = children.len().saturating_sub(1);
    for (index, child) in children.into_iter().enumerate() {
        found |= emits(child, is_last && passes(index, last), emitting)?;
    }
    Ok(found)
}

/// jaq's `.a.b = 1` fails if `.a` is missing.
fn create_missing_objects(target: &mut Term<&str>) {
    match target {
        Term::BinOp(left, BinaryOp::Pipe(None) | BinaryOp::Comma, right) => {
            create_missing_objects(left);
            create_missing_objects(right);
        }
        Term::Path(start, Path(parts)) => {
            create_missing_objects(start);
            let mut path = take(&mut **start);
            for part in take(parts) {
                if matches!(&part, (Part::Index(index), Opt::Essential) if !matches!(index, Term::Num(_) | Term::Neg(_)))
                {
                    path = Term::BinOp(
                        path.into(),
                        BinaryOp::Pipe(None),
                        Term::Call(OR_OBJECT, Vec::new()).into(),
                    );
                }
                path = Term::Path(path.into(), Path(vec![part]));
            }
            *target = path;
        }
        _ => {}
    }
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
