//! `strand schema`: the subjects and schemas of the registry.

mod change;
mod file;
mod import;
mod show;

use clap::{Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::session::CliSession;

const AFTER_HELP: &str = "\
Serializers use the same registry at http://127.0.0.1:8081. A topic's subjects are TOPIC-key and TOPIC-value.

Examples:
  strand schema add orders-value order.avsc
  strand schema check orders-value order.avsc          would the subject take it?
  strand schema show orders-value
  strand produce orders --schema < orders.jsonl        `strand consume` prints JSON again
  strand schema import http://old-registry:8081        with the same ids";

/// Register and show Avro, Protobuf and JSON schemas
#[derive(Debug, Args)]
#[command(arg_required_else_help = true, after_help = AFTER_HELP)]
pub(crate) struct SchemaCommand {
    #[command(subcommand)]
    action: SchemaSubcommand,
}

#[derive(Debug, Subcommand)]
enum SchemaSubcommand {
    List(show::ListSubjectsArgs),
    Show(show::ShowSchemaArgs),
    /// Add a version to a subject, unless it has that schema
    Add(change::SchemaFileArgs),
    /// Check whether a subject would take a schema; exits with 4 if not
    Check(change::SchemaFileArgs),
    Compatibility(change::CompatibilityArgs),
    Delete(change::DeleteSchemaArgs),
    Import(import::ImportSchemasArgs),
}

pub(crate) async fn run(command: SchemaCommand, session: &CliSession) -> Result<(), CliError> {
    match command.action {
        SchemaSubcommand::List(args) => show::list(args, session).await,
        SchemaSubcommand::Show(args) => show::show(args, session).await,
        SchemaSubcommand::Add(args) => change::add(args, false, session).await,
        SchemaSubcommand::Check(args) => change::add(args, true, session).await,
        SchemaSubcommand::Compatibility(args) => change::set_level(args, session).await,
        SchemaSubcommand::Delete(args) => change::delete(args, session).await,
        SchemaSubcommand::Import(args) => import::run(args, session).await,
    }
}
