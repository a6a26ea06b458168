//! What a reset's address asks for, and what that would do.

use std::collections::HashMap;

use readable::{counted, format_millis, parse_utc_millis};
use rpc::v1::reset_offsets_request::To;
use rpc::{Reason, v1};

use crate::address::FormFields;
use crate::api::across_partial_handovers;
use crate::records::count::RecordCounter;
use crate::reply::PageError;
use crate::visit::Visit;

/// The partitions to reset, and where to.
pub(super) struct ResetSelection {
    to: To,
    /// `None` selects all partitions of the topics in which the group has a committed offset.
    topic: Option<v1::TopicPartitions>,
}

/// The dry run of one partition.
pub(super) struct PlannedReset {
    pub(super) result: v1::ResetResult,
    /// Where the group would resume without the reset: its committed offset, or the log start if that is higher.
    pub(super) resumes_at: i64,
    /// The committed records between the two offsets, if they could be counted.
    pub(super) records: Option<i64>,
}

impl ResetSelection {
    /// A partition needs no topic if the group reads only one of `topics`.
    pub(super) fn parse(query: &FormFields, topics: &[&str], now: i64) -> Result<Self, PageError> {
        let is_unused =
            |field: &&str| *field != query.text("to") && !query.text(field).trim().is_empty();
        if let Some(field) = ["time", "offset", "shift"].into_iter().find(is_unused) {
            return Err(PageError::invalid(format!(
                "the {field} belongs to another choice; select that one, or clear the field"
            )));
        }
        let to = match query.text("to") {
            "earliest" => To::Earliest(v1::ResetToEarliest {}),
            "latest" => To::Latest(v1::ResetToLatest {}),
            "time" => {
                let time = parse_utc_millis(query.required("time")?.trim(), now);
                To::TimestampMs(time.map_err(PageError::invalid)?)
            }
            "offset" => match query.required_number::<i64>("offset")? {
                offset @ 0.. => To::Offset(offset),
                _ => {
                    return Err(PageError::invalid(
                        "an offset cannot be negative; choose the earliest or latest one, or a shift",
                    ));
                }
            },
            "shift" => To::Shift(query.required_number("shift")?),
            _ => {
                return Err(PageError::invalid(
                    "`to` must be one of earliest, latest, time, offset, shift",
                ));
            }
        };
        let partition: Option<i32> = query.number("partition")?;
        let topic = match (query.get("topic"), partition, topics) {
            (Some(topic), ..) => Some(topic),
            (None, None, _) => None,
            (None, Some(_), [only]) => Some(*only),
            (None, Some(_), _) => {
                return Err(PageError::invalid(
                    "choose the topic that the partition belongs to",
                ));
            }
        };
        let topic = topic.map(|topic| v1::TopicPartitions {
            topic: topic.to_owned(),
            partitions: partition.into_iter().collect(),
        });
        Ok(Self { to, topic })
    }

    /// The time as it was understood, if the position is one.
    pub(super) fn time_ms(&self) -> Option<i64> {
        match self.to {
            To::TimestampMs(millis) => Some(millis),
            _ => None,
        }
    }

    /// The options of `strand group reset-offsets`.
    pub(super) fn options(&self) -> Vec<String> {
        let topic = self.topic.iter().map(|one| match one.partitions.first() {
            Some(partition) => format!("--topic={}:{partition}", one.topic),
            None => format!("--topic={}", one.topic),
        });
        let to = match self.to {
            To::Earliest(_) => "--to-earliest".to_owned(),
            To::Latest(_) => "--to-latest".to_owned(),
            To::TimestampMs(millis) => format!("--to-time={}", format_millis(millis)),
            To::Offset(offset) => format!("--to-offset={offset}"),
            To::Shift(shift) => format!("--shift={shift}"),
        };
        topic.chain([to]).collect()
    }

    /// A second dry run finds the log starts, so that deleted records do not count as skipped.
    pub(super) async fn dry_run(
        &self,
        visit: &Visit,
        group: &str,
    ) -> Result<Vec<PlannedReset>, PageError> {
        let earliest = To::Earliest(v1::ResetToEarliest {});
        let (wanted, starts) = tokio::join!(
            self.resolve(visit, group, self.to),
            self.resolve(visit, group, earliest)
        );
        let (wanted, starts) = (wanted?, starts?);
        let starts: HashMap<_, _> = starts
            .into_iter()
            .map(|start| ((start.topic, start.partition), start.offset))
            .collect();
        let planned = wanted.into_iter().map(|result| {
            let start = starts
                .get(&(result.topic.clone(), result.partition))
                .copied();
            let resumes_at = result.before.max(start).unwrap_or(0);
            PlannedReset {
                result,
                resumes_at,
                records: None,
            }
        });
        let mut planned: Vec<_> = planned.collect();
        let _slot = visit.slots.page().await?;
        let mut counter = RecordCounter::new(&visit.api);
        for one in &mut planned {
            if one.is_change() {
                let (result, from) = (&one.result, one.resumes_at);
                let between = from.min(result.offset)..from.max(result.offset);
                one.records = counter
                    .count(&result.topic, result.partition, between)
                    .await;
            }
        }
        Ok(planned)
    }

    async fn resolve(
        &self,
        visit: &Visit,
        group: &str,
        to: To,
    ) -> Result<Vec<v1::ResetResult>, PageError> {
        let request = v1::ResetOffsetsRequest {
            group: group.to_owned(),
            partitions: self.topic.clone().into_iter().collect(),
            to: Some(to),
            dry_run: true,
        };
        let found = across_partial_handovers(|| reset_once(visit, &request), lacks_leader).await?;
        let mut results = found.results;
        for result in &mut results {
            // The page names the members and disables its button.
            result
                .error
                .take_if(|error| error.known_reason() == Some(Reason::GroupHasMembers));
        }
        Ok(results)
    }
}

impl PlannedReset {
    pub(super) fn is_change(&self) -> bool {
        self.result.error.is_none() && self.result.before != Some(self.result.offset)
    }

    /// The records skipped; negative for those read again. Unless they were counted, the offsets stand in as a bound.
    pub(super) fn distance(&self) -> i64 {
        let offsets = self.result.offset - self.resumes_at;
        self.records
            .map_or(offsets, |records| records * offsets.signum())
    }
}

/// One call of `ResetOffsets`.
pub(super) async fn reset_once(
    visit: &Visit,
    request: &v1::ResetOffsetsRequest,
) -> Result<v1::ResetOffsetsResponse, PageError> {
    let answer = visit.api.group().reset_offsets(request.clone()).await?;
    Ok(answer.into_inner())
}

/// Whether a partition has met a moving leader.
fn lacks_leader(answer: &v1::ResetOffsetsResponse) -> bool {
    let mut errors = answer.results.iter().filter_map(|one| one.error.clone());
    errors.any(|error| PageError::from(error).is_handover())
}

/// Precedes a number of records that is only a bound.
pub(super) fn bound(changes: &[&PlannedReset]) -> &'static str {
    match changes.iter().all(|one| one.records.is_some()) {
        true => "",
        false => "up to ",
    }
}

/// The records skipped, and those read again.
fn totals(changes: &[&PlannedReset]) -> (i64, i64) {
    changes
        .iter()
        .fold((0, 0), |(skipped, repeated): (i64, i64), one| {
            (
                skipped.saturating_add(one.distance().max(0)),
                repeated.saturating_sub(one.distance().min(0)),
            )
        })
}

/// The text of the button.
pub(super) fn label(changes: &[&PlannedReset]) -> String {
    match totals(changes) {
        (0, 0) => "Reset offsets".to_owned(),
        (skipped, 0) => format!("Skip {}{}", bound(changes), counted(skipped, "record")),
        (0, repeated) => format!(
            "Read {}{} again",
            bound(changes),
            counted(repeated, "record")
        ),
        _ => format!("Reset {}", counted(changes.len() as i64, "offset")),
    }
}

/// The consequence in one sentence.
pub(super) fn effect(changes: &[&PlannedReset]) -> String {
    let records = |number| format!("{}{}", bound(changes), counted(number, "record"));
    match totals(changes) {
        (0, 0) => "No record is skipped or read again.".to_owned(),
        (skipped, 0) => format!("This group will not read {}.", records(skipped)),
        (0, repeated) => format!("This group will read {} again.", records(repeated)),
        (skipped, repeated) => format!(
            "This group will skip {}, and read {} again.",
            records(skipped),
            records(repeated)
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_button_says_what_happens_to_the_records() {
        let planned = |resumes_at, offset, records| PlannedReset {
            result: v1::ResetResult {
                offset,
                ..v1::ResetResult::default()
            },
            resumes_at,
            records,
        };
        let (skip, repeat) = (planned(2, 8, Some(1)), planned(5, 2, Some(3)));
        assert_eq!(label(&[&planned(2, 8, None)]), "Skip up to 6 records");
        assert_eq!(label(&[&skip]), "Skip 1 record");
        assert_eq!(label(&[&repeat]), "Read 3 records again");
        assert_eq!(label(&[&skip, &repeat]), "Reset 2 offsets");
    }

    #[test]
    fn a_partition_needs_its_topic_only_among_several() {
        let query = FormFields::parse(b"to=shift&shift=-5&topic=&partition=2");
        let options =
            |topics: &[&str]| ResetSelection::parse(&query, topics, 0).map(|one| one.options());
        assert_eq!(options(&["a"]).unwrap(), ["--topic=a:2", "--shift=-5"]);
        assert!(options(&["a", "b"]).is_err());
    }

    #[test]
    fn a_negative_offset_is_refused() {
        let query = FormFields::parse(b"to=offset&offset=-1");
        assert!(ResetSelection::parse(&query, &[], 0).is_err());
    }
}
