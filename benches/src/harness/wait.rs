//! Polling with a deadline.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

/// Calls `is_done` every `interval` until it returns true or fails.
pub(crate) fn wait_for(
    what: &str,
    within: Duration,
    interval: Duration,
    is_done: impl Fn() -> Result<bool>,
) -> Result<()> {
    let began = Instant::now();
    while !is_done()? {
        ensure!(began.elapsed() < within, "waited {within:?} for {what}");
        thread::sleep(interval);
    }
    Ok(())
}
