//! Relays a subscription to partition leaders: one upstream per leader, merged into one stream.
//!
//! A single leader receives the client's credit directly. Several leaders each get a fixed share, replenished as their
//! messages are sent. While the client has no credit, no upstream is read and HTTP/2 flow control applies backpressure.
//! The client receives at most one share more than it granted.
//!
//! Rights are checked here before every message too: a leader knows nothing of the client's session.

use std::collections::HashSet;
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use futures_util::future::poll_fn;
use futures_util::{Stream, StreamExt, TryFutureExt};
use model::access::{Operation, QuotaKey};
use prost::Message as _;
use rpc::v1;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Response, Status};

use super::gather::{failed_fetch, results_of};
use super::grants::UpstreamGrants;
use super::subscribe::{
    SubscribeRequests, SubscriptionCursor, SubscriptionEnd, SubscriptionMessage, SubscriptionTask,
    later_request, pause,
};
use crate::access::GrpcCaller;
use crate::forward::{ForwardTarget, Forwarder, TargetParts, groups};
use crate::stop::{StopSignal, shutting_down};

/// Maximum credit share per leader, in bytes.
const LANE_CREDIT_MAX: i64 = 1 << 20;

type Messages = Pin<Box<dyn Stream<Item = SubscriptionMessage> + Send>>;

/// The streams of one subscription.
pub(super) struct Relay {
    caller: GrpcCaller,
    lanes: Vec<RelayUpstream>,
    /// Index of the upstream to poll first (round robin).
    turn: usize,
    /// The client's remaining credit in bytes.
    credit: i64,
    grants: bool,
    hands_credit_through: bool,
    heartbeat_interval: Duration,
    stop: StopSignal,
}

/// A stream from one leader; this broker may be one.
struct RelayUpstream {
    target: Option<ForwardTarget>,
    /// The partitions still being read.
    partitions: Vec<v1::FetchPartition>,
    /// Unsubscribed partitions, sent to the leader with the next grant.
    left: Vec<v1::LeftPartition>,
    /// Topics that the caller may no longer read. The leader may have sent more of them.
    refused: HashSet<String>,
    grants: UpstreamGrants,
    messages: Messages,
}

impl SubscriptionTask {
    /// Opens the upstreams. `None` if forwarding is forbidden or no partition has a remote leader.
    pub(super) fn relay(
        &self,
        start: v1::SubscribeStart,
        reading: &SubscriptionCursor,
    ) -> Option<Relay> {
        let forward = self.forward.as_ref()?;
        let parts = start.partitions.iter().cloned().zip(&reading.partitions);
        let groups = groups(parts.collect(), |(_, wanted)| {
            let (topic, partition) = (&wanted.topic, wanted.partition);
            let is_near =
                self.broker
                    .follows_near(&start.client_rack, topic, partition, wanted.offset);
            forward.remote_leader(topic, partition).filter(|_| !is_near)
        });
        if groups.iter().all(|group| group.target.is_none()) {
            return None;
        }
        // Leaders do not know the client's quota: only their credit limits their messages.
        let within_quota = i64::try_from(self.caller.fetch_bytes_max()).unwrap_or(i64::MAX);
        let hands_credit_through = groups.len() == 1 && within_quota >= LANE_CREDIT_MAX;
        let count = i64::try_from(groups.len()).unwrap_or(i64::MAX);
        let credit = if hands_credit_through {
            reading.credit
        } else {
            (reading.credit / (2 * count)).clamp(1, LANE_CREDIT_MAX.min(within_quota))
        };
        let lanes = groups.into_iter().map(|group| {
            let start = v1::SubscribeStart {
                partitions: partitions_of(&group),
                credit_bytes: credit,
                client_rack: start.client_rack.clone(),
                ..start
            };
            self.lane(group.target, start, forward)
        });
        Some(Relay {
            caller: self.caller.clone(),
            lanes: lanes.collect(),
            turn: 0,
            credit: reading.credit,
            grants: true,
            hands_credit_through,
            heartbeat_interval: self.heartbeat_interval,
            stop: self.stop.clone(),
        })
    }

    fn lane(
        &self,
        target: Option<ForwardTarget>,
        start: v1::SubscribeStart,
        forward: &Forwarder,
    ) -> RelayUpstream {
        let partitions = start.partitions.clone();
        let (grants, queue) = UpstreamGrants::open(start);
        let messages: Messages = match &target {
            None => {
                let (sender, messages) = mpsc::channel(1);
                let here = Self {
                    forward: None,
                    ..self.clone()
                };
                tokio::spawn(
                    async move { Box::pin(here.run(Box::pin(queue.map(Ok)), sender)).await },
                );
                Box::pin(ReceiverStream::new(messages))
            }
            Some(target) => {
                let api = forward.consumer(target).map_err(Status::from);
                let request = forward.request(queue, None);
                let call = async move { api?.subscribe(request).await.map(Response::into_inner) };
                let messages = call.try_flatten_stream();
                Box::pin(messages.map(|message| message.map(|message| (message, None))))
            }
        };
        RelayUpstream {
            target,
            partitions,
            left: Vec::new(),
            refused: HashSet::new(),
            grants,
            messages,
        }
    }
}

fn partitions_of<W>(group: &TargetParts<(v1::FetchPartition, W)>) -> Vec<v1::FetchPartition> {
    let parts = group.parts.iter();
    parts.map(|(_, (asked, _))| asked.clone()).collect()
}

impl Relay {
    /// Relays messages until nothing is left to read.
    pub(super) async fn run(
        mut self,
        mut requests: SubscribeRequests,
        sender: &mpsc::Sender<SubscriptionMessage>,
    ) -> Result<std::convert::Infallible, SubscriptionEnd> {
        let mut stop = self.stop.clone();
        loop {
            let may_send = self.credit > 0 || self.hands_credit_through;
            if self.lanes.is_empty() || !(may_send || self.grants) {
                return Err(SubscriptionEnd::Done);
            }
            let grants = self.grants;
            let pause = pause(&self.caller, may_send, self.heartbeat_interval);
            let may_read = may_send && pause.is_zero();
            let outgoing = tokio::select! {
                biased;
                wish = requests.next(), if grants => {
                    self.handle_request(wish.transpose())?;
                    None
                }
                () = sender.closed() => return Err(SubscriptionEnd::Done),
                () = stop.stopped() => return Err(shutting_down().into()),
                (at, mut message) = self.next(), if may_read => {
                    if let Some(Ok((message, _))) = &mut message {
                        self.check(at, message).await?;
                    }
                    self.take(at, message)?
                }
                () = tokio::time::sleep(pause), if !may_read => {
                    let mut heartbeat = v1::SubscribeResponse::default();
                    self.check(0, &mut heartbeat).await?;
                    self.take(0, Some(Ok((heartbeat, None))))?
                }
            };
            if let Some(outgoing) = outgoing {
                sender
                    .send(Ok(outgoing))
                    .await
                    .map_err(|_| SubscriptionEnd::Done)?;
            }
        }
    }

    /// Replaces what the caller may no longer read in an upstream's message by errors, and charges the rest.
    async fn check(
        &mut self,
        at: usize,
        message: &mut v1::SubscribeResponse,
    ) -> Result<(), SubscriptionEnd> {
        let (caller, Some(lane)) = (&self.caller, self.lanes.get_mut(at)) else {
            return Ok(());
        };
        let partitions = &mut lane.partitions;
        let refused = caller.take_refused(Operation::Read, partitions, |part| part.topic.as_str());
        let errors = refused.await?.merge(Vec::new(), failed_fetch);
        for error in &errors {
            lane.refused.insert(error.topic.clone());
            lane.left.push(v1::LeftPartition {
                topic: error.topic.clone(),
                partition: error.partition,
            });
        }
        let is_withheld = |result: &v1::FetchResult| {
            let is_it = |read: &v1::FetchPartition| {
                read.topic == result.topic && read.partition == result.partition
            };
            lane.refused.contains(&result.topic) && !lane.partitions.iter().any(is_it)
        };
        message.results.retain(|result| !is_withheld(result));
        message.results.extend(errors);
        // The local upstream charges its messages itself.
        if lane.target.is_some() {
            caller.charge(QuotaKey::FetchBytes, || message.encoded_len());
        }
        Ok(())
    }

    fn handle_request(
        &mut self,
        wish: Result<Option<v1::SubscribeRequest>, Status>,
    ) -> Result<(), SubscriptionEnd> {
        let Some((bytes, leave)) = later_request(wish)? else {
            self.grants = false;
            if self.hands_credit_through {
                // The leader ends it once the credit is used up.
                self.lanes.iter_mut().for_each(|lane| lane.grants.end());
            }
            return Ok(());
        };
        if !leave.is_empty() {
            let leave = leave
                .iter()
                .map(|one| (one.topic.as_str(), one.partition))
                .collect();
            self.lanes.retain_mut(|lane| lane.leave(&leave));
        }
        self.credit = self.credit.saturating_add(bytes);
        if self.hands_credit_through {
            self.lanes.iter_mut().for_each(|lane| lane.grant(bytes));
        }
        Ok(())
    }

    /// The next message of any upstream, with its index; `None` if that upstream ended. Cancel safe.
    async fn next(&mut self) -> (usize, Option<SubscriptionMessage>) {
        let (lanes, turn) = (&mut self.lanes, &mut self.turn);
        poll_fn(|context| {
            for step in 0..lanes.len() {
                let at = (*turn + step) % lanes.len();
                if let Some(lane) = lanes.get_mut(at)
                    && let Poll::Ready(message) = lane.messages.poll_next_unpin(context)
                {
                    *turn = at + 1;
                    return Poll::Ready((at, message));
                }
            }
            Poll::Pending
        })
        .await
    }

    /// Converts an upstream message for the client. A failed remote upstream becomes per-partition errors.
    fn take(
        &mut self,
        at: usize,
        message: Option<SubscriptionMessage>,
    ) -> Result<Option<(v1::SubscribeResponse, Option<broker::FetchPermit>)>, SubscriptionEnd> {
        let Some(lane) = self.lanes.get_mut(at) else {
            return Ok(None);
        };
        match message {
            Some(Ok((mut message, permit))) => {
                lane.record_progress(&mut message);
                self.credit = self.credit.saturating_sub(message.used_bytes);
                if !self.hands_credit_through && message.used_bytes > 0 {
                    lane.grant(message.used_bytes);
                }
                if lane.partitions.is_empty() {
                    self.lanes.remove(at);
                }
                Ok(Some((message, permit)))
            }
            ended => {
                let lane = self.lanes.remove(at);
                match (lane.target, ended) {
                    (Some(target), Some(Err(status))) if !lane.partitions.is_empty() => {
                        let failure = Err(target.failure(&status));
                        let results = results_of(lane.partitions, failure, &target);
                        let message = v1::SubscribeResponse {
                            results,
                            used_bytes: 0,
                        };
                        Ok(Some((message, None)))
                    }
                    (None, Some(Err(status))) => Err(SubscriptionEnd::Failed(status)),
                    _ => Ok(None),
                }
            }
        }
    }
}

impl RelayUpstream {
    /// Advances the partitions' offsets, drops failed partitions and sets the leader in each result.
    fn record_progress(&mut self, message: &mut v1::SubscribeResponse) {
        for result in &mut message.results {
            result.leader = self.target.as_ref().and_then(ForwardTarget::to_leader);
            let is_it = |read: &v1::FetchPartition| {
                read.topic == result.topic && read.partition == result.partition
            };
            if result.error.is_some() {
                self.partitions.retain(|read| !is_it(read));
            } else if let Some(read) = self.partitions.iter_mut().find(|read| is_it(read)) {
                read.offset = result.next_offset;
            }
        }
    }

    /// Unsubscribes from these partitions. Returns whether any remain.
    fn leave(&mut self, leave: &HashSet<(&str, i32)>) -> bool {
        let is_left =
            |read: &mut v1::FetchPartition| leave.contains(&(&read.topic, read.partition));
        let left = self.partitions.extract_if(.., is_left);
        self.left.extend(left.map(|read| v1::LeftPartition {
            topic: read.topic,
            partition: read.partition,
        }));
        !self.partitions.is_empty()
    }

    fn grant(&mut self, bytes: i64) {
        self.grants.add(bytes, std::mem::take(&mut self.left));
    }
}
