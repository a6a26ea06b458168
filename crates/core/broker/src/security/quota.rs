//! Token buckets for client quotas (KIP-13, KIP-124, KIP-599).
//!
//! As in Kafka, the parts that the matching quota entity names decide who shares a bucket. All clients of a user share
//! that user's quota, even if it is the default user quota, and all users share the quota of a client id.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;

use model::access::{QuotaEntity, QuotaKey, QuotaRate};
use parking_lot::Mutex;
use tokio::time::Instant;

/// The longest that one request is throttled.
pub(super) const THROTTLE_MAX: Duration = Duration::from_secs(30);

/// Usage that would take longer to pay off is forgiven.
const DEBT_MAX: Duration = Duration::from_secs(5 * 60);

/// How many unused buckets, held by no session, a sweep keeps. Also how many new buckets trigger the next sweep.
const UNUSED_BUCKETS_MAX: usize = 5000;

/// A token bucket, stored as the time at which it is full again.
pub(super) struct QuotaBucket {
    key: QuotaKey,
    rate: QuotaRate,
    full_at: Mutex<Instant>,
}

impl QuotaBucket {
    /// Takes `amount` even if that overdraws the bucket, and returns the time until it is no longer overdrawn.
    pub(super) fn charge(&self, amount: u64, now: Instant) -> Duration {
        let rate = self.rate.get();
        let (per_second, burst_seconds) = match self.key {
            QuotaKey::ProduceBytes | QuotaKey::FetchBytes => (rate, 1),
            // From percent of a processor to nanoseconds.
            QuotaKey::RequestTime => (rate * 1e7, 1),
            QuotaKey::TopicChanges => (rate, 10),
        };
        let cost = Duration::try_from_secs_f64(amount as f64 / per_second).unwrap_or(DEBT_MAX);
        let mut full_at = self.full_at.lock();
        let debt = full_at.saturating_duration_since(now).saturating_add(cost);
        let debt = debt.min(DEBT_MAX);
        *full_at = now + debt;
        let burst = Duration::from_secs(burst_seconds);
        debt.saturating_sub(burst).min(THROTTLE_MAX)
    }
}

/// A broker's buckets.
#[derive(Default)]
pub(super) struct QuotaBuckets {
    /// Buckets are found by a keyed hash, since a client id may have 32 KiB.
    hasher: RandomState,
    table: Mutex<QuotaBucketTable>,
}

#[derive(Default)]
struct QuotaBucketTable {
    buckets: HashMap<u64, Arc<QuotaBucket>>,
    added_since_sweep: usize,
}

impl QuotaBuckets {
    /// The bucket of a client to which this quota applies. A changed rate starts with a full bucket.
    pub(super) fn of(
        &self,
        user: &str,
        client_id: &str,
        key: QuotaKey,
        entity: &QuotaEntity,
        rate: QuotaRate,
        now: Instant,
    ) -> Arc<QuotaBucket> {
        let user = entity.user.as_ref().map(|_| user);
        let client_id = entity.client_id.as_ref().map(|_| client_id);
        let id = (self.hasher).hash_one((user, client_id, key, rate.get().to_bits()));
        let mut table = self.table.lock();
        if let Some(known) = table.buckets.get(&id) {
            return known.clone();
        }
        if table.added_since_sweep >= UNUSED_BUCKETS_MAX {
            table.sweep();
        }
        let full_at = Mutex::new(now);
        let bucket = Arc::new(QuotaBucket { key, rate, full_at });
        table.buckets.insert(id, bucket.clone());
        table.added_since_sweep += 1;
        bucket
    }
}

impl QuotaBucketTable {
    /// Drops surplus unused buckets, fullest first. The most overdrawn buckets stay, so that a client cannot escape its
    /// throttling by inventing client ids.
    fn sweep(&mut self) {
        let mut unused: Vec<(Instant, u64)> = (self.buckets.iter())
            .filter(|(_, bucket)| Arc::strong_count(bucket) == 1)
            .map(|(id, bucket)| (*bucket.full_at.lock(), *id))
            .collect();
        unused.sort_unstable();
        for (_, id) in unused.iter().rev().skip(UNUSED_BUCKETS_MAX) {
            self.buckets.remove(id);
        }
        self.added_since_sweep = 0;
    }
}

#[cfg(test)]
mod tests {
    use model::access::QuotaName;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn bucket(key: QuotaKey, rate: f64, now: Instant) -> QuotaBucket {
        QuotaBucket {
            key,
            rate: QuotaRate::new(rate).unwrap(),
            full_at: Mutex::new(now),
        }
    }

    #[test]
    fn a_burst_is_free_and_the_excess_is_paid_off_at_the_rate() {
        let now = Instant::now();
        let bytes = bucket(QuotaKey::ProduceBytes, 1000.0, now);
        assert_eq!(bytes.charge(1000, now), Duration::ZERO);
        assert_eq!(bytes.charge(3000, now), 3 * SECOND);
        assert_eq!(bytes.charge(0, now + SECOND), 2 * SECOND);
        // Idle time earns no more than one burst.
        assert_eq!(bytes.charge(2000, now + 100 * SECOND), SECOND);
    }

    #[test]
    fn each_quota_has_its_unit_and_burst() {
        let now = Instant::now();
        let time = bucket(QuotaKey::RequestTime, 50.0, now);
        assert_eq!(time.charge(1_000_000_000, now), SECOND);
        let changes = bucket(QuotaKey::TopicChanges, 2.0, now);
        assert_eq!(changes.charge(20, now), Duration::ZERO);
        assert_eq!(changes.charge(2, now), SECOND);
    }

    #[test]
    fn extreme_rates_and_amounts_stay_within_the_bounds() {
        let now = Instant::now();
        let slow = bucket(QuotaKey::FetchBytes, f64::MIN_POSITIVE, now);
        assert_eq!(slow.charge(u64::MAX, now), THROTTLE_MAX);
        assert_eq!(slow.charge(0, now + DEBT_MAX), Duration::ZERO);
        let fast = bucket(QuotaKey::RequestTime, f64::MAX, now);
        assert_eq!(fast.charge(u64::MAX, now), Duration::ZERO);
    }

    #[test]
    fn invented_client_ids_neither_grow_the_table_nor_clear_a_debt() {
        let buckets = QuotaBuckets::default();
        let now = Instant::now();
        let each_client = QuotaEntity {
            user: None,
            client_id: Some(QuotaName::Default),
        };
        let rate = QuotaRate::new(1.0).unwrap();
        let of = |id: &str| buckets.of("app", id, QuotaKey::FetchBytes, &each_client, rate, now);
        of("greedy").charge(11, now);
        for number in 0..4 * UNUSED_BUCKETS_MAX {
            of(&number.to_string()).charge(1, now);
        }
        assert!(buckets.table.lock().buckets.len() <= 2 * UNUSED_BUCKETS_MAX);
        assert_eq!(of("greedy").charge(0, now), 10 * SECOND);
    }
}
