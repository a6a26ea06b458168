//! Polling for conditions in other processes, and skipping tests.

use std::fs::File;
use std::io::Write;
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
    skip_optional(test, reason);
}

/// Prints that a test is skipped for lack of something that is no part of the repository, such as a released binary.
/// Appends it to the file that `STRAND_TEST_SKIPPED` names, if any.
pub fn skip_optional(test: &str, reason: &str) {
    let line = format!("{test}: {reason}\n");
    // Past the test runner's capture: a skipped test must not look like one that passed.
    let _ = std::io::stderr().write_all(format!("SKIPPED {line}").as_bytes());
    if let Some(path) = std::env::var_os("STRAND_TEST_SKIPPED") {
        let list = File::options().create(true).append(true).open(path);
        let listed = list.and_then(|mut list| list.write_all(line.as_bytes()));
        listed.expect("STRAND_TEST_SKIPPED names a writable file");
    }
}
