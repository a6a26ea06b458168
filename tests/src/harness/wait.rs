//! Polling for conditions in other processes, and skipping tests.

use std::thread;
use std::time::{Duration, Instant};

use super::running::TIMEOUT;

/// Polls `ask` until it returns a value; panics on timeout.
#[track_caller]
pub fn eventually<T>(what: &str, mut ask: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(answer) = ask() {
            return answer;
        }
        assert!(
            began.elapsed() < TIMEOUT,
            "{what} did not happen within {TIMEOUT:?}"
        );
        thread::sleep(Duration::from_millis(20));
    }
}

/// Prints that a test is skipped on this machine. Panics if `STRAND_TEST_NO_SKIPS` is set: such a machine permits
/// everything, so a missing tool should be installed.
#[track_caller]
pub fn skip(test: &str, reason: &str) {
    let must_run = std::env::var_os("STRAND_TEST_NO_SKIPS").is_some();
    assert!(!must_run, "{test} would be skipped: {reason}");
    // Past the test runner's capture: a skipped test must not look like one that passed.
    let line = format!("SKIPPED {test}: {reason}\n");
    let _ = std::io::Write::write_all(&mut std::io::stderr().lock(), line.as_bytes());
}
