//! `strand queue`: work queues and their messages.

mod activity;
mod connections;
mod create;
mod dead_letters;
mod delete;
mod import;
mod peek;
mod search;
mod show;

use clap::{Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::queue::settle::{self, LeaseRequest};
use cli_records::queue::{receive, send, work};
use cli_records::session::CliSession;
use strandline_client::Admin;

const AFTER_HELP: &str = "\
A message is held by one worker at a time, under a lease, until it is acknowledged. If the lease ends first, the message \
returns to the queue. AMQP clients see the same queues.

Examples:
  strand queue create mail
  strand queue send mail hello
  strand queue peek mail                          changes nothing
  strand queue receive mail                       prints a lease and the message
  strand queue ack mail LEASE
  strand queue work mail -- ./send-mail.sh        runs a command for each message
  strand queue dead-letters mail";

/// Manage work queues; send, receive and settle their messages
#[derive(Debug, Args)]
#[command(arg_required_else_help = true, after_help = AFTER_HELP)]
pub(crate) struct QueueCliCommand {
    #[command(flatten)]
    vhost: VhostOption,
    #[command(subcommand)]
    action: QueueCliAction,
}

#[derive(Debug, Subcommand)]
enum QueueCliAction {
    Create(Box<create::CreateQueueArgs>),
    List(show::ListQueuesArgs),
    Describe(show::DescribeQueueArgs),
    History(activity::QueueHistoryArgs),
    Consumers(activity::QueueConsumersArgs),
    Peek(peek::PeekMessagesArgs),
    Delete(delete::DeleteQueueArgs),
    Purge(delete::PurgeQueueArgs),
    Send(send::SendMessagesArgs),
    Receive(receive::ReceiveMessagesArgs),
    Work(work::WorkArgs),
    /// Remove messages that have been handled
    #[command(visible_alias = "acknowledge", after_help = settle::ACK_HELP)]
    Ack(settle::LeasesArgs),
    Release(settle::ReleaseLeasesArgs),
    /// Make messages dead letters at once
    #[command(after_help = settle::REJECT_HELP)]
    Reject(settle::LeasesArgs),
    Extend(settle::ExtendLeasesArgs),
    DeadLetters(dead_letters::DeadLettersArgs),
    Redrive(dead_letters::RedriveArgs),
    Import(import::ImportMessagesArgs),
    Connections(connections::ConnectionsCommand),
}

/// `--vhost`, in any position.
#[derive(Debug, Args)]
pub(crate) struct VhostOption {
    /// The virtual host [default: /]
    #[arg(long, global = true, value_name = "NAME")]
    pub(crate) vhost: Option<String>,
}

impl VhostOption {
    pub(crate) fn admin(&self, session: &CliSession) -> Admin {
        session
            .admin()
            .in_vhost(self.vhost.as_deref().unwrap_or_default())
    }
}

pub(crate) async fn run(command: QueueCliCommand, session: &CliSession) -> Result<(), CliError> {
    let admin = &command.vhost.admin(session);
    match command.action {
        QueueCliAction::Create(args) => create::run(*args, admin, session).await,
        QueueCliAction::List(args) => show::list(args, admin, session).await,
        QueueCliAction::Describe(args) => show::describe(args, admin, session).await,
        QueueCliAction::History(args) => activity::history(args, admin, session).await,
        QueueCliAction::Consumers(args) => activity::consumers(args, admin, session).await,
        QueueCliAction::Peek(args) => peek::run(args, admin, session).await,
        QueueCliAction::Delete(args) => delete::delete(args, admin, session).await,
        QueueCliAction::Purge(args) => delete::purge(args, admin, session).await,
        QueueCliAction::Send(args) => send::run(args, admin, session).await,
        QueueCliAction::Receive(args) => receive::run(args, admin, session).await,
        QueueCliAction::Work(args) => work::run(args, admin, session).await,
        QueueCliAction::Ack(args) => {
            settle::run(args, LeaseRequest::Acknowledge, admin, session).await
        }
        QueueCliAction::Release(args) => settle::release(args, admin, session).await,
        QueueCliAction::Reject(args) => {
            settle::run(args, LeaseRequest::Reject, admin, session).await
        }
        QueueCliAction::Extend(args) => settle::extend(args, admin, session).await,
        QueueCliAction::DeadLetters(args) => dead_letters::run(args, admin, session).await,
        QueueCliAction::Redrive(args) => dead_letters::redrive(args, admin, session).await,
        QueueCliAction::Import(args) => import::run(args, command.vhost.vhost, session).await,
        QueueCliAction::Connections(args) => {
            connections::run(args, command.vhost.vhost.as_deref(), session).await
        }
    }
}
