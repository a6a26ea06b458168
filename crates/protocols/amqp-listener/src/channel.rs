//! One channel: executes its commands in order, and between them sends confirms and deliveries.

mod confirms;
mod consume;
mod consumer_arguments;
mod consumers;
mod deliver;
mod exchanges;
mod feed;
mod held;
mod methods;
mod prefetch;
mod publish;
mod queues;
mod transaction;
mod wake;

use std::mem;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use amqp_wire::{AmqpMethod, ReplyCode, ShortText, put_content, put_method};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use queue_service::{AmqpMessage, Settlement};
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use crate::client::AmqpClient;
use crate::fault::{AmqpFault, PUBLISH_IDS, URGENT_WAIT_MAX};
use crate::inbox::{ChannelCommand, ChannelInbox, CommandBatch};
use crate::memory::AmqpMemoryShare;
use crate::meters::CountedInGauge;
use crate::reply_to::ReplyConsumer;
use confirms::PendingPublishes;
use consumers::ChannelConsumers;
use held::{HELD_MAX, HeldDeliveries};
use transaction::AmqpTransaction;

/// The memory of an idle channel.
const CHANNEL_BYTES: usize = 4 << 10;

/// A channel may hold this many deliveries however short memory is, so that clients that acknowledge in batches go on.
const HELD_ALWAYS: usize = 1_000;

/// Dropping it returns its unacknowledged deliveries, as after a lost connection.
pub(crate) struct AmqpChannel {
    client: Arc<AmqpClient>,
    number: u16,
    /// The queue that an empty name stands for.
    last_queue: Option<Arc<str>>,
    publishes: PendingPublishes,
    /// `None` unless the channel is transactional.
    transaction: Option<Box<AmqpTransaction>>,
    consumers: ChannelConsumers,
    reply_consumer: Option<ReplyConsumer>,
    held: HeldDeliveries,
    /// Counts the entries of `publishes` and `held`.
    in_flight: AmqpMemoryShare,
    _memory: AmqpMemoryShare,
    _open: CountedInGauge,
}

impl AmqpChannel {
    pub(crate) fn new(client: Arc<AmqpClient>, number: u16) -> Result<Self, AmqpFault> {
        Ok(Self {
            _memory: admit(&client, CHANNEL_BYTES)?,
            in_flight: client.listener.settings.in_flight.share(0),
            number,
            last_queue: None,
            publishes: PendingPublishes::default(),
            transaction: None,
            consumers: ChannelConsumers::default(),
            reply_consumer: None,
            held: HeldDeliveries::new(client.clone()),
            _open: CountedInGauge::new(&client.listener.meters.channels),
            client,
        })
    }

    /// Runs until a [`ChannelCommand::Close`] or a fault. Then waits until the channel's publishes are stored, and its
    /// deliveries are settled or returned. After a fault that wait is bounded, because the client must learn of it.
    pub(crate) async fn run(&mut self, inbox: &ChannelInbox) -> Result<(), AmqpFault> {
        let served = self.serve(inbox).await;
        let limit = match &served {
            Ok(()) => Duration::MAX,
            Err(fault) if fault.is_urgent => URGENT_WAIT_MAX,
            Err(_) => self.client.listener.settings.stall_max,
        };
        if served.as_ref().is_err_and(AmqpFault::sends_away) {
            self.client.is_sent_away.store(true, Relaxed);
        }
        // Boxed, as is every step that an idle channel does not take, to keep this future small.
        let closed = Box::pin(timeout(limit, self.close())).await;
        match (served, closed.unwrap_or(Ok(()))) {
            (Err(first), Err(later))
                if later.code.closes_connection() && !first.code.closes_connection() =>
            {
                Err(later)
            }
            (served, closed) => served.and(closed),
        }
    }

    async fn serve(&mut self, inbox: &ChannelInbox) -> Result<(), AmqpFault> {
        loop {
            let may_deliver = self.may_hold_more();
            self.consumers.count_held(self.held.of_consumers());
            let began = self.transaction.as_ref().and_then(|open| open.began);
            tokio::select! {
                batch = inbox.take() => {
                    let client = self.client.clone();
                    if Box::pin(client.metered(Box::pin(self.execute(batch)))).await?.is_break() {
                        return Ok(());
                    }
                }
                () = self.publishes.wait(&self.client, self.number) => {
                    self.publishes.report(&self.client, self.number)?;
                }
                read = self.consumers.next(&self.client, self.number), if may_deliver => self.deliver(read)?,
                // Other channels may have freed memory meanwhile.
                () = async { Box::pin(sleep(self.client.listener.settings.check_interval)).await }, if !may_deliver => {}
                fault = transaction::overdue(began, &self.client) => return Err(fault),
                source = self.held.next_timeout(self.number) => return Err(self.timed_out(&*source?)),
            }
        }
    }

    /// Counts what is in flight, and returns whether there is no memory for more of it.
    fn lacks_memory(&mut self) -> bool {
        (self.in_flight).follow(self.publishes.memory() + self.held.memory());
        self.in_flight.is_in_excess()
    }

    /// Whether the channel may get another delivery.
    fn may_hold_more(&mut self) -> bool {
        let lacks_memory = self.lacks_memory();
        self.held.count() < if lacks_memory { HELD_ALWAYS } else { HELD_MAX }
    }

    /// Breaks at a [`ChannelCommand::Close`].
    async fn execute(&mut self, mut batch: CommandBatch) -> Result<ControlFlow<()>, AmqpFault> {
        let mut allowed = None;
        for command in mem::take(&mut batch.commands) {
            match command {
                ChannelCommand::Publish(publish) => {
                    self.held.submit();
                    let published = self.publish(publish, &mut allowed).await;
                    published.map_err(|fault| fault.caused_by(PUBLISH_IDS))?;
                }
                ChannelCommand::Method(method) => {
                    let ids = method.ids();
                    let executed = match settlement_of(&method) {
                        Some((tag, is_multiple, how)) => {
                            let is_deferred = self.transaction.is_some();
                            self.held.settle(tag, is_multiple, how, is_deferred)
                        }
                        None => {
                            allowed = None;
                            self.held.submit();
                            Box::pin(self.execute_method(method)).await
                        }
                    };
                    executed.map_err(|fault| fault.caused_by(ids))?;
                }
                ChannelCommand::Reply(message, memory) => {
                    self.client.output.room_for_command(self.number).await;
                    self.deliver_reply(&message, memory)?;
                }
                ChannelCommand::Fail(fault) => return Err(fault),
                ChannelCommand::Close => return Ok(ControlFlow::Break(())),
            }
        }
        self.held.submit();
        Ok(ControlFlow::Continue(()))
    }

    async fn close(&mut self) -> Result<(), AmqpFault> {
        self.reply_consumer = None;
        self.transaction = None;
        self.consumers.pause();
        self.held.submit();
        self.held.wait_until_written(self.number).await;
        if self.client.output.is_closed() {
            self.held.return_lost();
        } else {
            self.held.restore_uncommitted();
            self.held.requeue_unacked();
        }
        self.consumers.cancel_all().await;
        let stored = self.publishes.finish(&self.client, self.number).await;
        stored.and(self.held.wait_until_applied().await)
    }

    fn send(&self, method: &AmqpMethod) {
        self.client.output.send(self.number, method);
    }

    fn send_with_content(&self, method: &AmqpMethod, message: &AmqpMessage) {
        let (client, channel) = (&self.client, self.number);
        client.output.append(channel, |out, _| {
            put_method(out, channel, method);
            let (properties, body) = (&message.properties, &message.body);
            put_content(out, channel, properties, body, client.frame_bytes_max);
        });
    }
}

impl Drop for AmqpChannel {
    fn drop(&mut self) {
        self.consumers.pause();
        self.held.return_lost();
    }
}

/// The memory for a new channel or consumer.
fn admit(client: &AmqpClient, bytes: usize) -> Result<AmqpMemoryShare, AmqpFault> {
    let share = client.listener.settings.channels.admit(bytes);
    share.map_err(|text| AmqpFault::new(ReplyCode::ResourceError, text))
}

/// The delivery tag that a method settles, whether it includes the earlier ones, and how.
fn settlement_of(method: &AmqpMethod) -> Option<(u64, bool, Settlement)> {
    match *method {
        AmqpMethod::BasicAck {
            delivery_tag,
            multiple,
        } => Some((delivery_tag, multiple, Settlement::Accept)),
        AmqpMethod::BasicNack {
            delivery_tag,
            multiple,
            requeue,
        } => match requeue {
            true => Some((delivery_tag, multiple, Settlement::Requeue)),
            false => Some((delivery_tag, multiple, Settlement::Reject)),
        },
        AmqpMethod::BasicReject {
            delivery_tag,
            requeue,
        } => match requeue {
            true => Some((delivery_tag, false, Settlement::Fail(None))),
            false => Some((delivery_tag, false, Settlement::Reject)),
        },
        _ => None,
    }
}

/// A name that no client can guess, such as `amq.gen-…`.
fn generated_name(prefix: &str) -> ShortText {
    let random = BASE64_URL_SAFE_NO_PAD.encode(Uuid::new_v4().as_bytes());
    format!("{prefix}-{random}").into()
}
