//! Replicas that may have lost acknowledged records, as reported by their own brokers.
//!
//! This state informs operators and carries their acceptance of a loss to the replica. The replica itself decides, from
//! its own disk, what it may do after a power cut.

use std::fmt;

use model::ReplicaId;

/// A replica whose partition had `page-cache` durability during a power cut.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Doubt {
    pub replica: ReplicaId,
    /// The run of the data directory in which the doubt arose. A later power cut creates a new doubt.
    pub since: u64,
    pub state: DoubtStatus,
}

/// The state of a doubt. A doubt that ends without loss is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DoubtStatus {
    /// The replica does not participate until a leader restores the records it may have lost.
    Open,
    /// The operator accepted the loss: the replica may start with its remaining records.
    Accepted,
    /// The replica started after an accepted loss, so records may be lost. Shown until the replica's next doubt.
    Lost,
}

impl fmt::Display for DoubtStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Open => "in doubt",
            Self::Accepted => "loss accepted",
            Self::Lost => "started after an accepted loss",
        })
    }
}
