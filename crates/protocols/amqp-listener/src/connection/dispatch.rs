//! Passes frames to their channels, and opens and frees channel numbers.

use std::sync::Arc;

use amqp_wire::{AmqpMethod, FramePayload, ReplyCode};
use bytes::Bytes;
use model::access::QuotaKey;
use queue_service::MESSAGE_BYTES_MAX;
use tokio::time::Instant;

use super::content::ArrivingContent;
use super::{AmqpConnection, ChannelSlot};
use crate::channel::AmqpChannel;
use crate::fault::{AmqpConnectionEnd, AmqpFault};
use crate::inbox::{ChannelCommand, ChannelInbox, message_bytes};
use crate::meters;
use crate::warnings::{AmqpWarningKind, log_field};

/// The limit for the incomplete messages of all channels of a connection.
const ARRIVING_BYTES_MAX: usize = 4 * MESSAGE_BYTES_MAX as usize;

/// The id of the class `connection`, whose methods belong on channel 0.
const CONNECTION_CLASS: u16 = 10;

/// The publishes of one call of [`AmqpConnection::dispatch`].
#[derive(Default)]
struct PublishTally {
    has_begun: bool,
    messages: u64,
    bytes: usize,
}

impl AmqpConnection<'_, '_> {
    /// Handles the frames that have been read. Stops at a `connection.update-secret` and returns its secret.
    pub(super) fn dispatch(&mut self) -> Result<Option<Bytes>, AmqpConnectionEnd> {
        let mut tally = PublishTally::default();
        let dispatched = self.dispatch_frames(&mut tally);
        if tally.messages > 0 {
            let client = &self.client;
            client.listener.meters.published.increment(tally.messages);
            if let Some(pause) = client.charge(QuotaKey::ProduceBytes, tally.bytes) {
                self.resume_at = Some(Instant::now() + pause);
            }
        }
        dispatched
    }

    fn dispatch_frames(
        &mut self,
        tally: &mut PublishTally,
    ) -> Result<Option<Bytes>, AmqpConnectionEnd> {
        while self.resume_at.is_none()
            && let Some(frame) = self.intake.input.frame().map_err(AmqpFault::from)?
        {
            match (frame.channel, frame.payload) {
                (0, FramePayload::Heartbeat) => {}
                (0, FramePayload::Method(AmqpMethod::ConnectionClose { .. })) => {
                    return Err(AmqpConnectionEnd::ClosedByClient);
                }
                (
                    0,
                    FramePayload::Method(AmqpMethod::ConnectionUpdateSecret { new_secret, .. }),
                ) => {
                    return Ok(Some(new_secret));
                }
                (number, FramePayload::Method(method)) => {
                    let ids = method.ids();
                    let passed = self.pass_method(number, method, tally);
                    passed.map_err(|fault| fault.caused_by(ids))?;
                }
                (number, FramePayload::Heartbeat) => {
                    let text = format!("heartbeat on channel {number}, expected channel 0");
                    return Err(AmqpFault::new(ReplyCode::UnexpectedFrame, text).into());
                }
                (0, _) => {
                    let text = "content on channel 0";
                    return Err(AmqpFault::new(ReplyCode::UnexpectedFrame, text).into());
                }
                (
                    number,
                    FramePayload::Header {
                        class,
                        body_bytes,
                        properties,
                    },
                ) => self.pass_content(number, tally, |content| {
                    content.add_header(class, body_bytes, &properties)
                })?,
                (number, FramePayload::Body(part)) => {
                    self.pass_content(number, tally, |content| content.add_body(&part))?;
                }
            }
        }
        Ok(None)
    }

    fn pass_method(
        &mut self,
        number: u16,
        method: AmqpMethod,
        tally: &mut PublishTally,
    ) -> Result<(), AmqpFault> {
        let Some(slot) = self.slots.get_mut(&number) else {
            return self.open_channel(number, &method);
        };
        let ChannelSlot::Open(inbox, content) = slot else {
            self.pass_to_closed(number, &method);
            return Ok(());
        };
        content.expect_method()?;
        match method {
            AmqpMethod::BasicPublish {
                immediate: true, ..
            } => return Err(AmqpFault::new(ReplyCode::NotImplemented, "immediate=true")),
            AmqpMethod::BasicPublish {
                exchange,
                routing_key,
                mandatory,
                ..
            } => {
                **content = ArrivingContent::Header {
                    exchange,
                    routing_key,
                    is_mandatory: mandatory,
                };
                // A client must not shed its debt by connecting again.
                if !std::mem::replace(&mut self.has_published, true) {
                    let debt = self.client.charge(QuotaKey::ProduceBytes, 0);
                    self.resume_at = debt.map(|debt| Instant::now() + debt);
                }
                if !std::mem::replace(&mut tally.has_begun, true) {
                    self.block_if_needed();
                }
            }
            AmqpMethod::ChannelOpen => {
                let text = "second 'channel.open' seen";
                return Err(AmqpFault::new(ReplyCode::ChannelError, text));
            }
            AmqpMethod::ChannelClose { .. } => {
                inbox.push(ChannelCommand::Close);
                *slot = ChannelSlot::ClosedByClient;
            }
            // It may be late: both sides closed this number's previous channel at once.
            AmqpMethod::ChannelCloseOk => {}
            _ if method.has_content() || method.ids().0 == CONNECTION_CLASS => {
                let text = format!("a client may not send '{}' on a channel", method.name());
                return Err(AmqpFault::new(ReplyCode::CommandInvalid, text));
            }
            _ => inbox.push(ChannelCommand::Method(method)),
        }
        Ok(())
    }

    fn open_channel(&mut self, number: u16, method: &AmqpMethod) -> Result<(), AmqpFault> {
        let channel_max = self.client.channel_max;
        match method {
            _ if number == 0 => {
                let text = format!("unexpected '{}' on channel 0", method.name());
                Err(AmqpFault::new(ReplyCode::ChannelError, text))
            }
            AmqpMethod::ChannelOpen if number > channel_max => {
                let text = format!(
                    "channel {number} is above the negotiated channel_max ({channel_max}); open another connection"
                );
                Err(AmqpFault::new(ReplyCode::NotAllowed, text))
            }
            AmqpMethod::ChannelOpen => {
                let mut channel = Box::new(AmqpChannel::new(self.client.clone(), number)?);
                let inbox = Arc::new(ChannelInbox::new(self.intake.backlog.clone()));
                // The channel answers, so that a client that does not read cannot fill the output.
                inbox.push(ChannelCommand::Method(AmqpMethod::ChannelOpen));
                let slot = ChannelSlot::Open(inbox.clone(), Box::default());
                self.slots.insert(number, slot);
                let running = async move { (number, channel.run(&inbox).await) };
                self.channels.push(Box::pin(running));
                Ok(())
            }
            AmqpMethod::ChannelCloseOk => Ok(()),
            _ => Err(not_open()),
        }
    }

    /// Drops every method but those that end the closing.
    fn pass_to_closed(&mut self, number: u16, method: &AmqpMethod) {
        let is_close = matches!(method, AmqpMethod::ChannelClose { .. });
        if matches!(self.slots.get(&number), Some(ChannelSlot::ClosedByBroker))
            && (is_close || matches!(method, AmqpMethod::ChannelCloseOk))
        {
            self.slots.remove(&number);
            if is_close {
                self.client.output.send(number, &AmqpMethod::ChannelCloseOk);
            }
        }
    }

    fn pass_content(
        &mut self,
        number: u16,
        tally: &mut PublishTally,
        add: impl FnOnce(&mut ArrivingContent) -> Result<Option<ChannelCommand>, AmqpFault>,
    ) -> Result<(), AmqpFault> {
        let slot = self.slots.get_mut(&number).ok_or_else(not_open)?;
        let ChannelSlot::Open(inbox, content) = slot else {
            return Ok(());
        };
        let others = self.intake.arriving_bytes - content.bytes();
        let command = add(content)?;
        self.intake.arriving_bytes = others + content.bytes();
        if self.intake.arriving_bytes > ARRIVING_BYTES_MAX {
            let text = format!(
                "incomplete messages take more than {ARRIVING_BYTES_MAX} bytes; publish large messages on fewer \
                 channels at a time"
            );
            return Err(AmqpFault::new(ReplyCode::ResourceError, text));
        }
        let Some(mut command) = command else {
            return Ok(());
        };
        if let ChannelCommand::Publish(publish) = &mut command {
            let bytes = message_bytes(&publish.message);
            tally.messages += 1;
            tally.bytes += bytes;
            publish.memory = self.intake.take_memory();
            self.ticks.note_message(bytes);
        }
        inbox.push(command);
        Ok(())
    }

    /// Tells the client that a channel has ended. Returns its fault if that closes the connection.
    pub(super) fn end_channel(
        &mut self,
        number: u16,
        ended: Result<(), AmqpFault>,
    ) -> Result<(), AmqpFault> {
        let slot = self.slots.remove(&number);
        if let Some(ChannelSlot::Open(_, content)) = &slot {
            self.intake.arriving_bytes -= content.bytes();
        }
        let is_closed_by_client = matches!(slot, Some(ChannelSlot::ClosedByClient));
        if let Err(fault) = ended {
            if fault.code.closes_connection() {
                return Err(fault);
            }
            meters::errors(fault.code).increment(1);
            self.log_channel_fault(number, &fault);
            self.client.output.send(number, &fault.to_channel_close());
            if !is_closed_by_client {
                self.slots.insert(number, ChannelSlot::ClosedByBroker);
            }
        }
        if is_closed_by_client {
            self.client.output.send(number, &AmqpMethod::ChannelCloseOk);
        }
        Ok(())
    }

    fn log_channel_fault(&self, channel: u16, fault: &AmqpFault) {
        let (host, user) = (self.origin.host, log_field(&self.client.user));
        let reason = log_field(format_args!("{} - {}", fault.code, fault.logged_text()));
        let kind = AmqpWarningKind::ChannelClosed(fault.code.number(), fault.ids);
        match self.client.listener.warnings.admit(kind) {
            Some(count) => {
                tracing::warn!(%host, user, channel, reason, count, "an AMQP client's channel is closed")
            }
            None => {
                tracing::debug!(%host, user, channel, reason, "an AMQP client's channel is closed")
            }
        }
    }
}

fn not_open() -> AmqpFault {
    AmqpFault::new(ReplyCode::ChannelError, "expected 'channel.open'")
}
