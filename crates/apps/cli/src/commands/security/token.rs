//! `strand security token`.

use std::time::Duration;

use clap::{Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::output::{notice, write_json, write_line, write_table};
use cli_records::session::CliSession;
use readable::format_millis;
use serde::Serialize;
use serde_json::json;
use strandline_client::{Timestamp, TokenDescription, TokenId, UserName};

use super::client_files::{ClientFileArgs, ClientLogin, LoginMethod};
use super::secret_file::restrict_stdout;
use super::{warn_of_pending, words};
use crate::waiting::answered;

const CREATE_HELP: &str = "\
Examples:
  strand security token create app --expires-in 30d > token       stdout has only the token
  strand security token create app --profile-to app.toml

A token has its user's rights and needs TLS. Kafka clients send it as the password of SASL PLAIN, gRPC and HTTP \
clients as `authorization: Bearer TOKEN`. It is shown only once.";

/// Create, revoke and list tokens
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub(super) struct TokenCommand {
    #[command(subcommand)]
    action: TokenAction,
}

#[derive(Debug, Subcommand)]
enum TokenAction {
    Create(CreateTokenArgs),
    /// Revoke a token; its clients are refused from their next request
    Revoke {
        /// The id that `strand security token list` shows
        // Parsed later, because clap would echo a token given by mistake.
        id: String,
    },
    /// List the tokens, without their secrets; `session` marks a sign-in to the console
    List {
        /// Only this user's
        user: Option<UserName>,
    },
}

/// Create a token for a user
#[derive(Debug, Args)]
#[command(after_help = CREATE_HELP)]
struct CreateTokenArgs {
    /// An existing user
    user: UserName,
    /// How long it is valid, as in 12h or 30d [default: until it is revoked]
    #[arg(long, value_name = "TIME", value_parser = words::lifetime)]
    expires_in: Option<Duration>,
    #[command(flatten)]
    files: ClientFileArgs,
}

#[derive(Serialize)]
struct TokenJson<'a> {
    id: String,
    user: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    token: Option<&'a str>,
    created_ms: i64,
    expires_ms: Option<i64>,
    is_session: bool,
}

pub(super) async fn run(command: TokenCommand, session: &CliSession) -> Result<(), CliError> {
    match command.action {
        TokenAction::Create(args) => create(args, session).await,
        TokenAction::Revoke { id } => {
            revoke(id.parse::<TokenId>().map_err(CliError::usage)?, session).await
        }
        TokenAction::List { user } => list(user.as_ref(), session).await,
    }
}

async fn create(args: CreateTokenArgs, session: &CliSession) -> Result<(), CliError> {
    let files = args
        .files
        .prepare(&args.user, LoginMethod::Token, session)
        .await?;
    let is_printed = files.is_empty() || (session.json() && !files.takes_stdout());
    if is_printed {
        restrict_stdout()?;
    }
    let admin = session.admin();
    let (token, secret) = answered(admin.create_token(&args.user, args.expires_in)).await?;
    let id = token.id;
    let rest = format!("the token exists; remove it with `strand security token revoke {id}`");
    let written = files.write(ClientLogin::Token(&secret), session);
    written.map_err(|error| error.followed_by(&rest))?;
    if is_printed && session.json() {
        return write_json(&token_json(&token, Some(secret.expose())));
    }
    let (user, expiry) = (&token.user, expiry(&token));
    notice(&format!(
        "token {id} of user {user} created; expires: {expiry}"
    ));
    match is_printed {
        true => write_line(secret.expose()),
        false => Ok(()),
    }
}

async fn revoke(id: TokenId, session: &CliSession) -> Result<(), CliError> {
    let admin = session.admin();
    answered(admin.delete_token(id)).await?;
    warn_of_pending(&admin);
    session.write(
        &json!({"id": id.to_string()}),
        &format!("token {id} revoked"),
    )
}

async fn list(user: Option<&UserName>, session: &CliSession) -> Result<(), CliError> {
    let mut tokens = answered(session.admin().list_tokens(user)).await?;
    tokens.sort_by(|left, right| (&left.user, left.created).cmp(&(&right.user, right.created)));
    if session.json() {
        let tokens = tokens.iter().map(|token| token_json(token, None));
        return write_json(&tokens.collect::<Vec<_>>());
    }
    if tokens.is_empty() {
        return write_line("no tokens");
    }
    let rows = tokens.iter().map(|token| {
        let created = format_millis(token.created.as_millis());
        [
            token.id.to_string(),
            token.user.clone(),
            created,
            expiry(token),
            String::from(if token.is_session { "session" } else { "" }),
        ]
    });
    write_table(["ID", "USER", "CREATED", "EXPIRES", ""], rows)
}

fn expiry(token: &TokenDescription) -> String {
    match token.expires {
        Some(time) => format_millis(time.as_millis()),
        None => "never".to_owned(),
    }
}

fn token_json<'a>(token: &'a TokenDescription, secret: Option<&'a str>) -> TokenJson<'a> {
    TokenJson {
        id: token.id.to_string(),
        user: &token.user,
        token: secret,
        created_ms: token.created.as_millis(),
        expires_ms: token.expires.map(Timestamp::as_millis),
        is_session: token.is_session,
    }
}
