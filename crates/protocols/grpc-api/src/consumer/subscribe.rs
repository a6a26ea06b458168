//! One subscription: fetches continuously while the client has credit.
//!
//! At most two messages are prepared ahead of the one being sent. A message holds its fetch permit until the next one
//! is polled.
//!
//! Rights are checked at the start and before every message. A refused partition gets its error and is dropped.

use std::collections::HashSet;
use std::mem;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use broker::{
    Broker, FetchParams, FetchPermit, FollowedOutput, FollowedPartitions, PartitionFetch,
    PartitionReader,
};
use futures_util::{Stream, StreamExt, stream};
use model::Offset;
use model::access::{Operation, QuotaKey};
use model::name::TOPIC_NAME_BYTES_MAX;
use prost::Message as _;
use rpc::v1::subscribe_request::Request as Wish;
use rpc::{InvalidField, v1};
use tokio::sync::mpsc;
use tonic::Status;

use super::RequestedPosition;
use super::gather::failed_fetch;
use super::request::{BYTES_MAX_DEFAULT, bytes_max, isolation, partitions};
use super::respond::{FetchResults, Responder, failed};
use crate::access::GrpcCaller;
use crate::broken_message::explained;
use crate::decoded_memory::DecodedMemory;
use crate::forward::{Forwarder, LeaderHints};
use crate::meters::OpenStream;
use crate::stop::{StopSignal, shutting_down};

/// Stored bytes per message: enough to amortize message overhead without delaying the first records.
const READ_BYTES: u64 = 1 << 20;

/// Maximum partitions unsubscribed between two reads.
const LEFT_MAX: usize = 10_000;

#[derive(Clone)]
pub(super) struct SubscriptionTask {
    /// `None` forbids forwarding.
    pub(super) forward: Option<Forwarder>,
    pub(super) caller: GrpcCaller,
    pub(super) hints: LeaderHints,
    pub(super) broker: Arc<Broker>,
    pub(super) responder: Responder,
    pub(super) memory: DecodedMemory,
    pub(super) heartbeat_interval: Duration,
    pub(super) message_bytes_max: usize,
    pub(super) stop: StopSignal,
}

pub(super) type SubscriptionMessage = Result<(v1::SubscribeResponse, Option<FetchPermit>), Status>;

pub(super) type SubscribeRequests =
    Pin<Box<dyn Stream<Item = Result<v1::SubscribeRequest, Status>> + Send>>;

/// Why a subscription is over.
pub(super) enum SubscriptionEnd {
    /// Nothing is left to read, or the client disconnected.
    Done,
    Failed(Status),
}

impl From<v1::Error> for SubscriptionEnd {
    fn from(error: v1::Error) -> Self {
        Self::Failed(error.into())
    }
}

impl From<InvalidField> for SubscriptionEnd {
    fn from(error: InvalidField) -> Self {
        v1::Error::from(error).into()
    }
}

pub(super) struct SubscriptionCursor {
    /// Those of the first request, until the reader follows them.
    pub(super) partitions: Vec<PartitionFetch>,
    format: v1::RecordFormat,
    pub(super) credit: i64,
    /// Whether the client may still grant more.
    grants: bool,
    /// Unsubscribed partitions that the reader still follows.
    left: HashSet<(String, i32)>,
}

impl SubscriptionTask {
    /// Spawns the subscription and returns its response stream.
    pub(super) fn start(
        self,
        requests: SubscribeRequests,
        open: OpenStream,
    ) -> impl Stream<Item = Result<v1::SubscribeResponse, Status>> + Send + use<> {
        let (sender, receiver) = mpsc::channel(1);
        tokio::spawn(self.run(requests, sender));
        stream::unfold((receiver, None, open), |(mut receiver, sent, open)| async {
            // The previous message is in the connection's buffers now, so release its permit.
            drop(sent);
            let message: SubscriptionMessage = receiver.recv().await?;
            let (message, permit) = match message {
                Ok((message, permit)) => (Ok(message), permit),
                Err(status) => (Err(status), None),
            };
            Some((message, (receiver, permit, open)))
        })
    }

    pub(super) async fn run(
        mut self,
        requests: SubscribeRequests,
        sender: mpsc::Sender<SubscriptionMessage>,
    ) {
        let end = match self.read_loop(requests, &sender).await {
            Ok(never) => match never {},
            Err(end) => end,
        };
        if let SubscriptionEnd::Failed(status) = end {
            // Fails only if the client disconnected.
            let _ = sender.send(Err(status)).await;
        }
    }

    async fn read_loop(
        &mut self,
        mut requests: SubscribeRequests,
        sender: &mpsc::Sender<SubscriptionMessage>,
    ) -> Result<std::convert::Infallible, SubscriptionEnd> {
        let (mut reading, mut start) = self.begin(&mut requests).await?;
        let _held = self.memory.hold_partitions(start.partitions.len())?;
        let caller = self.caller.clone();
        let asked = &mut start.partitions;
        let refused = caller.take_refused(Operation::Read, asked, |part| part.topic.as_str());
        let results = refused.await?.merge(Vec::new(), failed_fetch);
        if !results.is_empty() {
            let refusals = v1::SubscribeResponse {
                results,
                used_bytes: 0,
            };
            let sent = sender.send(Ok((refusals, None))).await;
            if sent.is_err() || start.partitions.is_empty() {
                return Err(SubscriptionEnd::Done);
            }
            reading.partitions = partitions(&start.partitions)?.0;
        }
        let isolation = start.isolation().into();
        let (is_browsing, rack) = (start.is_browsing, start.client_rack.clone());
        if let Some(relay) = self.relay(start, &reading) {
            return relay.run(requests, sender).await;
        }
        let mut reader = self.broker.partition_reader().browsing(is_browsing);
        reader.set_rack(&rack);
        reader.set_isolation(isolation);
        follow(&mut reader.followed, mem::take(&mut reading.partitions));
        loop {
            reading.drop_left(&mut reader.followed);
            if reader.followed.count() == 0 || (reading.credit <= 0 && !reading.grants) {
                return Err(SubscriptionEnd::Done);
            }
            let pause = pause(&caller, reading.credit > 0, self.heartbeat_interval);
            let message = if reading.credit > 0 && pause.is_zero() {
                let read = pin!(self.read(&mut reader, &mut reading, &mut requests, sender));
                caller.metered(read).await?
            } else {
                self.wait(
                    pause,
                    &mut reader.followed,
                    &mut reading,
                    &mut requests,
                    sender,
                )
                .await?
            };
            if let Some(message) = message {
                caller.charge(QuotaKey::FetchBytes, || message.0.encoded_len());
                sender
                    .send(Ok(message))
                    .await
                    .map_err(|_| SubscriptionEnd::Done)?;
            }
        }
    }

    /// Drops the partitions that the caller may not read. If any was in doubt, returns the message with their errors;
    /// the others then have new keys.
    async fn drop_refused(
        &self,
        followed: &mut FollowedPartitions,
    ) -> Result<Option<v1::SubscribeResponse>, SubscriptionEnd> {
        let caller = &self.caller;
        if caller.may_read(followed.topics()) {
            return Ok(None);
        }
        let mut partitions = followed.take_all();
        let refused =
            caller.take_refused(Operation::Read, &mut partitions, |part| part.topic.as_str());
        let results = refused
            .await?
            .merge(Vec::new(), |part, error| failed(&position(&part), error));
        follow(followed, partitions);
        Ok(Some(v1::SubscribeResponse {
            results,
            used_bytes: 0,
        }))
    }

    async fn begin(
        &mut self,
        requests: &mut SubscribeRequests,
    ) -> Result<(SubscriptionCursor, v1::SubscribeStart), SubscriptionEnd> {
        let first = tokio::select! {
            first = requests.next() => first.transpose().map_err(|status| SubscriptionEnd::Failed(explained(status)))?,
            () = self.stop.stopped() => return Err(shutting_down().into()),
        };
        let Some(Wish::Start(mut start)) = first.and_then(|first| first.request) else {
            let expected = "the first message of the stream, which selects the partitions";
            return Err(InvalidField::missing("start", expected).into());
        };
        let (partitions, _) = partitions(&start.partitions)?;
        // Check that a response with this many partitions fits a message.
        bytes_max(0, partitions.len(), self.message_bytes_max)?;
        let level = isolation(start.isolation).map_err(|error| error.within("start"))?;
        start.isolation = level.into();
        let format = v1::RecordFormat::read("format", start.format);
        let reading = SubscriptionCursor {
            partitions,
            format: format.map_err(|error| error.within("start"))?,
            credit: grant(start.credit_bytes).map_err(|error| error.within("start"))?,
            grants: true,
            left: HashSet::new(),
        };
        Ok((reading, start))
    }

    /// Reads once; waits for records no longer than until the next heartbeat is due.
    async fn read(
        &mut self,
        reader: &mut PartitionReader,
        reading: &mut SubscriptionCursor,
        requests: &mut SubscribeRequests,
        sender: &mpsc::Sender<SubscriptionMessage>,
    ) -> Result<Option<(v1::SubscribeResponse, Option<FetchPermit>)>, SubscriptionEnd> {
        let within_quota = self.caller.fetch_bytes_max();
        let wanted = reading.read_bytes().min(within_quota);
        let bytes_max = bytes_max(wanted, reader.followed.count(), self.message_bytes_max)?;
        let request = FetchParams {
            partitions: Vec::new(),
            wait_max: self.heartbeat_interval,
            bytes_min: 1,
            bytes_max: Some(bytes_max),
        };
        let FollowedOutput {
            keys,
            output: answer,
        } = {
            let mut fetch = pin!(reader.fetch_followed(&request, false));
            loop {
                tokio::select! {
                    biased;
                    answer = &mut fetch => break answer,
                    wish = requests.next(), if reading.grants => reading.handle_request(wish.transpose())?,
                    () = sender.closed() => return Err(SubscriptionEnd::Done),
                    () = self.stop.stopped() => return Err(shutting_down().into()),
                }
            }
        };
        let followed = &mut reader.followed;
        if let Some(refusals) = self.drop_refused(followed).await? {
            // No offset has advanced, so the next read repeats this one for the other partitions.
            return Ok(Some((refusals, None)));
        }
        let asked = keys.iter().filter_map(|key| followed.get(*key));
        let asked: Vec<_> = asked.map(position).collect();
        let plain_bytes = BYTES_MAX_DEFAULT.min(self.message_bytes_max as u64);
        let plain_bytes = plain_bytes.min(within_quota);
        let read = self
            .responder
            .respond(answer, &asked, reading.format, plain_bytes)
            .await?;
        let (mut message, permit) = reading.advance(followed, keys, read);
        for result in &mut message.results {
            let error = result.error.take();
            result.error = error.map(|error| self.hints.complete(error));
        }
        Ok(Some((message, permit)))
    }

    /// Waits for a request, or returns a heartbeat after `pause`.
    async fn wait(
        &mut self,
        pause: Duration,
        followed: &mut FollowedPartitions,
        reading: &mut SubscriptionCursor,
        requests: &mut SubscribeRequests,
        sender: &mpsc::Sender<SubscriptionMessage>,
    ) -> Result<Option<(v1::SubscribeResponse, Option<FetchPermit>)>, SubscriptionEnd> {
        tokio::select! {
            biased;
            wish = requests.next(), if reading.grants => {
                reading.handle_request(wish.transpose())?;
                Ok(None)
            }
            () = tokio::time::sleep(pause) => {
                let refusals = self.drop_refused(followed).await?;
                Ok(Some((refusals.unwrap_or_default(), None)))
            }
            () = sender.closed() => Err(SubscriptionEnd::Done),
            () = self.stop.stopped() => Err(shutting_down().into()),
        }
    }
}

impl SubscriptionCursor {
    fn read_bytes(&self) -> u64 {
        u64::try_from(self.credit).unwrap_or(1).clamp(1, READ_BYTES)
    }

    fn drop_left(&mut self, followed: &mut FollowedPartitions) {
        let left = mem::take(&mut self.left);
        if !left.is_empty() {
            let mut partitions = followed.take_all();
            partitions.retain(|one| {
                !left.contains(&(one.topic.to_string(), rpc::wire_partition(one.partition)))
            });
            follow(followed, partitions);
        }
    }

    /// Applies a credit grant or the end of the request stream.
    fn handle_request(
        &mut self,
        wish: Result<Option<v1::SubscribeRequest>, Status>,
    ) -> Result<(), SubscriptionEnd> {
        let Some((bytes, leave)) = later_request(wish)? else {
            self.grants = false;
            return Ok(());
        };
        self.credit = self.credit.saturating_add(bytes);
        // Bound the memory a client can claim while a read waits.
        let named = leave
            .into_iter()
            .filter(|one| one.topic.len() <= TOPIC_NAME_BYTES_MAX);
        let named = named.take(LEFT_MAX.saturating_sub(self.left.len()));
        self.left
            .extend(named.map(|one| (one.topic, one.partition)));
        Ok(())
    }

    /// Advances the offsets. Partitions that returned records move to the back, so none starves; failed ones are
    /// dropped.
    fn advance(
        &mut self,
        followed: &mut FollowedPartitions,
        keys: Vec<u64>,
        read: FetchResults,
    ) -> (v1::SubscribeResponse, Option<FetchPermit>) {
        let used_bytes = i64::try_from(read.used_bytes).unwrap_or(i64::MAX);
        self.credit = self.credit.saturating_sub(used_bytes);
        let mut to_send = Vec::new();
        for (key, result) in keys.into_iter().zip(read.results) {
            let next = Offset::new(u64::try_from(result.next_offset).unwrap_or_default());
            // Also without records, past markers: a client that reads to the end must learn that it is there.
            let has_moved = followed.get(key).is_some_and(|it| it.offset < next);
            match result.error {
                None => followed.seek(key, next),
                Some(_) => drop(followed.remove(key)),
            }
            if has_moved || result.error.is_some() {
                to_send.push(result);
            }
        }
        let message = v1::SubscribeResponse {
            results: to_send,
            used_bytes,
        };
        (message, Some(read.permit))
    }
}

fn follow(followed: &mut FollowedPartitions, partitions: Vec<PartitionFetch>) {
    for (key, wanted) in (0..).zip(partitions) {
        followed.insert(key, wanted);
    }
}

fn position(wanted: &PartitionFetch) -> RequestedPosition {
    RequestedPosition {
        topic: wanted.topic.clone(),
        partition: wanted.partition,
        offset: wanted.offset,
    }
}

/// How long a subscription must not read, for lack of credit or of quota. It ends when a heartbeat is due.
pub(super) fn pause(
    caller: &GrpcCaller,
    has_credit: bool,
    heartbeat_interval: Duration,
) -> Duration {
    match has_credit {
        true => caller
            .debt(Some(QuotaKey::FetchBytes))
            .min(heartbeat_interval),
        false => heartbeat_interval,
    }
}

/// The credit and the left partitions of a request after the first; `None` at the end of the requests.
pub(super) fn later_request(
    wish: Result<Option<v1::SubscribeRequest>, Status>,
) -> Result<Option<(i64, Vec<v1::LeftPartition>)>, SubscriptionEnd> {
    let Some(wish) = wish.map_err(|status| SubscriptionEnd::Failed(explained(status)))? else {
        return Ok(None);
    };
    let Some(Wish::CreditBytes(bytes)) = wish.request else {
        let expected = "more credit; only the first message selects partitions";
        return Err(InvalidField::missing("credit_bytes", expected).into());
    };
    Ok(Some((grant(bytes)?, wish.leave)))
}

fn grant(bytes: i64) -> Result<i64, InvalidField> {
    if bytes >= 1 {
        Ok(bytes)
    } else {
        Err(InvalidField::new("credit_bytes", bytes, "1 byte or more"))
    }
}
