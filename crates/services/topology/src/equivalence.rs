//! Compares a repeated declaration with the first one.

use std::fmt::Display;

use crate::{FieldTable, FieldValue, TopologyError, TopologyErrorKind};

/// Refuses a declaration of `path` whose `field` differs.
pub(crate) fn check_same_field<T: PartialEq + Display>(
    path: &dyn Display,
    field: &str,
    received: T,
    current: T,
) -> Result<(), TopologyError> {
    if received == current {
        return Ok(());
    }
    let (received, current) = (format!("'{received}'"), format!("'{current}'"));
    Err(inequivalent(path, field, &received, &current))
}

/// Refuses a declaration of `path` whose argument `key` differs.
pub(crate) fn check_same_argument(
    path: &dyn Display,
    key: &str,
    received: &FieldTable,
    current: &FieldTable,
) -> Result<(), TopologyError> {
    let typed = |value: Option<FieldValue>| match value {
        Some(value) => format!("the value '{value}' of type '{}'", value.type_name()),
        None => "none".to_owned(),
    };
    let (received, current) = match (received.get(key), current.get(key)) {
        (None, None) => return Ok(()),
        (Some(received), Some(current)) if is_same_value(&received, &current) => return Ok(()),
        (Some(received), Some(current)) => (format!("'{received}'"), format!("'{current}'")),
        (received, current) => (typed(received), typed(current)),
    };
    Err(inequivalent(path, key, &received, &current))
}

/// Equality regardless of width: clients choose different types for the same number or string.
pub(crate) fn is_same_value(a: &FieldValue, b: &FieldValue) -> bool {
    use FieldValue::{Bytes, F32, F64, Text};
    match (a, b) {
        (Text(a) | Bytes(a), Text(b) | Bytes(b)) => a == b,
        (F32(_) | F64(_), F32(_) | F64(_)) => {
            a.as_f64().map(f64::to_bits) == b.as_f64().map(f64::to_bits)
        }
        _ => a.as_i64().map_or_else(|| a == b, |a| Some(a) == b.as_i64()),
    }
}

fn inequivalent(path: &dyn Display, key: &str, received: &str, current: &str) -> TopologyError {
    let text = format!(
        "inequivalent arg '{key}' for {path}: received {received} but current is {current}"
    );
    TopologyError::new(TopologyErrorKind::Inequivalent, text)
}
