//! Reading from a replica in the client's rack (KIP-392).
//!
//! A current follower serves the clients of its own rack. It refers them to the leader for any offset that it cannot
//! serve, so only a leader makes a consumer reset its position.

use std::collections::HashMap;
use std::time::Duration;

use model::{BrokerId, Offset, PartitionIndex, TopicName};
use tokio::time::Instant;

use super::handles::FoundPartition;
use super::read::ReadPass;
use super::{FetchedPartition, PartitionFetch};
use crate::Broker;
use crate::partitions::LocalPartition;

/// The least time between two referrals of a client for one partition. The pause doubles, up to `PAUSE_MAX`, while the
/// client keeps coming back to the leader.
const PAUSE_MIN: Duration = Duration::from_secs(10);
const PAUSE_MAX: Duration = Duration::from_secs(80);

/// The most partitions that one connection tracks, which bounds its memory.
const REFERRALS_MAX: usize = 10_000;

/// Refers a client in another rack to the followers in that rack. If the client comes back, the leader serves it until
/// it has made progress, so that a follower that it cannot use does not stall it.
#[derive(Default)]
pub(super) struct RackReferrals {
    pub(super) rack: String,
    /// The last attempt to refer the client, for each partition.
    considered: HashMap<(TopicName, PartitionIndex), ReferralAttempt>,
    full_since: Option<Instant>,
}

/// One search for a follower to refer the client to.
struct ReferralAttempt {
    /// When the pause began.
    at: Instant,
    /// The client's fetch offset at the time of the search.
    offset: Offset,
    /// The pause before the next attempt.
    pause: Duration,
}

impl RackReferrals {
    /// Replaces the records of each partition that is due by a referral to a follower. Returns whether it made any.
    pub(super) fn refer(
        &mut self,
        broker: &Broker,
        wanted: &[PartitionFetch],
        found: &[FoundPartition],
        read: &mut ReadPass,
    ) -> bool {
        let mut has_referred = false;
        for ((wanted, found), read) in wanted.iter().zip(found).zip(&mut read.partitions) {
            if let (Ok(partition), Ok(read)) = (found, read)
                && self.is_due(wanted)
                && let nearer @ Some(_) = broker.follower_in(&self.rack, partition)
            {
                *read = FetchedPartition {
                    next_offset: wanted.offset,
                    high_watermark: read.high_watermark,
                    last_stable: read.last_stable,
                    log_start: read.log_start,
                    nearer,
                    ..FetchedPartition::default()
                };
                has_referred = true;
            }
        }
        has_referred
    }

    fn is_due(&mut self, wanted: &PartitionFetch) -> bool {
        let key = (wanted.topic.clone(), wanted.partition);
        let is_full = self.considered.len() >= REFERRALS_MAX;
        let pause = match self.considered.get_mut(&key) {
            // The pause begins when the client returns, which may be after a long timeout.
            Some(last) if last.offset == wanted.offset => {
                last.at = Instant::now();
                return false;
            }
            Some(last) if last.at.elapsed() < last.pause => return false,
            Some(last) if last.at.elapsed() < 2 * last.pause => PAUSE_MAX.min(2 * last.pause),
            None if is_full => {
                // Clear the full map after `PAUSE_MAX`. A referred client that comes back at all has done so by then.
                if self.full_since.get_or_insert_with(Instant::now).elapsed() >= PAUSE_MAX {
                    self.considered = HashMap::new();
                    self.full_since = None;
                }
                return false;
            }
            _ => PAUSE_MIN,
        };
        let attempt = ReferralAttempt {
            at: Instant::now(),
            offset: wanted.offset,
            pause,
        };
        self.considered.insert(key, attempt);
        true
    }
}

impl Broker {
    /// Whether a follower on this broker would serve this offset to a client in `rack`.
    pub fn follows_near(
        &self,
        rack: &str,
        topic: &TopicName,
        partition: PartitionIndex,
        offset: Offset,
    ) -> bool {
        self.is_in_rack(rack)
            && self.partitions.find(topic, partition).is_ok_and(|found| {
                let group = &found.partition.group;
                let held = group.ends().log_start..=group.log().ends().end_offset;
                group.is_current_follower()
                    && held.contains(&offset)
                    && !group.awaits_cleaning(offset)
            })
    }

    /// Whether this broker is in the rack that a client names. An empty name matches no rack.
    pub fn is_in_rack(&self, rack: &str) -> bool {
        !rack.is_empty() && self.settings.identity.rack.as_deref() == Some(rack)
    }

    /// Waits until no follower can still serve records that this leader has deleted. Only followers with a rack serve
    /// clients, so only they are awaited.
    pub(crate) async fn await_followers_with_rack(&self, partition: &LocalPartition) {
        let mut followers: Vec<_> = partition
            .group
            .followers()
            .iter()
            .map(|it| it.replica)
            .collect();
        self.state(|state| {
            followers.retain(|it| {
                state
                    .broker_of_replica(*it)
                    .is_some_and(|it| it.rack.is_some())
            });
        });
        partition.group.await_followers(&followers).await;
    }

    /// An in-sync follower in `rack` that Kafka clients can read from.
    fn follower_in(&self, rack: &str, partition: &LocalPartition) -> Option<BrokerId> {
        let followers = partition.group.followers();
        let near: Vec<_> = self.state(|state| {
            let in_sync = followers.iter().filter(|it| it.is_voter && it.is_in_sync);
            in_sync
                .filter_map(|it| state.broker_of_replica(it.replica))
                .filter(|it| {
                    it.rack.as_deref() == Some(rack)
                        && it.kafka_address.is_some()
                        && it.state.may_lead()
                })
                .map(|it| it.id)
                .collect()
        });
        let turn = (partition.partition.get() as usize).checked_rem(near.len())?;
        near.get(turn).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(partition: u32, offset: u64) -> PartitionFetch {
        PartitionFetch {
            topic: TopicName::new("t").unwrap(),
            id: None,
            partition: PartitionIndex::new(partition),
            offset: Offset::new(offset),
            bytes_max: None,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_keeps_returning_is_referred_ever_less_often() {
        let mut referrals = RackReferrals::default();
        let mut seconds = Vec::new();
        for second in 0..240 {
            seconds.extend(referrals.is_due(&at(0, second)).then_some(second));
            assert_eq!(referrals.is_due(&at(1, 0)), second == 0);
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert_eq!(seconds, [0, 10, 30, 70, 150, 230]);
        assert!(!referrals.is_due(&at(1, 1)), "it has only just returned");
    }

    #[test]
    fn a_full_table_forgets_no_recent_referral() {
        let mut referrals = RackReferrals::default();
        let mut due = || {
            (0..30_000)
                .filter(|it| referrals.is_due(&at(*it, 0)))
                .count()
        };
        assert_eq!([due(), due()], [REFERRALS_MAX, 0]);
    }
}
