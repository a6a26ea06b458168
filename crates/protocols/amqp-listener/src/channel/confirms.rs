//! A channel's publishes whose outcome has not been reported, and the confirms for them.

use std::collections::VecDeque;
use std::future::pending;

use amqp_wire::AmqpMethod;
use queue_service::{PublishHandle, QueueError};

use crate::client::AmqpClient;
use crate::fault::{AmqpFault, PUBLISH_IDS};
use crate::warnings::{AmqpWarningKind, log_field};

/// A channel executes no further publish while this many are pending.
const PENDING_MAX: usize = 32 << 10;

/// The capacity that an idle channel keeps.
const IDLE_CAPACITY: usize = 4;

pub(super) enum PublishProgress {
    Storing(PublishHandle),
    /// The message needs no storing.
    Done,
    Failed(Box<QueueError>),
}

#[derive(Default)]
pub(super) struct PendingPublishes {
    /// In publish order, each with its number in confirm mode.
    pending: VecDeque<(Option<u64>, PublishProgress)>,
    /// The last publish's number; `None` unless the channel is in confirm mode.
    last_number: Option<u64>,
}

/// Consecutive publishes with the same outcome.
struct ConfirmRun {
    is_stored: bool,
    last: u64,
    is_multiple: bool,
}

impl PendingPublishes {
    pub(super) fn is_confirming(&self) -> bool {
        self.last_number.is_some()
    }

    pub(super) fn start_confirming(&mut self) {
        self.last_number.get_or_insert(0);
    }

    pub(super) fn is_full(&self) -> bool {
        self.pending.len() >= PENDING_MAX
    }

    pub(super) fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    pub(super) fn memory(&self) -> usize {
        self.pending.capacity() * size_of::<(Option<u64>, PublishProgress)>()
    }

    pub(super) fn push(&mut self, progress: PublishProgress) {
        self.last_number = self.last_number.map(|number| number + 1);
        self.pending.push_back((self.last_number, progress));
    }

    /// Waits until the oldest publish can be reported. Cancel safe.
    pub(super) async fn wait(&self, client: &AmqpClient, channel: u16) {
        let Some((number, progress)) = self.pending.front() else {
            return pending().await;
        };
        if let PublishProgress::Storing(handle) = progress
            && handle.outcome().is_none()
        {
            // `report` reads the outcome.
            let _ = Box::pin(handle.wait()).await;
        }
        if number.is_some() {
            client.output.room(channel).await;
        }
    }

    /// Confirms the leading publishes that have an outcome.
    ///
    /// # Errors
    /// One is too large or invalid, which a `basic.nack` could not say; or one without a confirm has failed. Only
    /// a full or deleted queue drops such a message without an error, as in RabbitMQ.
    pub(super) fn report(&mut self, client: &AmqpClient, channel: u16) -> Result<(), AmqpFault> {
        let send = |run: ConfirmRun| client.output.send(channel, &run.method());
        let mut run: Option<ConfirmRun> = None;
        while let Some((number, progress)) = self.pending.front()
            && let Some(outcome) = progress.outcome()
        {
            let number = *number;
            self.pending.pop_front();
            if let Err(error) = &outcome {
                client.listener.meters.refused.increment(1);
                if let Some(count) = client.listener.warnings.admit(AmqpWarningKind::NotStored) {
                    let fault = AmqpFault::from(error.clone());
                    let (user, reason) = (log_field(&client.user), log_field(fault.logged_text()));
                    tracing::warn!(user, reason, count, "an AMQP message is not stored");
                }
            }
            let is_stored = outcome.is_ok();
            match (number, outcome) {
                (_, Err(error @ (QueueError::TooLarge { .. } | QueueError::Refused { .. }))) => {
                    run.into_iter().for_each(send);
                    self.stop_confirming();
                    return Err(AmqpFault::from(error).caused_by(PUBLISH_IDS));
                }
                (Some(last), _) => {
                    if let Some(ended) = run.take_if(|run| run.is_stored != is_stored) {
                        send(ended);
                    }
                    let is_multiple = run.is_some();
                    run = Some(ConfirmRun {
                        is_stored,
                        last,
                        is_multiple,
                    });
                }
                (None, Ok(()) | Err(QueueError::QueueFull { .. } | QueueError::Deleted { .. })) => {
                }
                // No run is unsent: publishes without a number precede those with one.
                (None, Err(error)) => return Err(AmqpFault::from(error).caused_by(PUBLISH_IDS)),
            }
        }
        run.into_iter().for_each(send);
        if self.pending.is_empty() {
            self.pending.shrink_to(IDLE_CAPACITY);
        }
        Ok(())
    }

    /// A later confirm of several publishes would include the one that has failed.
    fn stop_confirming(&mut self) {
        self.pending
            .iter_mut()
            .for_each(|(number, _)| *number = None);
    }

    /// Waits for all publishes and reports them. Returns the first failure.
    pub(super) async fn finish(
        &mut self,
        client: &AmqpClient,
        channel: u16,
    ) -> Result<(), AmqpFault> {
        let mut finished = Ok(());
        while !self.pending.is_empty() {
            self.wait(client, channel).await;
            finished = finished.and(self.report(client, channel));
        }
        finished
    }
}

impl PublishProgress {
    fn outcome(&self) -> Option<Result<(), QueueError>> {
        match self {
            Self::Storing(handle) => handle.outcome(),
            Self::Done => Some(Ok(())),
            Self::Failed(error) => Some(Err(QueueError::clone(error))),
        }
    }
}

impl ConfirmRun {
    fn method(&self) -> AmqpMethod {
        let (delivery_tag, multiple) = (self.last, self.is_multiple);
        match self.is_stored {
            true => AmqpMethod::BasicAck {
                delivery_tag,
                multiple,
            },
            false => AmqpMethod::BasicNack {
                delivery_tag,
                multiple,
                requeue: false,
            },
        }
    }
}
