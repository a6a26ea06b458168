//! `strand queue work`: runs a command for each message.

use std::ffi::OsString;
use std::io::{self, ErrorKind, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use clap::{Args, value_parser};
use rustix::io::retry_on_intr;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process_group, waitid};
use strandline_client::{
    Admin, HandlerError, LeasedMessage, QueueConsumer, QueueConsumerSettings, WorkQueue,
};
use tokio::sync::Notify;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::failure::{CliError, ExitKind};
use crate::output::notice;
use crate::parsers::duration;
use crate::runtime::CommandFuture;
use crate::session::CliSession;
use crate::signals::interrupted;

const AFTER_HELP: &str = "\
The command gets the message's body on stdin, and STRAND_QUEUE, STRAND_MESSAGE_ID and STRAND_ATTEMPT in its environment. \
Exit code 0 acknowledges the message; any other releases it for another attempt. The lease is renewed while the command \
runs. If that fails, the command is killed before another worker can get the message.

Ctrl-C or SIGTERM waits for the running commands; a second one kills them.

Examples:
  strand queue work mail -- ./send-mail.sh
  strand queue work images --concurrency 8 -- \\
    sh -c 'convert - -resize 200 \"$STRAND_MESSAGE_ID.png\"'";

/// Each running command can occupy two of the runtime's 512 blocking threads.
const CONCURRENCY_MAX: i64 = 250;

/// Signals this close together are one: `timeout` signals its child and then its process group.
const SAME_SIGNAL_WITHIN: Duration = Duration::from_millis(500);

/// Run a command for each message
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct WorkArgs {
    /// The queue
    queue: String,
    /// The program and its arguments
    #[arg(value_name = "COMMAND", last = true, required = true)]
    program: Vec<OsString>,
    /// How many commands run at once
    #[arg(long, short, value_name = "N", default_value_t = 1, value_parser = value_parser!(u32).range(1..=CONCURRENCY_MAX))]
    concurrency: u32,
    /// Stop after this many runs of the command [default: no limit]
    #[arg(long, short = 'n', visible_alias = "max", value_name = "N", value_parser = value_parser!(u64).range(1..))]
    count: Option<u64>,
    /// How soon the messages return if this worker dies: 100ms to 12h [default: the queue's lease]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    lease: Option<Duration>,
    /// How long to retry while no broker serves the queue
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = duration)]
    timeout: Duration,
}

/// What the handlers share.
struct CommandRunner {
    queue: WorkQueue,
    program: OsString,
    arguments: Vec<OsString>,
    runs_max: u64,
    runs: AtomicU64,
    /// Why the program cannot start. It ends the work, because every message would fail.
    start_error: OnceLock<io::Error>,
    stop: Notify,
}

/// Runs `strand queue work`.
pub fn run<'a>(args: WorkArgs, admin: &'a Admin, session: &'a CliSession) -> CommandFuture<'a> {
    Box::pin(work(args, admin, session))
}

async fn work(args: WorkArgs, admin: &Admin, session: &CliSession) -> Result<(), CliError> {
    let mut words = args.program.into_iter();
    let runner = Arc::new(CommandRunner {
        queue: admin.queue(&args.queue),
        program: words.next().unwrap_or_default(),
        arguments: words.collect(),
        runs_max: args.count.unwrap_or(u64::MAX),
        runs: AtomicU64::new(0),
        start_error: OnceLock::new(),
        stop: Notify::new(),
    });
    let settings = QueueConsumerSettings {
        concurrency: args.concurrency,
        lease: args.lease,
        retry_for: args.timeout,
        ..QueueConsumerSettings::default()
    };
    session.discover_brokers().await;
    let shared = Arc::clone(&runner);
    let handler = move |leased: LeasedMessage| Arc::clone(&shared).handle(leased);
    let consumer = QueueConsumer::new(runner.queue.clone(), settings);
    let interrupted_twice = async {
        interrupted().await;
        runner.stop.notify_one();
        sleep(SAME_SIGNAL_WITHIN).await;
        notice("stopping after the running commands; interrupt again to kill them");
        interrupted().await;
    };
    tokio::select! {
        biased;
        () = interrupted_twice => {
            let message = "interrupted again: any running commands were killed; their messages return when the leases end";
            return Err(CliError::failed("INTERRUPTED", message));
        }
        outcome = consumer.run_until(runner.stop.notified(), handler) => outcome?,
    }
    let Some(error) = runner.start_error.get() else {
        return Ok(());
    };
    let (exit, reason) = match error.kind() {
        ErrorKind::NotFound => (ExitKind::NotFound, "FILE_NOT_FOUND"),
        _ => (ExitKind::Failed, "NOT_STARTED"),
    };
    let message = format!("cannot run {}: {error}", runner.program.display());
    Err(CliError::new(exit, reason, message))
}

impl CommandRunner {
    async fn handle(self: Arc<Self>, leased: LeasedMessage) -> Result<(), HandlerError> {
        let Some(mut command) = self.start(&leased) else {
            // The consumer's own release, which would use up an attempt, then finds the lease ended.
            self.queue.release_uncounted(&[leased.lease]).await?;
            return Err("the command was not started".into());
        };
        let status = command
            .finish(leased.message.value.unwrap_or_default())
            .await?;
        if status.success() {
            return Ok(());
        }
        let failure = format!(
            "attempt {} of message {} failed ({status})",
            leased.attempt, leased.message.id
        );
        notice(&format!("warning: {failure}; releasing it"));
        Err(failure.into())
    }

    /// `None` if the work is ending.
    fn start(&self, leased: &LeasedMessage) -> Option<RunningCommand> {
        let run = self.runs.fetch_add(1, Ordering::Relaxed) + 1;
        if run >= self.runs_max {
            self.stop.notify_one();
        }
        if run > self.runs_max {
            return None;
        }
        let spawned = Command::new(&self.program)
            .args(&self.arguments)
            .env("STRAND_QUEUE", self.queue.name())
            .env("STRAND_MESSAGE_ID", &leased.message.id)
            .env("STRAND_ATTEMPT", leased.attempt.to_string())
            .stdin(Stdio::piped())
            // In its own group, it is spared the terminal's Ctrl-C and can be killed with its children.
            .process_group(0)
            .spawn();
        match spawned {
            Ok(child) => Some(RunningCommand {
                child,
                message_id: leased.message.id.clone(),
            }),
            Err(error) => {
                self.start_error.get_or_init(|| error);
                self.stop.notify_one();
                None
            }
        }
    }
}

/// A child process whose group is killed if the handler is cancelled.
struct RunningCommand {
    child: Child,
    message_id: String,
}

impl RunningCommand {
    async fn finish(&mut self, body: Bytes) -> io::Result<ExitStatus> {
        if let Some(mut stdin) = self.child.stdin.take() {
            // The command need not read its input.
            spawn_blocking(move || drop(stdin.write_all(&body)));
        }
        // The thread does not reap the child, so its id cannot be reused before `drop` has signalled it.
        let pid = Pid::from_child(&self.child);
        let exited = move || {
            let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
            retry_on_intr(|| waitid(WaitId::Pid(pid), options)).map(drop)
        };
        spawn_blocking(exited).await??;
        self.child.wait()
    }
}

impl Drop for RunningCommand {
    fn drop(&mut self) {
        if matches!(self.child.try_wait(), Ok(None))
            && kill_process_group(Pid::from_child(&self.child), Signal::KILL).is_ok()
        {
            notice(&format!(
                "warning: killed the command for message {}, whose lease is no longer renewed",
                self.message_id
            ));
            // A failure only leaves a zombie.
            let _ = self.child.wait();
        }
    }
}
