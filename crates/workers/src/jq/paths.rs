//! jq's `delpaths` and `setpath`. jaq's reorder an object's fields, and fail below a missing one.

use std::rc::Rc;

use formats::Val;
use formats::json::string;
use jaq_core::Native;
use jaq_core::native::{Fun, bome, unary, v};
use jaq_json::{Error, Map, ValR};
use jaq_std::ValT;

use super::{JqData, JqFunction};

/// The identity, except that an update through it sees an empty object instead of null.
pub(super) const OR_OBJECT: &str = "_or_object";

pub(super) fn all() -> Vec<JqFunction> {
    vec![
        ("delpaths", v(1), |call| unary(call, delete_all)),
        ("setpath", v(2), |(mut arguments, mut value)| {
            let (new, path) = (arguments.pop_var(), arguments.pop_var());
            let set = items(&path)
                .and_then(|path| path.iter().try_fold(&mut value, slot))
                .map(|slot| *slot = new);
            bome(set.map(|()| value))
        }),
    ]
}

pub(super) fn or_object() -> Fun<JqData> {
    let native = Native::<JqData>::new(|(_, value)| bome(Ok(value)));
    (
        OR_OBJECT,
        v(0),
        native.with_update(|(_, value), update| {
            update(if matches!(value, Val::Null) {
                Val::obj(Map::default())
            } else {
                value
            })
        }),
    )
}

fn items(value: &Val) -> Result<&[Val], Error> {
    match value {
        Val::Arr(items) => Ok(items),
        other => Err(Error::typ(other.clone(), "path")),
    }
}

fn delete_all(mut value: Val, paths: Val) -> ValR {
    let mut paths: Vec<_> = items(&paths)?.iter().map(items).collect::<Result<_, _>>()?;
    if paths.iter().any(|path| path.is_empty()) {
        return Ok(Val::Null);
    }
    paths.sort_unstable();
    delete(&mut value, &paths).map(|()| value)
}

/// `paths` are sorted, and none is empty. An array's elements go last, so that each index means the original one.
fn delete(value: &mut Val, paths: &[&[Val]]) -> Result<(), Error> {
    let mut doomed = Vec::new();
    for same in paths.chunk_by(|one, other| one[0] == other[0]) {
        let (step, is_last) = (&same[0][0], same[0].len() == 1);
        let below = |inner| {
            delete(
                inner,
                &same.iter().map(|path| &path[1..]).collect::<Vec<_>>(),
            )
        };
        match (&mut *value, step) {
            (Val::Null, _) => {}
            (Val::Obj(fields), _) if is_last => drop(Rc::make_mut(fields).shift_remove(step)),
            (Val::Obj(fields), _) => Rc::make_mut(fields).get_mut(step).map_or(Ok(()), below)?,
            (Val::Arr(items), Val::Num(_)) if is_last => doomed.extend(index(step, items.len())),
            (Val::Arr(items), Val::Num(_)) => index(step, items.len())
                .and_then(|at| Rc::make_mut(items).get_mut(at))
                .map_or(Ok(()), below)?,
            (Val::Arr(items), Val::Obj(slice)) if is_last => {
                let bound = |name| {
                    slice
                        .get(&string(name))
                        .filter(|it| **it != Val::Null)
                        .map(|it| index(it, items.len()).unwrap_or(0).min(items.len()))
                };
                doomed.extend(bound("start").unwrap_or(0)..bound("end").unwrap_or(items.len()));
            }
            (other, _) => return Err(Error::index(other.clone(), step.clone())),
        }
    }
    if let Val::Arr(items) = value {
        doomed.sort_unstable();
        let mut indexes = 0..;
        Rc::make_mut(items).retain(|_| {
            indexes
                .next()
                .is_some_and(|at| doomed.binary_search(&at).is_err())
        });
    }
    Ok(())
}

/// A negative one counts from the end.
fn index(step: &Val, length: usize) -> Option<usize> {
    let index = step.as_f64()? as isize;
    usize::try_from(index)
        .ok()
        .or(length.checked_add_signed(index))
}

/// Creates what is missing.
fn slot<'a>(value: &'a mut Val, step: &Val) -> Result<&'a mut Val, Error> {
    if matches!(value, Val::Null) {
        *value = if step.is_utf8_str() {
            Val::obj(Map::default())
        } else {
            Val::Arr(Rc::default())
        };
    }
    match (value, step) {
        (Val::Obj(fields), Val::TStr(_)) => {
            Ok(Rc::make_mut(fields).entry(step.clone()).or_default())
        }
        (Val::Arr(items), Val::Num(_)) => {
            let (at, items) = (
                index(step, items.len())
                    .ok_or_else(|| Error::str("a negative index is out of bounds"))?,
                Rc::make_mut(items),
            );
            items.resize(items.len().max(at + 1), Val::Null);
            Ok(&mut items[at])
        }
        (other, _) => Err(Error::index(other.clone(), step.clone())),
    }
}
