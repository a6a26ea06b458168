//! Constants, and the functions that give `reduce`, `foreach`, `try` and `//` jq's meaning.
//!
//! If an update has several outputs, jaq goes on from each of them, and stops if it has none. jq goes on from the last, or from null.

use std::cell::Cell;
use std::iter::{empty, once_with};
use std::rc::Rc;

use formats::Val;
use jaq_core::box_iter::box_once;
use jaq_core::native::{Fun, bome, v};
use jaq_core::{Bind, Cv, Exn, Native, ValT, ValXs};
use jaq_json::{Error, Map};

use super::{JqData, JqFunction};

/// `select(.)`
pub(super) const IF_TRUE: &str = "!true";
/// The last output of its argument, or null.
pub(super) const LAST_OR_NULL: &str = "!last";
/// Runs the update of a `foreach` whose state is wrapped as `[state]`. Each output comes as `[output, null]`, from which
/// it does not go on. Then comes the next state as `[state, null, null]`, which skips the repetition of the source's value.
pub(super) const ADVANCE: &str = "!advance";
/// Unwraps the outputs of [`ADVANCE`], and drops its states.
pub(super) const ADVANCED: &str = "!advanced";
/// Turns a `break` out of its argument into an error, as which jq's `try` catches it.
pub(super) const BREAK_AS_ERROR: &str = "!break";

pub(super) fn all() -> Vec<JqFunction> {
    vec![
        ("null", v(0), |_| bome(Ok(Val::Null))),
        ("true", v(0), |_| bome(Ok(true.into()))),
        ("false", v(0), |_| bome(Ok(false.into()))),
        ("type", v(0), |(_, value)| {
            bome(Ok(Val::utf8_str(match value {
                Val::Null => "null",
                Val::Bool(_) => "boolean",
                Val::Num(_) => "number",
                Val::TStr(_) | Val::BStr(_) => "string",
                Val::Arr(_) => "array",
                Val::Obj(_) => "object",
            })))
        }),
        (ADVANCE, filter(), advance),
        (ADVANCED, v(0), |(_, wrapped)| {
            Box::new(unwrap(&wrapped, 2).into_iter().map(Ok))
        }),
    ]
}

/// The functions that may stand in a path expression.
pub(super) fn with_paths() -> [Fun<JqData>; 4] {
    let nothing = Native::<JqData>::new(|_| Box::new(empty())).with_paths(|_| Box::new(empty()));
    let if_true = Native::<JqData>::new(|(_, value)| {
        Box::new(Some(value).filter(Val::as_bool).into_iter().map(Ok))
    })
    .with_paths(|(_, found)| {
        let found = Some(found).filter(|(value, _)| value.as_bool());
        Box::new(found.into_iter().map(Ok))
    });
    let last_or_null = Native::<JqData>::new(|(mut arguments, state)| {
        let (update, context) = arguments.pop_fun();
        let mut outputs = update.run((context, state));
        box_once(outputs.try_fold(Val::Null, |_, output| output))
    })
    .with_paths(|(mut arguments, state)| {
        let (update, context) = arguments.pop_fun();
        update.paths((context, state))
    });
    let break_as_error = Native::<JqData>::new(|(mut arguments, value)| {
        let (body, context) = arguments.pop_fun();
        Box::new(body.run((context, value)).map(|it| it.map_err(as_error)))
    })
    .with_paths(|(mut arguments, value)| {
        let (body, context) = arguments.pop_fun();
        Box::new(body.paths((context, value)).map(|it| it.map_err(as_error)))
    });
    [
        ("empty", v(0), nothing),
        (IF_TRUE, v(0), if_true),
        (LAST_OR_NULL, filter(), last_or_null),
        (BREAK_AS_ERROR, filter(), break_as_error),
    ]
}

fn filter() -> Box<[Bind]> {
    [Bind::Fun(())].into()
}

fn advance<'a>((mut arguments, wrapped): Cv<'a, JqData>) -> ValXs<'a, Val> {
    let Some(state) = unwrap(&wrapped, 1) else {
        let skipping = unwrap(&wrapped, 3).into_iter();
        return Box::new(skipping.map(|state| Ok(Val::from_iter([state]))));
    };
    // Otherwise the update would copy the state before it changes it.
    drop(wrapped);
    let (update, context) = arguments.pop_fun();
    let last = Rc::new(Cell::new(Val::Null));
    let next_state = Rc::clone(&last);
    let outputs = update.run((context, state)).map(move |output| {
        let output = output?;
        last.set(output.clone());
        Ok(Val::from_iter([output, Val::Null]))
    });
    let next = once_with(move || Ok(Val::from_iter([next_state.take(), Val::Null, Val::Null])));
    Box::new(outputs.chain(next))
}

/// The first element of an array of that length.
fn unwrap(wrapped: &Val, length: usize) -> Option<Val> {
    match wrapped {
        Val::Arr(items) if items.len() == length => items.first().cloned(),
        _ => None,
    }
}

fn as_error(exception: Exn<'_, Val>) -> Exn<'_, Val> {
    Exn::from(exception.get_err().unwrap_or_else(|_| {
        let label = [(Val::utf8_str("__jq"), Val::from(0_usize))];
        Error::new(Val::obj(Map::from_iter(label)))
    }))
}
