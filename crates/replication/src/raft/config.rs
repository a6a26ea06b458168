//! openraft's settings: what the traps demand, and the intervals.

use std::sync::Arc;
use std::time::Duration;

use openraft::{Config, SnapshotPolicy};
use segment_log::planted::{self, Bug};

use crate::settings::ReplicationSettings;

/// Most entries in one append; the bytes are bounded where they are read.
const APPEND_ENTRIES_MAX: u64 = 1024;

/// openraft's settings, shared by the groups that beat equally fast.
#[derive(Clone)]
pub(crate) struct Configs {
    /// The instance begins as a follower, also where this replica led before.
    pub(crate) follows: Arc<Config>,
    /// The instance goes on leading in the term in which the one before it led: for a log that has lost nothing since.
    pub(crate) leads_on: Arc<Config>,
}

impl Configs {
    /// To openraft an election timeout begins where the leader's lease ends, which is as long as the longest timeout. So that
    /// a follower stands for election once it has heard nothing for `T` to `4/3 T`, the lease is `2/3 T`, and the timeout
    /// behind it is drawn from `1/3 T` to `2/3 T`. With the default of 600 ms somebody stands after 800 ms at the latest, and
    /// votes, a sync each, and the new leader's first entry fit into what is left of a second.
    ///
    /// # Errors
    /// The intervals do not fit together.
    pub(crate) fn new(settings: &ReplicationSettings) -> Result<Self, String> {
        let follows = config(settings).validate();
        let follows = follows.map_err(|error| error.to_string())?;
        let leads_on = Config {
            enable_leader_restore: Some(true),
            ..follows.clone()
        };
        Ok(Self {
            follows: Arc::new(follows),
            leads_on: Arc::new(leads_on),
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
        // Who has just acknowledged entries knows that the leader lives. openraft refuses this where a heartbeat that is
        // put off might come after the shortest timeout.
        heartbeat_min_interval: (2 * heartbeat <= third).then_some(heartbeat / 2),
        election_timeout_min: third,
        election_timeout_max: lease,
        // A leader that is heard but hears nobody must fall silent, or nobody else is elected.
        quorum_loss_probe_interval: Some(lease.saturating_mul(3)),
        max_payload_entries: APPEND_ENTRIES_MAX,
        // A snapshot waits for a sync, on a disk that may be slow.
        install_snapshot_timeout: 10_000,
        // Snapshots are made and logs purged only when the log start moves.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: 0,
        purge_batch_size: 1,
        // Of statistics that are not built in: their room is taken all the same, for every group.
        log_stage_capacity: Some(1),
        // Unset means off.
        enable_pre_vote: Some(true),
        // A leader that lost an unsynced tail would resume its term and use log ids twice.
        enable_leader_restore: Some(planted::has(Bug::RestoreLeader)),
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
