//! Deliberate bugs that prove the tests can detect them. Only tests enable the `testing` feature.

/// A bug that a test can plant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
}

impl Bug {
    /// Every bug.
    pub const ALL: [Self; 29] = [
        Self::AcknowledgeBeforeSync,
        Self::SkipVoteSync,
        Self::SaveVoteWithoutAppends,
        Self::TruncateOnDamage,
        Self::ForgetProducersOfTheTail,
        Self::AppendDuplicates,
        Self::ServeBeforeOwnTerm,
        Self::TrustCommitted,
        Self::RestoreLeader,
        Self::PurgeBeforeSnapshot,
        Self::SkipFollowerChecks,
        Self::IgnoreFailedSync,
        Self::ReadUncommitted,
        Self::StaleLatest,
        Self::KeepNotedEnd,
        Self::ProposeBehindRefused,
        Self::AppendRepeatedMarkers,
        Self::TrustOldConnections,
        Self::StableOffByOne,
        Self::StableAtNewest,
        Self::RefuseWhenInDoubt,
        Self::CommitAbortedOffsets,
        Self::OpenAfterMarker,
        Self::RetryAcrossMarker,
        Self::SupersedeByAborted,
        Self::DropTombstonesEarly,
        Self::CopyOnlyNewOffsets,
        Self::AbortInSecondPartition,
        Self::SkipAbortMarkers,
    ];

    /// Finds a bug by the name of its variant.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|bug| format!("{bug:?}") == name)
    }
}

#[cfg(feature = "testing")]
static PLANTED: std::sync::OnceLock<Bug> = std::sync::OnceLock::new();

/// Plants a bug for the life of the process. Only the first call has an effect.
#[cfg(feature = "testing")]
pub fn plant(bug: Bug) {
    PLANTED.get_or_init(|| bug);
}

/// Whether this bug is planted.
#[cfg(feature = "testing")]
pub fn has(bug: Bug) -> bool {
    PLANTED.get() == Some(&bug)
}

/// Always false without the feature.
#[cfg(not(feature = "testing"))]
#[inline(always)]
pub const fn has(_bug: Bug) -> bool {
    false
}
