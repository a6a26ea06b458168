//! One broker process of a throw-away cluster.

use std::io::{self, BufRead, BufReader, Read};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;

use cli_records::output::notice;
use rustix::process::{Pid, Signal, kill_process};
use tokio::sync::mpsc::UnboundedSender;

/// Prefix of the broker's ready line.
const READY: &str = "strand broker ";

/// Per-broker settings that must not be inherited from the environment.
const NOT_INHERITED: [&str; 4] = [
    "STRAND_ADMIN_SOCKET",
    "STRAND_ADVERTISE_GRPC",
    "STRAND_ADVERTISE_PEER",
    "STRAND_CLUSTER_PEERS",
];

#[derive(Debug)]
pub(super) enum DevBrokerEvent {
    /// The broker printed its ready line.
    Ready,
    /// The process exited.
    Ended(io::Result<ExitStatus>),
}

/// A broker process. Its output is printed with its id as a prefix.
#[derive(Debug)]
pub(super) struct DevBroker {
    pid: Pid,
}

impl DevBroker {
    /// Starts the broker and reports its events to `events`.
    pub(super) fn spawn(
        id: u32,
        arguments: &[String],
        events: &UnboundedSender<(u32, DevBrokerEvent)>,
    ) -> io::Result<Self> {
        let mut command = Command::new(std::env::current_exe()?);
        command
            .arg("broker")
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            // Only the supervisor receives Ctrl-C; it then signals each broker once.
            .process_group(0);
        for name in NOT_INHERITED {
            command.env_remove(name);
        }
        let mut child = command.spawn()?;
        let pid = Pid::from_child(&child);
        show(id, child.stderr.take(), |_| {});
        let ready = events.clone();
        show(id, child.stdout.take(), move |line| {
            if line.starts_with(READY) {
                // The supervisor may have exited.
                let _ = ready.send((id, DevBrokerEvent::Ready));
            }
        });
        await_end(id, child, events.clone());
        Ok(Self { pid })
    }

    pub(super) fn pid(&self) -> i32 {
        self.pid.as_raw_nonzero().get()
    }

    pub(super) fn signal(&self, signal: Signal) {
        // The process may already have exited.
        let _ = kill_process(self.pid, signal);
    }
}

fn await_end(id: u32, mut child: Child, events: UnboundedSender<(u32, DevBrokerEvent)>) {
    thread::spawn(move || {
        let ended = child.wait();
        // The supervisor may have exited.
        let _ = events.send((id, DevBrokerEvent::Ended(ended)));
    });
}

/// Prints each line with the broker's id as a prefix, and passes it to `seen`.
fn show(id: u32, pipe: Option<impl Read + Send + 'static>, seen: impl Fn(&str) + Send + 'static) {
    let Some(pipe) = pipe else { return };
    thread::spawn(move || {
        for line in BufReader::new(pipe).lines().map_while(Result::ok) {
            notice(&format!("{id} | {line}"));
            seen(&line);
        }
    });
}
