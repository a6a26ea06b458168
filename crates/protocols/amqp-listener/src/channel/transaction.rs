//! Transactions: a channel keeps its publishes and acknowledgements until `tx.commit`.

use std::future::pending;
use std::mem;

use amqp_wire::ReplyCode;
use broker::ByteShare;
use queue_service::{MESSAGE_BYTES_MAX, Publication, QueueError};
use tokio::time::{Instant, sleep};

use super::AmqpChannel;
use crate::client::AmqpClient;
use crate::fault::AmqpFault;
use crate::inbox::{PublishCommand, message_bytes};
use crate::settings::AmqpListenerSettings;

/// The limit for the messages of a transaction.
const TRANSACTION_BYTES_MAX: u64 = MESSAGE_BYTES_MAX;

/// What a message counts beyond its content.
const MESSAGE_OVERHEAD_BYTES: u64 = 256;

/// The uncommitted publishes. The channel's held deliveries include the uncommitted acknowledgements.
#[derive(Default)]
pub(super) struct AmqpTransaction {
    publications: Vec<Publication>,
    /// Direct replies, and messages to return.
    unqueued: Vec<PublishCommand>,
    /// The time of the first publish.
    pub(super) began: Option<Instant>,
    bytes: u64,
    memory: ByteShare,
}

impl AmqpTransaction {
    pub(super) fn add(
        &mut self,
        mut command: PublishCommand,
        publications: Vec<Publication>,
        settings: &AmqpListenerSettings,
    ) -> Result<(), AmqpFault> {
        let routes = publications
            .iter()
            .map(|each| size_of_val(each.queues.as_slice()));
        let bytes = message_bytes(&command.message) + routes.sum::<usize>();
        let bytes = bytes as u64 + MESSAGE_OVERHEAD_BYTES;
        self.began.get_or_insert_with(Instant::now);
        self.bytes += bytes;
        if self.bytes > TRANSACTION_BYTES_MAX {
            return Err(AmqpFault::precondition(format!(
                "the transaction is larger than {TRANSACTION_BYTES_MAX} bytes; commit more often"
            )));
        }
        let Some(share) = settings.uncommitted.try_take(bytes) else {
            let text = "uncommitted transactions have used up their memory; commit more often, or raise \
                        request_bytes_max";
            return Err(AmqpFault::new(ReplyCode::ResourceError, text));
        };
        match (&mut self.memory, share) {
            (Some(memory), Some(share)) => memory.merge(share),
            (memory, share) => *memory = share,
        }
        if publications.is_empty() {
            command.memory = None;
            self.unqueued.push(command);
        }
        self.publications.extend(publications);
        Ok(())
    }
}

/// Waits until the publishes of a transaction have held their memory for too long. Cancel safe.
pub(super) async fn overdue(began: Option<Instant>, client: &AmqpClient) -> AmqpFault {
    let Some(began) = began else {
        return pending().await;
    };
    let settings = &client.listener.settings;
    loop {
        let budget = &settings.uncommitted;
        let (limit, when) = match budget.held() > budget.bytes_max() / 4 * 3 {
            true => (settings.stall_max, " while memory is short"),
            false => (*client.longest_timeout.lock(), ""),
        };
        if began.elapsed() >= limit {
            return AmqpFault::precondition(format!(
                "the transaction has been open for {limit:?}{when}; commit sooner"
            ));
        }
        Box::pin(sleep(settings.check_interval)).await;
    }
}

impl AmqpChannel {
    pub(super) fn select_transactions(&mut self) -> Result<(), AmqpFault> {
        if self.publishes.is_confirming() {
            return Err(AmqpFault::precondition(
                "cannot switch from confirm to tx mode",
            ));
        }
        self.transaction.get_or_insert_default();
        Ok(())
    }

    pub(super) async fn commit(&mut self) -> Result<(), AmqpFault> {
        let transaction = self.take_transaction()?;
        let (publications, settles) = (&transaction.publications, self.held.uncommitted());
        if !publications.is_empty() || !settles.is_empty() {
            let queues = self.client.queues();
            let committed = queues.commit_queue_transaction(publications, settles).await;
            committed.map_err(|error| match error {
                QueueError::QueueFull { .. } => {
                    AmqpFault::precondition(format!("partial tx completion: {error}"))
                }
                _ => AmqpFault::from(error),
            })?;
        }
        self.held.forget_uncommitted();
        for command in transaction.unqueued {
            self.pass_on_unqueued(command).await;
        }
        Ok(())
    }

    /// The deliveries that the transaction settled are unacknowledged again; they are not redelivered.
    pub(super) fn roll_back(&mut self) -> Result<(), AmqpFault> {
        self.take_transaction()?;
        self.held.restore_uncommitted();
        Ok(())
    }

    fn take_transaction(&mut self) -> Result<AmqpTransaction, AmqpFault> {
        let transaction = self.transaction.as_deref_mut().map(mem::take);
        transaction.ok_or_else(|| AmqpFault::precondition("channel is not transactional"))
    }
}
