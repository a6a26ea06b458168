//! Says why the statistics of some brokers are missing.

use std::fmt::Display;

use crate::listed;

/// The most brokers named for one cause.
const NAMED_MAX: usize = 10;

/// For each cause, the brokers and the cause: `("brokers 1 and 4", "no response")`. `slow` are among `missing`;
/// those of `outdated` that are not lack only their queues.
pub fn missing_by_cause<T: Display + PartialEq>(
    missing: &[T],
    slow: &[T],
    outdated: &[T],
) -> Vec<(String, &'static str)> {
    const CAUSES: [&str; 4] = [
        "no response",
        "reachable, but slow to respond",
        "an older version",
        "an older version, which leaves out only its queues",
    ];
    let cause_of = |id: &T| match (outdated.contains(id), slow.contains(id)) {
        (true, _) if !missing.contains(id) => CAUSES[3],
        (true, _) => CAUSES[2],
        (_, true) => CAUSES[1],
        _ => CAUSES[0],
    };
    let with_brokers = |cause: &'static str| {
        let partial = outdated.iter().filter(|id| !missing.contains(id));
        let ids: Vec<_> = missing
            .iter()
            .chain(partial)
            .filter(|id| cause_of(id) == cause)
            .collect();
        let noun = if ids.len() == 1 { "broker" } else { "brokers" };
        let named = listed(&ids, ids.len() as i64, NAMED_MAX);
        (!ids.is_empty()).then(|| (format!("{noun} {named}"), cause))
    };
    CAUSES.into_iter().filter_map(with_brokers).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_broker_is_named_once_with_its_own_cause() {
        let expected = [
            ("brokers 1 and 4".to_owned(), "no response"),
            ("broker 2".to_owned(), "reachable, but slow to respond"),
            ("broker 3".to_owned(), "an older version"),
            (
                "broker 5".to_owned(),
                "an older version, which leaves out only its queues",
            ),
        ];
        assert_eq!(missing_by_cause(&[1, 2, 3, 4], &[2, 3], &[3, 5]), expected);
    }
}
