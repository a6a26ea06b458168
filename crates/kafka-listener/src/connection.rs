//! One connection: requests in, responses out in the same order.

use std::mem;
use std::pin::pin;
use std::sync::Arc;

use broker::{ByteShare, PartitionReader, ProduceResults, ProduceSession};
use bytes::Bytes;
use futures_util::FutureExt;
use kafka_wire::{Api, RequestHeader, WireReader, response_frame};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio::time::{Instant, sleep};

use crate::call::KafkaRequestContext;
use crate::closed::KafkaCloseReason;
use crate::frames::{KafkaFrame, KafkaFrameReader};
use crate::handlers::produce::ProduceResponseIndex;
use crate::handlers::{answer, api_versions};
use crate::listener::{KafkaClientInfo, KafkaProtocolListener};
use crate::reply::KafkaReply;
use crate::send::{ResponseMemory, SendfileSources, send};

/// Maximum pending responses per connection. Only produce requests are pipelined.
const UNANSWERED_MAX: u32 = 256;

/// Coalesced produce responses are flushed at this size.
const READY_BYTES_MAX: usize = 16 << 10;

/// Decode memory allowed per byte of a request without records, and the base allowance.
const MEMORY_PER_BYTE: usize = 8;
const MEMORY_MIN: usize = 64 << 10;

/// Connection state that can move between cores.
pub(crate) struct KafkaConnection {
    listener: Arc<KafkaProtocolListener>,
    client: KafkaClientInfo,
    frames: KafkaFrameReader,
    session: ProduceSession<ProduceResponseIndex>,
    reader: PartitionReader,
    results: ProduceResults<ProduceResponseIndex>,
}

/// A connection moving to the core that receives most of its batches.
pub(crate) struct MigratingConnection {
    pub(crate) connection: KafkaConnection,
    pub(crate) stream: std::net::TcpStream,
    pub(crate) to: Handle,
}

struct ConnectionIo<'a> {
    listener: &'a Arc<KafkaProtocolListener>,
    client: &'a KafkaClientInfo,
    stream: &'a TcpStream,
}

struct ReceivedKafkaRequest {
    header: RequestHeader,
    api: Api,
    body: WireReader,
    /// Memory reserved for the decoded request.
    _memory: ByteShare,
    may_wait: bool,
    oversized: Option<usize>,
}

struct PendingKafkaResponse {
    api: Api,
    version: i16,
    correlation_id: i32,
    reply: KafkaReply,
    since: Instant,
    _permit: Option<OwnedSemaphorePermit>,
}

/// Responses that are sent together.
#[derive(Default)]
struct CoalescedResponses {
    pieces: Vec<Bytes>,
    bytes: usize,
    /// The API and arrival time of each request, for the latency metric.
    requests: Vec<(Api, Instant)>,
}

impl KafkaConnection {
    pub(crate) fn new(listener: Arc<KafkaProtocolListener>, client: KafkaClientInfo) -> Self {
        let (session, results) = listener.broker.produce_session();
        Self {
            reader: listener.broker.partition_reader(),
            listener,
            client,
            frames: KafkaFrameReader::default(),
            session,
            results,
        }
    }

    /// Serves the connection until it closes, fails, `stopped` becomes true, or it moves to another core.
    pub(crate) async fn serve(
        mut self,
        stream: TcpStream,
        stopped: watch::Receiver<bool>,
    ) -> Result<Option<MigratingConnection>, KafkaCloseReason> {
        let served = ConnectionIo {
            listener: &self.listener,
            client: &self.client,
            stream: &stream,
        };
        // Bounded by the `UNANSWERED_MAX` permits.
        let (queue, unanswered) = mpsc::unbounded_channel();
        let (home, ()) = tokio::try_join!(
            served.read(
                &mut self.frames,
                &mut self.session,
                &mut self.reader,
                queue,
                stopped
            ),
            served.write(&mut self.results, unanswered)
        )?;
        let Some(to) = home else { return Ok(None) };
        Ok(Some(MigratingConnection {
            stream: stream.into_std()?,
            connection: self,
            to,
        }))
    }
}

impl ConnectionIo<'_> {
    /// Reads and dispatches requests. Returns a core to move to if most batches go there and it serves fewer
    /// connections.
    async fn read(
        &self,
        frames: &mut KafkaFrameReader,
        session: &mut ProduceSession<ProduceResponseIndex>,
        reader: &mut PartitionReader,
        queue: mpsc::UnboundedSender<PendingKafkaResponse>,
        mut stopped: watch::Receiver<bool>,
    ) -> Result<Option<Handle>, KafkaCloseReason> {
        let here = self.listener.load.serve_here();
        let places = Arc::new(Semaphore::new(UNANSWERED_MAX as usize));
        // An error means the sender was dropped: stop as well.
        let mut stopped = pin!(stopped.wait_for(|stop| *stop).map(drop));
        loop {
            let moves = session
                .home()
                .is_some_and(|home| here.is_emptier(home.id()));
            let settings = &self.listener.settings;
            let frame = tokio::select! {
                frame = frames.next(self.stream, settings) => frame,
                () = &mut stopped => return Ok(None),
                // All responses are sent. A partly read request moves with the connection.
                _ = places.acquire_many(UNANSWERED_MAX), if moves => return Ok(session.home().cloned()),
            };
            let frame = match frame {
                Ok(Some(frame)) => frame,
                Ok(None) => return Ok(None),
                Err(closed @ KafkaCloseReason::TooLarge { bytes, .. }) => tokio::select! {
                    frame = frames.without_records(self.stream, settings, bytes) => frame.ok_or(closed)?,
                    () = &mut stopped => return Ok(None),
                },
                // A connection with pending responses is not idle.
                Err(KafkaCloseReason::Idle(_))
                    if places.available_permits() < UNANSWERED_MAX as usize =>
                {
                    continue;
                }
                Err(closed) => return Err(closed),
            };
            let since = Instant::now();
            (self.client.on_request)();
            let asked = self.admit(frame).await?;
            let (api, version) = (asked.api, asked.header.version);
            let correlation_id = asked.header.correlation_id;
            // Other requests wait for all earlier responses, so an offset lookup sees the batches sent before it.
            let wanted = match api {
                Api::Produce => 1,
                _ => UNANSWERED_MAX,
            };
            let place = places.clone().acquire_many_owned(wanted).await.ok();
            let answered = PendingKafkaResponse {
                api,
                version,
                correlation_id,
                reply: self
                    .answer(asked, session, reader, frames.has_begun())
                    .await?,
                since,
                _permit: place,
            };
            if queue.send(answered).is_err() {
                return Ok(None);
            }
        }
    }

    /// Parses the header and reserves memory for decoding the body.
    async fn admit(&self, frame: KafkaFrame) -> Result<ReceivedKafkaRequest, KafkaCloseReason> {
        let bytes = frame.bytes.len();
        let mut body = WireReader::new(frame.bytes.clone());
        let header =
            RequestHeader::read(&mut body).map_err(|reason| KafkaCloseReason::Malformed {
                api: "header",
                version: 0,
                reason,
            })?;
        let api = Api::of_key(header.api_key).ok_or(KafkaCloseReason::Unknown {
            api_key: header.api_key,
            version: header.version,
        })?;
        let memory = match api {
            // Batches, not lists, make it large, and they count against another budget once submitted.
            Api::Produce if frame.oversized.is_none() => bytes,
            _ => bytes * MEMORY_PER_BYTE,
        };
        let room = &self.listener.settings.memory;
        let waiting = waits(api).then(|| room.try_wait(memory)).flatten();
        Ok(ReceivedKafkaRequest {
            header,
            api,
            body: body.with_memory_max(memory + MEMORY_MIN),
            may_wait: waiting.is_some(),
            oversized: frame.oversized,
            _memory: match waiting {
                Some(share) => share,
                None => room.answer(memory).await,
            },
        })
    }

    async fn answer(
        &self,
        asked: ReceivedKafkaRequest,
        session: &mut ProduceSession<ProduceResponseIndex>,
        reader: &mut PartitionReader,
        has_more: bool,
    ) -> Result<KafkaReply, KafkaCloseReason> {
        let (api, version) = (asked.api, asked.header.version);
        if !api.versions().contains(&version) {
            return api_versions::refuse(api, version);
        }
        let client_id = asked.header.client_id.unwrap_or_default();
        if api == Api::ApiVersions {
            self.listener.own_call.observe(&client_id);
        }
        let call = KafkaRequestContext {
            broker: self.listener.broker.clone(),
            settings: self.listener.settings.clone(),
            version,
            may_wait: asked.may_wait,
            oversized: asked.oversized,
            client_id,
            client_host: self.client.host.clone(),
            listener: self.client.listener.clone(),
        };
        let answered = answer(api, asked.body, &call, session, reader);
        // Cancel a waiting request if the client disconnects. All others run to completion.
        if !waits(api) || has_more {
            return answered.await;
        }
        tokio::select! {
            answered = answered => answered,
            closed = self.wait_for_close() => Err(closed),
        }
    }

    /// Resolves when the client disconnects. Never resolves if it sends more data first.
    async fn wait_for_close(&self) -> KafkaCloseReason {
        match self.stream.peek(&mut [0]).await {
            Ok(0) => KafkaCloseReason::Gone,
            Ok(_) => std::future::pending().await,
            Err(error) => error.into(),
        }
    }

    /// Sends responses in request order, coalescing those that are ready.
    async fn write(
        &self,
        results: &mut ProduceResults<ProduceResponseIndex>,
        mut unanswered: mpsc::UnboundedReceiver<PendingKafkaResponse>,
    ) -> Result<(), KafkaCloseReason> {
        let mut ready = CoalescedResponses::default();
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
        }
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
            send(self.stream, pieces, files, kept, self.listener).await?;
        }
        for (api, since) in requests {
            self.listener.meters.answered(api, since.elapsed());
        }
        Ok(())
    }
}

/// Whether the request may wait for records or for other group members.
const fn waits(api: Api) -> bool {
    matches!(api, Api::Fetch | Api::JoinGroup | Api::SyncGroup)
}
