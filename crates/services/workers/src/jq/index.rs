//! Reads a part of a value: by a name, an index or a slice, each of which is a *step* of a path.
//!
//! jaq takes no fraction as an index and no slice of null, and takes any value as an object's key.

use std::ops::Range;
use std::rc::Rc;

use formats::Val;
use jaq_core::box_iter::box_once;
use jaq_core::native::{Fun, bome, unary, v};
use jaq_core::{Exn, Native, ValT as _};
use jaq_json::{Error, Map, ValR};
use jaq_std::ValT;

use super::{JqData, JqFunction, numbers};

/// `.[$step]`
pub(super) const INDEX: &str = "!index";
/// `.[$step]?`
pub(super) const TRY_INDEX: &str = "!index?";
/// Makes the step of a slice from its bounds.
pub(super) const SLICE: &str = "!slice";
/// Returns its argument as jaq's patterns need it, or fails if its input has no such step.
pub(super) const CHECKED_STEP: &str = "!step";
/// Returns its argument. In a path expression it is `.`, if its argument is that very value.
pub(super) const VARIABLE: &str = "!variable";

const START: &str = "start";
const END: &str = "end";

pub(super) fn all() -> Vec<JqFunction> {
    vec![
        (SLICE, v(2), |(mut arguments, _)| {
            let (end, start) = (arguments.pop_var(), arguments.pop_var());
            let bounds = [(Val::utf8_str(START), start), (Val::utf8_str(END), end)];
            bome(Ok(Val::obj(Map::from_iter(bounds))))
        }),
        (CHECKED_STEP, v(1), |call| {
            unary(call, |value, step| {
                get(&value, &step)?;
                let whole = step.as_f64().map(|it| Val::from(it as isize));
                Ok(whole.unwrap_or(step))
            })
        }),
        ("has", v(1), |call| {
            unary(call, |value, step| has(&value, &step))
        }),
        ("length", v(0), |(_, value)| bome(length(&value))),
    ]
}

/// The functions that may stand in a path expression.
pub(super) fn with_paths() -> [Fun<JqData>; 4] {
    let index = Native::<JqData>::new(|call| unary(call, |value, step| get(&value, &step)))
        .with_paths(|(mut arguments, (value, path))| {
            let step = arguments.pop_var();
            let part = get(&value, &step).map_err(Exn::from);
            box_once(part.map(|part| (part, path.cons(step))))
        });
    let try_index = Native::<JqData>::new(|(mut arguments, value)| {
        Box::new(get(&value, &arguments.pop_var()).into_iter().map(Ok))
    })
    .with_paths(|(mut arguments, (value, path))| {
        let step = arguments.pop_var();
        let part = get(&value, &step).map(|part| Ok((part, path.cons(step))));
        Box::new(part.into_iter())
    });
    let get_path =
        Native::<JqData>::new(|call| unary(call, |value, path| get_below(value, steps(&path)?)))
            .with_paths(|(mut arguments, (value, path))| {
                let found = steps(&arguments.pop_var()).and_then(|steps| {
                    Ok((get_below(value, steps)?, path.extend(steps.iter().cloned())))
                });
                box_once(found.map_err(Exn::from))
            });
    let variable = Native::<JqData>::new(|(mut arguments, _)| bome(Ok(arguments.pop_var())))
        .with_paths(|(mut arguments, (value, path))| {
            let variable = arguments.pop_var();
            let is_input = match (&variable, &value) {
                (Val::Obj(one), Val::Obj(other)) => Rc::ptr_eq(one, other),
                (Val::Arr(one), Val::Arr(other)) => Rc::ptr_eq(one, other),
                (one, other) => one == other,
            };
            let found = is_input.then_some((value, path));
            box_once(found.ok_or_else(|| Error::path_expr(variable).into()))
        });
    [
        (VARIABLE, v(1), variable),
        (INDEX, v(1), index),
        (TRY_INDEX, v(1), try_index),
        ("getpath", v(1), get_path),
    ]
}

pub(super) fn get(value: &Val, step: &Val) -> ValR {
    match (value, step) {
        (Val::Obj(fields), Val::TStr(_) | Val::BStr(_)) => {
            Ok(fields.get(step).cloned().unwrap_or_default())
        }
        (Val::Arr(items), Val::Num(_)) => {
            let item = position(step, items.len()).and_then(|at| items.get(at));
            Ok(item.cloned().unwrap_or_default())
        }
        (Val::Arr(_) | Val::TStr(_) | Val::BStr(_), Val::Obj(bounds)) => {
            let range = slice(bounds, size(value))?;
            let (start, end) = (range.start.into(), range.end.into());
            value.clone().range(Some(&start)..Some(&end))
        }
        (Val::Arr(_), Val::Arr(_)) | (Val::BStr(_), Val::Num(_)) => value.clone().index(step),
        (Val::Null, Val::TStr(_) | Val::BStr(_) | Val::Num(_) | Val::Obj(_)) => Ok(Val::Null),
        _ => Err(Error::index(value.clone(), step.clone())),
    }
}

pub(super) fn get_below(value: Val, path: &[Val]) -> ValR {
    path.iter().try_fold(value, |value, step| get(&value, step))
}

pub(super) fn steps(path: &Val) -> Result<&[Val], Error> {
    match path {
        Val::Arr(steps) => Ok(steps),
        other => Err(Error::typ(other.clone(), "path")),
    }
}

/// A negative index counts from the end. The result may lie after the end.
pub(super) fn position(index: &Val, length: usize) -> Option<usize> {
    let index = index.as_f64().filter(|it| !it.is_nan())? as isize;
    usize::try_from(index)
        .ok()
        .or(length.checked_add_signed(index))
}

/// The positions that a slice covers. Fractions widen it.
pub(super) fn slice(bounds: &Map, length: usize) -> Result<Range<usize>, Error> {
    let length = length as f64;
    let bound = |name: &'static str, default: f64| {
        let bound = match bounds.get(&Val::utf8_str(name)) {
            Some(Val::Null) => default,
            Some(Val::Num(number)) => numbers::double(number),
            _ => return Err(Error::str("the bounds of a slice must be numbers")),
        };
        Ok(match bound {
            _ if bound.is_nan() => default,
            ..0.0 => (bound + length).max(0.0),
            _ => bound.min(length),
        })
    };
    let start = bound(START, 0.0)? as usize;
    Ok(start..start.max(bound(END, length)?.ceil() as usize))
}

/// How many elements, fields, characters or bytes a value has.
pub(super) fn size(value: &Val) -> usize {
    match value {
        Val::Arr(items) => items.len(),
        Val::Obj(fields) => fields.len(),
        Val::TStr(text) => String::from_utf8_lossy(text).chars().count(),
        Val::BStr(bytes) => bytes.len(),
        Val::Null | Val::Bool(_) | Val::Num(_) => 0,
    }
}

fn length(value: &Val) -> ValR {
    match value {
        Val::Bool(flag) => Err(Error::str(format!("{flag} has no length"))),
        Val::Num(number) => Ok(numbers::absolute(number)),
        other => Ok(size(other).into()),
    }
}

fn has(value: &Val, step: &Val) -> ValR {
    Ok(Val::from(match (value, step) {
        (Val::Null, _) => false,
        (Val::Obj(fields), Val::TStr(_) | Val::BStr(_)) => fields.contains_key(step),
        (Val::Arr(items), Val::Num(index)) => {
            (0.0..items.len() as f64).contains(&numbers::double(index).trunc())
        }
        _ => return Err(Error::index(value.clone(), step.clone())),
    }))
}
