//! The test hook for deliberate bugs, which prove that the tests can detect such bugs.
//!
//! A test process calls `plant_by_name`, and the code that would have a bug asks [`Bug::is_planted`]. Only tests enable
//! the feature `testing`. Without it `is_planted` is the constant `false`, so a release build has none of the bugs' code.

/// A bug that a test can plant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "testing", derive(serde::Deserialize))]
pub enum Bug {
    /// An append is acknowledged before it is synced.
    AcknowledgeBeforeSync,
    /// A vote is not synced.
    SkipVoteSync,
    /// A vote is saved without waiting for the appends before it.
    SaveVoteWithoutAppends,
    /// A log is truncated at a bad checksum below its recorded end.
    TruncateOnDamage,
    /// After a restart, a leader ignores producers' unapplied entries.
    ForgetProducersOfTheTail,
    /// Duplicate batches are not detected.
    AppendDuplicates,
    /// A leader serves before an entry of its own term is applied.
    ServeBeforeOwnTerm,
    /// The stored commit index is trusted although the disk lacks the entries.
    TrustCommitted,
    /// A leader keeps leading after a restart.
    RestoreLeader,
    /// The log is purged although the snapshot is not stored.
    PurgeBeforeSnapshot,
    /// A follower does not validate received entries.
    SkipFollowerChecks,
    /// A failed sync is treated as successful.
    IgnoreFailedSync,
    /// Reads return uncommitted entries.
    ReadUncommitted,
    /// The latest offset is reported without a quorum check.
    StaleLatest,
    /// The recorded end is not lowered before a truncation.
    KeepNotedEnd,
    /// A producer's batch is proposed although one before it was refused.
    ProposeBehindRefused,
    /// A copy of an old marker ends its producer's next transaction.
    AppendRepeatedMarkers,
    /// A delayed request ends its producer's next transaction (KAFKA-17754).
    TrustOldConnections,
    /// The last stable offset includes the first record of an open transaction.
    StableOffByOne,
    /// The newest open transaction sets the last stable offset, not the oldest.
    StableAtNewest,
    /// A commit of unknown outcome is reported as fenced.
    RefuseWhenInDoubt,
    /// A group commits the offsets of an aborted transaction.
    CommitAbortedOffsets,
    /// A batch that comes after its marker opens a transaction.
    OpenAfterMarker,
    /// A batch is mistaken for a retry of a batch in its producer's earlier transaction.
    RetryAcrossMarker,
    /// The cleaner lets an aborted record supersede a committed one.
    SupersedeByAborted,
    /// The tombstone horizon advances to the barrier without waiting for the tombstone retention.
    DropTombstonesEarly,
    /// A replica keeps its old settled files when it copies later records.
    CopyOnlyNewOffsets,
    /// Partition 1 of each topic gets an abort marker for every transaction.
    AbortInSecondPartition,
    /// Partitions get no abort markers.
    SkipAbortMarkers,

    // The bugs of queues keep the engine's invariants, so only a history of the clients' calls reveals them.
    /// A message is handed out again while its first lease runs.
    HandToSecondHolder,
    /// A message that is accepted under its first lease returns.
    ReturnAccepted,
    /// A message that fails or is requeued is dropped.
    LoseReleased,
    /// An earlier lease settles a message that is held under a later one.
    SettleStaleLease,
    /// A resent round is applied again.
    ApplyRoundTwice,
    /// No number of failed deliveries kills a message.
    IgnoreDeliveryLimit,
    /// A list takes the records of its intake whatever its mark.
    IgnoreIntakeMark,
}

impl Bug {
    /// The bugs of queues that show without a transform.
    pub const OF_QUEUES: [Self; 6] = [
        Self::HandToSecondHolder,
        Self::ReturnAccepted,
        Self::LoseReleased,
        Self::SettleStaleLease,
        Self::ApplyRoundTwice,
        Self::IgnoreDeliveryLimit,
    ];

    /// Whether this process has the bug.
    #[cfg(feature = "testing")]
    pub fn is_planted(self) -> bool {
        PLANTED.get() == Some(&self)
    }

    /// Always false without the feature `testing`.
    #[cfg(not(feature = "testing"))]
    #[inline(always)]
    pub const fn is_planted(self) -> bool {
        false
    }
}

#[cfg(feature = "testing")]
static PLANTED: std::sync::OnceLock<Bug> = std::sync::OnceLock::new();

/// Plants the [`Bug`] of this name in every thread, for the life of the process, so a test calls this in a child process.
/// A process has at most one bug, the first. A name that is no variant's plants nothing.
#[cfg(feature = "testing")]
pub fn plant_by_name(name: &str) {
    use serde::Deserialize;
    use serde::de::value::{Error, StrDeserializer};

    if let Ok(bug) = Bug::deserialize(StrDeserializer::<Error>::new(name)) {
        PLANTED.get_or_init(|| bug);
    }
}
