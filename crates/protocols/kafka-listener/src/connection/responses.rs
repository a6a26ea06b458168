//! The writing half of a connection.

use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Duration;
use std::{io, mem};

use broker::ProduceResults;
use bytes::Bytes;
use futures_util::FutureExt;
use kafka_wire::{Api, response_frame};
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::time::{Instant, sleep};

use super::ConnectionIo;
use crate::closed::KafkaCloseReason;
use crate::handlers::produce::ProduceResponseIndex;
use crate::patience::LeaderlessResponses;
use crate::reply::KafkaReply;
use crate::send::{ResponseMemory, SendfileSources, send};

/// Coalesced produce responses are flushed at this size.
const READY_BYTES_MAX: usize = 16 << 10;

/// Time for a client to read its last response: kafka-python discards one that arrives with the end of the stream.
const LAST_RESPONSE_LINGER: Duration = Duration::from_millis(100);

pub(super) struct PendingKafkaResponse {
    pub(super) api: Api,
    pub(super) version: i16,
    pub(super) correlation_id: i32,
    pub(super) reply: KafkaReply,
    pub(super) since: Instant,
    pub(super) is_librdkafka: bool,
    pub(super) _permit: Option<OwnedSemaphorePermit>,
}

/// Responses that are sent together.
#[derive(Default)]
struct CoalescedResponses {
    pieces: Vec<Bytes>,
    bytes: usize,
    /// The API and arrival time of each request, for the latency metric.
    requests: Vec<(Api, Instant)>,
}

impl ConnectionIo<'_> {
    /// Sends responses in request order, coalescing those that are ready.
    pub(super) async fn write(
        &self,
        results: &mut ProduceResults<ProduceResponseIndex>,
        mut unanswered: mpsc::UnboundedReceiver<PendingKafkaResponse>,
    ) -> Result<(), KafkaCloseReason> {
        let mut ready = CoalescedResponses::default();
        let (mut leaderless, mut is_last) = (LeaderlessResponses::default(), false);
        loop {
            let next = if let Ok(next) = unanswered.try_recv() {
                next
            } else {
                self.send(&mut ready, &SendfileSources::default(), None)
                    .await?;
                match unanswered.recv().await {
                    Some(next) => next,
                    None => return Ok(()),
                }
            };
            let (body, files, kept) = match next.reply {
                KafkaReply::Ready(body) => (body, SendfileSources::default(), None),
                KafkaReply::Leaderless(body, patience) => {
                    is_last = leaderless.record(patience, Instant::now());
                    (body, SendfileSources::default(), None)
                }
                KafkaReply::SaslToken(frame) => {
                    ready.bytes += frame.len();
                    ready.pieces.push(frame);
                    continue;
                }
                KafkaReply::Fetched(fetched) => {
                    if !fetched.delay.is_zero()
                        && let Some(_share) =
                            self.listener.settings.memory.try_keep(fetched.kept.bytes)
                    {
                        sleep(fetched.delay).await;
                    }
                    (fetched.body, fetched.files, Some(fetched.kept))
                }
                KafkaReply::Produced(produced) => {
                    if !produced.may_be_pipelined() {
                        self.send(&mut ready, &SendfileSources::default(), None)
                            .await?;
                        self.queued_refusal.lock().take();
                    }
                    let mut finish =
                        pin!(produced.finish(results, &self.listener.broker, next.version));
                    let finished = finish.as_mut().now_or_never();
                    if !matches!(finished, Some(Ok(_))) {
                        self.send(&mut ready, &SendfileSources::default(), None)
                            .await?;
                    }
                    let body = match finished {
                        Some(finished) => finished?,
                        None => finish.await?,
                    };
                    match body {
                        Some(body) => (body, SendfileSources::default(), None),
                        None => continue,
                    }
                }
            };
            ready.bytes += body.bytes();
            let frame = response_frame(next.api, next.version, next.correlation_id, body)?;
            ready.pieces.extend(frame);
            ready.requests.push((next.api, next.since));
            if ready.bytes >= READY_BYTES_MAX || next.api != Api::Produce {
                self.send(&mut ready, &files, kept).await?;
            }
            if is_last {
                // A healthy broker may fail to get offsets too, and must not hold up the client's neighbours for that.
                let keeps_away = next.is_librdkafka && next.api != Api::OffsetFetch;
                // `next` still holds every permit, so no later request is handled meanwhile.
                return Err(self.send_away(keeps_away).await);
            }
        }
    }

    async fn send_away(&self, keeps_away: bool) -> KafkaCloseReason {
        self.listener.meters.sent_away.increment(1);
        sleep(LAST_RESPONSE_LINGER).await;
        if keeps_away {
            (self.listener.sent_away).record(&self.client.host, Instant::now());
        }
        let reason = "the client must ask another broker for its leader or coordinator";
        io::Error::new(io::ErrorKind::ConnectionAborted, reason).into()
    }

    /// Whether others need the memory of what waits behind the response that is being sent.
    fn is_queued_memory_needed(&self) -> bool {
        let memory = &self.listener.settings.memory;
        (self.has_queued_request.load(Ordering::Relaxed) && memory.is_short_for_requests())
            || (self.queued_refusal.lock().is_some() && memory.is_short_for_responses())
    }

    /// `kept` is the memory held by a fetch response. Other responses hold their own size.
    async fn send(
        &self,
        ready: &mut CoalescedResponses,
        files: &SendfileSources,
        kept: Option<ResponseMemory>,
    ) -> Result<(), KafkaCloseReason> {
        let CoalescedResponses {
            pieces,
            bytes,
            requests,
        } = mem::take(ready);
        if !pieces.is_empty() {
            let kept = kept.unwrap_or(ResponseMemory {
                bytes,
                ..ResponseMemory::default()
            });
            let holds_up = || self.is_queued_memory_needed();
            send(self.stream, pieces, files, kept, holds_up, self.listener).await?;
        }
        for (api, since) in requests {
            self.listener.meters.answered(api, since.elapsed());
        }
        Ok(())
    }
}
