//! Replication settings and their defaults.

use std::time::Duration;

use model::ReplicaId;

/// Settings of the groups of one data directory.
#[derive(Clone, Debug)]
pub struct ReplicationSettings {
    /// The replica id of this data directory.
    pub replica: ReplicaId,
    /// Limit on a group's proposed but unanswered bytes. A single larger batch is allowed.
    pub uncommitted_bytes_max: u64,
    /// Limit on the producers that all partitions remember together. At the limit, the partitions led here admit no new
    /// producer. Default: no limit.
    pub producers_max: u64,
    /// How often a leader sends heartbeats.
    pub heartbeat_interval: Duration,
    /// A follower stands for election after it has heard nothing from a leader for this long, or up to a third longer.
    /// Must be at least four heartbeat intervals.
    pub election_timeout: Duration,
    /// Total rate limit for followers catching up from disk. Followers within the newest segment are exempt.
    pub catch_up_bytes_per_second: u64,
    /// A voter that lags by more entries is out of sync.
    pub in_sync_lag_max: u64,
    /// A voter that has acknowledged no request sent within this time, or three heartbeat intervals if that is longer,
    /// is out of sync.
    pub in_sync_silence_max: Duration,
    /// How long a slow follower may delay a purge before it is sent the snapshot instead, and how long one may lag
    /// without progress before it is out of sync.
    pub slow_follower_timeout: Duration,
    /// A group hibernates after one to two times this long without a proposal.
    pub hibernate_after: Duration,
    /// If a group is woken after hibernating for less than this many times `hibernate_after`, it must be idle for that
    /// longer time before it hibernates again. The longer time never applies twice in a row.
    pub regular_use_factor: u32,
}

/// Up to this many groups use the configured intervals. An idle instance costs about 50 µs of CPU per second at two
/// heartbeats per second, and nearly ten times that at ten times the rate.
const GROUPS_AT_FULL_PACE: u64 = 256;
/// Caps the slowdown, so that elections finish.
const SLOWER_MAX: u32 = 8;

/// The factor by which heartbeat and election intervals are stretched: a power of two.
pub(crate) fn slowdown_factor(groups: u64) -> u32 {
    let factor = groups.div_ceil(GROUPS_AT_FULL_PACE).max(1);
    let factor = u32::try_from(factor.next_power_of_two()).unwrap_or(SLOWER_MAX);
    factor.min(SLOWER_MAX)
}

impl ReplicationSettings {
    /// Default of `uncommitted_bytes_max`.
    pub const UNCOMMITTED_BYTES_DEFAULT: u64 = 64 << 20;
    /// Default of `heartbeat_interval`.
    pub const HEARTBEAT_INTERVAL_DEFAULT: Duration = Duration::from_millis(100);
    /// Default of `election_timeout`.
    pub const ELECTION_TIMEOUT_DEFAULT: Duration = Duration::from_millis(600);
    /// Default of `catch_up_bytes_per_second`.
    pub const CATCH_UP_RATE_DEFAULT: u64 = 128 << 20;
    /// Default of `hibernate_after`. Waking takes milliseconds, so a partition in regular use should only rest.
    pub const HIBERNATE_AFTER_DEFAULT: Duration = Duration::from_secs(5);

    /// The defaults, for a replica.
    pub fn new(replica: ReplicaId) -> Self {
        Self {
            replica,
            uncommitted_bytes_max: Self::UNCOMMITTED_BYTES_DEFAULT,
            producers_max: u64::MAX,
            heartbeat_interval: Self::HEARTBEAT_INTERVAL_DEFAULT,
            election_timeout: Self::ELECTION_TIMEOUT_DEFAULT,
            catch_up_bytes_per_second: Self::CATCH_UP_RATE_DEFAULT,
            in_sync_lag_max: 4096,
            in_sync_silence_max: Duration::from_secs(3),
            slow_follower_timeout: Duration::from_secs(30),
            hibernate_after: Self::HIBERNATE_AFTER_DEFAULT,
            regular_use_factor: 12,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_more_groups_the_slower_up_to_a_bound() {
        let found = [0, 1, 256, 257, 512, 1_000, 10_000].map(slowdown_factor);
        assert_eq!(found, [1, 1, 1, 2, 2, 4, 8]);
    }
}
