//! `strand exchange`: AMQP's routing, with vhosts and policies.

mod bindings;
mod import;
mod manage;
mod policy;
mod publish;
mod route;
mod vhost;

use clap::{Args, Subcommand};
use cli_records::failure::CliError;
use cli_records::output::notice;
use cli_records::session::CliSession;
use definitions::names::{shown_destination, shown_name, type_and_name};

use super::queue::VhostOption;

const AFTER_HELP: &str = "\
An exchange routes each message to the queues and exchanges whose bindings match it. The default exchange, whose name is \
'', routes a message to the queue that its key names.

Examples:
  strand exchange create events --type topic
  strand exchange bind events --queue mail --key 'user.*'
  strand exchange route events --key user.created        where would this message go?
  strand exchange publish events --key user.created hello
  strand exchange import definitions.json                as exported by RabbitMQ";

/// Route messages to queues: exchanges, bindings, vhosts and policies
#[derive(Debug, Args)]
#[command(arg_required_else_help = true, after_help = AFTER_HELP)]
pub(crate) struct ExchangeCommand {
    #[command(flatten)]
    vhost: VhostOption,
    #[command(subcommand)]
    action: ExchangeAction,
}

#[derive(Debug, Subcommand)]
enum ExchangeAction {
    Create(manage::CreateExchangeArgs),
    /// List the exchanges
    List,
    Describe(manage::DescribeExchangeArgs),
    Delete(manage::DeleteExchangeArgs),
    /// Route an exchange's messages to a queue or another exchange
    #[command(after_help = bindings::BIND_HELP)]
    Bind(bindings::BindingArgs),
    /// Remove a binding
    #[command(after_help = bindings::UNBIND_HELP)]
    Unbind(bindings::BindingArgs),
    Bindings(bindings::ListBindingsArgs),
    Publish(Box<publish::PublishArgs>),
    Route(route::RouteArgs),
    Vhost(vhost::VhostCommand),
    Policy(policy::PolicyCommand),
    Import(import::ImportArgs),
}

pub(crate) async fn run(command: ExchangeCommand, session: &CliSession) -> Result<(), CliError> {
    let admin = &command.vhost.admin(session);
    match command.action {
        ExchangeAction::Create(args) => manage::create(args, admin, session).await,
        ExchangeAction::List => manage::list(admin, session).await,
        ExchangeAction::Describe(args) => manage::describe(args, admin, session).await,
        ExchangeAction::Delete(args) => manage::delete(args, admin, session).await,
        ExchangeAction::Bind(args) => bindings::bind(args, admin, session).await,
        ExchangeAction::Unbind(args) => bindings::unbind(args, admin, session).await,
        ExchangeAction::Bindings(args) => bindings::list(args, admin, session).await,
        ExchangeAction::Publish(args) => publish::run(*args, admin, session).await,
        ExchangeAction::Route(args) => route::run(args, admin, session).await,
        ExchangeAction::Vhost(args) => {
            if command.vhost.vhost.is_some() {
                notice("warning: --vhost has no effect: a vhost belongs to no other");
            }
            vhost::run(args, admin, session).await
        }
        ExchangeAction::Policy(args) => policy::run(args, admin, session).await,
        ExchangeAction::Import(args) => {
            import::run(args, command.vhost.vhost.as_deref(), session).await
        }
    }
}
