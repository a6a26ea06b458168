//! The partitions of one finding, and the words for them.

use std::collections::BTreeSet;

use readable::{count, counted, listed, shell_word, visible};
use rpc::v1;

use super::starts::ConditionStart;

/// The names in one sentence.
const NAMED_MAX: usize = 3;

/// Partitions that have the same trouble for the same cause. Never empty once it is described.
#[derive(Debug, Default)]
pub(super) struct AffectedPartitions<'a> {
    partitions: BTreeSet<(&'a str, i32)>,
    earliest: Option<ConditionStart>,
    /// The brokers that cause it.
    pub(super) brokers: BTreeSet<i32>,
}

impl<'a> AffectedPartitions<'a> {
    pub(super) fn add(&mut self, topic: &'a str, partition: i32, start: ConditionStart) {
        self.partitions.insert((topic, partition));
        self.earliest = Some(self.earliest.map_or(start, |known| known.min(start)));
    }

    /// The word that agrees with their number.
    pub(super) fn word(&self, one: &'static str, several: &'static str) -> &'static str {
        if self.partitions.len() == 1 {
            one
        } else {
            several
        }
    }

    /// ``partition 7 of `a` ``, or ``12 partitions of `a` and `b` ``.
    pub(super) fn named(&self) -> String {
        if let (1, Some((topic, partition))) = (self.partitions.len(), self.partitions.first()) {
            return format!("partition {partition} of `{topic}`");
        }
        let topics: BTreeSet<&str> = self.partitions.iter().map(|(topic, _)| *topic).collect();
        let partitions = counted(self.partitions.len() as i64, "partition");
        if topics.len() > NAMED_MAX {
            return format!("{partitions} of {} topics", count(topics.len() as i64));
        }
        let names = topics.iter().map(|topic| quoted(topic));
        let names = listed(names, topics.len() as i64, NAMED_MAX);
        format!("{partitions} of {names}")
    }

    /// A finding that points to the first partition and broker.
    pub(super) fn finding(
        &self,
        kind: v1::HealthFindingKind,
        headline: &str,
        detail: String,
    ) -> v1::HealthFinding {
        let (topic, partition) = self.partitions.first().copied().unwrap_or_default();
        v1::HealthFinding {
            kind: kind.into(),
            headline: capitalized(headline),
            detail,
            since_ms: self.earliest.map(|start| start.at_ms),
            is_since_bound: self.earliest.is_some_and(|start| start.is_bound),
            command: command_on("strand topic describe", topic),
            topic: Some(topic.to_owned()),
            partition: Some(partition),
            broker: self.brokers.first().copied(),
            ..v1::HealthFinding::default()
        }
    }
}

/// `broker 1`, or `brokers 1 and 4`.
pub(super) fn named_brokers(brokers: &BTreeSet<i32>) -> String {
    let plural = if brokers.len() == 1 { "" } else { "s" };
    let ids = listed(brokers, brokers.len() as i64, 2 * NAMED_MAX);
    format!("broker{plural} {ids}")
}

/// A name that others chose, in backticks. Its own backticks are escaped, so that they do not end it.
pub(super) fn quoted(name: &str) -> String {
    format!("`{}`", visible(name).replace('`', "\\u{60}"))
}

/// A command with a name as its last argument.
pub(super) fn command_on(command: &str, name: &str) -> String {
    let end_of_options = if name.starts_with('-') { "-- " } else { "" };
    format!("{command} {end_of_options}{}", shell_word(name))
}

fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().map(|first| first.to_ascii_uppercase());
    first.into_iter().chain(letters).collect()
}
