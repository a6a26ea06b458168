//! Runs servers as child processes, to separate their CPU time from the load generator's.

use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::SocketAddr;
use std::process::{self, ChildStdout, Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};

use super::cpu_time::cpu_seconds;
use super::{Pass, Resident, profile_if_asked};

/// Long enough for a broker under valgrind, or one that opens thousands of partitions.
const READY_WITHIN: Duration = Duration::from_secs(300);

const STOPPED_WITHIN: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A child process, killed on drop.
pub(crate) struct Child {
    process: process::Child,
    /// Kept open, because printing to a closed pipe would kill the child.
    output: Option<BufReader<ChildStdout>>,
}

impl Child {
    /// Starts `command` without capturing its output.
    pub(crate) fn spawn(command: &mut Command) -> Result<Self> {
        let process = command
            .stdin(Stdio::piped())
            .spawn()
            .with_context(|| format!("starting {}", command.get_program().display()))?;
        Ok(Self {
            process,
            output: None,
        })
    }

    /// Starts `command` and waits for the first output line for which `found` returns `Some`.
    pub(crate) fn start<T>(
        command: &mut Command,
        found: impl Fn(&str) -> Option<T>,
    ) -> Result<(Self, T)> {
        Self::start_within(READY_WITHIN, command, found)
    }

    fn start_within<T>(
        within: Duration,
        command: &mut Command,
        found: impl Fn(&str) -> Option<T>,
    ) -> Result<(Self, T)> {
        // From here on, dropping `child` kills the process on any error.
        let mut child = Self::spawn(command.stdout(Stdio::piped()))?;
        let output = child.process.stdout.take().context("no pipe")?;
        let mut output = BufReader::new(output);
        let id = Pid::from_child(&child.process);
        let (reading, has_read) = mpsc::channel::<()>();
        // Only the end of a silent child ends the read.
        let watchdog = thread::spawn(move || {
            has_read.recv_timeout(within) == Err(RecvTimeoutError::Timeout)
                && kill_process(id, Signal::KILL).is_ok()
        });
        let mut lines = (&mut output).lines();
        let value = lines.find_map(|line| line.map(|line| found(line.trim_end())).transpose());
        drop(reading);
        let is_late = watchdog.join().unwrap_or(true);
        ensure!(!is_late, "the child was not ready within {within:?}");
        let Some(value) = value else {
            let status = child.process.wait()?;
            bail!("the child ended before it was ready: {status}");
        };
        child.output = Some(output);
        Ok((child, value?))
    }

    /// Runs this executable as the server that `arguments` select, and returns its address.
    pub(crate) fn serve<A: AsRef<OsStr>>(
        arguments: impl IntoIterator<Item = A>,
    ) -> Result<(Self, SocketAddr)> {
        let program = std::env::current_exe().context("asking for this program's path")?;
        Self::start(Command::new(program).args(arguments), |line| {
            line.strip_prefix(ANNOUNCEMENT)?.parse().ok()
        })
    }

    pub(crate) fn id(&self) -> u32 {
        self.process.id()
    }

    /// CPU seconds used so far, user and system.
    pub(crate) fn cpu_seconds(&self) -> Result<f64> {
        cpu_seconds(self.id()).context("asking for a child's CPU time")
    }

    /// Runs a load and adds the child's CPU time and memory to the result.
    pub(crate) fn measure(&self, load: impl FnOnce() -> Result<Pass>) -> Result<Pass> {
        measure_processes(&[self.id()], load)
    }

    /// Writes a line to the child, and returns its next line.
    pub(crate) fn ask(&mut self, question: &str) -> Result<String> {
        writeln!(
            self.process.stdin.as_mut().context("no pipe")?,
            "{question}"
        )?;
        let mut answer = String::new();
        self.output
            .as_mut()
            .context("no pipe")?
            .read_line(&mut answer)?;
        Ok(answer)
    }

    /// Sends SIGTERM and waits for the exit.
    pub(crate) fn terminate(&mut self) -> Result<()> {
        let id = Pid::from_child(&self.process);
        kill_process(id, Signal::TERM)?;
        let deadline = Instant::now() + STOPPED_WITHIN;
        loop {
            if let Some(status) = self.process.try_wait()? {
                ensure!(status.success(), "the child ended with {status}");
                return Ok(());
            }
            ensure!(
                Instant::now() < deadline,
                "the child was asked to stop and has not within {STOPPED_WITHIN:?}"
            );
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Sends SIGKILL and waits for the exit.
    pub(crate) fn kill(mut self) -> Result<()> {
        self.process.kill()?;
        self.process.wait()?;
        Ok(())
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        // An instrumented program writes its profile when it exits.
        if std::env::var_os("LLVM_PROFILE_FILE").is_some()
            && matches!(self.process.try_wait(), Ok(None))
        {
            let _ = self.terminate();
        }
        // It may be dead already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Runs a load and adds the total CPU time and memory of the processes to the result.
pub(crate) fn measure_processes(ids: &[u32], load: impl FnOnce() -> Result<Pass>) -> Result<Pass> {
    let used = || ids.iter().copied().map(cpu_seconds).sum::<Result<f64, _>>();
    profile_if_asked(ids, || {
        let before = used()?;
        let mut pass = load()?;
        pass.server_cpu_seconds = used()? - before;
        for id in ids {
            let memory = Resident::of(*id)?;
            pass.server_memory.all += memory.all;
            pass.server_memory.anonymous += memory.anonymous;
        }
        Ok(pass)
    })
}

const ANNOUNCEMENT: &str = "listening on ";

/// Runs in the child: reports its address to the parent.
pub(crate) fn announce(address: SocketAddr) -> Result<()> {
    println!("{ANNOUNCEMENT}{address}");
    Ok(std::io::stdout().flush()?)
}

/// Runs in the child: exits when the parent closes the child's stdin.
pub(crate) fn exit_with_parent() {
    thread::spawn(|| {
        let mut rest = Vec::new();
        let _ = std::io::stdin().read_to_end(&mut rest);
        process::exit(0)
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_child_is_not_awaited_for_ever() {
        // It waits for input that never comes.
        let mut silent = Command::new("cat");
        let started = Child::start_within(Duration::from_millis(10), &mut silent, |_| Some(()));
        let error = started.err().unwrap().to_string();
        assert!(error.contains("not ready within"), "{error}");
    }
}
