//! The order of values, and the functions that sort by it. jaq's order takes numbers as equal that round to one double.

use std::cmp::Ordering;

use formats::Val;
use jaq_core::native::{unary, v};
use jaq_json::{Error, Map, ValR};

use super::{JqFunction, numbers};

/// Each takes an array, and as its argument an array of the elements' keys.
pub(super) fn all() -> Vec<JqFunction> {
    vec![
        ("_sort", v(1), |call| {
            unary(call, |items, keys| {
                let sorted = sorted(&items, &keys)?.into_iter();
                Ok(sorted.map(|it| it.item.clone()).collect())
            })
        }),
        ("_group", v(1), |call| {
            unary(call, |items, keys| {
                let sorted = sorted(&items, &keys)?;
                let groups = sorted.chunk_by(|one, other| equal(one.key, other.key));
                let items = |group: &[KeyedItem<'_>]| -> Val {
                    group.iter().map(|it| it.item.clone()).collect()
                };
                Ok(groups.map(items).collect())
            })
        }),
        ("_min", v(1), |call| {
            unary(call, |items, keys| best(&items, &keys, Ordering::is_lt))
        }),
        ("_max", v(1), |call| {
            unary(call, |items, keys| best(&items, &keys, Ordering::is_ge))
        }),
    ]
}

/// As `<` compares, for which NaN is less than itself.
pub(super) fn compare(left: &Val, right: &Val) -> Ordering {
    compare_with(left, right, Ordering::Less)
}

/// A total order, as sorting needs.
pub(super) fn total(left: &Val, right: &Val) -> Ordering {
    compare_with(left, right, Ordering::Equal)
}

pub(super) fn equal(left: &Val, right: &Val) -> bool {
    left == right && total(left, right).is_eq()
}

/// `nans` is the order of two NaNs.
fn compare_with(left: &Val, right: &Val, nans: Ordering) -> Ordering {
    let first_difference = |pairs: &mut dyn Iterator<Item = (&Val, &Val)>| {
        let mut orders = pairs.map(|(left, right)| compare_with(left, right, nans));
        orders.find(|it| it.is_ne()).unwrap_or(Ordering::Equal)
    };
    match (left, right) {
        (Val::Num(left), Val::Num(right)) => numbers::compare(left, right).unwrap_or(nans),
        (Val::Arr(left), Val::Arr(right)) => {
            first_difference(&mut left.iter().zip(right.iter())).then(left.len().cmp(&right.len()))
        }
        (Val::Obj(left), Val::Obj(right)) => {
            let names = sorted_names(left);
            names.cmp(&sorted_names(right)).then_with(|| {
                first_difference(&mut names.iter().map(|name| (&left[*name], &right[*name])))
            })
        }
        _ => left.cmp(right),
    }
}

fn sorted_names(fields: &Map) -> Vec<&Val> {
    let mut names: Vec<_> = fields.keys().collect();
    names.sort_unstable();
    names
}

struct KeyedItem<'a> {
    key: &'a Val,
    item: &'a Val,
}

fn keyed<'a>(items: &'a Val, keys: &'a Val) -> Result<Vec<KeyedItem<'a>>, Error> {
    let (Val::Arr(items), Val::Arr(keys)) = (items, keys) else {
        return Err(Error::typ(items.clone(), "array"));
    };
    let pairs = keys.iter().zip(items.iter());
    Ok(pairs.map(|(key, item)| KeyedItem { key, item }).collect())
}

fn sorted<'a>(items: &'a Val, keys: &'a Val) -> Result<Vec<KeyedItem<'a>>, Error> {
    let mut keyed = keyed(items, keys)?;
    keyed.sort_by(|one, other| total(one.key, other.key));
    Ok(keyed)
}

/// An element replaces the best so far if its order against that one `wins`.
fn best(items: &Val, keys: &Val, wins: fn(Ordering) -> bool) -> ValR {
    let best = keyed(items, keys)?.into_iter().reduce(|best, next| {
        if wins(compare(next.key, best.key)) {
            next
        } else {
            best
        }
    });
    Ok(best.map(|it| it.item.clone()).unwrap_or_default())
}
