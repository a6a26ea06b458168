//! Findings about queues.

use std::cmp::Reverse;

use model::name::DEFAULT_VHOST;
use readable::{counted, shell_word};
use rpc::v1::{self, HealthFindingKind as Kind};

use super::affected::{command_on, quoted};
use super::observed::HealthEvidence;
use super::starts::ConditionStart;

/// The fullest first.
pub(super) fn without_consumer(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    // A worker that polls is no consumer, but it holds messages.
    let is_unconsumed = |queue: &&v1::QueueSample| {
        queue.held == 0 && has_lasted(evidence, queue.unconsumed_since_ms)
    };
    let mut queues: Vec<_> = evidence.queues.iter().filter(is_unconsumed).collect();
    queues.sort_by_key(|queue| Reverse(queue.ready));
    let finding = |queue: &v1::QueueSample| {
        let predicate = format!(
            "has {} and no consumer",
            counted(queue.ready, "ready message")
        );
        v1::HealthFinding {
            detail: "None is being delivered. Start a worker, or purge or delete the queue if it is not needed.".to_owned(),
            since_ms: queue.unconsumed_since_ms,
            ..queue_finding(queue, Kind::QueueWithoutConsumer, &predicate, "describe")
        }
    };
    queues.into_iter().map(finding).collect()
}

/// Those with the most first.
pub(super) fn dead_letters(evidence: &HealthEvidence<'_>) -> Vec<v1::HealthFinding> {
    let is_waiting = |queue: &&v1::QueueSample| {
        queue.dead > 0 && (!queue.forwards_dead || has_lasted(evidence, queue.dead_since_ms))
    };
    let mut queues: Vec<_> = evidence.queues.iter().filter(is_waiting).collect();
    queues.sort_by_key(|queue| Reverse(queue.dead));
    let finding = |queue: &v1::QueueSample| {
        let predicate = format!("has {}", counted(queue.dead, "dead letter"));
        let detail = match queue.forwards_dead {
            true => {
                "Dead letters stay until their target stores them. Check that it exists and is not full."
            }
            false => "Dead letters stay until they are redriven or deleted. Look at why they died.",
        };
        v1::HealthFinding {
            detail: detail.to_owned(),
            since_ms: queue.dead_since_ms,
            ..queue_finding(queue, Kind::DeadLetters, &predicate, "dead-letters")
        }
    };
    queues.into_iter().map(finding).collect()
}

fn has_lasted(evidence: &HealthEvidence<'_>, since_ms: Option<i64>) -> bool {
    let start = since_ms.map(ConditionStart::at);
    start.is_some_and(|start| start.has_lasted(evidence.transient_max, evidence.observed.now_ms))
}

fn queue_finding(
    queue: &v1::QueueSample,
    kind: Kind,
    predicate: &str,
    verb: &str,
) -> v1::HealthFinding {
    let (vhost, option) = match queue.vhost.as_str() {
        DEFAULT_VHOST => (String::new(), String::new()),
        vhost => (
            format!(" in vhost {}", quoted(vhost)),
            format!(" --vhost={}", shell_word(vhost)),
        ),
    };
    v1::HealthFinding {
        kind: kind.into(),
        headline: format!("Queue {}{vhost} {predicate}.", quoted(&queue.name)),
        // The leader sees it only in its next sample, and a new leader starts again.
        is_since_bound: true,
        command: command_on(&format!("strand queue {verb}{option}"), &queue.name),
        queue: Some(queue.name.clone()),
        vhost: Some(queue.vhost.clone()),
        ..v1::HealthFinding::default()
    }
}
