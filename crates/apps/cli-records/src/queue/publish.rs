//! Sends the messages of `strand exchange publish`.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde_json::json;
use strandline_client::{Admin, AmqpProperties, ExchangeMessage};

use super::source::{BodiesArgs, StoredCount};
use crate::failure::{CliError, ExitKind};
use crate::output::{notice, quantity};
use crate::runtime::CommandFuture;
use crate::session::CliSession;

const NO_ROUTE: &str =
    "no queue is bound for this key and these headers (`strand exchange route` shows why)";

/// What to publish, and where.
#[derive(Debug)]
pub struct ExchangePublication {
    /// Empty for the default exchange.
    pub exchange: String,
    /// The exchange's name as the result prints it.
    pub shown_exchange: String,
    /// The routing key of every message.
    pub routing_key: String,
    /// The properties of every message.
    pub properties: AmqpProperties,
    /// The source of the messages' bodies.
    pub bodies: BodiesArgs,
    /// Whether a message that reaches no queue is dropped, instead of failing the command.
    pub drop_unrouted: bool,
}

/// Publishes the messages and prints the result.
pub fn run<'a>(
    args: ExchangePublication,
    admin: &'a Admin,
    session: &'a CliSession,
) -> CommandFuture<'a> {
    Box::pin(publish(args, admin, session))
}

async fn publish(
    args: ExchangePublication,
    admin: &Admin,
    session: &CliSession,
) -> Result<(), CliError> {
    let message = |body: Bytes| ExchangeMessage {
        routing_key: args.routing_key.clone(),
        properties: args.properties.clone(),
        body,
    };
    let (mut batches, mut count) = (args.bodies.open()?, StoredCount::default());
    let (mut unrouted, mut queues) = (0, BTreeMap::<String, u64>::new());
    loop {
        let messages: Vec<_> = match batches.next().await {
            Ok(Some(bodies)) => bodies.into_iter().map(&message).collect(),
            Ok(None) => break,
            Err(error) => return count.failed(error),
        };
        let outcomes = match admin.publish(&args.exchange, messages).await {
            Ok(outcomes) => outcomes,
            Err(error) => return count.failed(error.into()),
        };
        for outcome in outcomes {
            count.note(match outcome {
                Err(refusal) => Err(refusal.into()),
                Ok(routed) if routed.routed == 0 && !args.drop_unrouted => {
                    Err(CliError::new(ExitKind::NotFound, "NO_ROUTE", NO_ROUTE))
                }
                Ok(routed) => {
                    unrouted += u64::from(routed.routed == 0);
                    routed
                        .queues
                        .into_iter()
                        .for_each(|queue| *queues.entry(queue).or_default() += 1);
                    Ok(())
                }
            });
        }
        count.check()?;
    }
    if unrouted > 0 {
        notice(&format!(
            "warning: {} dropped: {NO_ROUTE}",
            quantity(unrouted, "message")
        ));
    }
    let mut line = format!(
        "{} published to {}",
        quantity(count.stored, "message"),
        args.shown_exchange
    );
    if !queues.is_empty() {
        line = format!(
            "{line}, reaching {}",
            quantity(queues.len() as u64, "queue")
        );
    }
    let shown = json!({"exchange": args.exchange, "published": count.stored, "unrouted": unrouted, "queues": queues});
    session.write(&shown, &line)
}
