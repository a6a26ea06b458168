//! The Kafka and AMQP ports: one thread accepts connections and distributes them over the cores.

use std::future::poll_fn;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::{Duration, Instant};

use boxed::boxed;
use futures_util::future::select_all;
use parking_lot::Mutex;
use replication::Cores;
use tls::{BrokerTls, Socket};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::connections::{ConnectionLimits, ConnectionSlot, Connections};
use crate::settings::PortSettings;

/// The least time between two log lines about refused plaintext clients, which reconnect at once.
const REFUSAL_LOG_INTERVAL: Duration = Duration::from_secs(10);

/// A listener that serves the accepted connections of one protocol.
pub(crate) trait PortProtocol: Send + Sync + 'static {
    /// The protocol's name in messages.
    const NAME: &'static str;

    fn limits(connections_max: u64) -> ConnectionLimits;

    /// Serves a connection until it closes or `stopped` becomes true. Calls `on_activity` while the client uses it.
    fn serve_socket(
        self: Arc<Self>,
        socket: Socket,
        port_name: Option<Arc<str>>,
        on_activity: impl Fn() + Send + Sync + 'static,
        stopped: watch::Receiver<bool>,
    ) -> impl Future<Output = ()> + Send;

    fn log_plaintext_refusal(peer: SocketAddr);
}

/// The running ports of one protocol.
pub struct ClientPortServer {
    stop: watch::Sender<bool>,
    protocol: &'static str,
    /// The accept task, which owns the connection tasks.
    serving: JoinSet<()>,
}

impl ClientPortServer {
    /// Accepts on the caller's runtime and serves on the cores. All ports but the first have a name.
    pub(crate) fn start<P: PortProtocol>(
        ports: Vec<(Option<Arc<str>>, TcpListener)>,
        cores: &Cores,
        listener: Arc<P>,
        tls: &BrokerTls,
        settings: &PortSettings,
    ) -> io::Result<Self> {
        let (stop, stopped) = watch::channel(false);
        let watched = |(name, port)| Ok((name, tokio::net::TcpListener::from_std(port)?));
        let ports = ports.into_iter().map(watched).collect::<io::Result<_>>()?;
        let acceptor = Acceptor {
            ports,
            connections: Connections::new(P::limits(settings.connections_max)),
            cores: (0..cores.len())
                .map(|core| cores.handle(core).clone())
                .collect(),
            service: Arc::new(ClientPortService {
                listener,
                tls: tls.clone(),
                require_tls: settings.require_tls,
                refusal_logged: Mutex::new(None),
            }),
        };
        let mut serving = JoinSet::new();
        serving.spawn(acceptor.serve(stopped));
        Ok(Self {
            stop,
            protocol: P::NAME,
            serving,
        })
    }

    /// Waits until the accept task exits, which is a bug before `stop`. Returns the reason.
    #[boxed]
    pub async fn failed(&mut self) -> String {
        match self.serving.join_next().await {
            Some(Err(error)) => error.to_string(),
            Some(Ok(())) | None => format!("the {} port exited unexpectedly", self.protocol),
        }
    }

    /// Stops accepting and finishes the requests already received.
    pub fn stop(&self) {
        self.stop.send_replace(true);
    }

    /// Waits until the last connection is closed.
    #[boxed]
    pub async fn closed(&mut self) {
        if let Some(Err(error)) = self.serving.join_next().await {
            tracing::error!(%error, "{} server task failed during shutdown", self.protocol);
        }
    }
}

struct Acceptor<P> {
    ports: Vec<(Option<Arc<str>>, tokio::net::TcpListener)>,
    connections: Connections,
    cores: Vec<Handle>,
    service: Arc<ClientPortService<P>>,
}

impl<P: PortProtocol> Acceptor<P> {
    async fn serve(mut self, mut stopped: watch::Receiver<bool>) {
        let mut tasks = JoinSet::new();
        let mut cores = self.cores.iter().cycle();
        let stop = stopped.clone();
        let mut sweep = self.connections.sweep();
        loop {
            let ports = self.ports.iter();
            let accepted =
                select_all(ports.map(|(_, port)| Box::pin(self.connections.accept(port))));
            let ((stream, slot), at) = tokio::select! {
                (accepted, at, _) = accepted => (accepted, at),
                Some(_) = tasks.join_next() => continue,
                () = &mut sweep => continue,
                // A dropped sender also means stop.
                _ = stopped.wait_for(|stop| *stop) => break,
            };
            let name = self.ports.get(at).and_then(|(name, _)| name.clone());
            // Poll this port last next time, so a flood on one port cannot starve the others.
            self.ports.rotate_left(at + 1);
            if let (Some(core), Ok(stream)) = (cores.next(), stream.into_std()) {
                tasks.spawn_on(
                    self.service.clone().serve(stream, name, slot, stop.clone()),
                    core,
                );
            }
        }
        self.ports.clear();
        while tasks.join_next().await.is_some() {}
    }
}

/// What the connections of all ports of one protocol share.
struct ClientPortService<P> {
    listener: Arc<P>,
    tls: BrokerTls,
    require_tls: bool,
    refusal_logged: Mutex<Option<Instant>>,
}

impl<P: PortProtocol> ClientPortService<P> {
    async fn serve(
        self: Arc<Self>,
        stream: std::net::TcpStream,
        port_name: Option<Arc<str>>,
        slot: ConnectionSlot,
        mut stopped: watch::Receiver<bool>,
    ) {
        let stream = match TcpStream::from_std(stream) {
            Ok(stream) => stream,
            Err(error) => return tracing::error!(%error, "a connection cannot be served"),
        };
        let socket = tokio::select! {
            socket = slot.negotiate(self.tls.accept(stream)) => socket,
            _ = stopped.wait_for(|stop| *stop) => None,
        };
        let Some(socket) = socket else { return };
        if self.require_tls && !socket.is_encrypted() {
            // A TCP health check sends nothing. Telling plaintext from TLS has waited for the first byte or the end.
            if socket.has_more().await.unwrap_or(false) {
                self.log_refusal(slot.client);
            }
            return;
        }
        let activity = slot.activity.clone();
        let on_activity = move || {
            activity.complete_handshake();
            activity.touch();
        };
        tokio::select! {
            () = self.listener.clone().serve_socket(socket, port_name, on_activity, stopped) => {}
            () = poll_fn(|context| slot.activity.poll_closed(context)) => {}
        }
    }

    /// The protocols have no error for this, so the log is the only explanation.
    fn log_refusal(&self, peer: SocketAddr) {
        let mut logged = self.refusal_logged.lock();
        if logged.is_some_and(|at| at.elapsed() < REFUSAL_LOG_INTERVAL) {
            return;
        }
        *logged = Some(Instant::now());
        drop(logged);
        P::log_plaintext_refusal(peer);
    }
}
