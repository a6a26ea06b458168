//! Commits the previewed offsets, which the preview's hidden fields carry.
//!
//! Positions such as "latest" are not resolved again. The offsets go through ResetOffsets, one call per distinct
//! offset, because CommitOffsets writes no audit line.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use futures_util::{StreamExt, stream};
use maud::{Markup, html};
use readable::{counted, listed};
use rpc::v1;
use rpc::v1::reset_offsets_request::To;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::Code;

use super::plan::{PlannedReset, reset_once};
use crate::address::hidden;
use crate::api::{ELECTION_PAUSE, ELECTION_WAIT_MAX, across_elections};
use crate::links;
use crate::reply::{PageError, PageReply};
use crate::visit::Visit;

/// The partitions that one button resets. It bounds the page and the calls.
pub(super) const PARTITIONS_MAX: usize = 1_000;
const CALLS_AT_ONCE: usize = 16;
/// For all calls together.
const TIME_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, PartialEq, Eq)]
struct PinnedOffset {
    topic: String,
    partition: i32,
    before: Option<i64>,
    after: i64,
}

/// What happened to each partition.
#[derive(Default)]
pub(super) struct ResetReport {
    changed: i64,
    /// Those among `changed` whose previewed offset had left the log.
    clamped: i64,
    /// `topic partition`, and the error.
    failed: Vec<(String, PageError)>,
}

/// One hidden field per topic: `TOPIC PARTITION:BEFORE:AFTER …`. `changes` are sorted by topic.
pub(super) fn pins(changes: &[&PlannedReset]) -> Markup {
    html! {
        @for topic in changes.chunk_by(|a, b| a.result.topic == b.result.topic) { (hidden("offsets", pin(topic))) }
    }
}

fn pin(of_topic: &[&PlannedReset]) -> String {
    let topic = of_topic.first().map(|one| one.result.topic.clone());
    let offsets = of_topic.iter().map(|one| {
        let before = one.result.before.map(|before| before.to_string());
        format!(
            "{}:{}:{}",
            one.result.partition,
            before.unwrap_or_default(),
            one.result.offset
        )
    });
    topic
        .into_iter()
        .chain(offsets)
        .collect::<Vec<_>>()
        .join(" ")
}

fn parse_pins<'a>(fields: impl Iterator<Item = &'a str>) -> Option<Vec<PinnedOffset>> {
    let mut pinned = Vec::new();
    for field in fields {
        let (topic, offsets) = field.split_once(' ')?;
        for word in offsets.split(' ') {
            let (partition, rest) = word.split_once(':')?;
            let (before, after) = rest.split_once(':')?;
            if pinned.len() == PARTITIONS_MAX {
                return None;
            }
            pinned.push(PinnedOffset {
                topic: topic.to_owned(),
                partition: partition.parse().ok()?,
                before: if before.is_empty() {
                    None
                } else {
                    Some(before.parse().ok()?)
                },
                after: after.parse().ok()?,
            });
        }
    }
    (!pinned.is_empty()).then_some(pinned)
}

/// An error means that nothing was committed.
pub(super) async fn previewed(visit: &Visit) -> Result<ResetReport, PageError> {
    let group = visit.query().required("name")?;
    let pinned = parse_pins(visit.form.all("offsets"));
    let pinned = pinned.ok_or_else(|| {
        PageError::invalid("the request lacks the previewed offsets; preview again")
    })?;
    let deadline = Instant::now() + TIME_MAX;
    across_elections(|| check_unchanged(visit, group, &pinned)).await?;
    let mut by_offset = BTreeMap::<i64, Vec<v1::TopicPartitions>>::new();
    for one in pinned {
        let partition = v1::TopicPartitions {
            topic: one.topic,
            partitions: vec![one.partition],
        };
        by_offset.entry(one.after).or_default().push(partition);
    }
    let mut calls = Vec::new();
    for (offset, partitions) in by_offset {
        calls.push(reset_to(visit, group, offset, partitions, deadline));
    }
    let mut reports = stream::iter(calls).buffered(CALLS_AT_ONCE);
    let mut all = ResetReport::default();
    while let Some(report) = reports.next().await {
        all.changed += report.changed;
        all.clamped += report.clamped;
        all.failed.extend(report.failed);
    }
    Ok(all)
}

async fn check_unchanged(
    visit: &Visit,
    group: &str,
    pinned: &[PinnedOffset],
) -> Result<(), PageError> {
    let request = v1::FetchOffsetsRequest {
        group: group.to_owned(),
        require_stable: false,
        partitions: Vec::new(),
    };
    let found = visit.api.group().fetch_offsets(request).await?.into_inner();
    let offsets = found.offsets.iter();
    let committed: HashMap<_, _> = offsets
        .map(|one| ((one.topic.as_str(), one.partition), one.offset))
        .collect();
    for one in pinned {
        let current = committed.get(&(one.topic.as_str(), one.partition));
        if current.copied().flatten() != one.before {
            return Err(PageError::outdated(format!(
                "the committed offset in partition {} of `{}` has changed since the preview; \
                 check the new preview below",
                one.partition, one.topic
            )));
        }
    }
    Ok(())
}

/// Does not start `call` after the deadline, nor wait for it any longer.
async fn until<T>(
    deadline: Instant,
    call: impl Future<Output = Result<T, PageError>>,
) -> Result<T, PageError> {
    let seconds = TIME_MAX.as_secs();
    if Instant::now() >= deadline {
        let message = format!("not attempted, because a reset may take only {seconds} s");
        return Err(PageError::new(Code::Aborted, message));
    }
    match timeout_at(deadline, call).await {
        Ok(answer) => answer,
        Err(_) => {
            let message = format!("not confirmed within {seconds} s, but may still take effect");
            Err(PageError::new(Code::DeadlineExceeded, message))
        }
    }
}

/// Repeats the partitions that lack a leader or coordinator. All calls of a reset share one wait for an election.
async fn reset_to(
    visit: &Visit,
    group: &str,
    offset: i64,
    mut waiting: Vec<v1::TopicPartitions>,
    deadline: Instant,
) -> ResetReport {
    let mut report = ResetReport::default();
    loop {
        let request = v1::ResetOffsetsRequest {
            group: group.to_owned(),
            partitions: std::mem::take(&mut waiting),
            to: Some(To::Offset(offset)),
            dry_run: false,
        };
        let mut refused = Vec::new();
        match until(deadline, reset_once(visit, &request)).await {
            Ok(answer) => {
                for result in answer.results {
                    if let Some(error) = result.error {
                        let one = v1::TopicPartitions {
                            topic: result.topic,
                            partitions: vec![result.partition],
                        };
                        refused.push((one, PageError::from(error)));
                    } else {
                        report.changed += 1;
                        report.clamped += i64::from(result.offset != offset);
                    }
                }
            }
            Err(error) => {
                let all = request.partitions.into_iter();
                refused.extend(all.map(|one| (one, error.clone())));
            }
        }
        let may_wait = Instant::now() + TIME_MAX < deadline + ELECTION_WAIT_MAX;
        for (one, error) in refused {
            if may_wait && error.is_handover() {
                waiting.push(one);
            } else {
                let label = format!("{} {}", one.topic, listed(&one.partitions, 1, 1));
                report.failed.push((label, error));
            }
        }
        if waiting.is_empty() {
            return report;
        }
        sleep(ELECTION_PAUSE).await;
    }
}

impl ResetReport {
    /// The redirect to the group, or a headline and an error that names the partitions that failed.
    pub(super) fn into_reply(self, group: &str) -> Result<PageReply, (String, PageError)> {
        let changed = counted(self.changed, "offset");
        let Some((_, first)) = self.failed.first() else {
            let mut notice = format!("Reset {changed}.");
            if self.clamped > 0 {
                let partitions = counted(self.clamped, "partition");
                notice += &format!(
                    " In {partitions} the previewed offset had left the log, so the nearest one was committed."
                );
            }
            return Ok(PageReply::done(links::group(group), notice));
        };
        let failed = self.failed.len() as i64;
        let mut causes = BTreeMap::<&str, Vec<&str>>::new();
        for (partition, error) in &self.failed {
            causes
                .entry(error.message.as_str())
                .or_default()
                .push(partition.as_str());
        }
        let causes = causes.iter().take(5).map(|(cause, partitions)| {
            format!(
                "in {}: {cause}",
                listed(partitions, partitions.len() as i64, 5)
            )
        });
        let message = format!(
            "reset {changed}, but failed {}",
            causes.collect::<Vec<_>>().join("; ")
        );
        let headline = format!("The reset failed in {}.", counted(failed, "partition"));
        Err((headline, PageError::new(first.code, message)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pinned_offsets_come_back_exactly() {
        let offsets = [(0, None, 0), (3, Some(i64::MAX - 1), i64::MAX)];
        let planned = offsets.map(|(partition, before, offset)| PlannedReset {
            result: v1::ResetResult {
                topic: "a.b".to_owned(),
                partition,
                before,
                offset,
                error: None,
            },
            resumes_at: 0,
            records: None,
        });
        let pinned = offsets.map(|(partition, before, after)| PinnedOffset {
            topic: "a.b".to_owned(),
            partition,
            before,
            after,
        });
        let field = pin(&planned.each_ref());
        assert_eq!(parse_pins([field.as_str()].into_iter()).unwrap(), pinned);
        let too_many = format!("a{}", " 0:1:2".repeat(PARTITIONS_MAX + 1));
        for broken in ["a", "a 1:2", "a 1:x:2", &too_many] {
            assert_eq!(parse_pins([broken].into_iter()), None);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn no_call_starts_after_one_has_used_up_the_time() {
        let deadline = Instant::now() + TIME_MAX;
        let hanging = until::<()>(deadline, std::future::pending()).await;
        assert_eq!(hanging.unwrap_err().code, Code::DeadlineExceeded);
        let next = until(deadline, std::future::ready(Ok(()))).await;
        assert!(next.unwrap_err().message.starts_with("not attempted"));
    }
}
