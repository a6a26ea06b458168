//! `strand transform`: jq programs that the brokers apply to each record of a topic.

mod errors;
mod put;
mod show;

use std::ffi::OsString;

use clap::{Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::output::escaped;
use cli_records::session::CliSession;
use rpc::v1::{self, TransformAction};
use serde_json::json;

use crate::commands::deletion::{DeletedKind, name_dependents};
use crate::confirm::require_confirmation;

const AFTER_HELP: &str = "\
In a program, `.` is the value; $key, $headers, $timestamp, $partition and $offset describe the record. Each output \
becomes a record. Beyond jq there are `hash`, `mask(n)` and, as the last step, `emit({to, key, headers, tombstone})`.

Examples:
  strand transform create big --from orders --to big-orders \\
    'select(.total > 100) | .email |= hash | del(.card)'
  strand transform create lines --from orders --to-queue picking \\
    '.id as $id | .items[] | .order = $id'
  strand transform create split --from orders --to eu,world --tombstones pass \\
    'emit({to: (if .eu then \"eu\" else \"world\" end)})'
  strand transform create typed --from raw --to clean --output subject:clean-value .";

/// Filter, map, split, route, mask and convert records with jq, exactly once
#[derive(Debug, Args)]
#[command(arg_required_else_help = true, after_help = AFTER_HELP)]
pub(crate) struct TransformCommand {
    #[command(subcommand)]
    action: TransformSubcommand,
}

#[derive(Debug, Subcommand)]
enum TransformSubcommand {
    /// Show the last records before and after, ask, and create a transform
    #[command(after_help = AFTER_HELP)]
    Create(Box<put::CreateTransformArgs>),
    /// List the transforms
    List,
    /// Show a transform's program and progress
    Describe(TransformName),
    /// Change a transform, which then has your rights; what is not given stays
    Update(Box<put::TransformSpecArgs>),
    /// Stop a transform until it is resumed
    Pause(TransformName),
    /// Continue where a transform was paused or has failed
    Resume(TransformName),
    /// Move a transform to another position in its source
    Reset {
        #[command(flatten)]
        which: ConfirmedTransform,

        /// earliest, latest, or a time such as 2026-01-31T08:00:00Z or -1h
        #[arg(long, value_name = "WHERE", value_parser = start, allow_hyphen_values = true)]
        start: v1::TransformStart,
    },
    /// List the records that have failed and were not retried, with their reasons
    Errors(errors::OpenErrorsArgs),
    /// Run those records through the present program
    Retry(TransformName),
    /// Delete a transform; its topics stay
    Delete(ConfirmedTransform),
}

#[derive(Debug, Args)]
struct TransformName {
    /// The transform
    name: String,
}

#[derive(Debug, Args)]
struct ConfirmedTransform {
    /// The transform
    name: String,

    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

/// After `transform create` and `update`, `--output` is the format of records. clap lets no option hide a global one.
pub(crate) fn rename_output(words: &mut [OsString]) {
    let mut words = words.iter_mut().skip(1).take_while(|word| *word != "--");
    let mut next_command = || loop {
        match words.next()?.to_str()? {
            "--server" | "--broker" | "--profile" | "--output" => _ = words.next(),
            word if word.starts_with('-') => {}
            word => return Some(word),
        }
    };
    if next_command() != Some("transform") || !matches!(next_command(), Some("create" | "update")) {
        return;
    }
    for word in words {
        if let Some(rest) = word
            .to_str()
            .and_then(|it| it.strip_prefix("--output"))
            .filter(|it| it.is_empty() || it.starts_with('='))
        {
            *word = format!("--output-format{rest}").into();
        }
    }
}

fn start(text: &str) -> Result<v1::TransformStart, String> {
    let time = (!matches!(text, "earliest" | "latest")).then(|| {
        readable::parse_millis(text).map_err(|error| format!("{error}; or use earliest or latest"))
    });
    Ok(v1::TransformStart {
        earliest: text == "earliest",
        timestamp_ms: time.transpose()?,
    })
}

pub(crate) async fn run(command: TransformCommand, session: &CliSession) -> Result<(), CliError> {
    if let TransformSubcommand::Delete(it) = &command.action {
        name_dependents(&session.admin(), DeletedKind::Transform, &it.name, it.yes).await;
    }
    let confirmed = |it: ConfirmedTransform, verb: &str, effect: &str| {
        require_confirmation(
            it.yes,
            &format!("{verb} the transform {}? {effect}", escaped(&it.name)),
            "the transform is unchanged",
        )
        .map(|()| it.name)
    };
    let (name, action, start, result) = match command.action {
        TransformSubcommand::Create(args) => return put::create(*args, session).await,
        TransformSubcommand::Update(args) => return put::update(*args, session).await,
        TransformSubcommand::List => return show::list(session).await,
        TransformSubcommand::Describe(it) => return show::describe(&it.name, session).await,
        TransformSubcommand::Errors(args) => return errors::list(args, session).await,
        TransformSubcommand::Pause(it) => (it.name, TransformAction::Pause, None, "is paused"),
        TransformSubcommand::Resume(it) => (it.name, TransformAction::Resume, None, "is resumed"),
        TransformSubcommand::Retry(it) => (
            it.name,
            TransformAction::Retry,
            None,
            "retries its errors while it runs",
        ),
        TransformSubcommand::Reset { which, start } => (
            confirmed(
                which,
                "Reset",
                "It skips records, or writes their outputs again.",
            )?,
            TransformAction::Reset,
            Some(start),
            "is reset",
        ),
        TransformSubcommand::Delete(which) => (
            confirmed(
                which,
                "Delete",
                "Its position and its secret for `hash` are lost.",
            )?,
            TransformAction::Delete,
            None,
            "is deleted",
        ),
    };
    session
        .admin()
        .control_transform(v1::ControlTransformRequest {
            name: name.clone(),
            action: action.into(),
            start,
        })
        .await?;
    session.write(
        &json!({"name": name}),
        &format!("transform {name} {result}"),
    )
}
