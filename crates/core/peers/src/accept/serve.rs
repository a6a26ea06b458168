//! The HTTP/2 server on the peer port. One task accepts connections and distributes them round-robin over the cores.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use peer_rpc::framing::response;
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::sleep;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::server::NamedService;
use tonic::transport::Server;
use tower::Service;

use super::gate::{
    ConnectionDeadline, DeadlineStream, HANDSHAKES_MAX, HandshakeLimiter, PeerConnectInfo,
};
use super::inbound;
use crate::PeerLimits;
use crate::dial::PATH;
use crate::network::PeerContext;
use crate::replies::Replies;
use crate::stream::{HeartbeatTimer, Incoming, ReplyStream};

/// Capacity of each core's queue of accepted connections.
const ACCEPT_QUEUE_MAX: usize = 64;
/// Flow-control window of a request stream. A connection has one stream.
const STREAM_WINDOW_BYTES: u32 = 8 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;
/// A batch of up to 1 MiB fits in one HTTP/2 frame.
const FRAME_BYTES_MAX: u32 = 1 << 20;
const HEADER_BYTES_MAX: u32 = 16 << 10;
/// Pause after a failed `accept`, as when the process is out of file descriptors or memory.
const PAUSE: Duration = Duration::from_millis(50);

/// Spawns the listener's tasks on `cores`. They end when the network stops.
pub(crate) fn serve(
    shared: &Arc<PeerContext>,
    listener: TcpListener,
    cores: &[Handle],
) -> Vec<JoinHandle<()>> {
    let mut tasks = Vec::new();
    let mut queues = Vec::new();
    for core in cores {
        let (queue, accepted) = mpsc::channel(ACCEPT_QUEUE_MAX);
        let serving = serve_core(shared.clone(), accepted, shared.stop.subscribe());
        tasks.push(core.spawn(serving));
        queues.push(queue);
    }
    let limiter = HandshakeLimiter::new(shared.settings.limits.connect_timeout);
    let accepting = accept(listener, queues, limiter, shared.stop.subscribe());
    tasks.extend(cores.first().map(|core| core.spawn(accepting)));
    tasks
}

async fn serve_core(
    shared: Arc<PeerContext>,
    accepted: mpsc::Receiver<PeerConnection>,
    mut stopped: watch::Receiver<bool>,
) {
    let limits = &shared.settings.limits;
    let mut server = tuned(Server::builder(), limits);
    let service = PeerConnectService(shared.clone());
    let stop = async move {
        // An error means that the sender was dropped: stop as well.
        let _ = stopped.wait_for(|stop| *stop).await;
    };
    let serving = server
        .add_service(service)
        .serve_with_incoming_shutdown(connections(shared.clone(), accepted), stop);
    if let Err(error) = serving.await {
        tracing::error!(%error, "peer server stopped on one core");
    }
}

fn tuned(server: Server, limits: &PeerLimits) -> Server {
    server
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_frame_size(FRAME_BYTES_MAX)
        .http2_max_header_list_size(HEADER_BYTES_MAX)
        .max_concurrent_streams(1)
        .http2_keepalive_interval(Some(limits.keepalive_interval))
        .http2_keepalive_timeout(Some(limits.keepalive_timeout))
        .tcp_nodelay(true)
}

async fn accept(
    listener: TcpListener,
    queues: Vec<mpsc::Sender<PeerConnection>>,
    mut limiter: HandshakeLimiter,
    mut stopped: watch::Receiver<bool>,
) {
    let listener = match tokio::net::TcpListener::from_std(listener) {
        Ok(listener) => listener,
        Err(error) => return tracing::error!(%error, "cannot poll the peer listener, it stops"),
    };
    let accepting = async {
        for queue in queues.iter().cycle() {
            let arrived = next(&listener, &mut limiter).await;
            // The receiver is dropped only at shutdown.
            let _ = queue.send(arrived).await;
        }
    };
    tokio::select! {
        () = accepting => {}
        _ = stopped.wait_for(|stop| *stop) => {}
    }
}

async fn next(
    listener: &tokio::net::TcpListener,
    limiter: &mut HandshakeLimiter,
) -> PeerConnection {
    loop {
        let (stream, from) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::debug!(%error, "cannot accept a peer connection, retrying");
                sleep(PAUSE).await;
                continue;
            }
        };
        // Detach the socket so that it can move to its core's runtime. This fails only for a closed socket.
        if let Ok(stream) = stream.set_nodelay(true).and_then(|()| stream.into_std()) {
            return (stream, limiter.enter(from.ip()));
        }
    }
}

type PeerConnection = (std::net::TcpStream, Arc<ConnectionDeadline>);

/// The connections assigned to one core, each once its TLS handshake is complete.
fn connections(
    shared: Arc<PeerContext>,
    mut accepted: mpsc::Receiver<PeerConnection>,
) -> BoxStream<'static, io::Result<DeadlineStream>> {
    stream::poll_fn(move |context| accepted.poll_recv(context))
        .map(move |connection| authenticate(shared.clone(), connection))
        // Run more handshakes than the limiter leaves pending, so that silent connections never delay a new one.
        .buffer_unordered(2 * HANDSHAKES_MAX)
        .filter_map(|stream| ready(stream.map(Ok)))
        .boxed()
}

async fn authenticate(
    shared: Arc<PeerContext>,
    (stream, gate): PeerConnection,
) -> Option<DeadlineStream> {
    let stream = TcpStream::from_std(stream).ok()?;
    let accepted = tokio::select! {
        accepted = shared.settings.tls.accept_peer(stream) => accepted,
        () = gate.passed() => return None,
    };
    match accepted {
        Ok(socket) => return Some(DeadlineStream::new(socket, gate)),
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            shared.key_refusals.log(error.to_string());
        }
        Err(error) => tracing::debug!(%error, "peer connection ended during its handshake"),
    }
    None
}

/// The gRPC service `strandline.internal.v1.Peer`.
#[derive(Clone)]
struct PeerConnectService(Arc<PeerContext>);

impl NamedService for PeerConnectService {
    const NAME: &'static str = "strandline.internal.v1.Peer";
}

impl Service<Request<Body>> for PeerConnectService {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Ready<Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        if request.uri().path() != PATH {
            let status = Status::unimplemented("brokers call nothing but Connect on this port");
            return ready(Ok(status.into_http()));
        }
        let Some(connection) = request.extensions().get::<PeerConnectInfo>().cloned() else {
            let status = Status::internal("the request's connection is unknown");
            return ready(Ok(status.into_http()));
        };
        let limits = &self.0.settings.limits;
        // Allow twice the sender's own limit, because the sender may have abandoned requests that are still open here.
        let replies = Replies::new(2 * limits.queue_bytes_max);
        let incoming = Incoming::new(request.into_body(), limits.frame_bytes_max);
        let sent = ReplyStream {
            replies: replies.clone(),
            gather: HeartbeatTimer::new(limits.heartbeat_gather),
        };
        tokio::spawn(inbound::run(self.0.clone(), incoming, replies, connection));
        ready(Ok(response(sent.map(Ok))))
    }
}
