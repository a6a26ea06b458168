//! Renewals and settlements. They are single calls, so they outlive the stream and move to other brokers.

use std::pin::pin;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use crate::call_error::CallError;
use crate::queue::{QueueOutcomes, WorkQueue};
use crate::refusal::Refusal;

const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// A broker that takes longer than this, or than a quarter of the lease, is left for another.
const PATIENCE_MAX: Duration = Duration::from_secs(5);

/// How a lease ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LeaseVerdict {
    Acknowledge,
    Release(Option<Duration>),
    ReleaseUncounted,
    Reject,
}

pub(super) fn is_transient(error: &CallError) -> bool {
    match error {
        CallError::Refused(refusal) => is_worth_retrying(refusal),
        error => error.is_transient(),
    }
}

/// Renewing and settling are safe to repeat, since a lease ends only once.
pub(super) fn is_worth_retrying(refusal: &Refusal) -> bool {
    refusal.retry != rpc::Retry::Never
}

/// Extends leases. `None` if no broker has said which of them still hold.
pub(super) async fn renew(
    queue: &WorkQueue,
    leases: &[String],
    lease: Duration,
) -> Option<QueueOutcomes> {
    let address = queue.client.address();
    let mut call = pin!(timeout(lease, queue.extend(leases, Some(lease))));
    let answer = match timeout(patience(lease), &mut call).await {
        Ok(answer) => answer,
        Err(_) => {
            // The next renewal goes elsewhere. This one may still succeed.
            queue.client.fail_over_from(&address);
            call.await
        }
    };
    let warn = |error: &CallError| {
        tracing::warn!(queue = queue.name, %error, "renewing leases failed, retrying until they end");
    };
    answer.ok()?.inspect_err(warn).ok()
}

/// Ends leases, retrying for as long as they can last.
pub(super) async fn settle(
    queue: WorkQueue,
    mut leases: Vec<String>,
    ending: LeaseVerdict,
    lease: Duration,
) {
    let started = Instant::now();
    let mut is_retry = false;
    while started.elapsed() < lease.max(PATIENCE_MAX) {
        let address = queue.client.address();
        match timeout(patience(lease), call(&queue, &leases, ending)).await {
            Err(_) => queue.client.fail_over_from(&address),
            Ok(Err(error)) if is_transient(&error) => {}
            Ok(Err(error)) => {
                tracing::warn!(queue = queue.name, %error, "settling failed, the messages will be delivered again");
                return;
            }
            Ok(Ok(outcomes)) => leases = unsettled(leases, outcomes, is_retry),
        }
        if leases.is_empty() {
            return;
        }
        is_retry = true;
        sleep(RETRY_INTERVAL).await;
    }
    let (queue, messages) = (queue.name, leases.len());
    tracing::warn!(
        queue,
        messages,
        "settling timed out, the messages may be delivered again"
    );
}

async fn call(
    queue: &WorkQueue,
    leases: &[String],
    ending: LeaseVerdict,
) -> Result<QueueOutcomes, CallError> {
    match ending {
        LeaseVerdict::Acknowledge => queue.acknowledge(leases).await,
        LeaseVerdict::Release(delay) => queue.release(leases, delay).await,
        LeaseVerdict::ReleaseUncounted => queue.release_uncounted(leases).await,
        LeaseVerdict::Reject => queue.reject(leases).await,
    }
}

/// The leases to try again. A retry is refused if the first call took effect, so that is no cause for a warning.
fn unsettled(leases: Vec<String>, outcomes: QueueOutcomes, is_retry: bool) -> Vec<String> {
    let mut again = Vec::new();
    for (lease, outcome) in leases.into_iter().zip(outcomes) {
        match outcome {
            Err(error) if is_worth_retrying(&error) => again.push(lease),
            Err(error) if !is_retry => tracing::warn!(lease, %error, "settling was refused"),
            _ => {}
        }
    }
    again
}

fn patience(lease: Duration) -> Duration {
    (lease / 4).min(PATIENCE_MAX)
}
