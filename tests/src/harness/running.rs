//! A child process that is killed on drop.

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{ChildStderr, ChildStdin, ChildStdout, Command, ExitStatus};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use super::wait::eventually;

/// Timeout for operations that should be quick, allowing for a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// A child that runs. Dropping it kills it.
#[derive(Debug)]
pub struct Running {
    pid: Pid,
    ended: Receiver<ExitStatus>,
    status: Option<ExitStatus>,
}

/// A child's pipes, if configured.
#[derive(Debug)]
pub struct Pipes {
    /// What it reads.
    pub stdin: Option<ChildStdin>,
    /// What it prints.
    pub stdout: Option<ChildStdout>,
    /// Its error output.
    pub stderr: Option<ChildStderr>,
}

impl Running {
    /// Starts a child.
    pub fn spawn(command: &mut Command) -> (Self, Pipes) {
        let mut child = command
            .spawn()
            .unwrap_or_else(|error| panic!("cannot run {command:?}: {error}"));
        let pid = Pid::from_child(&child);
        let pipes = Pipes {
            stdin: child.stdin.take(),
            stdout: child.stdout.take(),
            stderr: child.stderr.take(),
        };
        let (told, ended) = mpsc::channel();
        thread::spawn(move || {
            if let Ok(status) = child.wait() {
                // The receiver is closed if the test has ended.
                let _ = told.send(status);
            }
        });
        (
            Self {
                pid,
                ended,
                status: None,
            },
            pipes,
        )
    }

    /// Its process id.
    pub fn pid(&self) -> u32 {
        self.pid.as_raw_nonzero().get().unsigned_abs()
    }

    /// Waits for the exit; `None` after `limit`.
    pub fn wait(&mut self, limit: Duration) -> Option<ExitStatus> {
        if self.status.is_none() {
            self.status = self.ended.recv_timeout(limit).ok();
        }
        self.status
    }

    /// Sends it a signal, unless it has ended.
    pub fn signal(&mut self, signal: Signal) {
        if self.wait(Duration::ZERO).is_none() {
            // Fails if the process has just exited.
            let _ = kill_process(self.pid, signal);
        }
    }

    /// Sends it a SIGSTOP, and waits until none of its threads does anything any more.
    #[track_caller]
    pub fn freeze(&mut self) {
        self.signal(Signal::STOP);
        eventually("the process stands still", || {
            let tasks = fs::read_dir(format!("/proc/{}/task", self.pid())).ok()?;
            let mut states = tasks.flatten().map(|task| state_of(&task.path()));
            states
                .all(|state| !matches!(state, Some('R' | 'S')))
                .then_some(())
        });
    }

    /// `kill -9`, and waits for the end.
    pub fn kill(&mut self) -> ExitStatus {
        self.signal(Signal::KILL);
        self.wait(TIMEOUT).expect("a killed process ends")
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
        self.wait(TIMEOUT);
    }
}

/// Forwards a pipe's lines as they arrive. It reads on after the receiver is dropped, so that the writer never blocks.
pub fn lines_of(pipe: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, lines) = mpsc::channel();
    thread::spawn(move || {
        for line in BufReader::new(pipe).lines().map_while(Result::ok) {
            let _ = sender.send(line);
        }
    });
    lines
}

/// A thread's state: `R` running, `S` sleeping, `D` waiting for I/O, `T` stopped. `None` if it has exited.
fn state_of(task: &Path) -> Option<char> {
    let stat = fs::read_to_string(task.join("stat")).ok()?;
    // The state follows the parenthesized name, which may contain any character.
    stat.rsplit_once(") ")?.1.chars().next()
}
