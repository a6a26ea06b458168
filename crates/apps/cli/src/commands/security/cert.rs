//! `strand security cert`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{notice, write_json, write_line};
use cli_records::session::CliSession;
use serde_json::json;
use strandline_client::UserName;

use super::client_files::{ClientFileArgs, ClientLogin, LoginMethod};
use super::secret_file::{SecretFile, is_stdout, restrict_stdout, with_suffix};
use super::words;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
Examples:
  strand security cert app --to app                      writes app.crt and app.key
  strand security cert app --expires-in 365d --kafka-to client.properties
  strand security cert app > app.pem                     certificate and key in one file

The brokers need a cluster key. A certificate cannot be revoked by itself: deleting its user revokes all of them.";

/// Issue a client certificate for a user
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct CertArgs {
    /// An existing user
    user: UserName,
    /// How long it is valid, as in 365d [default and maximum: as long as the cluster key]
    #[arg(long, value_name = "TIME", value_parser = words::lifetime)]
    expires_in: Option<Duration>,
    /// Write PREFIX.crt and PREFIX.key [default: stdout, unless a client file takes them]
    #[arg(long, value_name = "PREFIX")]
    to: Option<PathBuf>,
    #[command(flatten)]
    files: ClientFileArgs,
}

pub(super) async fn run(args: CertArgs, session: &CliSession) -> Result<(), CliError> {
    let user = &args.user;
    let files = args
        .files
        .prepare(user, LoginMethod::Certificate, session)
        .await?;
    let prefix = args.to.as_deref().filter(|prefix| !is_stdout(prefix));
    let pair = prefix.map(prepare_pair).transpose()?;
    let takes_stdout = files.takes_stdout();
    let is_printed = pair.is_none() && (files.is_empty() || args.to.is_some());
    if is_printed {
        restrict_stdout()?;
    }
    let admin = session.admin();
    let (certificate, key) = answered(admin.create_certificate(user, args.expires_in)).await?;
    if let Some((certificate_file, key_file)) = pair {
        key_file.write(key.expose(), !session.json())?;
        certificate_file.write(&certificate, !session.json())?;
    }
    files.write(ClientLogin::Certificate(&certificate, &key), session)?;
    let (user, key) = (user.as_str(), key.expose());
    let said = format!("certificate of user {user} issued");
    match (is_printed, session.json()) {
        (true, true) => write_json(&json!({"user": user, "certificate": certificate, "key": key})),
        (true, false) => write_line(&format!("{}\n{}", certificate.trim_end(), key.trim_end())),
        _ if takes_stdout => {
            notice(&said);
            Ok(())
        }
        (false, true) => write_json(&json!({"user": user, "certificate": certificate})),
        (false, false) => write_line(&said),
    }
}

fn prepare_pair(prefix: &Path) -> Result<(SecretFile, SecretFile), CliError> {
    let prepare = |suffix: &str| SecretFile::prepare(&with_suffix(prefix, suffix));
    Ok((prepare(".crt")?, prepare(".key")?))
}
