//! Limits how many tests of a suite run at a time. Brokers under load that are starved of CPU time lose their elections and
//! sessions faster than they win them.

use std::num::NonZero;
use std::sync::{Condvar, Mutex, PoisonError};
use std::thread::available_parallelism;

static RUNNING: Mutex<usize> = Mutex::new(0);
static ENDED: Condvar = Condvar::new();

/// A test's permission to run. It ends on drop.
#[derive(Debug)]
#[must_use]
pub struct Turn(());

impl Turn {
    /// Waits until no other test has a turn.
    pub fn alone() -> Self {
        Self::among(1)
    }

    /// Waits until fewer tests have a turn than there are processors.
    pub fn on_a_processor() -> Self {
        Self::among(available_parallelism().map_or(1, NonZero::get))
    }

    fn among(at_once: usize) -> Self {
        let running = RUNNING.lock().unwrap_or_else(PoisonError::into_inner);
        let running = ENDED.wait_while(running, |running| *running >= at_once);
        *running.unwrap_or_else(PoisonError::into_inner) += 1;
        Self(())
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        *RUNNING.lock().unwrap_or_else(PoisonError::into_inner) -= 1;
        ENDED.notify_all();
    }
}
