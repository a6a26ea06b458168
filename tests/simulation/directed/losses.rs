//! Schedules in which several disks lose something at once: harmless, where brokers keep to their rules.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::Stage;
use crate::damage::{Harm, harm};

/// Time after which every replica has journaled a batch as durable.
const NOTED_AFTER: Duration = Duration::from_secs(3);
/// How long the needed replica stays down.
const AWAY: Duration = Duration::from_secs(3);

impl Stage {
    /// One sync fails on every disk, then all lose power. No replica may have acknowledged the unsynced data.
    pub(super) async fn failed_syncs(&mut self) -> Option<()> {
        let leader = self.leader(None).await?;
        self.send(&leader);
        sleep(Duration::from_millis(400)).await;
        for node in &self.cluster.lock().nodes {
            node.disk.fail_next_sync(".log");
        }
        self.send(&leader);
        sleep(Duration::from_millis(300)).await;
        let mut state = self.cluster.lock();
        for at in 0..state.nodes.len() {
            state.nodes[at].kill(true);
            state.start(at);
        }
        Some(())
    }

    /// One replica lags, one is damaged, and the only one with copies is down. The first two form a majority but must
    /// still wait for the third.
    pub(super) async fn damage_without_copies(&mut self) -> Option<()> {
        let leader = self.leader(None).await?;
        self.send(&leader);
        sleep(Duration::from_millis(300)).await;
        let [one, other] = self.others(leader.replica);
        let [lags, damaged, away] = [&one, &other, &leader].map(|found| self.disk(found.replica).0);
        self.cluster.lock().nodes[lags].kill(false);
        for _ in 0..20 {
            self.send(&leader);
            sleep(Duration::from_millis(20)).await;
        }
        sleep(NOTED_AFTER).await;
        self.damage(damaged)?;
        {
            let mut state = self.cluster.lock();
            state.nodes[away].kill(false);
            state.start(damaged);
            state.start(lags);
        }
        // Anything they accepted now would be acknowledged to clients as usual.
        if let Ok(Some(found)) = timeout(AWAY, self.leader(None)).await {
            self.send(&found);
            sleep(Duration::from_millis(500)).await;
        }
        self.cluster.lock().start(away);
        Some(())
    }

    /// The node goes down, and what it has stored is damaged, also in the segment that was written to.
    fn damage(&mut self, at: usize) -> Option<()> {
        let mut state = self.cluster.lock();
        let settled = state.nodes[at].settled();
        state.nodes[at].kill(false);
        let (replica, disk) = (state.nodes[at].replica, state.nodes[at].disk.clone());
        let mut harms: Vec<Harm> = Vec::new();
        let is_found_at_a_start = |harm: &Harm| {
            let entries = harm.entries.as_ref();
            entries.is_some_and(|entries| entries.end == u64::MAX)
        };
        for _ in 0..1_000 {
            let done = harm(
                &disk,
                (settled, true),
                (&harms, &[]),
                false,
                false,
                &mut self.chance,
            );
            harms.extend(done);
            if harms.iter().any(is_found_at_a_start) {
                state.damaged.entry(replica).or_default().extend(harms);
                return Some(());
            }
        }
        None
    }
}
