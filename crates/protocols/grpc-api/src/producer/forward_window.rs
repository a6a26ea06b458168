//! Bounds the batches that are on their way to other brokers: those of one session, those for one leader, and all.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use broker::{ByteBudget, ByteShare};
use model::BrokerId;
use rpc::{Reason, v1};
use tokio::time::timeout;

use crate::settings::GrpcApiSettings;

/// A waiting batch holds memory for requests, which batches from other brokers need. Without a timeout, two brokers that
/// forward to each other could wait for ever.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// One session's window. A larger batch passes alone.
pub(super) struct ForwardWindow {
    own: ByteBudget,
    all: ByteBudget,
    /// Half of `all` for each leader, so that one that does not answer leaves room for the others.
    by_leader: Arc<Mutex<BTreeMap<BrokerId, ByteBudget>>>,
}

impl ForwardWindow {
    /// The first window of a broker.
    pub(super) fn new(settings: &GrpcApiSettings) -> Self {
        Self {
            own: ByteBudget::new(settings.forwarded_bytes_max as u64),
            all: ByteBudget::new(settings.all_forwarded_bytes_max),
            by_leader: Arc::default(),
        }
    }

    /// The window of another session.
    pub(super) fn sibling(&self) -> Self {
        Self {
            own: ByteBudget::new(self.own.bytes_max()),
            all: self.all.clone(),
            by_leader: self.by_leader.clone(),
        }
    }

    /// Takes the session's share first, so that waiting for it holds nothing of the other sessions.
    pub(super) async fn take(
        &self,
        leader: BrokerId,
        bytes: u64,
    ) -> Result<[ByteShare; 3], v1::Error> {
        let own = self.own.take(bytes).await;
        let of_leader = self.budget_of(leader);
        let taking = async { [own, of_leader.take(bytes).await, self.all.take(bytes).await] };
        timeout(WAIT_MAX, taking).await.map_err(|_| {
            let limit = self.all.bytes_max();
            let message = format!(
                "the batches that this broker forwards have reached its produce_bytes_in_flight_max of {limit}, or half \
                 of that for broker {leader}; retry later, or send the batch to its leader"
            );
            v1::Error::new(Reason::Overloaded, message).with("limit", limit)
        })
    }

    fn budget_of(&self, leader: BrokerId) -> ByteBudget {
        let mut budgets = self
            .by_leader
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let half = || ByteBudget::new(self.all.bytes_max() / 2);
        budgets.entry(leader).or_insert_with(half).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_session_waits_for_its_own_window_and_is_refused_when_others_keep_the_brokers() {
        let first = ForwardWindow::new(&GrpcApiSettings {
            forwarded_bytes_max: 10,
            all_forwarded_bytes_max: 20,
            ..GrpcApiSettings::new("test")
        });
        let [stalled, sound, other] = [0, 1, 2].map(BrokerId::new);
        let (second, third) = (first.sibling(), first.sibling());
        let held = first.take(stalled, 10).await.unwrap();
        assert!(timeout(2 * WAIT_MAX, first.take(sound, 1)).await.is_err());
        let refusal = second.take(stalled, 1).await.unwrap_err();
        assert_eq!(refusal.known_reason(), Some(Reason::Overloaded));
        let _rest = second.take(sound, 10).await.unwrap();
        assert!(third.take(other, 1).await.is_err());
        let release = async {
            tokio::time::sleep(WAIT_MAX / 2).await;
            drop(held);
        };
        assert!(tokio::join!(third.take(other, 10), release).0.is_ok());
    }
}
