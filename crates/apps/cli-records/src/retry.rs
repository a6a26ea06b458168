//! Retries transient failures, such as an unreachable broker or a missing leader, and reports each lasting one once on
//! stderr.

use std::fmt::Display;
use std::pin::pin;
use std::time::Duration;

use boxed::boxed;
use strandline_client::{CallError, Trouble};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::failure::{CliError, ExitKind};
use crate::output::notice;

/// Shorter failures are not reported.
const REPORT_AFTER: Duration = Duration::from_secs(1);
/// Delay between attempts.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Whether the current failure has been reported.
#[derive(Debug, Default)]
struct RetryNotice {
    has_spoken: bool,
}

impl RetryNotice {
    /// Reports a failure once it has lasted `REPORT_AFTER`.
    fn note(&mut self, since: Instant, error: &impl Display, retry_for: Duration) {
        if since.elapsed() >= REPORT_AFTER && !std::mem::replace(&mut self.has_spoken, true) {
            notice(&format!("{error}; trying again for {retry_for:?}"));
        }
    }
}

/// Retries until success, a permanent error or the timeout. The timeout also covers a single slow attempt, in which the
/// client tries several brokers.
pub(crate) async fn retry_transient<T, E: Into<CliError>>(
    retry_for: Duration,
    is_transient: impl Fn(&E) -> bool,
    ask: impl AsyncFn() -> Result<T, E>,
) -> Result<T, CliError> {
    let began = Instant::now();
    let mut notes = RetryNotice::default();
    let mut last: Option<CliError> = None;
    loop {
        let rest = retry_for.saturating_sub(began.elapsed());
        let mut asking = pin!(timeout(rest, ask()));
        let in_time = tokio::select! {
            answer = &mut asking => answer,
            () = sleep_until(began + REPORT_AFTER) => {
                let known = last.as_ref().map_or("no answer yet", CliError::message);
                notes.note(began, &known, retry_for);
                asking.await
            }
        };
        match in_time {
            Ok(Err(error)) if is_transient(&error) && began.elapsed() < retry_for => {
                let failure: CliError = error.into();
                notes.note(began, &failure.message(), retry_for);
                last = Some(failure);
                sleep(RETRY_DELAY).await;
            }
            Ok(answer) => return answer.map_err(Into::into),
            Err(_) => return Err(last.unwrap_or_else(|| unanswered(retry_for))),
        }
    }
}

/// Retries for `retry_for` from the first failure, without a notice: for long polls, and for many calls at once.
pub async fn retry_quietly<T, F>(retry_for: Duration, ask: impl Fn() -> F) -> Result<T, CallError>
where
    F: Future<Output = Result<T, CallError>>,
{
    let mut failing_since = None;
    loop {
        let answer = ask().await;
        let since = *failing_since.get_or_insert_with(Instant::now);
        if !answer.as_ref().is_err_and(CallError::is_transient) || since.elapsed() >= retry_for {
            return answer;
        }
        sleep(RETRY_DELAY).await;
    }
}

fn unanswered(retry_for: Duration) -> CliError {
    let message = format!(
        "no answer within {retry_for:?}: no broker is available, or the cluster is still forming"
    );
    CliError::new(ExitKind::Unavailable, "TIMED_OUT", message)
}

/// Reports the failures that a consumer is retrying. Never returns.
pub(crate) async fn report_retries(
    mut trouble: watch::Receiver<Option<Trouble>>,
    retry_for: Duration,
) {
    let mut notes = RetryNotice::default();
    loop {
        let now = trouble.borrow_and_update().clone();
        let Some(Trouble { since, error }) = now else {
            notes = RetryNotice::default();
            if trouble.changed().await.is_err() {
                return std::future::pending().await;
            }
            continue;
        };
        notes.note(since, &error, retry_for);
        let speaks_at = (since + REPORT_AFTER).max(Instant::now() + REPORT_AFTER / 10);
        tokio::select! {
            changed = trouble.changed() => if changed.is_err() {
                return std::future::pending().await;
            },
            () = sleep_until(speaks_at) => {}
        }
    }
}

/// Reports why the client is retrying calls, unless that was the last report too.
#[boxed]
pub async fn report_refusals(mut retried: watch::Receiver<Option<CallError>>) {
    let mut last = None;
    while retried.changed().await.is_ok() {
        let next = retried
            .borrow_and_update()
            .as_ref()
            .map(CallError::to_string);
        if let Some(reason) = next.as_ref().filter(|_| next != last) {
            notice(&format!("trying again: {reason}"));
        }
        last = next;
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::pending;

    use super::*;

    /// The failure after a timeout during a pending request. With `fails`, a first attempt fails before that.
    async fn gives_up(fails: bool) -> CliError {
        let is_first = Cell::new(true);
        let ask = async || match is_first.replace(false) && fails {
            true => Err(CliError::new(ExitKind::Unavailable, "NOT_READY", "not now")),
            false => pending::<Result<(), CliError>>().await,
        };
        let asking = retry_transient(RETRY_DELAY * 10, |_| true, ask);
        let ended = timeout(Duration::from_secs(60), asking).await;
        ended.expect("it ends").expect_err("there is no answer")
    }

    #[tokio::test]
    async fn a_pending_request_times_out() {
        assert_eq!(gives_up(false).await.reason(), "TIMED_OUT");
        assert_eq!(gives_up(true).await.reason(), "NOT_READY");
    }
}
