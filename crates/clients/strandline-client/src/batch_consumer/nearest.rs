//! Returns to the replicas in the client's rack after a failure has led elsewhere.

use std::time::Duration;

use tokio::time::Instant;

use super::{BatchConsumer, LeaderAddressLookup};

const REVIEW_INTERVAL: Duration = Duration::from_secs(15);
/// An older broker always forwards, and each new stream drops what was sent ahead.
const RELAYED_INTERVAL: Duration = Duration::from_secs(300);

/// A periodic lookup in the background.
#[derive(Debug)]
pub(super) enum RackReview {
    /// The next one begins an interval after this time.
    Paused(Instant),
    Running(LeaderAddressLookup),
}

impl BatchConsumer {
    /// Never waits for a broker. Cancel safe.
    pub(super) async fn review_sources(&mut self) {
        let nearest = match &mut self.review {
            RackReview::Running(lookup) if lookup.is_done() => lookup.leaders().await,
            RackReview::Paused(at)
                if self.client.rack.is_some() && at.elapsed() >= REVIEW_INTERVAL =>
            {
                let topics = self.cursors.keys().map(|it| it.topic.clone()).collect();
                self.review = RackReview::Running(LeaderAddressLookup::begin(&self.client, topics));
                return;
            }
            _ => return,
        };
        self.review = RackReview::Paused(Instant::now());
        for (partition, address) in nearest {
            if let Some(cursor) = self.cursors.get_mut(&partition)
                && (cursor.is_relayed || cursor.leader.as_ref() != Some(&address))
                && !cursor.is_failing()
                && !self.client.unreachable_addresses().contains(&address)
            {
                cursor.is_relayed = false;
                let source = cursor.leader.replace(address);
                if source == cursor.leader {
                    self.review = RackReview::Paused(Instant::now() + RELAYED_INTERVAL);
                }
                self.drop_stream(&source);
            }
        }
    }
}
