//! `strand transform create` and `update`.

use std::io::{self, IsTerminal};
use std::path::PathBuf;

use clap::{ArgGroup, Args, value_parser};
use cli_records::failure::CliError;
use cli_records::output::{escaped, notice, quantity, write_json, write_line};
use cli_records::produce::input::{read_all_of, read_text};
use cli_records::session::CliSession;
use rpc::v1;
use serde_json::{Value, json};

use super::show;
use crate::confirm::require_confirmation;

const SHOWN_CHARACTERS_MAX: usize = 300;

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("source").args(["from", "from_stream"]).required(true)))]
#[command(group(ArgGroup::new("destinations").args(["to", "to_queue"]).required(true).multiple(true)))]
#[command(group(ArgGroup::new("code").args(["program", "file"]).required(true)))]
#[command(
    override_usage = "strand transform create [OPTIONS] <NAME> --from <TOPIC> --to <TOPICS> <PROGRAM>"
)]
pub(super) struct CreateTransformArgs {
    /// The topic to read
    #[arg(long, value_name = "TOPIC")]
    from: Option<String>,

    /// The stream to read instead
    #[arg(long, value_name = "STREAM")]
    from_stream: Option<String>,

    #[command(flatten)]
    spec: TransformSpecArgs,

    /// earliest, latest, or a time such as 2026-01-31T08:00:00Z or -1h
    #[arg(long, value_name = "WHERE", default_value = "latest", value_parser = super::start, allow_hyphen_values = true)]
    start: v1::TransformStart,

    /// How many partitions are transformed in parallel [default: the source's, at most 8]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..))]
    lanes: Option<u32>,

    /// The virtual host of its stream and queues [default: /]
    #[arg(long, value_name = "NAME")]
    vhost: Option<String>,
}

#[derive(Debug, Args)]
pub(super) struct TransformSpecArgs {
    /// The transform
    name: String,

    /// The jq program
    program: Option<String>,

    /// Read the program from this file, or - for stdin
    #[arg(long, short, value_name = "FILE", conflicts_with = "program")]
    file: Option<PathBuf>,

    /// The topics to write to; missing ones are created like the source. Without `emit`, outputs go to the first
    #[arg(long, value_name = "TOPICS", value_delimiter = ',')]
    to: Vec<String>,

    /// Create those topics as compacted ones, which keep the last value of each key
    #[arg(long)]
    compact: bool,

    /// The queues to write to; missing ones are created. This and --to together replace all destinations
    #[arg(long, value_name = "QUEUES", value_delimiter = ',')]
    to_queue: Vec<String>,

    /// How values are read; auto decodes by the registry's schema, or else as JSON [default: auto]
    #[arg(long, value_parser = ["auto", "text", "bytes"])]
    input: Option<String>,

    /// How values are written: same, json, text or subject:NAME. Here --output means this too [default: same]
    #[arg(long, value_name = "FORMAT")]
    output_format: Option<String>,

    /// The Protobuf message of that subject [default: its first]
    #[arg(long, value_name = "NAME", requires = "output_format")]
    message: Option<String>,

    /// Records without a value pass to every topic, run as null, or are dropped; required with `emit` [default: pass]
    #[arg(long, value_parser = ["pass", "run", "drop"])]
    tombstones: Option<String>,

    /// A record that fails goes to the topic NAME.errors, or stops the transform [default: topic]
    #[arg(long, value_parser = ["topic", "pause"])]
    on_error: Option<String>,

    /// The secret of `hash`, so that several transforms agree: all 16 to 1,024 bytes of this file; text counts as UTF-8 with LF [default: random]
    #[arg(long, value_name = "FILE")]
    hash_key_file: Option<PathBuf>,

    /// Only show the last records before and after
    #[arg(long)]
    dry_run: bool,

    /// Neither show records nor ask
    #[arg(long, short, conflicts_with = "dry_run")]
    yes: bool,
}

pub(super) async fn create(
    args: CreateTransformArgs,
    session: &CliSession,
) -> Result<(), CliError> {
    let spec = v1::TransformSpec {
        name: args.spec.name.clone(),
        source_is_stream: args.from_stream.is_some(),
        source: args.from.or(args.from_stream).unwrap_or_default(),
        vhost: args.vhost.unwrap_or_default(),
        ..Default::default()
    };
    put(
        args.spec,
        v1::PutTransformRequest {
            spec: Some(spec),
            start: Some(args.start),
            lanes: args.lanes.unwrap_or(0),
            ..Default::default()
        },
        session,
    )
    .await
}

pub(super) async fn update(args: TransformSpecArgs, session: &CliSession) -> Result<(), CliError> {
    let old = show::find(&args.name, session).await?;
    put(
        args,
        v1::PutTransformRequest {
            spec: old.spec,
            replaces_version: old.version,
            ..Default::default()
        },
        session,
    )
    .await
}

async fn put(
    args: TransformSpecArgs,
    mut request: v1::PutTransformRequest,
    session: &CliSession,
) -> Result<(), CliError> {
    let (admin, name, dry_run, yes, is_new) = (
        session.admin(),
        escaped(&args.name),
        args.dry_run,
        args.yes,
        request.replaces_version == 0,
    );
    args.apply(&mut request).await?;
    if !yes {
        let tried = admin
            .put_transform(v1::PutTransformRequest {
                dry_run: true,
                ..request.clone()
            })
            .await?;
        // A job's log must not get the source's records, which are not masked yet.
        let is_watched = io::stdin().is_terminal() && io::stderr().is_terminal();
        match (dry_run, session.json()) {
            (true, true) => return write_json(&result_json(&name, &tried)),
            (true, false) => return write_line(&preview_text(&tried)),
            (false, _) if is_watched => notice(&preview_text(&tried)),
            (false, true) => {}
            (false, false) => notice(&summary(&tried.preview)),
        }
        require_confirmation(
            false,
            &format!(
                "{} the transform {name}?",
                if is_new { "Create" } else { "Update" }
            ),
            "nothing was changed",
        )?;
    }
    let is_from_now = request.start == Some(v1::TransformStart::default());
    let has_topics = request
        .spec
        .as_ref()
        .is_some_and(|it| !it.topics.is_empty());
    let done = admin.put_transform(request).await?;
    let mut lines = vec![match (is_new, is_from_now) {
        (true, true) => {
            format!("created the transform {name}; it takes the records that arrive from now on")
        }
        (true, false) => format!("created the transform {name}"),
        (false, _) => format!("updated the transform {name} to version {}", done.version),
    }];
    lines.extend(created(&done).map(|what| format!("created {what}")));
    lines.extend((is_new && has_topics).then(|| "read its outputs with isolation.level=read_committed, as `strand consume` does: other readers may see aborted ones".to_owned()));
    session.write(&result_json(&name, &done), &lines.join("\n"))
}

impl TransformSpecArgs {
    async fn apply(self, request: &mut v1::PutTransformRequest) -> Result<(), CliError> {
        request.compact = self.compact;
        let spec = request.spec.get_or_insert_default();
        if let Some(file) = &self.file {
            spec.program = read_text(file).await?;
        }
        if let Some(file) = &self.hash_key_file {
            request.hash_key = read_all_of(file).await?.into();
        }
        if !self.to.is_empty() || !self.to_queue.is_empty() {
            (spec.topics, spec.queues) = (self.to, self.to_queue);
        }
        if let Some(output) = self.output_format {
            (spec.output, spec.output_message) = (output, self.message.unwrap_or_default());
        }
        for (field, given) in [
            (&mut spec.program, self.program),
            (&mut spec.input, self.input),
            (&mut spec.tombstones, self.tombstones),
            (&mut spec.on_error, self.on_error),
        ] {
            given.into_iter().for_each(|given| *field = given);
        }
        Ok(())
    }
}

fn created(response: &v1::PutTransformResponse) -> impl Iterator<Item = String> {
    let topics = response
        .created_topics
        .iter()
        .map(|name| format!("the topic {name}"));
    topics.chain(
        response
            .created_queues
            .iter()
            .map(|name| format!("the queue {}", escaped(name))),
    )
}

fn preview_text(tried: &v1::PutTransformResponse) -> String {
    let (mut lines, records) = (Vec::new(), &tried.preview);
    for record in records {
        lines.push(format!(
            "{}:{}{}  {}",
            record.partition,
            record.offset,
            if record.is_open_error {
                " (open error)"
            } else {
                ""
            },
            shown(&record.key, &record.value)
        ));
        lines.extend(record.outputs.iter().map(|it| {
            format!(
                "  -> {}  {}",
                escaped(&it.destination),
                shown(&it.key, &it.value)
            )
        }));
        match record.output_count as usize {
            _ if !record.error.is_empty() => {
                lines.push(format!("  -> fails: {}", escaped(&record.error)))
            }
            0 => lines.push("  -> nothing".to_owned()),
            count => lines.extend(
                (count > record.outputs.len())
                    .then(|| format!("  -> and {} more", count - record.outputs.len())),
            ),
        }
    }
    lines.push(summary(records));
    lines.extend(created(tried).map(|what| format!("{what} will be created")));
    lines.join("\n")
}

/// It quotes no record.
fn summary(records: &[v1::PreviewedRecord]) -> String {
    let (outputs, errors) = (
        records.iter().map(|it| u64::from(it.output_count)).sum(),
        records.iter().filter(|it| !it.error.is_empty()).count(),
    );
    let counts = match records.len() as u64 {
        0 => "the program compiles; the source has no records to try it on".to_owned(),
        count => format!(
            "{}: {}, {}",
            quantity(count, "record"),
            quantity(outputs, "output"),
            quantity(errors as u64, "error")
        ),
    };
    let open = || records.iter().filter(|it| it.is_open_error);
    match open().count() as u64 {
        0 => counts,
        tried => format!(
            "{counts}; of {} tried, {} would pass a retry",
            quantity(tried, "open error"),
            open().filter(|it| it.error.is_empty()).count()
        ),
    }
}

fn shown(key: &Option<String>, value: &Option<String>) -> String {
    let cut = |text: &str| {
        escaped(
            &text
                .char_indices()
                .nth(SHOWN_CHARACTERS_MAX)
                .map_or(text.to_owned(), |(end, _)| format!("{}…", &text[..end])),
        )
    };
    key.as_deref()
        .map(|key| format!("key {}  ", cut(key)))
        .unwrap_or_default()
        + &cut(value.as_deref().unwrap_or("(tombstone)"))
}

fn result_json(name: &str, response: &v1::PutTransformResponse) -> Value {
    let preview = response.preview.iter().map(|record| {
        let outputs: Value = record.outputs.iter().map(|it| json!({"to": it.destination, "key": it.key, "value": it.value})).collect();
        json!({
            "partition": record.partition, "offset": record.offset, "key": record.key, "value": record.value,
            "outputs": outputs, "output_count": record.output_count, "error": Some(&record.error).filter(|it| !it.is_empty()),
            "open_error": record.is_open_error,
        })
    });
    json!({
        "name": name, "version": response.version, "created_topics": response.created_topics,
        "created_queues": response.created_queues, "preview": Value::from_iter(preview),
    })
}
