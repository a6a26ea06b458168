//! The transactions that one round changes, their limits and their timers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::TransactionalId;

use super::{Participant, TransactionError, TransactionRecord, TransactionTable};
use crate::round::CoordinatorRound;
use crate::state::CoordinatorChange;

/// The limits of one coordinator. Flink takes a new id for each checkpoint, so an unused one makes way.
const IDS_MAX: usize = if cfg!(test) { 10 } else { 100_000 };
const PARTICIPANT_BYTES_MAX: usize = if cfg!(test) { 4 << 10 } else { 32 << 20 };

/// Ids that were used once make way first, but this many of them stay: each new producer begins as one.
const USED_ONCE_KEPT: usize = IDS_MAX / 5;

/// How long an unused id is kept, as in Kafka.
const ID_RETENTION: Duration = Duration::from_secs(7 * 24 * 60 * 60);

#[derive(Default)]
pub(crate) struct RoundTransactions {
    /// `None` deletes an id.
    touched: BTreeMap<TransactionalId, Option<TransactionRecord>>,
    /// The ids whose parked requests can now be decided.
    pub(crate) completed: Vec<TransactionalId>,
    new_ids: usize,
    new_participant_bytes: usize,
}

impl RoundTransactions {
    pub(crate) fn is_empty(&self) -> bool {
        self.touched.is_empty()
    }

    pub(crate) fn changes(
        self,
        table: &TransactionTable,
    ) -> impl Iterator<Item = CoordinatorChange> {
        self.touched.into_iter().map(|(id, mut record)| {
            if let (Some(new), Some(old)) = (&mut record, table.records.get(&id))
                && new.continues(old)
            {
                new.participants = Arc::new(&*new.participants - &*old.participants);
            }
            CoordinatorChange::Transaction { id, record }
        })
    }
}

impl CoordinatorRound<'_> {
    /// An id's record as it is now.
    pub(super) fn transaction(&self, id: &TransactionalId) -> Option<&TransactionRecord> {
        match self.transactions.touched.get(id) {
            Some(touched) => touched.as_ref(),
            None => self.state.transactions.records.get(id),
        }
    }

    pub(super) fn put_transaction(
        &mut self,
        id: &TransactionalId,
        record: Option<TransactionRecord>,
    ) {
        if self.transaction(id) != record.as_ref() {
            self.add_bytes(id.as_str().len() + size_of::<TransactionRecord>());
            self.transactions.touched.insert(id.clone(), record);
        }
    }

    pub(super) fn reserve_transactional_id(
        &mut self,
        id: &TransactionalId,
    ) -> Result<(), TransactionError> {
        let table = &self.state.transactions;
        if table.records.len() + self.transactions.new_ids < IDS_MAX {
            self.transactions.new_ids += 1;
            return Ok(());
        }
        let used_once = &table.used_once.0;
        let surplus = used_once.len().saturating_sub(USED_ONCE_KEPT);
        let mut candidates = used_once.iter().take(surplus).chain(&table.unused);
        let oldest = candidates.find(|entry| {
            table.unused.contains(entry) && !self.transactions.touched.contains_key(&entry.1)
        });
        let (_, oldest) = oldest.ok_or_else(|| TransactionError::TooManyIds {
            id: id.clone(),
            limit: IDS_MAX,
        })?;
        self.put_transaction(oldest, None);
        Ok(())
    }

    pub(super) fn reserve_participants(
        &mut self,
        id: &TransactionalId,
        new: &[Participant],
    ) -> Result<(), TransactionError> {
        let bytes: usize = new.iter().map(Participant::bytes).sum();
        let used =
            self.state.transactions.participant_bytes + self.transactions.new_participant_bytes;
        if used + bytes > PARTICIPANT_BYTES_MAX {
            return Err(TransactionError::TooManyParticipants {
                id: id.clone(),
                limit: PARTICIPANT_BYTES_MAX,
            });
        }
        self.transactions.new_participant_bytes += bytes;
        self.add_bytes(bytes);
        Ok(())
    }

    /// Aborts the transactions that have timed out, and deletes unused ids. Must precede the round's requests.
    pub(crate) fn expire_transactions(&mut self) {
        let table = &self.state.transactions;
        for (deadline, id) in &table.ongoing {
            if *deadline > self.time || self.is_full() {
                break;
            }
            if let Some(mut record) = table.records.get(id).cloned() {
                tracing::info!(transactional_id = %id, timeout = ?record.timeout, "a transaction has timed out, aborting it");
                record.fence();
                self.put_transaction(id, Some(record));
            }
        }
        for (since, id) in &table.unused {
            if since.plus(ID_RETENTION) > self.time || self.is_full() {
                break;
            }
            self.put_transaction(id, None);
        }
    }
}
