//! One `Subscribe` stream.

use std::collections::BTreeSet;
use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::{Stream, StreamExt, TryFutureExt};
use model::Offset;
use rpc::v1;
use rpc::v1::subscribe_request::Request;
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Response, Status};

use crate::security::TokenInUse;
use crate::topic_partition::TopicPartition;
use crate::unary::Consumers;

type SubscribeResponseStream =
    Pin<Box<dyn Stream<Item = Result<v1::SubscribeResponse, Status>> + Send>>;

/// A `Subscribe` stream that is open or being opened.
pub(super) struct SubscribeStream {
    /// The broker's address.
    pub(super) address: String,
    /// The partitions still read over this stream.
    pub(super) partitions: BTreeSet<TopicPartition>,
    /// Partitions to unsubscribe with the next credit grant.
    left: Vec<v1::LeftPartition>,
    /// Carries the start message, then credit grants.
    requests: mpsc::UnboundedSender<v1::SubscribeRequest>,
    responses: SubscribeResponseStream,
    /// Bytes that the broker may still send.
    credit: i64,
    /// This stream's share of the total credit, in bytes.
    share: i64,
}

impl SubscribeStream {
    pub(super) fn open(
        address: String,
        mut api: Consumers,
        token: TokenInUse,
        positions: Vec<(TopicPartition, Offset)>,
        share: i64,
        rack: Option<&str>,
        isolation: v1::IsolationLevel,
    ) -> Self {
        let partitions = positions.iter().map(|(of, offset)| v1::FetchPartition {
            topic: of.topic.as_str().to_owned(),
            partition: rpc::wire_partition(of.partition),
            offset: rpc::wire_offset(*offset),
            max_bytes: 0,
        });
        let start = v1::SubscribeStart {
            partitions: partitions.collect(),
            credit_bytes: share,
            format: v1::RecordFormat::Encoded.into(),
            isolation: isolation.into(),
            is_browsing: false,
            client_rack: rack.unwrap_or_default().to_owned(),
        };
        let (requests, queue) = mpsc::unbounded_channel();
        let call = async move {
            let requests = UnboundedReceiverStream::new(queue);
            api.subscribe(requests).await.map(Response::into_inner)
        };
        let check = move |response: Result<v1::SubscribeResponse, Status>| {
            let response = response.map_err(|status| token.explain(status))?;
            let checked = token.check(response.results.iter().map(|result| &result.error));
            checked.map(|()| response)
        };
        let mut stream = Self {
            address,
            partitions: positions.into_iter().map(|(of, _)| of).collect(),
            left: Vec::new(),
            requests,
            responses: Box::pin(call.try_flatten_stream().map(check)),
            credit: share,
            share,
        };
        stream.request(Request::Start(start));
        stream
    }

    /// The next response; `None` at the end of the stream.
    pub(super) fn poll_response(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<v1::SubscribeResponse, Status>>> {
        let response = self.responses.poll_next_unpin(context);
        if let Poll::Ready(Some(Ok(response))) = &response {
            self.credit = self.credit.saturating_sub(response.used_bytes.max(0));
        }
        response
    }

    /// Unsubscribes one partition, if this stream carries it.
    pub(super) fn leave(&mut self, partition: &TopicPartition) {
        if self.partitions.remove(partition) {
            self.left.push(v1::LeftPartition {
                topic: partition.topic.as_str().to_owned(),
                partition: rpc::wire_partition(partition.partition),
            });
        }
    }

    pub(super) fn share(&self) -> i64 {
        self.share
    }

    /// Replenishes the broker's credit once enough is used to justify a message.
    pub(super) fn replenish_credit(&mut self) {
        let used = self.share.saturating_sub(self.credit);
        if used > self.share / 4 || (used > 0 && !self.left.is_empty()) {
            self.request(Request::CreditBytes(used));
            self.credit = self.share;
        }
    }

    fn request(&mut self, request: Request) {
        // If the stream just broke, the next poll reports that.
        let _ = self.requests.send(v1::SubscribeRequest {
            request: Some(request),
            leave: std::mem::take(&mut self.left),
        });
    }
}

impl fmt::Debug for SubscribeStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SubscribeStream")
            .field("address", &self.address)
            .field("partitions", &self.partitions)
            .field("credit", &self.credit)
            .finish_non_exhaustive()
    }
}
