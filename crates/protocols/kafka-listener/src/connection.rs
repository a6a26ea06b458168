//! One connection: requests in, responses out in the same order.

mod responses;

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use broker::{ByteShare, Caller, ProduceResults};
use futures_util::FutureExt;
use kafka_wire::{Api, RequestHeader, WireReader};
use parking_lot::Mutex;
use tls::{DetachedSocket, Socket};
use tokio::io::{AsyncWriteExt, copy, sink};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::call::KafkaRequestContext;
use crate::closed::KafkaCloseReason;
use crate::frames::{KafkaFrame, KafkaFrameKind, KafkaFrameReader};
use crate::handlers::produce::ProduceResponseIndex;
use crate::handlers::{ConnectionTransactions, KafkaHandlerState, answer, api_versions};
use crate::listener::{KafkaClientInfo, KafkaProtocolListener};
use crate::login::KafkaLogin;
use crate::reply::KafkaReply;
use crate::rights::EarlierDebts;
use crate::send::CAN_SEND;
use responses::PendingKafkaResponse;

/// Maximum pending responses per connection. Only produce requests are pipelined.
const UNANSWERED_MAX: u32 = 256;

/// Decode memory allowed per byte of a request without records, and the base allowance.
const MEMORY_PER_BYTE: usize = 8;
const MEMORY_MIN: usize = 64 << 10;

/// How long a refused client has to close its end.
const LINGER_MAX: Duration = Duration::from_secs(1);

/// Connection state that can move between cores.
pub(crate) struct KafkaConnection {
    listener: Arc<KafkaProtocolListener>,
    client: KafkaClientInfo,
    reading: KafkaReadState,
    results: ProduceResults<ProduceResponseIndex>,
}

struct KafkaReadState {
    frames: KafkaFrameReader,
    handlers: KafkaHandlerState,
    has_had_request: bool,
    debts: EarlierDebts,
}

/// A connection moving to the core that receives most of its batches.
pub(crate) struct MigratingConnection {
    pub(crate) connection: KafkaConnection,
    pub(crate) stream: DetachedSocket,
    pub(crate) to: Handle,
}

struct ConnectionIo<'a> {
    listener: &'a Arc<KafkaProtocolListener>,
    client: &'a KafkaClientInfo,
    stream: &'a Socket,
    /// Whether a request holds memory while it waits for earlier responses.
    has_queued_request: AtomicBool,
    /// The memory of a large refusal, until the earlier responses are sent.
    queued_refusal: Mutex<ByteShare>,
}

struct ReceivedKafkaRequest {
    header: RequestHeader,
    api: Api,
    body: WireReader,
    /// Memory reserved for the decoded request.
    memory: ByteShare,
    memory_bytes: usize,
    may_wait: bool,
    oversized: Option<usize>,
}

impl KafkaConnection {
    pub(crate) fn new(
        listener: Arc<KafkaProtocolListener>,
        client: KafkaClientInfo,
        login: KafkaLogin,
    ) -> Self {
        let (session, results) = listener.broker.produce_session();
        let reader = listener.broker.partition_reader().with_markers();
        let transactions = ConnectionTransactions::new(&listener.broker);
        let share_sessions = listener.share_sessions.clone();
        Self {
            listener,
            client,
            reading: KafkaReadState {
                frames: KafkaFrameReader::default(),
                handlers: KafkaHandlerState {
                    session,
                    reader,
                    fetch_session: None,
                    transactions,
                    login,
                    is_librdkafka: false,
                    share_sessions,
                },
                has_had_request: false,
                debts: EarlierDebts::default(),
            },
            results,
        }
    }

    /// Serves the connection until it closes, fails, `stopped` becomes true, or it moves to another core.
    pub(crate) async fn serve(
        mut self,
        stream: Socket,
        stopped: watch::Receiver<bool>,
    ) -> Result<Option<MigratingConnection>, KafkaCloseReason> {
        let served = ConnectionIo {
            listener: &self.listener,
            client: &self.client,
            stream: &stream,
            has_queued_request: AtomicBool::new(false),
            queued_refusal: Mutex::default(),
        };
        // Bounded by the `UNANSWERED_MAX` permits.
        let (queue, unanswered) = mpsc::unbounded_channel();
        let reading = async {
            broker::deferring_wakes(pin!(served.read(&mut self.reading, queue, stopped))).await
        };
        // A refusal lets the writing half finish. Any other error cancels it.
        let reading = reading.map(|read| match read {
            Err(reason) if !reason.is_refusal() => Err(reason),
            read => Ok(read),
        });
        let ended = tokio::try_join!(reading, served.write(&mut self.results, unanswered));
        match ended.map(|(read, ())| read) {
            Ok(Ok(Some(to))) => Ok(Some(MigratingConnection {
                stream: stream.detach()?,
                connection: self,
                to,
            })),
            Ok(Err(refusal)) => {
                linger(stream).await;
                Err(refusal)
            }
            ended => {
                stream.notify_close();
                ended.map(|_| None)
            }
        }
    }
}

/// Closes after the client has. Closing with unread requests would reset the connection and could lose the responses.
async fn linger(mut stream: Socket) {
    let closed = async {
        // kafka-python discards a response if it reads the end of the stream with it.
        let _ = timeout(LINGER_MAX / 4, copy(&mut stream, &mut sink())).await;
        stream.shutdown().await?;
        copy(&mut stream, &mut sink()).await
    };
    let _ = timeout(LINGER_MAX, closed).await;
}

impl ConnectionIo<'_> {
    /// Reads and dispatches requests. Returns a core to move to if most batches go there and it serves fewer
    /// connections.
    async fn read(
        &self,
        state: &mut KafkaReadState,
        queue: mpsc::UnboundedSender<PendingKafkaResponse>,
        mut stopped: watch::Receiver<bool>,
    ) -> Result<Option<Handle>, KafkaCloseReason> {
        let here = self.listener.load.serve_here();
        let slots = Arc::new(Semaphore::new(UNANSWERED_MAX as usize));
        // An error means the sender was dropped: stop as well.
        let mut stopped = pin!(stopped.wait_for(|stop| *stop).map(drop));
        let settings = &self.listener.settings;
        loop {
            let KafkaHandlerState { session, login, .. } = &mut state.handlers;
            let frames = &mut state.frames;
            let home = session
                .preferred_runtime()
                .filter(|home| here.is_emptier(home.id()));
            let home = home.cloned();
            let kind = match login.expects_bare_token() {
                true => KafkaFrameKind::SaslToken,
                false => KafkaFrameKind::Request,
            };
            let caller = login.caller();
            let frame = tokio::select! {
                frame = frames.next(self.stream, settings, kind, || caller.is_admitted()) => frame,
                () = &mut stopped => return Ok(None),
                // All responses are sent. A partly read request moves with the connection.
                _ = slots.acquire_many(UNANSWERED_MAX), if home.is_some() => return Ok(home),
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
                    if slots.available_permits() < UNANSWERED_MAX as usize =>
                {
                    continue;
                }
                Err(closed) => return Err(closed),
            };
            self.note_activity(state);
            let (response, throttle_time) = self.dispatch(frame, state, &slots).await?;
            if queue.send(response).is_err() {
                return Ok(None);
            }
            state.handlers.login.check_not_failed()?;
            if !throttle_time.is_zero() {
                // KIP-219: the response is sent meanwhile. The idle timeout starts afterwards.
                let has_more = state.frames.has_begun();
                tokio::select! {
                    () = sleep(throttle_time) => self.note_activity(state),
                    // Not an error: a client that has only stopped sending still gets its responses.
                    _ = self.wait_for_close(), if !has_more => return Ok(None),
                    () = &mut stopped => return Ok(None),
                }
            }
        }
    }

    /// A client that is not admitted is active only once, so a full port evicts it before clients that have logged in.
    fn note_activity(&self, state: &mut KafkaReadState) {
        if !state.has_had_request || state.handlers.login.caller().is_admitted() {
            state.has_had_request = true;
            (self.client.on_request)();
        }
    }

    /// Handles one request. Returns its response and how long to read nothing.
    async fn dispatch(
        &self,
        frame: KafkaFrame,
        state: &mut KafkaReadState,
        slots: &Arc<Semaphore>,
    ) -> Result<(PendingKafkaResponse, Duration), KafkaCloseReason> {
        let since = Instant::now();
        if state.handlers.login.expects_bare_token() {
            let answer = Box::pin(state.handlers.login.answer_bare_token(frame.bytes)).await?;
            let permit = slots.clone().acquire_owned().await.ok();
            let response = PendingKafkaResponse {
                api: Api::SaslAuthenticate,
                version: 0,
                correlation_id: 0,
                reply: KafkaReply::SaslToken(answer),
                since,
                is_librdkafka: state.handlers.is_librdkafka,
                _permit: permit,
            };
            return Ok((response, Duration::ZERO));
        }
        let mut asked = self.admit(frame, state.handlers.is_librdkafka).await?;
        let (api, version) = (asked.api, asked.header.version);
        let client_id = asked.header.client_id.as_deref().unwrap_or_default();
        let debt = (state.debts).wait_before(api, state.handlers.login.caller(), client_id);
        if !debt.is_zero() {
            Box::pin(self.pay_debt(&mut asked, debt)).await?;
        }
        let correlation_id = asked.header.correlation_id;
        // Other requests wait for all earlier responses, so an offset lookup sees the batches sent before it.
        let wanted = match api {
            Api::Produce => 1,
            _ => UNANSWERED_MAX,
        };
        (self.has_queued_request).store(asked.memory.is_some(), Ordering::Relaxed);
        let mut permit = slots.clone().acquire_many_owned(wanted).await.ok();
        self.has_queued_request.store(false, Ordering::Relaxed);
        let caller = state.handlers.login.begin_request(api)?;
        let call = self.context(&mut asked, caller);
        let reply = self.answer(asked, &call, state).await?;
        if api == Api::ApiVersions && state.handlers.is_librdkafka {
            let wait = (self.listener.sent_away).wait_of(&self.client.host, Instant::now());
            if !wait.is_zero() {
                let _ = Box::pin(timeout(wait, self.listener.broker.wait_for_shutdown())).await;
            }
        }
        if let KafkaReply::Produced(produced) = &reply
            && !produced.may_be_pipelined()
        {
            let (memory, bytes) = (&self.listener.settings.memory, produced.refused_bytes);
            *self.queued_refusal.lock() = memory
                .try_keep(bytes)
                .ok_or(KafkaCloseReason::NoMemory(bytes))?;
            drop(permit);
            permit = slots.clone().acquire_many_owned(UNANSWERED_MAX).await.ok();
        }
        let response = PendingKafkaResponse {
            api,
            version,
            correlation_id,
            reply,
            since,
            is_librdkafka: state.handlers.is_librdkafka,
            _permit: permit,
        };
        Ok((response, call.throttle_time()))
    }

    /// Holds a request back, in the memory for waiting ones. A client that leaves does not end the wait: its batch with
    /// `acks=0` must still be written.
    async fn pay_debt(
        &self,
        asked: &mut ReceivedKafkaRequest,
        debt: Duration,
    ) -> Result<(), KafkaCloseReason> {
        if !asked.may_wait {
            let waiting = self.listener.settings.memory.try_wait(asked.memory_bytes);
            asked.memory = waiting.ok_or(KafkaCloseReason::OverQuota)?;
        }
        let _ = timeout(debt, self.listener.broker.wait_for_shutdown()).await;
        Ok(())
    }

    /// Parses the header and reserves memory for decoding the body.
    async fn admit(
        &self,
        frame: KafkaFrame,
        is_librdkafka: bool,
    ) -> Result<ReceivedKafkaRequest, KafkaCloseReason> {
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
        // A forwarded request waits too, but is not cancelled: the coordinator's reply would outlive its turn.
        let may_forward = is_librdkafka && api == Api::OffsetFetch;
        let waiting = (waits(api) || may_forward)
            .then(|| room.try_wait(memory))
            .flatten();
        Ok(ReceivedKafkaRequest {
            header,
            api,
            body: body.with_memory_max(memory + MEMORY_MIN),
            memory_bytes: memory,
            may_wait: waiting.is_some(),
            oversized: frame.oversized,
            memory: match waiting {
                Some(share) => share,
                None => room.answer(memory).await,
            },
        })
    }

    fn context(&self, asked: &mut ReceivedKafkaRequest, caller: Caller) -> KafkaRequestContext {
        KafkaRequestContext {
            broker: self.listener.broker.clone(),
            queues: self.listener.queues.clone(),
            settings: self.listener.settings.clone(),
            caller: caller.ignoring_expiry(),
            version: asked.header.version,
            may_wait: asked.may_wait,
            oversized: asked.oversized,
            client_id: asked.header.client_id.take().unwrap_or_default(),
            client_host: self.client.host.clone(),
            listener: self.client.listener.clone(),
            can_send_files: CAN_SEND && !self.stream.is_encrypted(),
            throttled_ms: AtomicU32::new(0),
            refusals: AtomicU32::new(0),
            messages: AtomicU32::new(0),
        }
    }

    async fn answer(
        &self,
        asked: ReceivedKafkaRequest,
        call: &KafkaRequestContext,
        state: &mut KafkaReadState,
    ) -> Result<KafkaReply, KafkaCloseReason> {
        let api = asked.api;
        if !api.versions().contains(&call.version) {
            return api_versions::refuse(api, call.version);
        }
        if api == Api::ApiVersions {
            self.listener.own_call.observe(&call.client_id);
        }
        let answered = answer(api, asked.body, call, &mut state.handlers);
        // Cancel a waiting request if the client disconnects. All others run to completion.
        if !waits(api) || state.frames.has_begun() {
            return answered.await;
        }
        tokio::select! {
            answered = answered => answered,
            closed = self.wait_for_close() => Err(closed),
        }
    }

    /// Resolves when the client disconnects. Never resolves if it sends more data first.
    async fn wait_for_close(&self) -> KafkaCloseReason {
        match self.stream.has_more().await {
            Ok(false) => KafkaCloseReason::Gone,
            Ok(true) => std::future::pending().await,
            Err(error) => error.into(),
        }
    }
}

/// Whether the request may wait for records or for other group members.
const fn waits(api: Api) -> bool {
    matches!(
        api,
        Api::Fetch | Api::ShareFetch | Api::JoinGroup | Api::SyncGroup
    )
}
