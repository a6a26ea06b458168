//! Waits for cluster operations and shows progress: a bar on a terminal, a line per change in a pipe, or JSON.
//!
//! The wait survives broker failures, including a period with no reachable broker, and reports them.

use std::pin::pin;
use std::time::Duration;

use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{notice, write_json};
use cli_records::parsers::duration;
use cli_records::progress;
use cli_records::session::CliSession;
use indicatif::ProgressBar;
use serde::Serialize;
use strandline_client::CallError;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

/// Interval between progress polls.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Interval between refreshes of the broker list.
const LEARN_INTERVAL: Duration = Duration::from_secs(5);

/// Time without a response after which a notice is printed.
const SILENCE: Duration = Duration::from_secs(3);

const SILENT: &str = "no answer yet: asking one broker after the other";

/// Whether to wait, and how long.
#[derive(Clone, Debug, Args)]
pub(crate) struct WaitArgs {
    /// Wait for completion and show progress
    #[arg(long)]
    pub(crate) wait: bool,
    /// How long to wait; the operation continues afterwards [default: no limit]
    #[arg(long, value_name = "TIME", value_parser = duration, requires = "wait")]
    pub(crate) timeout: Option<Duration>,
}

impl WaitArgs {
    /// Like [`answered`], limited by `--timeout`.
    pub(crate) async fn answered<T>(
        &self,
        asking: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CliError> {
        self.limited(answered(asking)).await
    }

    /// Awaits a response, limited by `--timeout`.
    pub(crate) async fn limited<T>(
        &self,
        asking: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CliError> {
        let began = Instant::now();
        let answer = match self.timeout {
            None => asking.await,
            Some(timeout) => timeout_at(began + timeout, asking).await.map_err(|_| {
                let message = format!("no answer after {:.1} s", timeout.as_secs_f64());
                CliError::new(ExitKind::Unavailable, "NOT_DONE_IN_TIME", message)
            })?,
        };
        Ok(answer?)
    }

    /// A copy whose timeout is reduced by `waited`.
    pub(crate) fn after(&self, waited: Duration) -> Self {
        Self {
            timeout: self.timeout.map(|timeout| timeout.saturating_sub(waited)),
            ..self.clone()
        }
    }
}

/// A progress snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct WaitProgress {
    pub(crate) done: u64,
    pub(crate) total: u64,
    /// Additional detail for the user.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) note: String,
    /// Whether the wait is over.
    #[serde(skip)]
    pub(crate) is_over: bool,
}

/// Awaits a response, and prints a notice if it is slow.
pub(crate) async fn answered<T>(asking: impl Future<Output = T>) -> T {
    let mut asking = pin!(asking);
    tokio::select! {
        answer = &mut asking => return answer,
        () = sleep(SILENCE) => notice(SILENT),
    }
    asking.await
}

/// Polls until the operation is done. Retries an unavailable broker, because it or the broker it forwards to may be
/// starting.
pub(crate) async fn until_done(
    args: &WaitArgs,
    session: &CliSession,
    what: &'static str,
    mut ask: impl AsyncFnMut() -> Result<WaitProgress, CliError>,
) -> Result<(), CliError> {
    let began = Instant::now();
    let end = args.timeout.map(|timeout| began + timeout);
    let mut shown = ProgressDisplay::new(session, what);
    // The caller has just refreshed the broker list.
    let mut learned = began;
    loop {
        let asked = Instant::now();
        if asked.duration_since(learned) >= LEARN_INTERVAL {
            session.discover_brokers().await;
            learned = asked;
        }
        let unanswered = match shown.answer(ask(), end).await? {
            None => None,
            Some(Ok(step)) => {
                let is_over = step.is_over;
                shown.show(step)?;
                if is_over {
                    return Ok(());
                }
                None
            }
            Some(Err(failure)) if failure.exit() == ExitKind::Unavailable => {
                shown.note(format!("trying again: {}", failure.message()))?;
                Some(failure)
            }
            Some(Err(failure)) => return Err(failure),
        };
        let next = (asked + POLL_INTERVAL).max(Instant::now());
        if end.is_some_and(|end| next >= end) {
            return Err(unanswered.unwrap_or_else(|| shown.timed_out(began.elapsed())));
        }
        sleep_until(next).await;
    }
}

/// The progress output and its last state.
struct ProgressDisplay {
    what: &'static str,
    json: bool,
    bar: ProgressBar,
    last: Option<WaitProgress>,
}

impl ProgressDisplay {
    fn new(session: &CliSession, what: &'static str) -> Self {
        let bar = match session.json() {
            true => ProgressBar::hidden(),
            false => progress::counting(0, what),
        };
        Self {
            what,
            json: session.json(),
            bar,
            last: None,
        }
    }

    /// Awaits a response; `None` if `end` passes first. Shows a note if the response is slow.
    async fn answer<T>(
        &mut self,
        asking: impl Future<Output = T>,
        end: Option<Instant>,
    ) -> Result<Option<T>, CliError> {
        let mut asking = pin!(asking);
        tokio::select! {
            answer = &mut asking => return Ok(Some(answer)),
            () = sleep(SILENCE) => self.note(SILENT.to_owned())?,
        }
        Ok(match end {
            Some(end) => timeout_at(end, asking).await.ok(),
            None => Some(asking.await),
        })
    }

    /// Shows a note with the last known progress.
    fn note(&mut self, note: String) -> Result<(), CliError> {
        let last = self.last.clone().unwrap_or_default();
        self.show(WaitProgress { note, ..last })
    }

    fn show(&mut self, step: WaitProgress) -> Result<(), CliError> {
        if self.last.as_ref() == Some(&step) {
            return Ok(());
        }
        if self.json {
            write_json(&WaitProgressJson { progress: &step })?;
        } else if self.bar.is_hidden() {
            notice(&line(&step, self.what));
        } else {
            self.bar.set_length(step.total);
            self.bar.set_position(step.done);
            self.bar.set_message(step.note.clone());
        }
        self.last = Some(step);
        Ok(())
    }

    fn timed_out(&self, after: Duration) -> CliError {
        let far = match &self.last {
            Some(step) => line(step, self.what),
            None => format!("no {} yet", self.what),
        };
        let message = format!(
            "not done after {:.1} s: {far}; the operation continues, check it with `strand cluster moves`, `describe` or `health`",
            after.as_secs_f64()
        );
        CliError::new(ExitKind::Unavailable, "NOT_DONE_IN_TIME", message)
    }
}

impl Drop for ProgressDisplay {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

/// Wraps a snapshot so that JSON readers can distinguish it from the final result.
#[derive(Serialize)]
struct WaitProgressJson<'a> {
    progress: &'a WaitProgress,
}

fn line(step: &WaitProgress, what: &str) -> String {
    let note = match step.note.as_str() {
        "" => String::new(),
        note => format!("; {note}"),
    };
    format!("{} of {} {what}{note}", step.done, step.total)
}
