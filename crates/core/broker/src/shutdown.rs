//! Stops a broker. Within the deadline it transfers leaderships, refuses new work and completes requests in flight.
//! Then it stops the groups and closes the files, however long the disk takes.

use std::sync::atomic::Ordering;
use std::time::Duration;

use boxed::boxed;
use tokio::time::{Instant, timeout_at};

use crate::Broker;

/// The pause before retrying partitions that had no in-sync successor.
const LEAVE_RETRY: Duration = Duration::from_millis(50);

impl Broker {
    /// Transfers as many leaderships as possible, in at most half the time until `deadline`, and accepts none back.
    /// Produce requests are still served. Call it before a shutdown; further calls do nothing.
    #[boxed]
    pub async fn leave(&self, deadline: Instant) {
        if self.leaving.swap(true, Ordering::AcqRel) {
            return;
        }
        let now = Instant::now();
        let deadline = now + deadline.saturating_duration_since(now) / 2;
        // The services may use half of the time.
        let services_deadline = now + deadline.saturating_duration_since(now) / 2;
        for hook in self
            .services
            .get()
            .into_iter()
            .flat_map(|services| &services.leave_hooks)
        {
            hook(services_deadline).await;
        }
        // Keeps peers from transferring leaderships to this broker.
        self.gossip.publish_load(self.load());
        let handing_on = async {
            let mut handed = 0;
            loop {
                handed += self.transfer_all_leaderships().await;
                if !self.has_transferable_leadership() {
                    return handed;
                }
                tokio::time::sleep(LEAVE_RETRY).await;
            }
        };
        match timeout_at(deadline, handing_on).await {
            Ok(0) => {}
            Ok(leaderships) => tracing::info!(leaderships, "transferred this broker's leaderships"),
            Err(_) => tracing::warn!("leadership transfers timed out, shutdown continues"),
        }
    }

    /// Transfers the leaderships, refuses new work, waits until `deadline` at most for batches in flight and background
    /// tasks, and then stops the groups. Long polls return at once.
    #[boxed]
    pub async fn shutdown(&self, deadline: Instant) {
        self.leave(deadline).await;
        self.stop.send_replace(true);
        if timeout_at(deadline, self.produce_budget.all_returned())
            .await
            .is_err()
        {
            tracing::warn!(
                "shutting down with batches in flight; their producers will not be answered"
            );
        }
        let background = std::mem::take(&mut *self.background.lock());
        for mut task in background {
            if timeout_at(deadline, &mut task).await.is_err() {
                task.abort();
            }
        }
        self.replication.shutdown().await;
    }
}
