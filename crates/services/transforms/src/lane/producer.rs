//! A lane's transactions. Each has a new epoch, so its sequence numbers begin at 0.

use std::collections::BTreeSet;
use std::time::Duration;

use broker::{AppendTerms, Broker, LogAddress, LogCallError, NamedPartition};
use bytes::Bytes;
use futures_util::future::{BoxFuture, try_join_all};
use model::batch::{Batch, ProducerStamp};
use model::{
    GroupName, Offset, ProducerIdAndEpoch, TransactionNumber, TransactionOutcome, TransactionalId,
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};
use transaction_service::{
    CallFailure, EndOrigin, Participant, PartitionId, TransactionAction, TransactionGrant,
    TransactionOffsets, act_at_coordinator, add_offsets_at_coordinator,
};
use workers::{JOB_BYTES, PartitionBatches};

use super::space::SpaceProbe;
use crate::definition::resource_name;
use crate::route::TransformRoute;
use crate::{TransformResult, unavailable};

/// How long readers wait for a lane that has died without a successor.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a call is repeated.
const PATIENCE: Duration = Duration::from_secs(5);
/// A partition recognises this many batches when they are sent again.
const BATCHES_PER_CALL_MAX: usize = 5;

pub(crate) struct LaneProducer<'a> {
    broker: &'a Broker,
    id: TransactionalId,
    producer: ProducerIdAndEpoch,
    /// Set when a partition has had no room.
    full: Mutex<Option<SpaceProbe>>,
}

impl<'a> LaneProducer<'a> {
    /// Fences the lane's former producer, and aborts its transaction.
    pub(crate) async fn take_over(
        broker: &'a Broker,
        name: &str,
        lane: u32,
    ) -> TransformResult<Self> {
        let id = TransactionalId::new(&format!("{}/{lane}", resource_name(name)))?;
        let init = TransactionAction::Init {
            timeout_ms: TRANSACTION_TIMEOUT.as_millis() as u32,
            current: None,
        };
        Ok(Self {
            broker,
            producer: act(broker, &id, init).await?.producer,
            id,
            full: Mutex::default(),
        })
    }

    pub(super) fn take_probe(&mut self) -> Option<SpaceProbe> {
        self.full.get_mut().take()
    }

    /// Awaits `confirm` once the outputs are appended, and aborts if that fails. After an error the outcome is unknown.
    pub(super) async fn commit(
        &mut self,
        group: GroupName,
        offsets: Vec<(NamedPartition, Offset, String)>,
        route: &TransformRoute,
        outputs: Vec<PartitionBatches>,
        confirm: BoxFuture<'_, TransformResult<()>>,
    ) -> TransformResult<()> {
        let outputs = outputs.into_iter().map(|it| {
            let target = route.targets.get(it.destination);
            let target = target.ok_or_else(|| unavailable("malformed response from a worker"))?;
            Ok((target.log(it.partition)?, it.batches))
        });
        let outputs = outputs.collect::<TransformResult<_>>()?;
        let offsets = TransactionOffsets {
            id: self.id.clone(),
            producer: self.producer,
            group,
            offsets,
        };
        let writing = async {
            self.write(offsets, outputs).await?;
            confirm.await
        };
        let written = timeout(TRANSACTION_TIMEOUT, writing).await;
        let written = written.unwrap_or_else(|_| Err(unavailable("its transaction has timed out")));
        let outcome = written
            .as_ref()
            .map_or(TransactionOutcome::Abort, |()| TransactionOutcome::Commit);
        let end = TransactionAction::End(self.producer, outcome, EndOrigin::Epoch);
        let ended = act(self.broker, &self.id, end).await;
        self.producer = written.and(ended)?.producer;
        Ok(())
    }

    async fn write(
        &self,
        offsets: TransactionOffsets,
        outputs: Vec<(LogAddress, Vec<Bytes>)>,
    ) -> TransformResult<()> {
        let partitions = outputs.iter().map(|(log, _)| {
            Participant::Partition(PartitionId {
                topic: log.id,
                partition: log.partition,
            })
        });
        let participants: BTreeSet<_> = partitions
            .chain([Participant::Group(offsets.group.clone())])
            .collect();
        // The partition would take the second destination's batches for repetitions of the first's.
        if participants.len() <= outputs.len() {
            return Err(unavailable(
                "two of its destinations lead to the same topic; remove one with `strand transform update`",
            ));
        }
        let add = TransactionAction::Add(self.producer, participants);
        let number = act(self.broker, &self.id, add).await?.number;
        let appends = outputs
            .into_iter()
            .map(|(log, batches)| self.append(log, batches, number));
        let add_offsets = || add_offsets_at_coordinator(self.broker, offsets.clone());
        tokio::try_join!(try_join_all(appends), persist(&add_offsets)).map(drop)
    }

    async fn append(
        &self,
        log: LogAddress,
        batches: Vec<Bytes>,
        number: TransactionNumber,
    ) -> TransformResult<()> {
        let mut stamp = ProducerStamp {
            id: self.producer.id,
            epoch: self.producer.epoch,
            base_sequence: 0,
        };
        let mut left = batches.into_iter().peekable();
        while left.peek().is_some() {
            let (mut chunk, mut bytes) = (Vec::new(), 0);
            while let Some(next) = left.next_if(|it| {
                chunk.is_empty()
                    || (chunk.len() < BATCHES_PER_CALL_MAX && bytes + it.len() <= 2 * JOB_BYTES)
            }) {
                bytes += next.len();
                let mut batch = Batch::parse(next).map_err(unavailable)?;
                batch.set_transactional_producer(stamp);
                stamp.base_sequence += batch.header().record_count();
                chunk.push(batch);
            }
            persist(&|| {
                Box::pin(async {
                    let appended = self
                        .broker
                        .append_to_log(&log, &chunk, AppendTerms::In(number))
                        .await;
                    if let Err(LogCallError::NoSpace(_)) = appended {
                        *self.full.lock() = SpaceProbe::new(&log, &chunk);
                    }
                    appended.map_err(|error| CallFailure {
                        reason: error.to_string(),
                        is_transient: matches!(error, LogCallError::Unavailable(_)),
                    })
                })
            })
            .await?;
        }
        Ok(())
    }
}

async fn act(
    broker: &Broker,
    id: &TransactionalId,
    action: TransactionAction,
) -> TransformResult<TransactionGrant> {
    persist(&|| {
        Box::pin(async {
            let granted = act_at_coordinator(broker, id, action.clone()).await;
            granted.map_err(|error| CallFailure {
                reason: error.to_string(),
                is_transient: error.is_transient(),
            })
        })
    })
    .await
}

/// Repeats a call through a failover.
pub(crate) async fn persist<'a, T>(
    call: &(dyn Fn() -> BoxFuture<'a, Result<T, CallFailure>> + Sync + '_),
) -> TransformResult<T> {
    let (began, mut pause) = (Instant::now(), Duration::from_millis(1));
    loop {
        match call().await {
            Err(failure) if failure.is_transient && began.elapsed() < PATIENCE => {}
            result => return result.map_err(|failure| unavailable(failure.reason)),
        }
        sleep(pause).await;
        pause = Duration::from_millis(100).min(2 * pause);
    }
}
