//! A topic's configs in the units that people use.

use readable::{count, size, span, visible};
use rpc::v1;

pub(crate) fn config_of<'a>(topic: &'a v1::TopicInfo, config: &str) -> Option<&'a v1::TopicConfig> {
    topic.configs.iter().find(|one| one.name == config)
}

/// `7 days` for `604800000`. A config's name ends in its unit.
pub(crate) fn in_units(config: &str, value: &str) -> String {
    match (value.parse::<i64>(), config.rsplit('.').next()) {
        (Ok(i64::MAX), _) => "no limit".to_owned(),
        (Ok(-1), _) if config.starts_with("retention.") => "no limit".to_owned(),
        (Ok(millis @ 0..1_000), Some("ms")) => format!("{millis} ms"),
        (Ok(millis @ 1_000..), Some("ms")) => span(millis as f64 / 1e3),
        (Ok(bytes @ 0..), Some("bytes")) => size(bytes),
        (Ok(number @ 0..), _) => count(number),
        _ if value.is_empty() => "empty".to_owned(),
        _ => visible(value).into_owned(),
    }
}

/// The new limit, if it keeps less than the old one. A negative limit keeps everything.
pub(super) fn tightened(before: &str, after: &str) -> Option<i64> {
    let limit = |value: &str| value.parse::<i64>().ok().filter(|limit| *limit >= 0);
    limit(after).filter(|after| limit(before).is_none_or(|before| *after < before))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_shown_in_the_unit_of_its_name() {
        for (config, value, shown) in [
            ("retention.ms", "604800000", "7 days"),
            ("retention.ms", "-1", "no limit"),
            ("flush.ms", "9223372036854775807", "no limit"),
            ("flush.ms", "20", "20 ms"),
            ("local.retention.ms", "-2", "-2"),
            ("compression.gzip.level", "-1", "-1"),
            ("segment.bytes", "318", "318 B"),
            ("durability", "fsync", "fsync"),
        ] {
            assert_eq!(in_units(config, value), shown);
        }
    }

    #[test]
    fn any_limit_is_tighter_than_none() {
        assert_eq!(tightened("-1", "5"), Some(5));
        assert_eq!(tightened("6", "0"), Some(0));
        assert_eq!(tightened("5", "5"), None);
        assert_eq!(tightened("5", "-1"), None);
    }
}
