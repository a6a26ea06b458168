//! The requests of a relayed subscription to one leader.

use std::future::ready;
use std::mem;
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::{Stream, StreamExt, stream};
use rpc::v1;
use rpc::v1::subscribe_request::Request as Wish;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// Grants credit to a leader. Grants add up until the leader reads, so a flood of them takes no memory.
pub(super) struct UpstreamGrants {
    /// The credit in bytes, and the partitions to leave.
    unsent: Arc<Mutex<(i64, Vec<v1::LeftPartition>)>>,
    /// Wakes the stream of requests. `None` ends it.
    added: Option<mpsc::Sender<()>>,
}

impl UpstreamGrants {
    /// Also returns the requests for the leader: `start`, then the grants.
    pub(super) fn open(
        start: v1::SubscribeStart,
    ) -> (Self, impl Stream<Item = v1::SubscribeRequest> + Send) {
        let (added, wakes) = mpsc::channel(1);
        let grants = Self {
            unsent: Arc::default(),
            added: Some(added),
        };
        let unsent = Arc::clone(&grants.unsent);
        let later = ReceiverStream::new(wakes).filter_map(move |()| {
            let mut unsent = unsent.lock().unwrap_or_else(PoisonError::into_inner);
            let (bytes, leave) = mem::take(&mut *unsent);
            ready((bytes > 0).then(|| request(Wish::CreditBytes(bytes), leave)))
        });
        let first = stream::iter([request(Wish::Start(start), Vec::new())]);
        (grants, first.chain(later))
    }

    /// Grants `bytes`, which must be positive.
    pub(super) fn add(&self, bytes: i64, leave: Vec<v1::LeftPartition>) {
        let mut unsent = self.unsent.lock().unwrap_or_else(PoisonError::into_inner);
        unsent.0 = unsent.0.saturating_add(bytes);
        unsent.1.extend(leave);
        if let Some(added) = &self.added {
            // Fails if a wake-up is pending, or if the stream has ended, which the next poll of its messages reports.
            let _ = added.try_send(());
        }
    }

    /// Ends the requests after the grants so far.
    pub(super) fn end(&mut self) {
        self.added = None;
    }
}

fn request(wish: Wish, leave: Vec<v1::LeftPartition>) -> v1::SubscribeRequest {
    let request = Some(wish);
    v1::SubscribeRequest { request, leave }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn grants_that_the_leader_has_not_read_become_one() {
        let (mut grants, requests) = UpstreamGrants::open(v1::SubscribeStart::default());
        let mut requests = requests.skip(1).boxed();
        let left = vec![v1::LeftPartition::default()];
        grants.add(1, left.clone());
        (0..999).for_each(|_| grants.add(1, Vec::new()));
        let sum = request(Wish::CreditBytes(1_000), left);
        assert_eq!(requests.next().await, Some(sum));
        grants.add(i64::MAX, Vec::new());
        grants.add(1, Vec::new());
        grants.end();
        let last = request(Wish::CreditBytes(i64::MAX), Vec::new());
        assert_eq!(requests.collect::<Vec<_>>().await, [last]);
    }
}
