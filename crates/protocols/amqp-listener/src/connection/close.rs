//! Ends a connection.
//!
//! ```text
//! channels execute what was read ─ publishes are stored, deliveries returned ─ exclusive queues are deleted
//! ─ connection.close or close-ok
//! ```
//! So a client that has its `connection.close-ok` finds all of that done on its next connection.

use std::io;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use amqp_wire::{AmqpFrame, AmqpMethod, FramePayload};
use futures_util::StreamExt;
use tokio::task::yield_now;
use tokio::time::{Instant, timeout, timeout_at};

use super::{AmqpConnection, ChannelSlot};
use crate::fault::{AmqpConnectionEnd, URGENT_WAIT_MAX};
use crate::inbox::ChannelCommand;
use crate::input::AmqpInput;
use crate::meters;
use crate::output::AmqpOutput;
use crate::settings::AmqpListenerSettings;

/// How long a client has to answer `connection.close`.
const CLOSE_OK_WAIT: Duration = Duration::from_secs(1);

/// How long a client has to close its socket after the broker's `connection.close-ok`.
const DISCONNECT_WAIT: Duration = Duration::from_secs(3);

impl AmqpConnection<'_, '_> {
    /// Closes the channels and deletes the exclusive queues. Returns `end`, or a failure that the client must learn of.
    pub(crate) async fn close(
        mut self: Box<Self>,
        mut end: AmqpConnectionEnd,
    ) -> AmqpConnectionEnd {
        let settings = &self.client.listener.settings;
        if matches!(&end, AmqpConnectionEnd::Closed(it) if it.sends_away()) {
            self.client.is_sent_away.store(true, Relaxed);
        }
        let limit = match &end {
            AmqpConnectionEnd::ClosedByClient => settings.stall_max,
            AmqpConnectionEnd::Closed(fault) if fault.is_urgent => URGENT_WAIT_MAX,
            // The client waits for an explanation.
            AmqpConnectionEnd::Closed(_) => settings.silence_max(),
            AmqpConnectionEnd::Broken(_) | AmqpConnectionEnd::Dropped(_) => {
                self.client.output.close();
                settings.stall_max
            }
        };
        let deadline = Instant::now() + limit;
        for slot in self.slots.values() {
            if let ChannelSlot::Open(inbox, _) = slot {
                inbox.push(ChannelCommand::Close);
            }
        }
        let failure = timeout_at(deadline, self.wait_for_channels()).await;
        let failure = failure.unwrap_or_else(|_| {
            let reason = format!("its channels have not closed within {limit:?}");
            Some(AmqpConnectionEnd::Dropped(reason))
        });
        if let Some(failure) = failure
            && matches!(end, AmqpConnectionEnd::ClosedByClient)
        {
            end = failure;
        }
        self.channels.clear();
        let registration = self.registration;
        // After a timeout, the queues are deleted in the background.
        let _ = timeout_at(deadline, registration.close()).await;
        end
    }

    /// Returns the first fault that closes the connection.
    async fn wait_for_channels(&mut self) -> Option<AmqpConnectionEnd> {
        let mut failure = None;
        while let Some((number, ended)) = self.channels.next().await {
            failure = failure.or(self.end_channel(number, ended).err());
        }
        failure.map(AmqpConnectionEnd::Closed)
    }
}

/// Sends the connection's last method, and waits for the answer if it has one.
pub(crate) async fn finish(
    input: &mut AmqpInput<'_>,
    output: &AmqpOutput,
    end: &AmqpConnectionEnd,
    settings: &AmqpListenerSettings,
) {
    match end {
        AmqpConnectionEnd::ClosedByClient => {
            output.send(0, &AmqpMethod::ConnectionCloseOk);
            // amqplib writes its channels' buffered frames after `connection.close`, and fails if that is refused.
            let _ = timeout(DISCONNECT_WAIT, discard_until_disconnected(input)).await;
        }
        AmqpConnectionEnd::Closed(fault) => {
            meters::errors(fault.code).increment(1);
            output.send(0, &fault.to_connection_close());
            // Closing with unread frames would reset the connection, and the client could miss the reason.
            let _ = timeout(CLOSE_OK_WAIT, discard_until_closed(input, output)).await;
        }
        AmqpConnectionEnd::Broken(_) | AmqpConnectionEnd::Dropped(_) => return,
    }
    let socket = input.socket;
    let flushed = async {
        output.written_up_to(0, output.end()).await;
        socket.flushed().await
    };
    let _ = timeout(settings.silence_max(), flushed).await;
}

async fn discard_until_disconnected(input: &mut AmqpInput<'_>) {
    while input.read().await.is_ok() {
        input.discard();
        yield_now().await;
    }
}

async fn discard_until_closed(input: &mut AmqpInput<'_>, output: &AmqpOutput) -> io::Result<()> {
    loop {
        match input.frame() {
            Ok(Some(AmqpFrame {
                channel: 0,
                payload: FramePayload::Method(method),
            })) => match method {
                AmqpMethod::ConnectionCloseOk => return Ok(()),
                AmqpMethod::ConnectionClose { .. } => {
                    output.send(0, &AmqpMethod::ConnectionCloseOk);
                    return Ok(());
                }
                _ => {}
            },
            Err(error) if error.loses_framing() => input.discard(),
            Ok(Some(_)) | Err(_) => {}
            Ok(None) => {
                yield_now().await;
                input.read().await?;
            }
        }
    }
}
