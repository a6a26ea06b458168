//! The requests of a relayed subscription to one leader.

use futures_util::{Stream, StreamExt, stream};
use rpc::v1;
use rpc::v1::subscribe_request::Request as Wish;
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;

/// Grants credit to a leader.
pub(super) struct UpstreamGrants(Option<mpsc::UnboundedSender<v1::SubscribeRequest>>);

impl UpstreamGrants {
    /// Also returns the requests for the leader: `start`, then the grants.
    pub(super) fn open(
        start: v1::SubscribeStart,
    ) -> (Self, impl Stream<Item = v1::SubscribeRequest> + Send) {
        let (sender, grants) = mpsc::unbounded_channel();
        let first = stream::iter([request(Wish::Start(start), Vec::new())]);
        (
            Self(Some(sender)),
            first.chain(UnboundedReceiverStream::new(grants)),
        )
    }

    /// Grants `bytes`, which must be positive.
    pub(super) fn add(&self, bytes: i64, leave: Vec<v1::LeftPartition>) {
        if let Some(sender) = &self.0 {
            // If the stream has ended, the next poll of its messages reports it.
            let _ = sender.send(request(Wish::CreditBytes(bytes), leave));
        }
    }

    /// Ends the requests after the grants so far.
    pub(super) fn end(&mut self) {
        self.0 = None;
    }
}

fn request(wish: Wish, leave: Vec<v1::LeftPartition>) -> v1::SubscribeRequest {
    let request = Some(wish);
    v1::SubscribeRequest { request, leave }
}
