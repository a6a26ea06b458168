//! A transactional id across its transactions: the current epoch, and the calls to the coordinator.

use std::sync::Arc;
use std::time::Duration;

use model::{Acks, ProducerId, ProducerIdAndEpoch};
use rpc::{Reason, Retry, v1};
use tokio::time::{Instant, sleep};
use tonic::Code;

use super::{TransactionFailure, TransactionScope, TransactionSettings};
use crate::batch_producer::{ProducerClosed, TransactionEpoch};
use crate::call_error::CallError;
use crate::client::Client;
use crate::producer::driver::ProducerInput;
use crate::producer::memory::ProducerMemory;
use crate::producer::{Producer, ProducerSettings};
use crate::refusal::Refusal;
use crate::unary::RetryPolicy::IfNotDone;
use crate::unary::TransactionApi;
use crate::wire;

const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(in crate::producer) struct TransactionSession {
    client: Client,
    settings: ProducerSettings,
    transactions: TransactionSettings,
    memory: Arc<ProducerMemory>,
    /// `None` until the id is taken over.
    epoch: Option<Arc<TransactionEpoch>>,
    /// Writes the records. An abort replaces it, so that no leftover record gets the next epoch.
    records: Option<Producer>,
    /// Whether anything may have been sent in this epoch.
    pub(super) is_open: bool,
}

/// The last error of a repeated call.
struct RepeatedCallError {
    error: CallError,
    /// Whether any attempt may have taken effect.
    is_in_doubt: bool,
}

impl TransactionSession {
    pub(super) fn new(
        client: &Client,
        settings: ProducerSettings,
        transactions: TransactionSettings,
        memory: &Arc<ProducerMemory>,
    ) -> Self {
        Self {
            client: client.clone(),
            settings: ProducerSettings {
                acks: Acks::Quorum,
                idempotent: true,
                ..settings
            },
            transactions,
            memory: memory.clone(),
            epoch: None,
            records: None,
            is_open: false,
        }
    }

    /// Gets an unused epoch, and returns the producer that writes in it.
    pub(super) async fn begin(
        &mut self,
    ) -> Result<(Producer, Arc<TransactionScope>), TransactionFailure> {
        self.abort().await?;
        let epoch = match self.epoch.clone() {
            Some(epoch) => epoch,
            None => self.init().await?,
        };
        let open =
            || Producer::open_within(&self.client, self.settings.clone(), self.memory.clone());
        let records = self.records.get_or_insert_with(open);
        let scope = Arc::new(TransactionScope::new(epoch));
        let begun = records.queue.send(ProducerInput::Begin(scope.clone()));
        begun.map_err(|_| ProducerClosed)?;
        Ok((records.clone(), scope))
    }

    pub(super) async fn add_offsets(
        &mut self,
        commit: v1::CommitOffsetsRequest,
    ) -> Result<(), CallError> {
        if commit.offsets.is_empty() {
            return Ok(());
        }
        self.is_open = true;
        let request = v1::AddOffsetsRequest {
            producer: self.producer(),
            commit: Some(commit),
        };
        let added = self.repeat(|| {
            self.client
                .call(IfNotDone, request.clone(), TransactionApi::add_offsets)
        });
        added.await.map(drop).map_err(|failed| failed.error)
    }

    /// A refusal proves nothing after an attempt without a response: a newer producer may have followed the commit.
    pub(super) async fn commit(&mut self) -> Result<(), TransactionFailure> {
        self.end(true)
            .await
            .map_err(|failed| match failed.is_in_doubt {
                true => TransactionFailure::OutcomeUnknown(failed.error),
                false => TransactionFailure::Call(failed.error),
            })
    }

    /// Ends the epoch if it was used. A commit with an unknown outcome may have ended it already.
    pub(super) async fn abort(&mut self) -> Result<(), TransactionFailure> {
        self.records.take_if(|_| self.is_open);
        match self.end(false).await.map_err(|failed| failed.error) {
            Err(CallError::Refused(refusal)) if refusal.is(Reason::ProducerFenced) => {
                self.init().await.map(drop)
            }
            ended => Ok(ended?),
        }
    }

    async fn end(&mut self, commit: bool) -> Result<(), RepeatedCallError> {
        if !self.is_open {
            return Ok(());
        }
        let request = v1::EndTransactionRequest {
            producer: self.producer(),
            commit: Some(commit),
        };
        let ended = self
            .repeat(|| {
                self.client
                    .call(IfNotDone, request.clone(), TransactionApi::end_transaction)
            })
            .await?;
        let entered = self.enter(ended.producer).map(drop);
        entered.map_err(|error| RepeatedCallError {
            error,
            is_in_doubt: true,
        })
    }

    /// Takes over the id. Later calls name the current epoch, and so fail if another producer has taken it since.
    async fn init(&mut self) -> Result<Arc<TransactionEpoch>, TransactionFailure> {
        let request = v1::InitTransactionsRequest {
            transactional_id: self.transactions.transactional_id.clone(),
            timeout_ms: wire::small_field(self.transactions.timeout.as_millis()),
            current: self.producer(),
        };
        let granted = self
            .repeat(|| {
                self.client.call(
                    IfNotDone,
                    request.clone(),
                    TransactionApi::init_transactions,
                )
            })
            .await;
        let granted = granted.map_err(|failed| match failed.error {
            CallError::Refused(refusal) if refusal.is(Reason::ProducerFenced) => {
                TransactionFailure::Fenced(refusal)
            }
            error => error.into(),
        })?;
        let epoch = self.enter(granted.producer)?;
        // For failover.
        self.client.learn_others().await;
        Ok(epoch)
    }

    fn enter(
        &mut self,
        granted: Option<v1::TransactionalProducer>,
    ) -> Result<Arc<TransactionEpoch>, CallError> {
        let producer = granted.and_then(|it| {
            Some(ProducerIdAndEpoch {
                id: ProducerId::new(it.producer_id.try_into().ok()?),
                epoch: it.epoch.try_into().ok()?,
            })
        });
        let epoch = Arc::new(TransactionEpoch {
            id: self.transactions.transactional_id.clone(),
            producer: producer
                .ok_or_else(|| self.client.malformed("the producer is missing or invalid"))?,
        });
        (self.epoch, self.is_open) = (Some(epoch.clone()), false);
        Ok(epoch)
    }

    fn producer(&self) -> Option<v1::TransactionalProducer> {
        self.epoch.as_deref().map(TransactionEpoch::message)
    }

    /// Repeats a call until it succeeds or is refused for good. Starts no attempt after the request timeout.
    async fn repeat<R, F>(&self, call: impl Fn() -> F) -> Result<R, RepeatedCallError>
    where
        F: Future<Output = Result<R, CallError>>,
    {
        let end = Instant::now() + self.client.request_timeout();
        let (mut backoff, mut is_in_doubt) = (BACKOFF_MIN, false);
        loop {
            let error = match call().await {
                Ok(response) => return Ok(response),
                Err(error) => error,
            };
            let is_final = matches!(&error, CallError::Refused(refusal) if is_final(refusal));
            is_in_doubt |= !is_final && !error.certainly_not_done();
            if is_final || Instant::now() + backoff >= end {
                return Err(RepeatedCallError { error, is_in_doubt });
            }
            sleep(backoff).await;
            backoff = BACKOFF_MAX.min(2 * backoff);
        }
    }
}

/// Whether the call had no effect and would fail again. A proxy or the transport uses the listed codes for a call that broke off.
fn is_final(refusal: &Refusal) -> bool {
    refusal.retry == Retry::Never
        && !matches!(
            refusal.code,
            Code::Cancelled | Code::Unknown | Code::Internal
        )
}
