//! Detects whether the reader of a pipe has consumed the output.

use std::io::{self, ErrorKind};
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, fstat};
use rustix::io::{Errno, ioctl_fionread};

use crate::output::notice;

/// In a finite run, a reader that is idle this long may be waiting for the process to exit. The first limit applies
/// until it has read something.
const FIRST_SILENCE_MAX: Duration = Duration::from_secs(5);
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// No event signals an empty pipe, so it is polled with backoff.
const PAUSE_NANOS_MIN: i64 = 20_000;
const PAUSE_NANOS_MAX: i64 = 20_000_000;

#[derive(Debug)]
pub(super) struct PipeReader {
    is_pipe: bool,
    /// Whether the run is finite.
    ends: bool,
    /// The reader seems to wait for the exit, so writes do not wait for it until it has emptied the pipe.
    reads_later: bool,
    silence_max: Duration,
}

impl PipeReader {
    pub(super) fn of(output: impl AsFd, ends: bool) -> Self {
        let kind = fstat(output).map(|stat| FileType::from_raw_mode(stat.st_mode));
        Self {
            is_pipe: kind == Ok(FileType::Fifo),
            ends,
            reads_later: false,
            silence_max: FIRST_SILENCE_MAX,
        }
    }

    /// Waits until the pipe is empty; `written` is the size of the last write. Returns false if the reader seems to
    /// wait for the exit. Fails with [`ErrorKind::BrokenPipe`] if it closed the pipe with bytes unread.
    pub(super) fn wait_until_read(&mut self, pipe: impl AsFd, written: usize) -> io::Result<bool> {
        let (mut pause, mut is_closed) = (PAUSE_NANOS_MIN, false);
        let mut last_read = (Instant::now(), u64::MAX);
        if !self.is_pipe {
            return Ok(true);
        }
        loop {
            let unread = ioctl_fionread(&pipe)?;
            if unread < last_read.1 {
                last_read = (Instant::now(), unread);
            }
            if unread < written as u64 {
                self.silence_max = SILENCE_MAX;
            }
            self.reads_later &= unread > written as u64;
            if unread == 0 || self.reads_later {
                return Ok(unread == 0);
            } else if is_closed {
                return Err(ErrorKind::BrokenPipe.into());
            } else if self.ends && last_read.0.elapsed() > self.silence_max {
                notice(
                    "the output is not being read: what stays in the pipe is not committed or acknowledged, and will be delivered again",
                );
                self.reads_later = true;
                return Ok(false);
            }
            let timeout = Timespec {
                tv_sec: 0,
                tv_nsec: pause,
            };
            // With no events requested, `poll` reports only a closed reader.
            is_closed = match poll(
                &mut [PollFd::new(&pipe, PollFlags::empty())],
                Some(&timeout),
            ) {
                Err(Errno::INTR) => false,
                events => events? > 0,
            };
            pause = (2 * pause).min(PAUSE_NANOS_MAX);
        }
    }
}
