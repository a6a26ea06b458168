//! Matches a message's headers against a binding's arguments.

use super::budget::RouteBudget;
use crate::equivalence::is_same_value;
use crate::{FieldTable, FieldValue, TopologyError};

const MODE: &str = "x-match";

/// The meaning of the argument `x-match`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HeadersMode {
    /// Whether one matching argument suffices.
    is_any: bool,
    /// Whether arguments that start with `x-` count.
    is_with_x: bool,
}

impl HeadersMode {
    pub(crate) fn of(arguments: &FieldTable) -> Result<Self, TopologyError> {
        let value = arguments.get(MODE).unwrap_or_else(|| "all".into());
        let (is_any, is_with_x) = match value.as_str() {
            Some("all") => (false, false),
            Some("any") => (true, false),
            Some("all-with-x") => (false, true),
            Some("any-with-x") => (true, true),
            Some(other) => {
                return Err(TopologyError::invalid(format!(
                    "Invalid x-match field value <<\"{other}\">>; expected all, any, all-with-x, or any-with-x"
                )));
            }
            None => {
                return Err(TopologyError::invalid(format!(
                    "Invalid x-match field type {} (value {value}); expected longstr",
                    value.type_name()
                )));
            }
        };
        Ok(Self { is_any, is_with_x })
    }

    /// An argument without a value asks only that the header be present.
    pub(crate) fn matches(self, arguments: &FieldTable, budget: &RouteBudget<'_>) -> bool {
        let mut results = arguments
            .iter()
            .filter(|(key, _)| key != MODE && (self.is_with_x || !key.starts_with(b"x-")))
            .map(|(key, wanted)| {
                let found = budget.header(&key);
                found.is_some_and(|found| {
                    wanted == FieldValue::Void || is_same_value(&wanted, &found)
                })
            });
        if self.is_any {
            results.any(|is_match| is_match)
        } else {
            results.all(|is_match| is_match)
        }
    }
}
