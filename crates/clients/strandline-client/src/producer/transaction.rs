//! A producer's transactions (KIP-890). Each has an epoch of its own, so nothing that was sent for one can join the next.

mod failure;
mod scope;
mod session;

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use model::Offset;
use rpc::v1;
use tokio::runtime::Handle;
use tokio::sync::{Mutex, OwnedMutexGuard};

pub use failure::TransactionFailure;
pub(super) use scope::TransactionScope;

use super::{Delivery, OutgoingRecord, Producer, ProducerSettings};
use crate::batch_consumer::ConsumeError;
use crate::batch_producer::{ProduceError, ProducerClosed};
use crate::client::Client;
use crate::consumer::{ConsumedRecord, Consumer, commit_request};
use crate::topic_partition::TopicPartition;
use session::TransactionSession;

pub(super) type SharedTransactionSession = Arc<Mutex<TransactionSession>>;

/// Settings of a producer's transactions.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TransactionSettings {
    /// Names the producer across its restarts. A new producer with this id fences the previous one.
    pub transactional_id: String,
    /// The broker aborts a transaction this long after its first record: 60 s by default, and an hour at most.
    pub timeout: Duration,
}

impl TransactionSettings {
    /// The default settings for an id of 1 to 512 bytes.
    pub fn new(transactional_id: impl Into<String>) -> Self {
        Self {
            transactional_id: transactional_id.into(),
            timeout: Duration::from_secs(60),
        }
    }

    /// Sets the timeout.
    #[must_use]
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }
}

impl Producer {
    /// Like [`Producer::open`], for a producer that can also begin a [`Transaction`]. The records of transactions are always
    /// idempotent and acknowledged by a quorum. [`Producer::send`] still writes outside of them.
    pub fn open_transactional(
        client: &Client,
        settings: ProducerSettings,
        transactions: TransactionSettings,
    ) -> Self {
        let mut producer = Self::open(client, settings.clone());
        let session = TransactionSession::new(client, settings, transactions, &producer.memory);
        let shared = Arc::new(Mutex::new(session));
        producer.transactions = Some(Arc::new(AssertUnwindSafe(shared)));
        producer
    }

    /// Begins a transaction, once the previous one of this producer and its clones has ended. The first call takes over the
    /// transactional id: it fences the id's previous producer and aborts that one's transaction.
    pub async fn transaction(&self) -> Result<Transaction<'_>, TransactionFailure> {
        let session = self
            .transactions
            .as_ref()
            .ok_or(TransactionFailure::NoTransactionalId)?;
        let mut session = session.0.clone().lock_owned().await;
        if self.queue.is_closed() {
            return Err(ProducerClosed.into());
        }
        let (records, scope) = session.begin().await?;
        Ok(Transaction {
            session: Some(session),
            records,
            scope,
            consumer: None,
            offsets: Vec::new(),
            is_in_doubt: false,
        })
    }
}

/// Records and offsets that take effect together or not at all. Dropping it aborts it.
///
/// Only [readers of committed records](Client::read_committed) are kept from open and aborted transactions. This loop
/// writes exactly one result for each input, through crashes and rebalances:
///
/// ```no_run
/// use strandline_client::*;
///
/// # async fn copy() -> Result<(), Box<dyn std::error::Error>> {
/// let client = Client::connect("127.0.0.1:7700")?;
/// let orders = Subscription::to([TopicName::new("orders")?]);
/// let mut consumer = Consumer::join(&client, "billing", orders, ConsumerSettings::default());
/// let id = TransactionSettings::new("billing-0");
/// let producer = Producer::open_transactional(&client, ProducerSettings::default(), id);
/// loop {
///     let mut transaction = producer.transaction().await?.reading(&mut consumer);
///     let Some(order) = transaction.next().await? else { break };
///     let invoice = OutgoingRecord::new(TopicName::new("invoices")?);
///     transaction.send(invoice.value(order.value.unwrap_or_default())).await?;
///     match transaction.commit().await {
///         Err(TransactionFailure::OutcomeUnknown(_)) => {} // The group knows where to go on.
///         Err(error) if error.is_transient() => eprintln!("reading on from the last commit: {error}"),
///         outcome => outcome?,
///     }
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[must_use = "a transaction is aborted unless it is committed"]
pub struct Transaction<'a> {
    /// Present until the drop.
    session: Option<OwnedMutexGuard<TransactionSession>>,
    records: Producer,
    scope: Arc<TransactionScope>,
    consumer: Option<&'a mut Consumer>,
    offsets: Vec<v1::CommitOffsetsRequest>,
    /// Whether a commit may have been sent and taken effect.
    is_in_doubt: bool,
}

impl<'a> Transaction<'a> {
    /// Takes the transaction's input from a consumer, through [`Transaction::next`]. A commit also commits the consumer's
    /// offsets. After an abort the consumer returns to the transaction's first records.
    ///
    /// After a commit that is cancelled or has an unknown outcome, a group's consumer looks its partitions up as if they were
    /// newly assigned. One without a group fails in `next` until [`Consumer::seek`] is called for each partition that was read.
    ///
    /// Turns the consumer's automatic commits off for good. From then on, records of [`Consumer::next`] belong to the next
    /// transaction, and a revoked partition stays until that ends. Before the first transaction `next` may have been called
    /// once since [`Consumer::commit`]; after more, commits fail with [`TransactionFailure::ReadOutside`].
    ///
    /// # Panics
    /// If the transaction has a consumer already.
    pub fn reading(mut self, consumer: &'a mut Consumer) -> Self {
        assert!(
            self.consumer.is_none(),
            "a transaction reads from one consumer"
        );
        consumer.enter_transaction();
        self.consumer = Some(consumer);
        self
    }

    /// Like [`Consumer::next`]; `None` without [a consumer](Transaction::reading). Cancel safe. Limit the wait once a record
    /// is read: a rebalance waits for the transaction from then, and its timeout runs from the first record sent.
    pub async fn next(&mut self) -> Result<Option<ConsumedRecord>, ConsumeError> {
        match &mut self.consumer {
            Some(consumer) => consumer.next().await,
            None => Ok(None),
        }
    }

    /// Like [`Producer::send`]. The delivery need not be awaited: if any record fails, so does the commit.
    pub async fn send(&mut self, record: OutgoingRecord) -> Result<Delivery, ProducerClosed> {
        let delivery = self.records.send(record).await?;
        if let Some(session) = &mut self.session {
            session.is_open = true;
        }
        Ok(delivery)
    }

    /// Commits these offsets with the transaction, for a program that assigns partitions itself. Each is that of the last
    /// processed record plus one. The group does not check who owns the partitions.
    pub fn add_offsets(
        &mut self,
        group: &str,
        offsets: impl IntoIterator<Item = (TopicPartition, Offset)>,
    ) {
        self.offsets
            .push(commit_request(group, &offsets.into_iter().collect()));
    }

    /// Waits for the records, and commits them with the offsets. Repeats a call whose outcome is unknown until the client's
    /// `request_timeout`. If this future is cancelled, the transaction is committed or aborted as a whole.
    ///
    /// # Errors
    /// After any but [`TransactionFailure::OutcomeUnknown`], nothing of the transaction is or will be committed.
    pub async fn commit(mut self) -> Result<(), TransactionFailure> {
        let failure = match self.try_commit().await {
            Ok(()) => return Ok(()),
            Err(unknown @ TransactionFailure::OutcomeUnknown(_)) => return Err(unknown),
            Err(failure) => failure,
        };
        self.is_in_doubt = false;
        // Only the attempt to go on tells a timeout from a newer producer.
        match self.abort().await {
            Err(fenced @ TransactionFailure::Fenced(_)) => Err(fenced),
            _ => Err(failure),
        }
    }

    /// Discards the records and offsets.
    ///
    /// # Errors
    /// The transaction is never committed, but may stay open until the next one begins or it times out.
    pub async fn abort(mut self) -> Result<(), TransactionFailure> {
        match &mut self.session {
            Some(session) => session.abort().await,
            None => Ok(()),
        }
    }

    async fn try_commit(&mut self) -> Result<(), TransactionFailure> {
        let session = self.session.as_mut().ok_or(ProducerClosed)?;
        self.records.flush().await;
        let abandoned = self
            .records
            .queue
            .is_closed()
            .then_some(ProduceError::Abandoned);
        if let Some(error) = self.scope.failure.get().cloned().or(abandoned) {
            return Err(TransactionFailure::Record(error));
        }
        if let Some(consumer) = &mut self.consumer {
            self.offsets.extend(consumer.transaction_offsets().await?);
        }
        for commit in self.offsets.drain(..) {
            session.add_offsets(commit).await?;
        }
        self.is_in_doubt = true;
        session.commit().await?;
        if let Some(consumer) = self.consumer.take() {
            consumer.transaction_committed();
        }
        Ok(())
    }
}

impl Drop for Transaction<'_> {
    fn drop(&mut self) {
        match &mut self.consumer {
            Some(consumer) if self.is_in_doubt => consumer.transaction_in_doubt(),
            Some(consumer) => consumer.transaction_aborted(),
            None => {}
        }
        // Otherwise the next transaction or the timeout aborts it.
        if let Some(mut session) = self.session.take().filter(|it| it.is_open)
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(async move {
                if let Err(error) = session.abort().await {
                    tracing::debug!(%error, "a dropped transaction was not aborted");
                }
            });
        }
    }
}
