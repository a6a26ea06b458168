//! openraft's configuration.

use std::sync::Arc;
use std::time::Duration;

use model::planted::Bug;
use openraft::{Config, SnapshotPolicy};

use crate::settings::ReplicationSettings;

/// Limit on the entries in one append. The log reader limits the bytes.
const APPEND_ENTRIES_MAX: u64 = 1024;

/// openraft's configuration, shared by groups with the same intervals.
#[derive(Clone)]
pub(crate) struct Configs {
    /// The instance begins as a follower, even if this replica led before.
    pub(crate) follows: Arc<Config>,
    /// The instance resumes the previous instance's leadership in the same term. Safe only if the log has lost nothing.
    pub(crate) resumes_leading: Arc<Config>,
}

impl Configs {
    /// openraft starts the election timeout when the leader's lease ends, and the lease equals the maximum timeout. For
    /// a follower to stand after `T` to `4/3 T` of silence, the lease is `2/3 T` and the timeout is drawn from `1/3 T`
    /// to `2/3 T`. With the default of 600 ms an election starts within 800 ms, leaving the rest of a second for the
    /// votes (one sync each) and the new leader's first entry.
    ///
    /// Fails if the intervals are inconsistent.
    pub(crate) fn new(settings: &ReplicationSettings) -> Result<Self, String> {
        let follows = config(settings).validate();
        let follows = follows.map_err(|error| error.to_string())?;
        let resumes_leading = Config {
            enable_leader_restore: Some(true),
            ..follows.clone()
        };
        Ok(Self {
            follows: Arc::new(follows),
            resumes_leading: Arc::new(resumes_leading),
        })
    }
}

fn config(settings: &ReplicationSettings) -> Config {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let third = millis(settings.election_timeout) / 3;
    let lease = third.saturating_mul(2);
    let heartbeat = millis(settings.heartbeat_interval);
    Config {
        cluster_name: String::new(),
        heartbeat_interval: heartbeat,
        // A follower that just acknowledged entries needs no heartbeat. openraft rejects this setting if a deferred
        // heartbeat could come after the minimum timeout.
        heartbeat_min_interval: (2 * heartbeat <= third).then_some(heartbeat / 2),
        election_timeout_min: third,
        election_timeout_max: lease,
        max_payload_entries: APPEND_ENTRIES_MAX,
        // Installing a snapshot waits for a sync, on a disk that may be slow.
        install_snapshot_timeout: 10_000,
        // Snapshots are made and logs purged only when the log start moves.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: 0,
        purge_batch_size: 1,
        // openraft allocates this per group even with its statistics disabled.
        log_stage_capacity: Some(1),
        // Pre-vote is off unless it is set.
        enable_pre_vote: Some(true),
        // A leader that lost an unsynced tail would resume its term and use log ids twice.
        enable_leader_restore: Some(Bug::RestoreLeader.is_planted()),
        ..Config::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_election_timeout_of_four_heartbeats_or_more_is_taken() {
        for heartbeat in [13, 100, 400, 15_000].map(Duration::from_millis) {
            for tenths in 40..70 {
                let settings = ReplicationSettings {
                    heartbeat_interval: heartbeat,
                    election_timeout: heartbeat * tenths / 10,
                    ..ReplicationSettings::new(model::ReplicaId::new(0))
                };
                assert_eq!(Configs::new(&settings).err(), None);
            }
        }
    }
}
