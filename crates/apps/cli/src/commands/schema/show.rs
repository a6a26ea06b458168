//! `strand schema list` and `show`.

use clap::{Args, value_parser};
use cli_records::failure::CliError;
use cli_records::output::{escaped, notice, write_json, write_line, write_table};
use cli_records::session::CliSession;
use rpc::v1;
use serde_json::{Value, json};

/// List the subjects
#[derive(Debug, Args)]
pub(super) struct ListSubjectsArgs {
    /// Only names that begin with this
    prefix: Option<String>,
}

/// Print a schema; what else is known of it goes to stderr
#[derive(Debug, Args)]
#[command(disable_version_flag = true)]
pub(super) struct ShowSchemaArgs {
    /// The subject
    #[arg(required_unless_present = "id")]
    subject: Option<String>,

    /// The version [default: the latest]
    #[arg(value_name = "VERSION", value_parser = value_parser!(u32).range(1..))]
    number: Option<u32>,

    /// The same, as an option
    #[arg(long = "version", value_name = "N", conflicts_with_all = ["number", "id"], value_parser = value_parser!(u32).range(1..))]
    named_number: Option<u32>,

    /// The schema with this id instead
    #[arg(long, value_name = "N", conflicts_with = "subject")]
    id: Option<u32>,
}

/// The subjects with this prefix, of all pages.
pub(super) async fn subjects(
    prefix: &str,
    session: &CliSession,
) -> Result<Vec<v1::SubjectInfo>, CliError> {
    let (mut subjects, mut next) = (Vec::new(), Some(String::new()));
    while let Some(page_token) = next {
        let page = session
            .admin()
            .list_subjects(v1::ListSubjectsRequest {
                prefix: prefix.to_owned(),
                page_token,
            })
            .await?;
        subjects.extend(page.subjects);
        next = Some(page.next_page_token).filter(|it| !it.is_empty());
    }
    Ok(subjects)
}

pub(super) async fn list(args: ListSubjectsArgs, session: &CliSession) -> Result<(), CliError> {
    let subjects = subjects(args.prefix.as_deref().unwrap_or_default(), session).await?;
    if session.json() {
        let each = subjects.iter().map(|it| json!({"subject": it.subject, "type": it.r#type, "versions": it.versions, "id": it.id, "compatibility": it.compatibility}));
        return write_json(&Value::from_iter(each));
    }
    let rows = subjects.into_iter().map(|it| {
        [
            it.subject,
            it.r#type,
            it.versions.len().to_string(),
            it.versions.last().unwrap_or(&0).to_string(),
            it.id.to_string(),
            it.compatibility,
        ]
    });
    write_table(
        [
            "SUBJECT",
            "TYPE",
            "VERSIONS",
            "LATEST",
            "ID",
            "COMPATIBILITY",
        ],
        rows,
    )
}

pub(super) async fn show(args: ShowSchemaArgs, session: &CliSession) -> Result<(), CliError> {
    let request = v1::GetSchemaRequest {
        subject: args.subject.unwrap_or_default(),
        version: args.number.or(args.named_number).unwrap_or(0),
        id: args.id.unwrap_or(0),
    };
    let found = session
        .admin()
        .get_schema(request)
        .await?
        .schema
        .unwrap_or_default();
    let (subject, version) = (found.version > 0)
        .then_some((&found.subject, found.version))
        .unzip();
    let unreadable = Some(&found.unreadable).filter(|it| !it.is_empty());
    if session.json() {
        let references: Value = found
            .references
            .iter()
            .map(|it| json!({"name": it.name, "subject": it.subject, "version": it.version}))
            .collect();
        let [metadata, rule_set] =
            [&found.metadata_json, &found.rule_set_json].map(|text| text.parse::<Value>().ok());
        return write_json(&json!({
            "subject": subject, "version": version, "id": found.id, "guid": found.guid, "type": found.r#type, "schema": found.schema,
            "references": references, "metadata": metadata, "rule_set": rule_set, "unreadable": unreadable,
        }));
    }
    let place =
        subject.map(|subject| format!(", version {} of {}", found.version, escaped(subject)));
    notice(&format!(
        "{} schema {}{}",
        found.r#type,
        found.id,
        place.unwrap_or_default()
    ));
    for named in &found.references {
        notice(&escaped(&format!(
            "{} is version {} of {}",
            named.name, named.version, named.subject
        )));
    }
    unreadable.inspect(|reason| {
        notice(&format!(
            "warning: the broker cannot read it: {}",
            escaped(reason)
        ))
    });
    // Escaped, these would not parse again.
    write_line(
        found
            .schema
            .replace('\t', "  ")
            .replace("\r\n", "\n")
            .trim_end(),
    )
}
