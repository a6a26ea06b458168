//! `strand schema add`, `check`, `compatibility` and `delete`.

use std::path::PathBuf;

use clap::{Args, value_parser};
use cli_records::failure::CliError;
use cli_records::output::{escaped, quantity};
use cli_records::produce::input::read_text;
use cli_records::session::CliSession;
use rpc::v1;
use serde_json::json;
use strandline_client::{CallError, Reason};

use crate::confirm::require_confirmation;

#[derive(Debug, Args)]
pub(super) struct SchemaFileArgs {
    /// The subject, such as orders-value
    subject: String,

    /// The schema's file, also in the form {"schema": "…"} of the REST API; or - for stdin
    file: PathBuf,

    /// Its format [default: by the file's ending .avsc, .proto or .json]
    #[arg(long = "type", value_name = "TYPE", value_parser = ["avro", "protobuf", "json"], ignore_case = true)]
    kind: Option<String>,

    /// A schema that it names; without a version, the latest. May be repeated
    #[arg(long = "reference", value_name = "NAME=SUBJECT[:VERSION]", value_parser = reference)]
    references: Vec<v1::SchemaReference>,
}

/// Set which new versions a subject takes
#[derive(Debug, Args)]
pub(super) struct CompatibilityArgs {
    /// backward: it must read what the latest version writes; forward: the reverse; transitive: for all versions
    #[arg(value_parser = ["none", "backward", "backward-transitive", "forward", "forward-transitive", "full", "full-transitive"], ignore_case = true)]
    level: String,

    /// The subject [default: all that have no level of their own]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    subject: Option<String>,
}

/// Delete a subject or a version; records with its id stay readable
#[derive(Debug, Args)]
#[command(disable_version_flag = true)]
pub(super) struct DeleteSchemaArgs {
    /// The subject
    subject: String,

    /// The version [default: all]
    #[arg(value_name = "VERSION", value_parser = value_parser!(u32).range(1..))]
    number: Option<u32>,

    /// The same, as an option
    #[arg(long = "version", value_name = "N", conflicts_with = "number", value_parser = value_parser!(u32).range(1..))]
    named_number: Option<u32>,

    /// Remove its id too, unless another subject has that schema
    #[arg(long)]
    permanent: bool,

    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
}

fn reference(text: &str) -> Result<v1::SchemaReference, &'static str> {
    let (name, rest) = text
        .split_once('=')
        .ok_or("write NAME=SUBJECT or NAME=SUBJECT:VERSION")?;
    let (subject, version) = rest
        .rsplit_once(':')
        .and_then(|(subject, version)| Some((subject, version.parse().ok()?)))
        .unwrap_or((rest, 0));
    Ok(v1::SchemaReference {
        name: name.to_owned(),
        subject: subject.to_owned(),
        version,
    })
}

pub(super) async fn add(
    args: SchemaFileArgs,
    dry_run: bool,
    session: &CliSession,
) -> Result<(), CliError> {
    let text = read_text(&args.file).await?;
    let mut schema = super::file::schema_in(&args.file, text, args.kind.as_deref())?;
    schema.subject.clone_from(&args.subject);
    schema.references.extend(args.references);
    let added = session
        .admin()
        .add_schema(v1::AddSchemaRequest {
            schema: Some(schema),
            dry_run,
            ..Default::default()
        })
        .await?;
    let (subject, version) = (escaped(&args.subject), added.version);
    let (id, line) = match (added.is_new, dry_run) {
        (true, true) => (
            None,
            format!("compatible: it would be version {version} of {subject}"),
        ),
        (true, false) => (
            Some(added.id),
            format!("added version {version} of {subject}, with id {}", added.id),
        ),
        (false, _) => (
            Some(added.id),
            format!(
                "it is version {version} of {subject} already, with id {}",
                added.id
            ),
        ),
    };
    session.write(
        &json!({"subject": args.subject, "version": version, "id": id, "new": added.is_new}),
        &line,
    )
}

pub(super) async fn set_level(
    args: CompatibilityArgs,
    session: &CliSession,
) -> Result<(), CliError> {
    let level = args.level.to_uppercase().replace('-', "_");
    session
        .admin()
        .set_compatibility(v1::SetCompatibilityRequest {
            subject: args.subject.clone().unwrap_or_default(),
            compatibility: level.clone(),
        })
        .await?;
    let line = args.subject.as_deref().map_or_else(
        || format!("the default level is {level}"),
        |subject| format!("the level of {} is {level}", escaped(subject)),
    );
    session.write(
        &json!({"subject": args.subject, "compatibility": level}),
        &line,
    )
}

pub(super) async fn delete(args: DeleteSchemaArgs, session: &CliSession) -> Result<(), CliError> {
    let (admin, subject) = (session.admin(), escaped(&args.subject));
    let number = args.number.or(args.named_number);
    let which = number.map_or("all versions".to_owned(), |number| {
        format!("version {number}")
    });
    let effect = if args.permanent {
        ", so that its records may become unreadable"
    } else {
        ""
    };
    require_confirmation(
        args.yes,
        &format!("Delete {which} of {subject}{effect}?"),
        "nothing was deleted",
    )?;
    let delete = |permanent| {
        admin.delete_schema(v1::DeleteSchemaRequest {
            subject: args.subject.clone(),
            version: number.unwrap_or(0),
            permanent,
        })
    };
    let deleted = match delete(false).await {
        Ok(_) if args.permanent => delete(true).await,
        Err(CallError::Refused(refusal)) if args.permanent && refusal.is(Reason::UnknownSchema) => {
            delete(true).await
        }
        other => other,
    }?;
    let line = format!(
        "deleted {} of {subject}",
        quantity(deleted.versions.len() as u64, "version")
    );
    session.write(&json!({"subject": args.subject, "versions": deleted.versions, "permanent": args.permanent}), &line)
}
