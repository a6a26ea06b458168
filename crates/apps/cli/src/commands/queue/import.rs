//! `strand queue import`: the messages that wait in another AMQP broker.

use std::path::PathBuf;
use std::pin::pin;
use std::time::Duration;

use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{
    escaped, notice, quantity, table_text, write_json_lines, write_line, write_table,
};
use cli_records::progress;
use cli_records::session::CliSession;
use cli_records::signals::interrupted;
use indicatif::ProgressBar;
use queue_import::{
    ImportedQueue, QueueImport, QueueImportError, QueueImportSettings, QueueImportState,
    SourceAddress,
};
use serde_json::{Value, json};
use strandline_client::SecretSource;
use tokio::time::{Instant, sleep};

use crate::confirm::require_confirmation;
use crate::stats::known_number;

const AFTER_HELP: &str = "\
Moves the messages of one vhost into the queues of the same names, which `strand exchange import` creates. They keep their \
order, properties, exchange and routing key. Each leaves the source only after a quorum here has it, so the command can be \
stopped and repeated; after a kill, up to 2,000 messages of a queue arrive twice. Streams are copied, not emptied.

Examples:
  strand queue import --from amqp://admin@old --password-file secret --all --dry-run
  strand queue import --from amqp://old/shop orders mail
  strand queue import --from amqps://admin:secret@old --all --follow        until Ctrl-C";

const WATCH_INTERVAL: Duration = Duration::from_millis(100);

/// A queue that pauses or passes over offsets again and again is reported this often; what retention deletes, at once.
const NOTICE_INTERVAL: Duration = Duration::from_secs(60);

/// Move the waiting messages from RabbitMQ or another AMQP broker
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct ImportMessagesArgs {
    /// The queues
    #[arg(value_name = "QUEUE", required_unless_present = "all")]
    queues: Vec<String>,
    /// Every queue of the vhost that both sides have
    #[arg(long, conflicts_with = "queues")]
    all: bool,
    /// The source, as in amqp://USER:PASSWORD@HOST:PORT/VHOST. Its vhost and --vhost are each other's default
    #[arg(long, value_name = "URI")]
    from: String,
    /// A file with the source's password, which a URI would show to other users of this machine
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// The CA of an amqps:// source [default: those of the system]
    #[arg(long, value_name = "FILE")]
    from_ca: Option<PathBuf>,
    /// Go on with the messages that arrive later, until interrupted
    #[arg(long)]
    follow: bool,
    /// Also import the named queues that are skipped because the source could drop messages
    #[arg(long, conflicts_with = "all")]
    force: bool,
    /// Only show the plan
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

pub(super) async fn run(
    args: ImportMessagesArgs,
    vhost: Option<String>,
    session: &CliSession,
) -> Result<(), CliError> {
    let settings = settings(&args, vhost.filter(|vhost| !vhost.is_empty()))?;
    let route = format!(
        "from vhost {} at {} to vhost {}",
        settings.source.vhost_or_default(),
        settings.source,
        settings.vhost
    );
    session.discover_brokers().await;
    let import = QueueImport::plan(&session.client, settings)
        .await
        .map_err(failure)?;
    if import.queues.is_empty() {
        let message = "the vhost has no queues here; create them with `strand exchange import`";
        return Err(CliError::new(ExitKind::NotFound, "UNKNOWN_QUEUE", message));
    }
    let planned = import.queues.iter().map(ImportedQueue::planned).sum();
    let headings = ["QUEUE", "TYPE", "AT THE SOURCE", "CONSUMERS THERE", "NOTE"];
    let plan = table_text(headings, import.queues.iter().map(plan_row));
    let plan = format!(
        "{plan}\n\n{} to move {route}; queues that only the source has are not looked at",
        quantity(planned, "message")
    );
    let mut ended = Ok(());
    if !args.dry_run {
        if !session.json() {
            notice(&plan);
        }
        require_confirmation(args.yes, "Take them from the source?", "nothing was moved")?;
        ended = moved(&import, planned, args.follow).await;
    }
    match (session.json(), args.dry_run) {
        (true, _) => write_json_lines(import.queues.iter().map(queue_json))?,
        (false, true) => write_line(&format!("{plan}\ndry run: nothing was changed"))?,
        (false, false) => write_table(
            ["QUEUE", "MOVED", "LEFT", "NOTE"],
            import.queues.iter().map(result_row),
        )?,
    }
    if !session.json() && !args.dry_run {
        for queue in &import.queues {
            warn_of_the_rest(queue, ended.is_ok());
        }
    }
    ended.map_err(|error| {
        error.followed_by("the other messages are still at the source: run the command again")
    })?;
    import.queues.iter().try_for_each(|queue| {
        let error = match &*queue.state.borrow() {
            QueueImportState::Failed(error) => failure(error.clone()),
            QueueImportState::Skipped(reason) if !args.all => {
                CliError::new(ExitKind::Refused, "UNSUPPORTED_BY_QUEUE", reason)
            }
            _ => return Ok(()),
        };
        let name = &queue.described.name;
        Err(error
            .followed_by(&format!("the import of {} is incomplete", escaped(name)))
            .with("queue", name))
    })
}

fn settings(
    args: &ImportMessagesArgs,
    vhost: Option<String>,
) -> Result<QueueImportSettings, CliError> {
    let usage = |fault| CliError::usage(format!("invalid --from: {fault}"));
    let mut source: SourceAddress = args.from.parse().map_err(usage)?;
    if args.from_ca.is_some() && !source.is_encrypted {
        return Err(usage("with --from-ca it must start with amqps://"));
    }
    if let Some(path) = &args.password_file {
        source.password = SecretSource::File(path.clone()).read()?;
    }
    source.vhost = source.vhost.or(vhost.clone());
    Ok(QueueImportSettings {
        vhost: vhost.unwrap_or_else(|| source.vhost_or_default().to_owned()),
        source,
        ca: args.from_ca.clone(),
        queues: args.queues.iter().cloned().collect(),
        follows: args.follow,
        accepts_risks: args.force,
    })
}

/// The first signal ends the import in order, the second at once.
async fn moved(import: &QueueImport, planned: u64, follows: bool) -> Result<(), CliError> {
    let cut_short = || Err(CliError::failed("INTERRUPTED", "interrupted"));
    let bar = progress::counting(planned, "messages");
    let mut running = pin!(async {
        tokio::select! {
            ended = import.run() => ended.map_err(failure),
            () = watch(import, &bar) => Ok(()),
        }
    });
    let ended = tokio::select! {
        ended = &mut running => ended,
        () = interrupted() => {
            import.stop();
            tokio::select! {
                ended = running => if follows { ended } else { ended.and_then(|()| cut_short()) },
                () = interrupted() => cut_short(),
            }
        }
    };
    bar.finish_and_clear();
    ended
}

/// Moves the bar, and reports the queues that pause, fail or pass over offsets. Never returns.
async fn watch(import: &QueueImport, bar: &ProgressBar) {
    let mut quiet_until = vec![Instant::now(); import.queues.len()];
    let mut reported_gaps = vec![(0, Instant::now()); import.queues.len()];
    loop {
        sleep(WATCH_INTERVAL).await;
        let moved = import.queues.iter().map(|it| it.moved.get()).sum();
        bar.set_length(bar.length().unwrap_or(0).max(moved));
        bar.set_position(moved);
        // A run that is killed prints no result, and the next one begins after the gap.
        for (queue, (gaps, until)) in import.queues.iter().zip(&mut reported_gaps) {
            if let deleted @ 1.. = queue.newly_deleted.take() {
                *gaps += deleted;
                let (offsets, name) = (
                    quantity(deleted, "uncopied offset"),
                    escaped(&queue.described.name),
                );
                bar.suspend(|| {
                    notice(&format!(
                        "warning: retention at the source has deleted {offsets} of {name}"
                    ))
                });
            }
            if queue.undelivered.get() > *gaps && *until <= Instant::now() {
                (*gaps, *until) = (queue.undelivered.get(), Instant::now() + NOTICE_INTERVAL);
                bar.suspend(|| warn_of_undelivered(queue));
            }
        }
        for (queue, until) in import.queues.iter().zip(&mut quiet_until) {
            if let (state @ ("paused" | "failed"), Some(why)) = state_of(queue)
                && *until <= Instant::now()
            {
                *until = Instant::now() + NOTICE_INTERVAL;
                bar.suspend(|| {
                    notice(&escaped(&format!(
                        "{} has {state}: {why}",
                        queue.described.name
                    )))
                });
            }
        }
    }
}

fn warn_of_the_rest(queue: &ImportedQueue, has_ended_well: bool) {
    let name = escaped(&queue.described.name);
    if let Some(left @ 1..) = queue.left.get() {
        notice(&format!(
            "warning: {name} still has {} at the source",
            quantity(left, "message")
        ));
    }
    let is_unfinished = matches!(
        *queue.state.borrow(),
        QueueImportState::Moving | QueueImportState::Paused(_)
    );
    if has_ended_well && is_unfinished && queue.left.get().is_none() && !queue.is_stream() {
        notice(&format!(
            "warning: {name} may have messages left at the source; import once more without --follow"
        ));
    }
    let had_consumers = matches!(queue.at_source, Some((_, 1..)))
        || matches!(queue.consumers_left.get(), Some(1..));
    if had_consumers && !queue.is_stream() {
        notice(&format!(
            "warning: {name} had consumers at the source; import again for what they return when they stop"
        ));
    }
    warn_of_undelivered(queue);
}

fn warn_of_undelivered(queue: &ImportedQueue) {
    if let gaps @ 1.. = queue.undelivered.get() {
        let name = escaped(&queue.described.name);
        notice(&format!(
            "warning: the source did not deliver {} of {name} in this run: its own entries, or messages that are deleted or in compressed batches",
            quantity(gaps, "offset")
        ));
    }
}

fn state_of(queue: &ImportedQueue) -> (&'static str, Option<String>) {
    match &*queue.state.borrow() {
        QueueImportState::Skipped(reason) => ("skipped", Some(reason.clone())),
        QueueImportState::Moving => ("open", None),
        QueueImportState::Paused(reason) => ("paused", Some(reason.clone())),
        QueueImportState::Done => ("done", None),
        QueueImportState::Failed(error) => ("failed", Some(error.to_string())),
    }
}

fn note(queue: &ImportedQueue) -> String {
    match (state_of(queue), queue.position.get()) {
        ((state, Some(why)), _) => format!("{state}: {why}"),
        (_, Some(offset)) => format!("copied up to the source's offset {offset}"),
        (_, None) => String::new(),
    }
}

fn plan_row(queue: &ImportedQueue) -> [String; 5] {
    let (here, (messages, consumers)) = (&queue.described, queue.at_source.unzip());
    [
        here.name.clone(),
        here.amqp_type.clone(),
        known_number(messages),
        known_number(consumers.map(u64::from)),
        note(queue),
    ]
}

fn result_row(queue: &ImportedQueue) -> [String; 4] {
    let left = if queue.is_stream() {
        "-".to_owned()
    } else {
        known_number(queue.left.get())
    };
    [
        queue.described.name.clone(),
        queue.moved.get().to_string(),
        left,
        note(queue),
    ]
}

fn queue_json(queue: &ImportedQueue) -> Value {
    let ((state, why), (messages, consumers)) = (state_of(queue), queue.at_source.unzip());
    json!({
        "queue": queue.described.name,
        "state": state,
        "why": why,
        "source_messages": messages,
        "source_consumers": consumers,
        "source_offset": queue.position.get(),
        "undelivered_offsets": queue.undelivered.get(),
        "moved": queue.moved.get(),
        "left": queue.left.get(),
        "consumers_left": queue.consumers_left.get(),
    })
}

fn failure(error: QueueImportError) -> CliError {
    let (exit, reason) = match error {
        QueueImportError::Target(error) => return error.into(),
        QueueImportError::SourceLost { .. }
        | QueueImportError::Cancelled
        | QueueImportError::SilentStream { .. }
        | QueueImportError::Stalled { .. } => (ExitKind::Unavailable, "SOURCE_UNAVAILABLE"),
        QueueImportError::SourceRefused { code: 404, .. } => (ExitKind::NotFound, "UNKNOWN_QUEUE"),
        QueueImportError::SourceRefused { .. } => (ExitKind::Refused, "SOURCE_REFUSED"),
        QueueImportError::NoStream | QueueImportError::OtherStream { .. } => {
            (ExitKind::Refused, "DECLARED_DIFFERENTLY")
        }
        QueueImportError::TooLarge { .. } => (ExitKind::OverLimit, "MESSAGE_TOO_LARGE"),
        QueueImportError::SameCluster | QueueImportError::Tls(_) => (ExitKind::Usage, "USAGE"),
    };
    CliError::new(exit, reason, error.to_string())
}
