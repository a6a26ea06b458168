//! One stream of sequenced batches to one broker. A separate task forwards its responses.

use std::collections::VecDeque;
use std::future::ready;
use std::num::NonZeroU32;
use std::sync::Arc;

use futures_util::StreamExt;
use model::TopicName;
use rpc::v1;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Response, Status};

use super::super::gate::SendGate;
use super::super::stream::checked_responses;
use crate::call_error::CallError;
use crate::close_guard::ConnectionCloseGuard;
use crate::security::TokenInUse;
use crate::topic_partition::TopicPartition;
use crate::unary::Producers;

/// A notification from a connection or a partition count lookup.
#[derive(Debug)]
pub(super) enum ProducerEvent {
    /// Results, in the order of the batches.
    Results(u64, Vec<v1::ProduceResult>),
    /// A topic's partition count, or the lookup error.
    Partitions(TopicName, Result<NonZeroU32, CallError>),
    /// The stream ended; `None` if the broker ended it without an error.
    Ended(u64, Option<Status>),
}

/// A batch's partition and its id in that partition's queue.
pub(super) type SentBatchId = (TopicPartition, u64);

/// One open stream. Dropping it closes the connection.
#[derive(Debug)]
pub(super) struct ProducerConnection {
    pub(super) number: u64,
    pub(super) address: String,
    /// Set if the connection is dedicated to one partition that blocked others.
    pub(super) only: Option<TopicPartition>,
    _severing: ConnectionCloseGuard,
    outbound: mpsc::UnboundedSender<v1::ProduceStreamRequest>,
    gate: Arc<SendGate>,
    /// Stream index of the first batch without a result.
    first: u64,
    /// When that batch became the first.
    first_since: Instant,
    sent: VecDeque<SentBatchId>,
}

impl ProducerConnection {
    pub(super) fn open(
        number: u64,
        address: String,
        only: Option<TopicPartition>,
        (mut api, severing): (Producers, ConnectionCloseGuard),
        token: TokenInUse,
        events: mpsc::UnboundedSender<ProducerEvent>,
    ) -> Self {
        let (outbound, queue) = mpsc::unbounded_channel();
        let gate = Arc::new(SendGate::default());
        let passes = Arc::clone(&gate);
        let messages =
            UnboundedReceiverStream::new(queue).take_while(move |_| ready(passes.pass()));
        let opening = Arc::clone(&gate);
        tokio::spawn(async move {
            let call = async {
                let opened = api.produce_stream(messages).await;
                if let Err(status) = &opened {
                    opening.fail_to_open(status);
                }
                opened.map(Response::into_inner)
            };
            let mut responses = checked_responses(call, token);
            let ended = loop {
                let results = match responses.next().await {
                    Some(Ok(response)) => ProducerEvent::Results(number, response.results),
                    Some(Err(status)) => break Some(status),
                    None => break None,
                };
                if events.send(results).is_err() {
                    return;
                }
            };
            drop(responses);
            // The producer may have been dropped.
            let _ = events.send(ProducerEvent::Ended(number, ended));
        });
        Self {
            number,
            address,
            only,
            _severing: severing,
            outbound,
            gate,
            first: 0,
            first_since: Instant::now(),
            sent: VecDeque::new(),
        }
    }

    pub(super) fn send(&mut self, sent: SentBatchId, message: v1::ProduceStreamRequest) {
        if self.sent.is_empty() {
            self.first_since = Instant::now();
        }
        self.sent.push_back(sent);
        // If the stream just broke, the next event reports that.
        let _ = self.outbound.send(message);
    }

    /// Pops the batch that a result belongs to; `None` if the result is out of order.
    pub(super) fn answered(&mut self, number: i64) -> Option<SentBatchId> {
        if u64::try_from(number) != Ok(self.first) {
            return None;
        }
        self.first += 1;
        self.first_since = Instant::now();
        self.sent.pop_front()
    }

    /// The partition whose result is next, and when the wait began.
    pub(super) fn waits_for(&self) -> Option<(&TopicPartition, Instant)> {
        let (partition, _) = self.sent.front()?;
        Some((partition, self.first_since))
    }

    /// Whether batches of other partitions wait for that result.
    pub(super) fn blocks_other_partitions(&self) -> bool {
        let first = self.sent.front().map(|(partition, _)| partition);
        self.sent
            .iter()
            .any(|(partition, _)| Some(partition) != first)
    }

    /// Stream index of the first batch without a result, if any.
    pub(super) fn first(&self) -> Option<i64> {
        let has_any = !self.sent.is_empty();
        has_any.then(|| i64::try_from(self.first).ok()).flatten()
    }

    /// Closes the connection. Returns the batches without a result, and whether each was passed to the network.
    pub(super) fn abandon(self) -> Vec<(SentBatchId, bool)> {
        let left = self.gate.shut();
        let numbered = (self.first..).zip(self.sent);
        numbered
            .map(|(number, sent)| (sent, number < left))
            .collect()
    }
}
