//! Floods a command's stdin to test backpressure.

use std::io::Write;
use std::process::ChildStdin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::{self, JoinHandle};

use super::wait::eventually;

const LINE_BYTES: usize = 1_000;
/// Consecutive polls, 20 ms apart, without progress that count as blocked.
const STILL: u32 = 50;

/// Writes lines to a command, numbered from 0.
#[derive(Debug)]
pub struct Flood {
    taken: Arc<AtomicU64>,
    writer: JoinHandle<ChildStdin>,
}

impl Flood {
    /// Starts writing `lines` lines; stops early if the command exits.
    pub fn begin(mut input: ChildStdin, lines: u64) -> Self {
        let taken = Arc::<AtomicU64>::default();
        let counter = taken.clone();
        let writer = thread::spawn(move || {
            for number in 0..lines {
                let line = format!("{number:0>width$}\n", width = LINE_BYTES - 1);
                if input.write_all(line.as_bytes()).is_err() {
                    break;
                }
                counter.fetch_add(1, Ordering::Relaxed);
            }
            input
        });
        Self { taken, writer }
    }

    /// Waits until the command has taken nothing for a second, though there is more.
    #[track_caller]
    pub fn until_nothing_more_is_taken(&self) {
        let (mut before, mut still) = (0, 0);
        eventually("a command that takes nothing more", || {
            let taken = self.taken.load(Ordering::Relaxed);
            still = if taken == before { still + 1 } else { 0 };
            before = taken;
            (taken > 0 && still >= STILL).then_some(())
        });
        assert!(
            !self.writer.is_finished(),
            "it has taken all of {before} lines"
        );
    }

    /// Waits until all lines are written and returns stdin for further input.
    pub fn end(self) -> ChildStdin {
        self.writer.join().expect("writing does not panic")
    }
}
