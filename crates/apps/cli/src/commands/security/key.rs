//! `strand security key`.

use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{OutputFormat, write_json, write_line};
use serde_json::json;
use tls::ClusterKey;

use super::secret_file::{create_private, is_stdout, restrict_stdout, unwritable};

const AFTER_HELP: &str = "\
Examples:
  strand security key --to cluster.pem
  strand broker --cluster-key cluster.pem          the same file on every broker

Brokers authenticate each other with this key and make their certificates from it. It grants full access: give \
clients only the output of `strand security ca`. A file, also a redirected stdout, gets mode 0600.";

/// Generate a cluster key; needs no broker
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct ClusterKeyArgs {
    /// A new file for the key [default: stdout]
    #[arg(long, value_name = "FILE")]
    to: Option<PathBuf>,
}

pub(super) fn run(args: &ClusterKeyArgs, format: OutputFormat) -> Result<(), CliError> {
    let key = ClusterKey::generate()
        .map_err(|error| CliError::failed("KEY_FAILED", error.to_string()))?;
    let Some(path) = args.to.as_deref().filter(|path| !is_stdout(path)) else {
        restrict_stdout()?;
        return match format {
            OutputFormat::Json => write_json(&json!({"key": key.expose()})),
            OutputFormat::Table => write_line(key.expose().trim_end()),
        };
    };
    write_new(path, key.expose())?;
    let path = path.display().to_string();
    match format {
        OutputFormat::Json => write_json(&json!({"file": path})),
        OutputFormat::Table => write_line(&format!(
            "wrote {path}; keep it secret, and start every broker with --cluster-key {path}"
        )),
    }
}

/// Never replaces a file, which may be the only copy of a cluster's key.
fn write_new(path: &Path, text: &str) -> Result<(), CliError> {
    let written = create_private(path).and_then(|mut file| {
        file.write_all(text.as_bytes())?;
        file.sync_all()
    });
    written.map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => {
            let path = path.display();
            let message = format!("{path} exists and may be a cluster's key; name another file");
            CliError::new(ExitKind::Refused, "FILE_EXISTS", message)
        }
        _ => unwritable(path, &error),
    })
}
