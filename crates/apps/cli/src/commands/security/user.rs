//! `strand security user`.

use clap::{Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::output::{notice, write_json, write_line, write_table};
use cli_records::session::CliSession;
use serde::Serialize;
use serde_json::json;
use strandline_client::{
    AccessRule, CLUSTER_RESOURCE, Grantee, Operation, PatternType, Permission, ResourceType,
    RoleName, Secret, UserDescription, UserName, UserUpdate, WILDCARD,
};

use super::client_files::{ClientFileArgs, ClientFiles, ClientLogin, LoginMethod};
use super::password::PasswordArgs;
use super::secret_file::restrict_stdout;
use super::warn_of_pending;
use super::words::listed;
use crate::confirm::require_confirmation;
use crate::waiting::answered;

const ADD_HELP: &str = "\
Examples:
  strand security user add app                    prints a generated password, once
  strand security user add app --profile-to app.toml --kafka-to client.properties
  strand security user add alice --admin --ask-password
  strand security user add billing --no-password --role readers

A new user may do nothing in a closed cluster until `strand security allow` grants it something.";

const PASSWORD_HELP: &str = "\
Examples:
  strand security user password app --profile-to app.toml       generates a new one
  strand security user password app --password-file -           reads it from stdin
  strand security user password app --remove

Clients that logged in with the old password are refused from their next request.";

const TAGS: [&str; 5] = [
    "administrator",
    "monitoring",
    "policymaker",
    "management",
    "impersonator",
];

/// The options that need a password.
const WITH_PASSWORD: [&str; 7] = [
    "password_file",
    "ask_password",
    "profile_to",
    "kafka_to",
    "librdkafka_to",
    "kafkajs_to",
    "ca_file",
];

/// Add, change, delete and list users
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub(super) struct UserCommand {
    #[command(subcommand)]
    action: UserAction,
}

#[derive(Debug, Subcommand)]
enum UserAction {
    Add(AddUserArgs),
    Password(SetPasswordArgs),
    /// Delete a user with its tokens, rules and quotas; its certificates stop working
    Delete {
        /// The user
        name: UserName,
        /// Do not ask for confirmation
        #[arg(long, short)]
        yes: bool,
    },
    /// Replace a user's tags, which give rights as in RabbitMQ
    Tags {
        /// The user
        name: UserName,
        /// The new tags
        #[arg(value_name = "TAG", required_unless_present = "none", value_parser = TAGS)]
        tags: Vec<String>,
        /// Remove all tags
        #[arg(long, conflicts_with = "tags")]
        none: bool,
    },
    /// List the users
    List,
}

/// Add a user
#[derive(Debug, Args)]
#[command(after_help = ADD_HELP)]
struct AddUserArgs {
    /// The user's name
    name: UserName,
    /// Assign a role; may be repeated
    #[arg(long = "role", value_name = "ROLE", value_parser = super::role::role)]
    roles: Vec<RoleName>,
    /// Allow everything: on the cluster and on all topics, groups and transactional ids
    #[arg(long)]
    admin: bool,
    /// For a user that logs in only by token, JWT or certificate
    #[arg(long, conflicts_with_all = WITH_PASSWORD)]
    no_password: bool,
    #[command(flatten)]
    password: PasswordArgs,
    #[command(flatten)]
    files: ClientFileArgs,
}

/// Replace or remove a user's password
#[derive(Debug, Args)]
#[command(after_help = PASSWORD_HELP)]
struct SetPasswordArgs {
    /// The user
    name: UserName,
    /// Remove the password; tokens and certificates keep working
    #[arg(long, conflicts_with_all = WITH_PASSWORD)]
    remove: bool,
    #[command(flatten)]
    password: PasswordArgs,
    #[command(flatten)]
    files: ClientFileArgs,
}

#[derive(Serialize)]
struct ChangedUserJson<'a> {
    user: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    password: Option<&'a str>,
}

/// A password that is about to be set, and the files that will hold it.
struct PendingPassword {
    secret: Secret,
    files: ClientFiles,
    is_printed: bool,
}

pub(super) async fn run(command: UserCommand, session: &CliSession) -> Result<(), CliError> {
    match command.action {
        UserAction::Add(args) => add(args, session).await,
        UserAction::Password(args) => set_password(args, session).await,
        UserAction::Delete { name, yes } => delete(&name, yes, session).await,
        UserAction::Tags { name, tags, .. } => {
            super::permission::set_tags(&name, tags, session).await
        }
        UserAction::List => list(session).await,
    }
}

async fn add(args: AddUserArgs, session: &CliSession) -> Result<(), CliError> {
    let (name, admin) = (&args.name, session.admin());
    let pending = match args.no_password {
        true => None,
        false => Some(prepare(name, &args.password, &args.files, session).await?),
    };
    let password = pending.as_ref().map(|pending| &pending.secret);
    answered(admin.create_user(name, password, &args.roles)).await?;
    let granted = match args.admin {
        true => admin.update_rules(&admin_rules(name), &[]).await.map(drop),
        false => Ok(()),
    };
    // The password is delivered even if the rules failed, because the user exists.
    conclude(name, "added", pending, session)?;
    granted.map_err(|error| {
        let rest = "the user exists but may be no administrator; see `strand security rules`";
        CliError::from(error).followed_by(rest)
    })
}

async fn set_password(args: SetPasswordArgs, session: &CliSession) -> Result<(), CliError> {
    let name = &args.name;
    let pending = match args.remove {
        true => None,
        false => Some(prepare(name, &args.password, &args.files, session).await?),
    };
    let update = UserUpdate {
        password: pending.as_ref().map(|pending| pending.secret.clone()),
        remove_password: args.remove,
        ..UserUpdate::default()
    };
    let admin = session.admin();
    answered(admin.update_user(name, update)).await?;
    warn_of_pending(&admin);
    let done = match args.remove {
        true => "has no password now",
        false => "has a new password",
    };
    conclude(name, done, pending, session)
}

async fn prepare(
    name: &UserName,
    source: &PasswordArgs,
    files: &ClientFileArgs,
    session: &CliSession,
) -> Result<PendingPassword, CliError> {
    let secret = source.read()?;
    let files = files
        .prepare(name, LoginMethod::Password(&secret), session)
        .await?;
    let is_printed = source.is_generated() && files.is_empty();
    if is_printed {
        restrict_stdout()?;
    }
    Ok(PendingPassword {
        secret,
        files,
        is_printed,
    })
}

/// Writes the client files and prints the result.
fn conclude(
    name: &UserName,
    done: &str,
    pending: Option<PendingPassword>,
    session: &CliSession,
) -> Result<(), CliError> {
    let said = format!("user {name} {done}");
    let mut printed = None;
    if let Some(PendingPassword {
        secret,
        files,
        is_printed,
    }) = pending
    {
        let takes_stdout = files.takes_stdout();
        let written = files.write(ClientLogin::Password(&secret), session);
        let rest =
            format!("{said}; `strand security user password` writes the files with a new password");
        written.map_err(|error| error.followed_by(&rest))?;
        if takes_stdout {
            notice(&said);
            return Ok(());
        }
        printed = is_printed.then_some(secret);
    }
    let (user, password) = (name.as_str(), printed.as_ref().map(Secret::expose));
    match (session.json(), password) {
        (true, _) => write_json(&ChangedUserJson { user, password }),
        (false, Some(password)) => write_line(&format!(
            "{said}; the password is shown only once\npassword: {password}"
        )),
        (false, None) => write_line(&said),
    }
}

fn admin_rules(name: &UserName) -> [AccessRule; 4] {
    let resources = [
        (ResourceType::Cluster, CLUSTER_RESOURCE),
        (ResourceType::Topic, WILDCARD),
        (ResourceType::Group, WILDCARD),
        (ResourceType::TransactionalId, WILDCARD),
    ];
    resources.map(|(resource_type, resource)| AccessRule {
        grantee: Grantee::User(name.clone()),
        resource_type,
        pattern: PatternType::Literal,
        name: resource.to_owned(),
        host: None,
        operation: Operation::All,
        permission: Permission::Allow,
    })
}

async fn delete(name: &UserName, yes: bool, session: &CliSession) -> Result<(), CliError> {
    let question = format!("Delete the user {name} with its tokens, rules and quotas?");
    require_confirmation(yes, &question, &format!("{name} was not deleted"))?;
    let admin = session.admin();
    answered(admin.delete_user(name)).await?;
    warn_of_pending(&admin);
    conclude(name, "deleted", None, session)
}

async fn list(session: &CliSession) -> Result<(), CliError> {
    let users = answered(session.admin().list_users()).await?;
    if session.json() {
        let json = |user: &UserDescription| {
            let (roles, mechanisms) = (&user.roles, &user.mechanisms);
            json!({"user": user.name, "roles": roles, "mechanisms": mechanisms, "tags": user.tags})
        };
        return write_json(&users.iter().map(json).collect::<Vec<_>>());
    }
    if users.is_empty() {
        return write_line("no users");
    }
    let row = |user: &UserDescription| {
        [
            user.name.clone(),
            listed(&user.roles),
            listed(&user.mechanisms),
            listed(&user.tags),
        ]
    };
    write_table(["USER", "ROLES", "PASSWORD", "TAGS"], users.iter().map(row))
}
