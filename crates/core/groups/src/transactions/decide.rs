//! Decides the actions of a transactional id.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{ProducerIdAndEpoch, TransactionNumber, TransactionOutcome, TransactionalId};

use super::TransactionError::{
    Fenced, NeedsProducerId, NotAdded, NotOngoing, StaleConnection, StillEnding, UnknownPartition,
    UnknownProducer,
};
use super::TransactionPhase::{Empty, Ended, Ending, Ongoing};
use super::{
    EndOrigin, Participant, TransactionAction, TransactionError, TransactionGrant,
    TransactionRecord, TransactionRequest, transaction_timeout,
};
use crate::round::CoordinatorRound;

type DecidedRecord = Result<TransactionRecord, TransactionError>;

impl TransactionRequest {
    pub(super) fn perform(
        &self,
        round: &mut CoordinatorRound<'_>,
    ) -> Result<TransactionGrant, TransactionError> {
        let record = match &self.action {
            TransactionAction::Init {
                timeout_ms,
                current,
            } => self.init(round, *timeout_ms, *current),
            TransactionAction::Add(producer, participants) => {
                self.add(round, *producer, participants)
            }
            TransactionAction::Verify(producer, participants) => {
                self.verify(round, *producer, participants)
            }
            TransactionAction::End(producer, outcome, origin) => {
                self.end(round, *producer, *outcome, *origin)
            }
            TransactionAction::Complete(number) => self.complete(round, *number),
            TransactionAction::Abort(number) => self.abort(round, *number),
        }?;
        let (producer, number) = (record.producer, record.number);
        round.put_transaction(&self.id, Some(record));
        Ok(TransactionGrant { producer, number })
    }

    fn init(
        &self,
        round: &mut CoordinatorRound<'_>,
        wanted_ms: u32,
        current: Option<ProducerIdAndEpoch>,
    ) -> DecidedRecord {
        let timeout = transaction_timeout(wanted_ms)?;
        let Ok(mut record) = self.stored(round) else {
            let producer = self.new_producer()?;
            round.reserve_transactional_id(&self.id)?;
            return Ok(TransactionRecord {
                producer,
                previous: current,
                timeout,
                phase: Empty,
                number: TransactionNumber(0),
                since: round.time,
                participants: Arc::default(),
            });
        };
        let is_repeated = current.is_some() && current == record.previous;
        if !is_repeated && current.is_some_and(|current| current != record.producer) {
            return self.fail(Fenced);
        }
        if record.phase == Ongoing {
            record.fence();
            record.previous = current;
            round.put_transaction(&self.id, Some(record.clone()));
        }
        if record.is_open() {
            return self.fail(StillEnding);
        }
        if !is_repeated {
            record.raise_epoch();
        }
        self.with_usable_epoch(TransactionRecord {
            previous: current,
            timeout,
            phase: Empty,
            since: round.time,
            ..record
        })
    }

    fn add(
        &self,
        round: &mut CoordinatorRound<'_>,
        producer: ProducerIdAndEpoch,
        participants: &BTreeSet<Participant>,
    ) -> DecidedRecord {
        let mut record = self.owned_by(round, producer)?;
        if matches!(record.phase, Ending(..)) {
            return self.fail(StillEnding);
        }
        let new: Vec<_> = participants
            .difference(&record.participants)
            .cloned()
            .collect();
        if new.is_empty() {
            return Ok(record);
        }
        // Later coordinators know at least this metadata, so a topic that they miss is deleted and needs no marker.
        let exists = |participant: &Participant| match participant {
            Participant::Group(_) => true,
            Participant::Partition(of) => {
                let topic = round.cluster.topic(of.topic);
                topic.is_some_and(|it| it.partition(of.partition).is_some())
                    && !round.cluster.is_queue_logs(of.topic)
            }
        };
        if !new.iter().all(exists) {
            return self.fail(UnknownPartition);
        }
        round.reserve_participants(&self.id, &new)?;
        if record.phase != Ongoing {
            (record.phase, record.previous) = (Ongoing, None);
            (record.number, record.since) = (TransactionNumber(round.state.version), round.time);
        }
        Arc::make_mut(&mut record.participants).extend(new);
        Ok(record)
    }

    fn verify(
        &self,
        round: &CoordinatorRound<'_>,
        producer: ProducerIdAndEpoch,
        participants: &BTreeSet<Participant>,
    ) -> DecidedRecord {
        let record = self.owned_by(round, producer)?;
        match record.phase == Ongoing && participants.is_subset(&record.participants) {
            true => Ok(record),
            false => self.fail(NotAdded),
        }
    }

    fn end(
        &self,
        round: &CoordinatorRound<'_>,
        producer: ProducerIdAndEpoch,
        outcome: TransactionOutcome,
        origin: EndOrigin,
    ) -> DecidedRecord {
        let (record, raises) = (self.stored(round)?, origin == EndOrigin::Epoch);
        let is_decided = matches!(record.phase, Ending(last, _) | Ended(last) if last == outcome);
        // After a timeout, a producer that cannot learn the new epoch here must hear that it is fenced.
        let may_repeat = raises || outcome == TransactionOutcome::Commit;
        if is_decided && may_repeat && record.previous == Some(producer) {
            return self.with_usable_epoch(record);
        }
        let mut record = self.owned_by(round, producer)?;
        match (record.phase, origin) {
            (Ongoing, EndOrigin::Connection { since, added })
                if since <= record.number && added != Some(record.number) =>
            {
                return self.fail(StaleConnection);
            }
            (Ongoing, _) => {
                if raises {
                    record.raise_epoch();
                }
                record.phase = Ending(outcome, record.producer);
            }
            (_, EndOrigin::Connection { .. }) if is_decided => {}
            (Ending(..), EndOrigin::Epoch) => return self.fail(StillEnding),
            // Its first batch may still be on the way, and must not begin the next transaction.
            (_, EndOrigin::Epoch) if outcome == TransactionOutcome::Abort => {
                record.raise_epoch();
                (record.phase, record.since) = (Ended(outcome), round.time);
            }
            _ => return self.fail(NotOngoing),
        }
        self.with_usable_epoch(record)
    }

    fn abort(
        &self,
        round: &CoordinatorRound<'_>,
        number: Option<TransactionNumber>,
    ) -> DecidedRecord {
        let mut record = self.stored(round)?;
        match record.phase {
            _ if number.is_some_and(|number| number != record.number) => {
                return self.fail(NotOngoing);
            }
            Ongoing => record.fence(),
            // A repeated request, or the producer has just aborted and kept its epoch.
            Ending(TransactionOutcome::Abort, _) | Ended(TransactionOutcome::Abort)
                if record.previous.is_none() =>
            {
                record.raise_epoch()
            }
            _ => return self.fail(NotOngoing),
        }
        record.previous = None;
        Ok(record)
    }

    fn complete(
        &self,
        round: &mut CoordinatorRound<'_>,
        number: TransactionNumber,
    ) -> DecidedRecord {
        let mut record = self.stored(round)?;
        if let Ending(outcome, _) = record.phase
            && record.number == number
        {
            (record.phase, record.since) = (Ended(outcome), round.time);
            record.participants = Arc::default();
            round.transactions.completed.push(self.id.clone());
        }
        Ok(record)
    }

    fn stored(&self, round: &CoordinatorRound<'_>) -> DecidedRecord {
        let record = round.transaction(&self.id).cloned();
        record.ok_or_else(|| UnknownProducer(self.id.clone()))
    }

    fn owned_by(
        &self,
        round: &CoordinatorRound<'_>,
        producer: ProducerIdAndEpoch,
    ) -> DecidedRecord {
        let record = self.stored(round)?;
        if record.producer == producer && producer.epoch < i16::MAX {
            return Ok(record);
        }
        match record.producer.id == producer.id || record.previous == Some(producer) {
            true => self.fail(Fenced),
            false => self.fail(UnknownProducer),
        }
    }

    /// Replaces a producer id whose epochs are used up.
    fn with_usable_epoch(&self, mut record: TransactionRecord) -> DecidedRecord {
        if record.producer.epoch == i16::MAX {
            record.producer = self.new_producer()?;
        }
        Ok(record)
    }

    fn new_producer(&self) -> Result<ProducerIdAndEpoch, TransactionError> {
        let id = self.spare.ok_or_else(|| NeedsProducerId(self.id.clone()))?;
        Ok(ProducerIdAndEpoch { id, epoch: 0 })
    }

    fn fail(&self, error: fn(TransactionalId) -> TransactionError) -> DecidedRecord {
        Err(error(self.id.clone()))
    }
}
