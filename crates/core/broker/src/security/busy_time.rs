//! Measures the processor time of a request, for the quota `request_percentage`.

use std::future::poll_fn;
use std::pin::pin;
use std::time::Duration;

use tokio::time::Instant;

use super::Caller;

/// Runs `work` and returns the time spent polling it, without its waits; zero if the caller has no quotas.
pub async fn with_busy_time<F: Future>(caller: &Caller, work: F) -> (F::Output, Duration) {
    let is_measured = caller.has_quotas();
    let mut work = pin!(work);
    let mut busy = Duration::ZERO;
    let output = poll_fn(|context| {
        let started = is_measured.then(Instant::now);
        let polled = work.as_mut().poll(context);
        if let Some(started) = started {
            busy += started.elapsed();
        }
        polled
    })
    .await;
    (output, busy)
}
