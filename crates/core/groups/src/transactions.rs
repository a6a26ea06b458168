//! The transaction coordinator: one record for each transactional id.
//!
//! ```text
//! Empty or Ended ──add──▶ Ongoing ──end, timeout or a new producer──▶ Ending ──all markers written──▶ Ended
//! ```
//! The entry that says Ending is the decision. The next transaction begins only after Ended, so a participant never has
//! two of one producer. `transaction-service` sends the markers.

mod decide;
mod error;
mod request;
mod round;
mod table;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use model::{GroupName, ProducerIdAndEpoch, Timestamp, TransactionNumber, TransactionOutcome};
use serde::{Deserialize, Serialize};

use crate::PartitionId;
pub use error::TransactionError;
pub use request::{EndOrigin, TransactionAction, TransactionGrant, TransactionRequest};
pub(crate) use round::RoundTransactions;
pub(crate) use table::TransactionTable;

/// The longest timeout of a transaction. It is Flink's default.
const TIMEOUT_MAX: Duration = Duration::from_secs(60 * 60);

/// Checks the timeout that a producer asks for.
pub fn transaction_timeout(wanted_ms: u32) -> Result<Duration, TransactionError> {
    let timeout = Duration::from_millis(wanted_ms.into());
    match timeout.is_zero() || timeout > TIMEOUT_MAX {
        true => Err(TransactionError::Timeout { wanted_ms }),
        false => Ok(timeout),
    }
}

/// What gets a marker at the end of a transaction.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Participant {
    Partition(PartitionId),
    Group(GroupName),
}

impl Participant {
    /// Its approximate memory, in a tree whose nodes are half full.
    fn bytes(&self) -> usize {
        2 * size_of::<Self>()
            + match self {
                Self::Partition(_) => 0,
                Self::Group(name) => name.as_str().len(),
            }
    }
}

/// The state of an id's last transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransactionPhase {
    /// Its producer has begun none.
    Empty,
    /// It has participants, and no outcome yet.
    Ongoing,
    /// Markers with this outcome and producer are being written.
    Ending(TransactionOutcome, ProducerIdAndEpoch),
    /// Every participant has its marker.
    Ended(TransactionOutcome),
}

/// What is stored of a transactional id.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransactionRecord {
    pub producer: ProducerIdAndEpoch,
    /// The same process before its epoch was raised, until it shows that it has learned the new one.
    previous: Option<ProducerIdAndEpoch>,
    pub timeout: Duration,
    pub phase: TransactionPhase,
    /// Of the last transaction: the coordinator's state version when it began.
    pub number: TransactionNumber,
    /// When the open transaction began; without one, when the id was last used.
    pub since: Timestamp,
    /// Empty unless a transaction is open.
    pub participants: Arc<BTreeSet<Participant>>,
}

impl TransactionRecord {
    /// Whether a transaction has begun and not all of its markers are written.
    pub fn is_open(&self) -> bool {
        matches!(
            self.phase,
            TransactionPhase::Ongoing | TransactionPhase::Ending(..)
        )
    }

    /// Whether this is a later state of the same open transaction.
    fn continues(&self, earlier: &Self) -> bool {
        self.is_open() && earlier.is_open() && self.number == earlier.number
    }

    /// Fences the producer's current epoch. The last epoch is only for markers.
    fn raise_epoch(&mut self) {
        if self.producer.epoch < i16::MAX {
            self.previous = Some(self.producer);
            self.producer.epoch += 1;
        }
    }

    /// Aborts the ongoing transaction without its producer.
    fn fence(&mut self) {
        self.raise_epoch();
        self.phase = TransactionPhase::Ending(TransactionOutcome::Abort, self.producer);
    }
}
