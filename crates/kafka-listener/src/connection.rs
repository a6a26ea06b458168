//! One connection: requests in, responses out in the same order.

use std::mem;
use std::pin::pin;
use std::sync::Arc;

use broker::{ByteShare, PartitionReader, ProduceSession, Results};
use bytes::Bytes;
use futures_util::FutureExt;
use kafka_wire::{Api, Reader, RequestHeader, response_frame};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio::time::{Instant, sleep};

use crate::call::Call;
use crate::closed::Closed;
use crate::frames::{Frame, Frames};
use crate::handlers::produce::Place;
use crate::handlers::{answer, api_versions};
use crate::listener::{Client, Listener};
use crate::reply::Reply;
use crate::send::{Files, Kept, send};

/// Maximum pending responses per connection. Only produce requests are pipelined.
const UNANSWERED_MAX: u32 = 256;

/// Coalesced produce responses are flushed at this size.
const READY_BYTES_MAX: usize = 16 << 10;

/// Decode memory allowed per byte of a request without records, and the base allowance.
const MEMORY_PER_BYTE: usize = 8;
const MEMORY_MIN: usize = 64 << 10;

/// Connection state that can move between cores.
pub(crate) struct Connection {
    listener: Arc<Listener>,
    client: Client,
    frames: Frames,
    session: ProduceSession<Place>,
    reader: PartitionReader,
    results: Results<Place>,
}

/// A connection moving to the core that receives most of its batches.
pub(crate) struct Moving {
    pub(crate) connection: Connection,
    pub(crate) stream: std::net::TcpStream,
    pub(crate) to: Handle,
}

struct Served<'a> {
    listener: &'a Arc<Listener>,
    client: &'a Client,
    stream: &'a TcpStream,
}

struct Asked {
    header: RequestHeader,
    api: Api,
    body: Reader,
    /// Memory reserved for the decoded request.
    _room: ByteShare,
    may_wait: bool,
    oversized: Option<usize>,
}

struct Unanswered {
    api: Api,
    version: i16,
    correlation_id: i32,
    reply: Reply,
    since: Instant,
    _place: Option<OwnedSemaphorePermit>,
}

/// Responses that are sent together.
#[derive(Default)]
struct Ready {
    pieces: Vec<Bytes>,
    bytes: usize,
    /// The API and arrival time of each request, for the latency metric.
    requests: Vec<(Api, Instant)>,
}

impl Connection {
    pub(crate) fn new(listener: Arc<Listener>, client: Client) -> Self {
        let (session, results) = listener.broker.produce_session();
        Self {
            reader: listener.broker.partition_reader(),
            listener,
            client,
            frames: Frames::default(),
            session,
            results,
        }
    }

    /// Serves the connection until it closes, fails, `stopped` becomes true, or it moves to another core.
    pub(crate) async fn serve(
        mut self,
        stream: TcpStream,
        stopped: watch::Receiver<bool>,
    ) -> Result<Option<Moving>, Closed> {
        let served = Served {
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
        Ok(Some(Moving {
            stream: stream.into_std()?,
            connection: self,
            to,
        }))
    }
}

impl Served<'_> {
    /// Reads and dispatches requests. Returns a core to move to if most batches go there and it serves fewer
    /// connections.
    async fn read(
        &self,
        frames: &mut Frames,
        session: &mut ProduceSession<Place>,
        reader: &mut PartitionReader,
        queue: mpsc::UnboundedSender<Unanswered>,
        mut stopped: watch::Receiver<bool>,
    ) -> Result<Option<Handle>, Closed> {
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
                Err(closed @ Closed::TooLarge { bytes, .. }) => tokio::select! {
                    frame = frames.without_records(self.stream, settings, bytes) => frame.ok_or(closed)?,
                    () = &mut stopped => return Ok(None),
                },
                // A connection with pending responses is not idle.
                Err(Closed::Idle(_)) if places.available_permits() < UNANSWERED_MAX as usize => {
                    continue;
                }
                Err(closed) => return Err(closed),
            };
            let since = Instant::now();
            (self.client.on_request)();
            let asked = self.take_in(frame).await?;
            let (api, version) = (asked.api, asked.header.version);
            let correlation_id = asked.header.correlation_id;
            // Other requests wait for all earlier responses, so an offset lookup sees the batches sent before it.
            let wanted = match api {
                Api::Produce => 1,
                _ => UNANSWERED_MAX,
            };
            let place = places.clone().acquire_many_owned(wanted).await.ok();
            let answered = Unanswered {
                api,
                version,
                correlation_id,
                reply: self
                    .answer(asked, session, reader, frames.has_begun())
                    .await?,
                since,
                _place: place,
            };
            if queue.send(answered).is_err() {
                return Ok(None);
            }
        }
    }

    /// Parses the header and reserves memory for decoding the body.
    async fn take_in(&self, frame: Frame) -> Result<Asked, Closed> {
        let bytes = frame.bytes.len();
        let mut body = Reader::new(frame.bytes.clone());
        let header = RequestHeader::read(&mut body).map_err(|reason| Closed::Malformed {
            api: "header",
            version: 0,
            reason,
        })?;
        let api = Api::of_key(header.api_key).ok_or(Closed::Unknown {
            api_key: header.api_key,
            version: header.version,
        })?;
        let memory = match api {
            // Batches, not lists, make it large, and they count against another budget once submitted.
            Api::Produce if frame.oversized.is_none() => bytes,
            _ => bytes * MEMORY_PER_BYTE,
        };
        let room = &self.listener.settings.room;
        let waiting = waits(api).then(|| room.try_wait(memory)).flatten();
        Ok(Asked {
            header,
            api,
            body: body.with_memory_max(memory + MEMORY_MIN),
            may_wait: waiting.is_some(),
            oversized: frame.oversized,
            _room: match waiting {
                Some(share) => share,
                None => room.answer(memory).await,
            },
        })
    }

    async fn answer(
        &self,
        asked: Asked,
        session: &mut ProduceSession<Place>,
        reader: &mut PartitionReader,
        has_more: bool,
    ) -> Result<Reply, Closed> {
        let (api, version) = (asked.api, asked.header.version);
        if !api.versions().contains(&version) {
            return api_versions::refuse(api, version);
        }
        let client_id = asked.header.client_id.unwrap_or_default();
        if api == Api::ApiVersions {
            self.listener.own_call.hear(&client_id);
        }
        let call = Call {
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
            closed = self.ends() => Err(closed),
        }
    }

    /// Resolves when the client disconnects. Never resolves if it sends more data first.
    async fn ends(&self) -> Closed {
        match self.stream.peek(&mut [0]).await {
            Ok(0) => Closed::Gone,
            Ok(_) => std::future::pending().await,
            Err(error) => error.into(),
        }
    }

    /// Sends responses in request order, coalescing those that are ready.
    async fn write(
        &self,
        results: &mut Results<Place>,
        mut unanswered: mpsc::UnboundedReceiver<Unanswered>,
    ) -> Result<(), Closed> {
        let mut ready = Ready::default();
        loop {
            let next = if let Ok(next) = unanswered.try_recv() {
                next
            } else {
                self.send(&mut ready, &Files::default(), None).await?;
                match unanswered.recv().await {
                    Some(next) => next,
                    None => return Ok(()),
                }
            };
            let (body, files, kept) = match next.reply {
                Reply::Ready(body) => (body, Files::default(), None),
                Reply::Fetched(fetched) => {
                    if !fetched.delay.is_zero()
                        && let Some(_share) =
                            self.listener.settings.room.try_keep(fetched.kept.bytes)
                    {
                        sleep(fetched.delay).await;
                    }
                    (fetched.body, fetched.files, Some(fetched.kept))
                }
                Reply::Produced(produced) => {
                    let mut finish =
                        pin!(produced.finish(results, &self.listener.broker, next.version));
                    let finished = finish.as_mut().now_or_never();
                    if !matches!(finished, Some(Ok(_))) {
                        self.send(&mut ready, &Files::default(), None).await?;
                    }
                    let body = match finished {
                        Some(finished) => finished?,
                        None => finish.await?,
                    };
                    match body {
                        Some(body) => (body, Files::default(), None),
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
        ready: &mut Ready,
        files: &Files,
        kept: Option<Kept>,
    ) -> Result<(), Closed> {
        let Ready {
            pieces,
            bytes,
            requests,
        } = mem::take(ready);
        if !pieces.is_empty() {
            let kept = kept.unwrap_or(Kept {
                bytes,
                ..Kept::default()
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
