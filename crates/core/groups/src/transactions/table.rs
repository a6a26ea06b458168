//! The replicated records of a coordinator's transactional ids, and the indexes that follow from them.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::ops::Bound;
use std::sync::Arc;

use model::{Timestamp, TransactionNumber, TransactionalId};

use super::{Participant, TransactionPhase, TransactionRecord};
use crate::GroupsMachine;

type IdsByTime = BTreeSet<(Timestamp, TransactionalId)>;

/// Each id is in one of `ongoing`, `ending` and `unused`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TransactionTable {
    pub(crate) records: BTreeMap<TransactionalId, TransactionRecord>,
    /// By deadline. That follows from the stored start, so elections do not postpone it.
    pub(crate) ongoing: IdsByTime,
    ending: IdsByTime,
    pub(super) unused: IdsByTime,
    /// Those of `ongoing` and `ending` together, by their start.
    open: IdsByTime,
    pub(super) used_once: IdsUsedOnce,
    pub(super) participant_bytes: usize,
}

/// The ids that have had at most one transaction, by their record's time.
///
/// Records do not count transactions, so a replica that restores a snapshot goes by their epochs until it sees the next.
/// Replicas may thus differ in this. It only guides the leader's choice, and the entry names the id that goes.
#[derive(Clone, Debug, Default, Eq)]
pub(super) struct IdsUsedOnce(pub(super) IdsByTime);

impl PartialEq for IdsUsedOnce {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl TransactionTable {
    /// Stores or deletes a record. One that continues a transaction lists only its new participants.
    pub(crate) fn put(&mut self, id: TransactionalId, mut new: Option<TransactionRecord>) {
        let bytes = |record: &TransactionRecord| {
            record
                .participants
                .iter()
                .map(Participant::bytes)
                .sum::<usize>()
        };
        self.participant_bytes += new.as_ref().map_or(0, bytes);
        // The new protocol raises the epoch at the end of each transaction.
        let mut is_used_once = new.as_ref().is_some_and(|new| new.producer.epoch <= 1);
        if let Some(old) = self.records.remove(&id) {
            let is_first = old.number == TransactionNumber(0)
                || new.as_ref().is_some_and(|new| new.number == old.number);
            is_used_once &= self.used_once.0.remove(&(old.since, id.clone())) && is_first;
            let (index, time) = self.index_of(&old);
            index.remove(&(time, id.clone()));
            self.open.remove(&(old.since, id.clone()));
            match new.as_mut().filter(|new| new.continues(&old)) {
                Some(new) => {
                    let added = mem::replace(&mut new.participants, old.participants);
                    Arc::make_mut(&mut new.participants).extend(added.iter().cloned());
                }
                None => self.participant_bytes -= bytes(&old),
            }
        }
        if let Some(new) = new {
            let (index, time) = self.index_of(&new);
            index.insert((time, id.clone()));
            if new.is_open() {
                self.open.insert((new.since, id.clone()));
            }
            if is_used_once {
                self.used_once.0.insert((new.since, id.clone()));
            }
            self.records.insert(id, new);
        }
    }

    fn index_of(&mut self, record: &TransactionRecord) -> (&mut IdsByTime, Timestamp) {
        match record.phase {
            TransactionPhase::Ongoing => (&mut self.ongoing, record.since.plus(record.timeout)),
            TransactionPhase::Ending(..) => (&mut self.ending, record.since),
            TransactionPhase::Empty | TransactionPhase::Ended(_) => {
                (&mut self.unused, record.since)
            }
        }
    }
}

impl GroupsMachine {
    /// Every transaction that has begun has a lower number.
    pub fn next_transaction(&self) -> TransactionNumber {
        TransactionNumber(self.groups().version)
    }

    /// Every transactional id.
    pub fn transactions(&self) -> &BTreeMap<TransactionalId, TransactionRecord> {
        &self.groups().transactions.records
    }

    /// The transactions that are ongoing or ending.
    pub fn open_transactions(
        &self,
    ) -> impl Iterator<Item = (&TransactionalId, &TransactionRecord)> {
        let ongoing = self.groups().transactions.ongoing.iter();
        let ongoing = ongoing.filter_map(|(_, id)| self.transactions().get_key_value(id));
        ongoing.chain(self.ending_transactions())
    }

    /// The same, by their start and their name, from `start` on.
    pub fn open_transactions_from(
        &self,
        start: Bound<(Timestamp, TransactionalId)>,
    ) -> impl Iterator<Item = (&TransactionalId, &TransactionRecord)> {
        let open = &self.groups().transactions.open;
        let open = open.range((start, Bound::Unbounded));
        open.filter_map(|(_, id)| self.transactions().get_key_value(id))
    }

    /// The ids without an open transaction, by the time of their last use and their name, from `start` on.
    pub fn unused_transactions(
        &self,
        start: Bound<(Timestamp, TransactionalId)>,
    ) -> impl Iterator<Item = (&TransactionalId, &TransactionRecord)> {
        let unused = &self.groups().transactions.unused;
        let unused = unused.range((start, Bound::Unbounded));
        unused.filter_map(|(_, id)| self.transactions().get_key_value(id))
    }

    /// The transactions whose markers are due, oldest first.
    pub fn ending_transactions(
        &self,
    ) -> impl Iterator<Item = (&TransactionalId, &TransactionRecord)> {
        let ending = self.groups().transactions.ending.iter();
        ending.filter_map(|(_, id)| self.transactions().get_key_value(id))
    }
}
