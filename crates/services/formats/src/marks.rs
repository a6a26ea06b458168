//! What a decoded value does not show: the branch of an Avro union, the bits of a NaN, a decimal's excess of digits.
//!
//! A program passes values on without copying them, so a value that it has not changed keeps its address, wherever it is moved.
//! Marks are stored under these addresses. An object that a program has changed is recognised by the addresses of its names.

use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use jaq_json::{Num, Val};

use crate::{Misfit, decimal, json, scalar};

/// The full name of a named Avro type, or else the type's own. It means the same in another schema.
pub(crate) type BranchName = Rc<str>;

/// The marks of one decoded value. With them, the parts that a program leaves alone are written as they were read.
#[derive(Default)]
pub struct ValueMarks {
    /// Each entry holds its value, so that no other value gets the address.
    entries: HashMap<ValueAddress, (Val, ValueMark)>,
    /// Whether the value was Avro or Protobuf. JSON from any other source may have their standard spellings.
    pub(crate) is_binary: bool,
    /// The largest scale of its decimals.
    pub(crate) decimal_scale: Option<usize>,
    /// The branch of the whole value.
    pub(crate) root_branch: Option<BranchName>,
    /// The branches that have held an object.
    pub(crate) object_branches: HashSet<BranchName>,
}

#[derive(Default)]
pub(crate) struct ValueMark {
    /// The branch that has held the value.
    pub(crate) branch: Option<BranchName>,
    /// For a field's name, the branch that has held its object.
    pub(crate) object_branch: Option<BranchName>,
    /// For a field's name, the branch that has held its value.
    pub(crate) field_branch: Option<BranchName>,
    /// The four or eight bytes of a NaN.
    pub(crate) nan: Option<Vec<u8>>,
    /// The precision that a decimal has exceeded when it was read.
    pub(crate) exceeded_precision: Option<usize>,
}

#[derive(PartialEq, Eq, Hash)]
struct ValueAddress {
    start: usize,
    /// A string's prefix has the same start.
    length: usize,
}

impl ValueMarks {
    /// Returns an equal value that has the mark. Null, booleans and arrays take none: each fits only one branch.
    pub(crate) fn mark(&mut self, value: Val, edit: impl FnOnce(&mut ValueMark)) -> Val {
        let value = match self.of(&value) {
            Some(_) => value,
            None => with_own_address(value),
        };
        if let Some(address) = address_of(&value) {
            let entry = self.entries.entry(address);
            edit(&mut entry.or_insert((value.clone(), ValueMark::default())).1);
        }
        value
    }

    pub(crate) fn of(&self, value: &Val) -> Option<&ValueMark> {
        Some(&self.entries.get(&address_of(value)?)?.1)
    }

    /// The branch in which this value was read, or the object of which it is a changed copy.
    pub(crate) fn branch_of(&self, value: &Val) -> Option<&BranchName> {
        let by_names = || {
            let mut names = scalar::as_object(value).ok()?.keys();
            names.find_map(|name| self.of(name)?.object_branch.as_ref())
        };
        let own = self.of(value).and_then(|it| it.branch.as_ref());
        own.or_else(by_names)
    }
}

/// The little-endian bytes of a float, in Avro and Protobuf alike.
pub(crate) fn float_bytes(value: &Val, marks: Option<&ValueMarks>) -> Result<[u8; 4], Misfit> {
    let number = scalar::as_float(value)?;
    check_amount(value, marks, || scalar::from_float(number))?;
    Ok(nan_bytes(value, marks).unwrap_or(number.to_le_bytes()))
}

/// Like [`float_bytes`].
pub(crate) fn double_bytes(value: &Val, marks: Option<&ValueMarks>) -> Result<[u8; 8], Misfit> {
    let number = scalar::as_double(value)?;
    check_amount(value, marks, || number.into())?;
    Ok(nan_bytes(value, marks).unwrap_or(number.to_le_bytes()))
}

/// Fails if an amount would be `written` as another. An exact number with more places than any decimal of the input is no
/// amount, but a ratio or the like.
fn check_amount(
    value: &Val,
    marks: Option<&ValueMarks>,
    written: impl FnOnce() -> Val,
) -> Result<(), Misfit> {
    if let Some(scale) = marks.and_then(|it| it.decimal_scale)
        && matches!(value, Val::Num(number) if decimal::is_marked(number))
        && let Ok(amount) = scalar::as_decimal(value)
        && amount.with_scale(scale as i64) == amount
        && scalar::as_decimal(&written())? != amount
    {
        return Err(Misfit::new(format!(
            "a floating-point field would round the amount {}; write it to a decimal or a string",
            amount.to_plain_string()
        )));
    }
    Ok(())
}

fn nan_bytes<const N: usize>(value: &Val, marks: Option<&ValueMarks>) -> Option<[u8; N]> {
    marks?.of(value)?.nan.as_deref()?.try_into().ok()
}

fn address_of(value: &Val) -> Option<ValueAddress> {
    let (start, length) = match value {
        Val::TStr(text) => (text.as_ptr().addr(), text.len()),
        Val::Num(Num::BigInt(number)) => (Rc::as_ptr(number).addr(), 0),
        Val::Num(Num::Dec(digits)) => (Rc::as_ptr(digits).addr(), 0),
        // Nothing else has this length.
        Val::Num(Num::Float(number)) => (number.to_bits() as usize, usize::MAX),
        Val::Obj(fields) => (Rc::as_ptr(fields).addr(), 0),
        _ => return None,
    };
    Some(ValueAddress { start, length })
}

fn with_own_address(value: Val) -> Val {
    match value {
        Val::Num(Num::Int(number)) => Val::Num(Num::big_int(number.into())),
        // As digits, this double would pass for an exact amount. No float equals it, so its bits tell its branch.
        Val::Num(Num::Float(number))
            if scalar::is_doubtful(number) && scalar::from_float(number as f32) != value =>
        {
            value
        }
        // The program then has the number as it would from JSON.
        Val::Num(Num::Float(_)) => {
            json::to_text(&value).map_or(value, |digits| Val::Num(Num::Dec(digits.into())))
        }
        Val::TStr(text) => {
            // The spare byte gives an empty string an allocation too.
            let mut own = Vec::with_capacity(text.len() + 1);
            own.extend_from_slice(&text);
            Val::utf8_str(own)
        }
        other => other,
    }
}
