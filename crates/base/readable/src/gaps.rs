//! Says why the statistics of some brokers are missing.

use std::fmt::Display;

use crate::listed;

/// The most brokers named for one cause.
const NAMED_MAX: usize = 10;

/// For each cause, the brokers and the cause: `("brokers 1 and 4", "no response")`. `slow` are among `missing`.
pub fn missing_by_cause<T: Display + PartialEq>(
    missing: &[T],
    slow: &[T],
) -> Vec<(String, &'static str)> {
    let (slow, silent): (Vec<_>, Vec<_>) = missing.iter().partition(|id| slow.contains(id));
    let named = |ids: Vec<&T>, cause| {
        let noun = if ids.len() == 1 { "broker" } else { "brokers" };
        let listed = listed(&ids, ids.len() as i64, NAMED_MAX);
        (!ids.is_empty()).then(|| (format!("{noun} {listed}"), cause))
    };
    let silent = named(silent, "no response");
    let slow = named(slow, "reachable, but slow to respond");
    silent.into_iter().chain(slow).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_broker_is_named_once_with_its_own_cause() {
        let expected = [
            ("brokers 1 and 4".to_owned(), "no response"),
            ("broker 2".to_owned(), "reachable, but slow to respond"),
        ];
        assert_eq!(missing_by_cause(&[1, 2, 4], &[2]), expected);
    }
}
