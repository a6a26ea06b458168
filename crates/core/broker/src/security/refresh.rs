//! Catches up with the metadata leader before a login, so that a user or token created on another broker is known here.
//!
//! Concurrent logins share one request to the leader.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

use crate::Broker;

/// The least time between the starts of two refreshes.
const INTERVAL_MIN: Duration = Duration::from_millis(5);

#[derive(Default)]
pub(super) struct SharedRefresh {
    /// How many refreshes have started.
    started: AtomicU64,
    /// Held during a refresh.
    turn: Mutex<RefreshProgress>,
}

#[derive(Default)]
struct RefreshProgress {
    /// The number of the last refresh that has finished.
    finished: u64,
    not_before: Option<Instant>,
}

impl SharedRefresh {
    /// Returns once a refresh that started after this call has finished; runs `refresh` if there was none.
    async fn after_now(&self, refresh: impl Future<Output = ()>) {
        let started_before = self.started.load(Ordering::SeqCst);
        let mut progress = self.turn.lock().await;
        if progress.finished > started_before {
            return;
        }
        if let Some(not_before) = progress.not_before.filter(|at| *at > Instant::now()) {
            sleep_until(not_before).await;
        }
        progress.not_before = Some(Instant::now() + INTERVAL_MIN);
        let number = self.started.fetch_add(1, Ordering::SeqCst) + 1;
        refresh.await;
        progress.finished = number;
    }
}

impl Broker {
    pub(super) async fn refresh_for_login(&self) {
        if self.metadata.leader() != Some(self.replica()) {
            let shared = &self.security.refresh;
            shared.after_now(self.refresh_metadata()).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;
    use tokio::sync::Semaphore;

    use super::*;

    #[tokio::test]
    async fn logins_that_arrive_during_a_refresh_share_the_next_one() {
        let shared = SharedRefresh::default();
        let leader = Semaphore::new(0);
        let mut logins: Vec<_> = (0..20)
            .map(|_| Box::pin(shared.after_now(async { drop(leader.acquire().await) })))
            .collect();
        for login in &mut logins {
            assert!(futures_util::poll!(login).is_pending());
        }
        leader.add_permits(1);
        join_all(logins).await;
        assert_eq!(shared.started.load(Ordering::SeqCst), 2);
    }
}
