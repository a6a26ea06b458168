//! Changes values at paths: the assignments, `setpath`, `del`, and objects as entries.
//!
//! Like jq, an assignment first finds the paths in its input, and then changes each. jaq's does both in one walk, which
//! creates the fields that it passes and fails below a missing one.

use std::mem::take;
use std::rc::Rc;

use formats::Val;
use jaq_core::box_iter::box_once;
use jaq_core::native::{bome, unary, v};
use jaq_core::{Bind, Ctx, Exn, ValT as _};
use jaq_json::{Error, Map, Num, ValR, ValX};

use super::index::{get, get_below, position, size, slice, steps};
use super::{JqData, JqFunction, exceeds_jq, numbers, operators, order};

/// `target = $value`, with the value first.
pub(super) const ASSIGN: &str = "!assign";
/// `target |= update`
pub(super) const UPDATE: &str = "!update";
/// Like [`UPDATE`], for an update that always has an output. It gives that update the only reference to the old value.
pub(super) const REPLACE: &str = "!replace";

/// jq's limit.
const INDEX_MAX: usize = 536_870_911;

pub(super) fn all() -> Vec<JqFunction> {
    let filters = || [Bind::Fun(()), Bind::Fun(())].into();
    vec![
        (ASSIGN, [Bind::Var(()), Bind::Fun(())].into(), |call| {
            box_once(assign(call.0, call.1))
        }),
        (UPDATE, filters(), |call| box_once(update(call.0, call.1))),
        (REPLACE, filters(), |call| box_once(replace(call.0, call.1))),
        ("_setpath", v(2), |(mut arguments, mut value)| {
            let (path, new) = (arguments.pop_var(), arguments.pop_var());
            let done = steps(&path).and_then(|path| set(&mut value, path, new));
            bome(done.map(|()| value))
        }),
        ("del", [Bind::Fun(())].into(), |(mut arguments, value)| {
            let paths: Result<Vec<_>, _> = targets(&mut arguments, &value).into_iter().collect();
            box_once(paths.and_then(|paths| {
                Ok(delete_all(
                    value,
                    paths.iter().map(Vec::as_slice).collect(),
                )?)
            }))
        }),
        ("delpaths", v(1), |call| {
            unary(call, |value, paths| {
                let paths = steps(&paths)?.iter().map(steps);
                delete_all(value, paths.collect::<Result<_, _>>()?)
            })
        }),
        ("to_entries", v(0), |(_, value)| {
            let entry = |(key, value)| {
                let fields = [(Val::utf8_str("key"), key), (Val::utf8_str("value"), value)];
                Val::obj(Map::from_iter(fields))
            };
            bome(value.key_values().map(|it| it.map(entry)).collect())
        }),
        ("from_entries", v(0), |(_, entries)| {
            let (mut entries, empty) = (entries.values(), Val::obj(Map::default()));
            bome(entries.try_fold(empty, |object, entry| add_entry(object, &entry?)))
        }),
    ]
}

/// The paths of the last argument. They hold no part of `value`, which can then change in place.
fn targets<'a>(
    arguments: &mut Ctx<'a, JqData>,
    value: &Val,
) -> Vec<Result<Vec<Val>, Exn<'a, Val>>> {
    let (target, context) = arguments.pop_fun();
    let mut all = Vec::new();
    for found in target.paths((context, (value.clone(), Default::default()))) {
        all.push(found.map(|(_, last_first)| {
            let mut path: Vec<_> = last_first.iter().cloned().collect();
            path.reverse();
            path
        }));
        if matches!(all.last(), Some(Err(_))) {
            break;
        }
    }
    all
}

fn assign<'a>(mut arguments: Ctx<'a, JqData>, mut value: Val) -> ValX<'a> {
    let (paths, new) = (targets(&mut arguments, &value), arguments.pop_var());
    for path in paths {
        set(&mut value, &path?, new.clone())?;
    }
    Ok(value)
}

fn update<'a>(mut arguments: Ctx<'a, JqData>, mut value: Val) -> ValX<'a> {
    let (update, context) = arguments.pop_fun();
    let mut doomed = Vec::new();
    for path in targets(&mut arguments, &value) {
        let path = path?;
        let old = get_below(value.clone(), &path)?;
        let new = update.run((context.clone(), old)).next();
        match new {
            Some(new) => set(&mut value, &path, new?)?,
            None => doomed.push(path),
        }
    }
    Ok(delete_all(
        value,
        doomed.iter().map(Vec::as_slice).collect(),
    )?)
}

fn replace<'a>(mut arguments: Ctx<'a, JqData>, mut value: Val) -> ValX<'a> {
    let (update, context) = arguments.pop_fun();
    for path in targets(&mut arguments, &value) {
        change(&mut value, &path?, |old| {
            let new = update.run((context.clone(), old)).next();
            new.unwrap_or(Ok(Val::Null))
        })?;
    }
    Ok(value)
}

fn set(value: &mut Val, path: &[Val], new: Val) -> Result<(), Error> {
    change(value, path, |_| Ok(new))
}

/// Replaces the value at a path by a function of it, and creates what is missing on the way.
fn change<E: From<Error>>(
    value: &mut Val,
    path: &[Val],
    new: impl FnOnce(Val) -> Result<Val, E>,
) -> Result<(), E> {
    let Some((step, rest)) = path.split_first() else {
        *value = new(take(value))?;
        return Ok(());
    };
    if let Val::Obj(bounds) = step {
        let mut part = get(value, step)?;
        change(&mut part, rest, new)?;
        return Ok(splice(value, bounds, part)?);
    }
    change(slot(value, step)?, rest, new)
}

fn slot<'a>(value: &'a mut Val, step: &Val) -> Result<&'a mut Val, Error> {
    match (&value, step) {
        (Val::Null, Val::TStr(_) | Val::BStr(_)) => *value = Val::obj(Map::default()),
        (Val::Null, Val::Num(_)) => *value = Val::Arr(Rc::default()),
        _ => {}
    }
    match (value, step) {
        (Val::Obj(fields), Val::TStr(_) | Val::BStr(_)) => {
            Ok(Rc::make_mut(fields).entry(step.clone()).or_default())
        }
        (Val::Arr(items), Val::Num(_)) => {
            let at = position(step, items.len())
                .filter(|at| *at <= INDEX_MAX)
                .ok_or_else(|| Error::str(format!("index {step} is out of bounds")))?;
            let items = Rc::make_mut(items);
            items.resize(items.len().max(at + 1), Val::Null);
            Ok(&mut items[at])
        }
        (other, _) => Err(Error::index(other.clone(), step.clone())),
    }
}

/// Replaces a slice of `value` by `part`.
fn splice(value: &mut Val, bounds: &Map, part: Val) -> Result<(), Error> {
    let range = slice(bounds, size(value))?;
    match (&mut *value, &part) {
        (Val::Null, Val::Arr(_)) => *value = part,
        (Val::Arr(items), Val::Arr(part)) => {
            Rc::make_mut(items).splice(range, part.iter().cloned());
        }
        // jq fails here, but programs mask with `.card[:12] = "*"`.
        (Val::TStr(_), Val::TStr(_)) | (Val::BStr(_), Val::BStr(_)) => {
            exceeds_jq();
            let before = value.clone().range(None..Some(&range.start.into()))?;
            let after = value.clone().range(Some(&range.end.into())..None)?;
            *value = ((before + part)? + after)?;
        }
        _ => return Err(Error::typ(part, "slice")),
    }
    Ok(())
}

fn delete_all(mut value: Val, mut paths: Vec<&[Val]>) -> ValR {
    if paths.iter().any(|path| path.is_empty()) {
        return Ok(Val::Null);
    }
    paths.sort_by(|one, other| {
        let mut orders = one.iter().zip(*other).map(|(a, b)| order::total(a, b));
        let difference = orders.find(|it| it.is_ne());
        difference.unwrap_or(one.len().cmp(&other.len()))
    });
    delete(&mut value, &paths).map(|()| value)
}

/// `paths` are sorted, and none is empty. An array's elements go last, so that each index means the original one.
fn delete(value: &mut Val, paths: &[&[Val]]) -> Result<(), Error> {
    let mut doomed = Vec::new();
    for same in paths.chunk_by(|one, other| one[0] == other[0]) {
        let step = &same[0][..1];
        if same[0].len() == 1 {
            doomed.push(&step[0]);
        } else if !matches!(get(value, &step[0])?, Val::Null) {
            let below: Vec<_> = same.iter().map(|path| &path[1..]).collect();
            change(value, step, |mut part| {
                delete(&mut part, &below).map(|()| part)
            })?;
        }
    }
    let mut ranges = Vec::new();
    for &step in &doomed {
        match (&mut *value, step) {
            (Val::Null, _) => {}
            (Val::Obj(_), Val::TStr(_) | Val::BStr(_)) => {}
            // jq counts from the end before it drops the fraction.
            (Val::Arr(_), Val::Num(index)) if is_negative_fraction(index) => {}
            (Val::Arr(items), Val::Num(_)) => {
                ranges.extend(position(step, items.len()).map(|at| at..at + 1));
            }
            (Val::Arr(items), Val::Obj(bounds)) => ranges.push(slice(bounds, items.len())?),
            (other, _) => return Err(Error::index(other.clone(), step.clone())),
        }
    }
    match (&mut *value, &doomed[..]) {
        (Val::Obj(fields), [name]) => drop(Rc::make_mut(fields).shift_remove(*name)),
        (Val::Obj(fields), [_, ..]) => {
            Rc::make_mut(fields).retain(|name, _| doomed.binary_search(&name).is_err());
        }
        _ => {}
    }
    if let Val::Arr(items) = value
        && !ranges.is_empty()
    {
        let mut is_kept = vec![true; items.len()];
        for range in ranges {
            is_kept.get_mut(range).unwrap_or_default().fill(false);
        }
        let mut is_kept = is_kept.into_iter();
        Rc::make_mut(items).retain(|_| is_kept.next() == Some(true));
    }
    Ok(())
}

fn is_negative_fraction(number: &Num) -> bool {
    let number = numbers::double(number);
    -1.0 < number && number < 0.0
}

fn add_entry(object: Val, entry: &Val) -> ValR {
    let Val::Obj(fields) = entry else {
        return Err(Error::typ(entry.clone(), "entry"));
    };
    let field = |name: &'static str| fields.get(&Val::utf8_str(name));
    let first_true = |names: &[&'static str]| {
        let mut found = names.iter().filter_map(|name| field(name));
        found.find(|it| it.as_bool()).cloned()
    };
    let mut value = field("value").or_else(|| field("Value"));
    let mut key = first_true(&["key", "Key", "name", "Name"]).unwrap_or_default();
    // jq 1.8 fails at these keys, which jq 1.7 takes.
    if let (Val::Null, Some(short)) = (&key, first_true(&["k", "K"])) {
        exceeds_jq();
        (key, value) = (short, value.or_else(|| field("v")));
    }
    if matches!(key, Val::Num(_) | Val::Bool(_)) {
        exceeds_jq();
        key = numbers::as_printed(key).into_string();
    }
    operators::insert(object, key, value.cloned().unwrap_or_default())
}
