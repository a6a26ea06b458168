//! One worker process, as its broker sees it.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use formats::Misfit;
use rustix::net::sockopt::set_socket_send_buffer_size;
use rustix::process::Signal;

use crate::protocol::{
    JobHistory, JobOutput, SchemaQuestion, WorkerJob, WorkerMessage, receive, send,
};
use crate::serve::{EXIT_PANIC, EXIT_PREPARATION_TIME, EXIT_RECORD_TIME, preparation_time};
use crate::{JOB_BYTES, SchemaDirectory, WORKER_COMMAND, WorkerDeath, WorkerSettings};

/// A worker that says nothing for this long is stopped or starved, and is replaced.
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// A record frees hundreds of small blocks at once, of which glibc would keep 7 of each size at hand. And it would return
/// each job's buffers to the kernel.
const ALLOCATOR_SETTINGS: &str = "glibc.malloc.tcache_count=1024:glibc.malloc.mmap_threshold=8388608:glibc.malloc.trim_threshold=33554432";

/// Dropping it ends the process.
pub(crate) struct WorkerChild {
    process: Child,
    /// Unlike pipes, a socket pair has time-outs.
    link: UnixStream,
    /// The record that a traced job is at.
    pub(crate) step: Option<u64>,
}

impl WorkerChild {
    pub(crate) fn start(program: &Path, settings: &WorkerSettings, nice: u8) -> io::Result<Self> {
        let (link, other_end) = UnixStream::pair()?;
        for end in [&link, &other_end] {
            // Fewer switches between the processes. The kernel may grant less.
            let _ = set_socket_send_buffer_size(end, JOB_BYTES);
        }
        link.set_read_timeout(Some(SILENCE_MAX + 10 * settings.record_time))?;
        link.set_write_timeout(Some(SILENCE_MAX))?;
        let limits = [
            settings.memory_bytes,
            settings.record_time.as_millis() as u64,
            nice.into(),
        ];
        let mut command = Command::new(program);
        command
            .arg0("strand")
            .arg(WORKER_COMMAND)
            .args(limits.map(|it| it.to_string()))
            .env_clear()
            .env("GLIBC_TUNABLES", ALLOCATOR_SETTINGS);
        // What a crash prints may quote a record.
        let process = command
            .stdin(OwnedFd::from(other_end))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        metrics::gauge!("strandline_workers").increment(1);
        Ok(Self {
            process,
            link,
            step: None,
        })
    }

    /// After an error, see [`WorkerChild::cause_of_death`].
    pub(crate) fn run(
        &mut self,
        job: &WorkerJob,
        history: JobHistory,
        schemas: &dyn SchemaDirectory,
    ) -> io::Result<Result<JobOutput, Misfit>> {
        self.step = None;
        send(&self.link, &(job, history))?;
        loop {
            match receive(&self.link)? {
                WorkerMessage::Done(output) => return Ok(output),
                WorkerMessage::Begins(step) => self.step = step,
                WorkerMessage::Question(SchemaQuestion::Find(tag)) => {
                    send(&self.link, &schemas.find(tag))?
                }
                WorkerMessage::Question(SchemaQuestion::Source(known)) => {
                    send(&self.link, &schemas.source(known))?
                }
                WorkerMessage::Question(SchemaQuestion::IsRegistered(to, part, id)) => {
                    send(&self.link, &schemas.is_registered(to, part, id))?
                }
                WorkerMessage::Question(SchemaQuestion::FindDerived(to, schema)) => {
                    send(&self.link, &schemas.find_derived(to, &schema))?
                }
            }
        }
    }

    /// An error is a cause outside the job, such as an operator's signal.
    pub(crate) fn cause_of_death(
        mut self,
        settings: &WorkerSettings,
    ) -> Result<WorkerDeath, String> {
        // A process that has closed its connection has its status already.
        let status = self
            .process
            .kill()
            .and_then(|()| self.process.wait())
            .map_err(|error| error.to_string())?;
        match (
            status.code(),
            status.signal().and_then(Signal::from_named_raw),
        ) {
            (Some(EXIT_RECORD_TIME), _) => Ok(WorkerDeath::Time(settings.record_time)),
            (Some(EXIT_PREPARATION_TIME), _) => Ok(WorkerDeath::Preparation(preparation_time(
                settings.record_time,
            ))),
            (Some(EXIT_PANIC), _) => Ok(WorkerDeath::Crash),
            (_, Some(Signal::ABORT | Signal::SEGV | Signal::BUS)) => {
                Ok(WorkerDeath::Memory(settings.memory_bytes))
            }
            _ => Err(format!("a worker process has ended with {status}")),
        }
    }
}

impl Drop for WorkerChild {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.process.kill().and_then(|()| self.process.wait());
        metrics::gauge!("strandline_workers").decrement(1);
    }
}
