//! Opens partitions no faster than they elect their first leaders.
//!
//! A new replica without a leader keeps running timers, requesting votes and syncing them for as long as its peers have
//! not opened their replicas. A thousand such replicas take the cores, the blocking threads and the peers' queues away
//! from the heartbeats of older partitions, whose leaders are then deposed. All brokers therefore open partitions in
//! the same order, and each waits for the elections.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

use super::open::{ToOpen, open};
use crate::Broker;

/// How many new partitions may be waiting for a leader, as a multiple of `parallel_opens_max`.
const ELECTIONS_PER_OPEN: usize = 2;

/// How long a partition without a leader may delay the opening of others.
const ELECTION_WAIT_MAX: Duration = Duration::from_secs(2);
const ELECTION_POLL: Duration = Duration::from_millis(10);

/// Opens the partitions; false if one must be retried.
pub(super) async fn open_all(broker: &Broker, mut opening: Vec<ToOpen>, is_paced: bool) -> bool {
    let at_a_time = broker.settings().parallel_opens_max.max(1);
    let opens = &Semaphore::new(at_a_time);
    let electing_max = at_a_time * ELECTIONS_PER_OPEN;
    opening.sort_by_key(ToOpen::group);
    // The last `electing_max` partitions need not wait for their elections, because no partition is queued behind them.
    let paced = usize::from(is_paced) * opening.len().saturating_sub(electing_max);
    let open_one = |(at, wanted): (usize, ToOpen)| async move {
        let turn = opens.acquire().await;
        let is_done = open(broker, &wanted).await;
        drop(turn);
        let deadline = Instant::now() + ELECTION_WAIT_MAX;
        while at < paced
            && wanted.is_electing(broker)
            && Instant::now() < deadline
            && !broker.is_stopping()
        {
            sleep(ELECTION_POLL).await;
        }
        is_done
    };
    stream::iter(opening.into_iter().enumerate())
        .map(open_one)
        .buffer_unordered(electing_max)
        .fold(true, |all, is_done| async move { all && is_done })
        .await
}
