//! An open connection: reads frames and runs its channels.

mod close;
mod content;
mod dispatch;
mod intake;
mod ticks;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;

use amqp_wire::{AmqpMethod, ReplyCode};
use broker::ClientOrigin;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use model::access::Principal;
use queue_service::{MESSAGE_BYTES_MAX, QueueConnection, QueueConnectionEvent};
use tokio::sync::watch;
use tokio::task::coop;
use tokio::time::{Instant, sleep};

use crate::client::AmqpClient;
use crate::fault::{AmqpConnectionEnd, AmqpFault};
use crate::handshake::OpenedAmqpConnection;
use crate::inbox::{ChannelCommand, ChannelInbox};
use crate::input::{AmqpInput, READ_BYTES};
use crate::login;
use content::ArrivingContent;
use intake::{AmqpIntake, yield_to_driver};
use ticks::ConnectionTicks;

pub(crate) use close::finish;

/// More than deliveries leave in the output.
const UNREAD_BYTES_MAX: u64 = 4 * MESSAGE_BYTES_MAX;

pub(crate) struct AmqpConnection<'a, 's> {
    client: Arc<AmqpClient>,
    origin: ClientOrigin,
    intake: AmqpIntake<'a, 's>,
    slots: BTreeMap<u16, ChannelSlot>,
    /// Each ends with its channel's number.
    channels: FuturesUnordered<BoxFuture<'static, (u16, Result<(), AmqpFault>)>>,
    registration: QueueConnection,
    ticks: ConnectionTicks,
    /// While set, nothing is read: a quota is used up, or the connection is blocked.
    resume_at: Option<Instant>,
    is_blocked: bool,
    has_published: bool,
}

/// A channel number that is in use.
enum ChannelSlot {
    Open(Arc<ChannelInbox>, Box<ArrivingContent>),
    /// The channel executes what preceded the client's `channel.close`.
    ClosedByClient,
    /// The channel has ended; the client's `channel.close-ok` frees the number.
    ClosedByBroker,
}

pub(crate) fn shutting_down() -> AmqpFault {
    let text = "the broker is shutting down; connect to another one, or try again in a moment";
    AmqpFault::new(ReplyCode::ConnectionForced, text)
}

impl<'a, 's> AmqpConnection<'a, 's> {
    pub(crate) fn new(opened: OpenedAmqpConnection, input: &'a mut AmqpInput<'s>) -> Box<Self> {
        Box::new(Self {
            origin: opened.origin,
            intake: AmqpIntake::new(input, &opened.client.listener.settings.in_flight),
            slots: BTreeMap::new(),
            channels: FuturesUnordered::new(),
            registration: opened.registration,
            ticks: ConnectionTicks::new(&opened.client),
            resume_at: None,
            is_blocked: false,
            has_published: false,
            client: opened.client,
        })
    }

    /// Serves the connection until it must end. Call [`AmqpConnection::close`] afterwards.
    pub(crate) async fn serve(
        &mut self,
        on_read: &(dyn Fn() + Send + Sync),
        stopped: &mut watch::Receiver<bool>,
    ) -> Result<Infallible, AmqpConnectionEnd> {
        // An error means the sender was dropped: stop as well.
        let mut stopped = pin!(stopped.wait_for(|stop| *stop).map(drop));
        let mut tick = pin!(sleep(self.ticks.interval));
        loop {
            while let Some(secret) = self.dispatch()? {
                Box::pin(self.update_secret(secret)).await?;
            }
            if let Some(at) = self.resume_at.filter(|at| *at < tick.deadline()) {
                tick.as_mut().reset(at);
            }
            let memory = &self.client.listener.settings.arriving;
            tokio::select! {
                biased;
                () = &mut stopped => return Err(shutting_down().into()),
                Some((number, ended)) = self.channels.next() => self.end_channel(number, ended)?,
                () = &mut tick => {
                    self.tick()?;
                    tick.as_mut().reset(Instant::now() + self.ticks.interval);
                }
                event = self.registration.next() => match event {
                    QueueConnectionEvent::Reply { channel, message, memory } => {
                        if let Some(ChannelSlot::Open(inbox, _)) = self.slots.get(&channel) {
                            inbox.push(ChannelCommand::Reply(message, memory));
                        }
                    }
                    QueueConnectionEvent::Close { reason } => {
                        return Err(AmqpFault::new(ReplyCode::ConnectionForced, reason).into());
                    }
                    QueueConnectionEvent::CutOff => {
                        if let Some(reason) = self.client.queues().cut_off_reason() {
                            return Err(AmqpFault::lost_contact(reason).into());
                        }
                    }
                },
                read = self.intake.read(memory), if self.resume_at.is_none() => {
                    let bytes = read?;
                    self.ticks.note_read();
                    on_read();
                    // A socket that is always ready must not starve the writer and the core's other tasks.
                    match bytes < READ_BYTES / 8 {
                        true => coop::consume_budget().await,
                        false => yield_to_driver().await,
                    }
                }
            }
        }
    }

    /// Renews the login of the same user. An anonymous client has nothing to renew.
    async fn update_secret(&mut self, secret: Bytes) -> Result<(), AmqpFault> {
        let client = &self.client;
        // The answer cannot wait for room: that would stop the whole connection.
        if client.output.end() - client.output.written() > UNREAD_BYTES_MAX {
            let text = format!("the client has not read the last {UNREAD_BYTES_MAX} bytes");
            return Err(AmqpFault::new(ReplyCode::ResourceError, text));
        }
        let before = client.session.lock().principal().clone();
        if before != Principal::Anonymous {
            let user = client.user.as_bytes();
            let renewed = login::verify(client.broker(), &self.origin, user, &secret).await;
            let refused = |reason: String| {
                AmqpFault::new(
                    ReplyCode::NotAllowed,
                    format!("new secret refused: {reason}"),
                )
            };
            let caller = renewed.map_err(|error| refused(error.to_string()))?;
            if *caller.principal() != before {
                return Err(refused(format!("it is not one of {before}")));
            }
            *client.session.lock() = caller;
        }
        client.output.send(0, &AmqpMethod::ConnectionUpdateSecretOk);
        Ok(())
    }
}
