//! The options of `strand exchange publish`.

use std::time::Duration;

use clap::Args;
use cli_records::failure::CliError;
use cli_records::parsers::duration;
use cli_records::queue::publish::{self, ExchangePublication};
use cli_records::queue::source::BodiesArgs;
use cli_records::session::CliSession;
use readable::millis_of;
use strandline_client::{Admin, AmqpProperties, AmqpValue};

use super::route::RoutingArgs;
use super::shown_name;
use crate::amqp_table;
use crate::arguments::distinct_keys;

const AFTER_HELP: &str = "\
Each argument is a message. Without any, each line of the input is one, without its \\n or \\r\\n.
The command fails with NO_ROUTE if a message reaches no queue.

Examples:
  strand exchange publish events --key user.created '{\"id\":7}' --content-type application/json
  strand exchange publish amq.headers --header format=pdf --file jobs.txt";

/// AMQP's delivery mode for a persistent message.
const PERSISTENT: u8 = 2;

/// Publish messages to an exchange
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct PublishArgs {
    #[command(flatten)]
    routing: RoutingArgs,
    #[command(flatten)]
    bodies: BodiesArgs,
    /// Drop the messages that reach no queue, and go on
    #[arg(long)]
    drop_unrouted: bool,
    #[command(flatten)]
    properties: PropertyArgs,
}

#[derive(Debug, Args)]
struct PropertyArgs {
    /// Higher priorities are delivered first, up to the queue's --max-priority
    #[arg(long, value_name = "N")]
    priority: Option<u8>,
    /// The wait in its queues before a message is ready
    #[arg(long, value_name = "TIME", value_parser = duration)]
    delay: Option<Duration>,
    /// How long a message may be ready before it dies [default: the queue's limit]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    ttl: Option<Duration>,
    /// The body's MIME type
    #[arg(long, value_name = "TYPE")]
    content_type: Option<String>,
    /// The application's id for the message
    #[arg(long, value_name = "ID")]
    message_id: Option<String>,
    /// Relates a reply to its request
    #[arg(long, value_name = "ID")]
    correlation_id: Option<String>,
    /// The queue for the reply
    #[arg(long, value_name = "QUEUE")]
    reply_to: Option<String>,
}

impl PropertyArgs {
    fn into_properties(self, routing: &RoutingArgs) -> Result<AmqpProperties, CliError> {
        distinct_keys("--header", routing.headers.clone())?;
        let mut headers = amqp_table::from_pairs(routing.headers.clone());
        if let Some(delay) = self.delay {
            let delay = AmqpValue::Integer(millis_of(delay));
            amqp_table::insert_option(&mut headers, "--delay", "x-strandline-delay", delay)?;
        }
        Ok(AmqpProperties {
            headers,
            delivery_mode: Some(PERSISTENT),
            priority: self.priority,
            expiration: self.ttl.map(|ttl| ttl.as_millis().to_string()),
            content_type: self.content_type,
            message_id: self.message_id,
            correlation_id: self.correlation_id,
            reply_to: self.reply_to,
            ..AmqpProperties::default()
        })
    }
}

pub(super) async fn run(
    args: PublishArgs,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let routing = &args.routing;
    let properties = args.properties.into_properties(routing)?;
    let publication = ExchangePublication {
        exchange: routing.exchange.clone(),
        shown_exchange: shown_name(&routing.exchange),
        routing_key: routing.key.clone(),
        properties,
        bodies: args.bodies,
        drop_unrouted: args.drop_unrouted,
    };
    publish::run(publication, admin, session).await
}
