//! What producers and consumers get over: brokers that are away for a while, partitions without a leader. It is said on
//! stderr, once for each trouble, and nothing of those that are over in a moment.

use std::fmt::Display;
use std::pin::pin;
use std::time::Duration;

use strandline_client::Trouble;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::failure::{Exit, Failure};
use crate::output::notice;

/// What is over sooner is not spoken of.
const SPEAKS_AFTER: Duration = Duration::from_secs(1);
/// How soon a question is asked again.
const ASK_AGAIN: Duration = Duration::from_millis(100);

/// What was said of the present trouble.
#[derive(Debug, Default)]
struct Notes {
    has_spoken: bool,
}

impl Notes {
    /// Notes that something has failed, since then.
    fn note(&mut self, since: Instant, error: &impl Display, patience: Duration) {
        if since.elapsed() >= SPEAKS_AFTER && !std::mem::replace(&mut self.has_spoken, true) {
            notice(&format!("{error}; trying again for {patience:?}"));
        }
    }
}

/// Asks until there is an answer, or an error that does not pass by itself; no longer than this. A single question may
/// take long, too: the client goes from broker to broker with it.
pub(crate) async fn until_answered<T, E: Into<Failure>>(
    patience: Duration,
    is_passing: impl Fn(&E) -> bool,
    ask: impl AsyncFn() -> Result<T, E>,
) -> Result<T, Failure> {
    let began = Instant::now();
    let mut notes = Notes::default();
    let mut last: Option<Failure> = None;
    loop {
        let rest = patience.saturating_sub(began.elapsed());
        let mut asking = pin!(timeout(rest, ask()));
        let in_time = tokio::select! {
            answer = &mut asking => answer,
            () = sleep_until(began + SPEAKS_AFTER) => {
                let known = last.as_ref().map_or("no answer yet", Failure::message);
                notes.note(began, &known, patience);
                asking.await
            }
        };
        match in_time {
            Ok(Err(error)) if is_passing(&error) && began.elapsed() < patience => {
                let failure: Failure = error.into();
                notes.note(began, &failure.message(), patience);
                last = Some(failure);
                sleep(ASK_AGAIN).await;
            }
            Ok(answer) => return answer.map_err(Into::into),
            Err(_) => return Err(last.unwrap_or_else(|| unanswered(patience))),
        }
    }
}

fn unanswered(patience: Duration) -> Failure {
    let message = format!(
        "no answer within {patience:?}: no broker can answer now, or the cluster is still forming"
    );
    Failure::new(Exit::Unavailable, "TIMED_OUT", message)
}

/// Speaks of a consumer's troubles, as long as it runs.
pub(crate) async fn tell(mut trouble: watch::Receiver<Option<Trouble>>, patience: Duration) {
    let mut notes = Notes::default();
    loop {
        let now = trouble.borrow_and_update().clone();
        let Some(Trouble { since, error }) = now else {
            notes = Notes::default();
            if trouble.changed().await.is_err() {
                return std::future::pending().await;
            }
            continue;
        };
        notes.note(since, &error, patience);
        let speaks_at = (since + SPEAKS_AFTER).max(Instant::now() + SPEAKS_AFTER / 10);
        tokio::select! {
            changed = trouble.changed() => if changed.is_err() {
                return std::future::pending().await;
            },
            () = sleep_until(speaks_at) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::pending;

    use super::*;

    /// What is known when the time is over while a question is open: the first of them fails where `fails` says so.
    async fn gives_up(fails: bool) -> Failure {
        let is_first = Cell::new(true);
        let ask = async || match is_first.replace(false) && fails {
            true => Err(Failure::new(Exit::Unavailable, "NOT_READY", "not now")),
            false => pending::<Result<(), Failure>>().await,
        };
        let asking = until_answered(ASK_AGAIN * 10, |_| true, ask);
        let ended = timeout(Duration::from_secs(60), asking).await;
        ended.expect("it ends").expect_err("there is no answer")
    }

    #[tokio::test]
    async fn a_question_that_stays_open_ends_with_the_time() {
        assert_eq!(gives_up(false).await.reason(), "TIMED_OUT");
        assert_eq!(gives_up(true).await.reason(), "NOT_READY");
    }
}
