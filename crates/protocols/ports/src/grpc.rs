//! The gRPC port: one thread accepts connections and distributes them over the cores.
//!
//! A connection stays on its core's current-thread runtime, together with that core's partitions.
//! There is no work stealing.
//!
//! ```text
//! accept ── a slot, TLS and a window for the connection ──▶ one tonic server per core and window size
//!   └─ admission: a slot for each call ── request_body: memory for each message ──▶ grpc-api
//! ```

mod accept;
mod admission;
mod calls;
mod request_body;
mod windows;

use std::io;
use std::net::TcpListener;
use std::sync::Arc;

use boxed::boxed;
use broker::Broker;
use replication::Cores;
use tls::BrokerTls;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tonic::service::Routes;
use tonic::transport::Server;
use tower::layer::util::{Identity, Stack};

use self::accept::accept;
use self::admission::AdmissionLayer;
use self::windows::{WINDOW_SIZES, WindowBudget, WindowGrant};
use crate::connections::{ConnectionLimits, Connections};
use crate::settings::PortSettings;
use crate::tracked_stream::TrackedStream;

/// Capacity of each queue of accepted connections.
const CORE_QUEUE_CAPACITY: usize = 256;

/// One core's runtime and its queues of accepted connections.
struct CoreQueues {
    runtime: Handle,
    /// Indexed by window size.
    by_width: Vec<mpsc::Sender<TrackedStream<WindowGrant>>>,
}

/// A running gRPC port. Dropping it closes every connection.
pub struct GrpcServer {
    stop: watch::Sender<bool>,
    /// One server per core and window size, plus the accept loop.
    tasks: JoinSet<Result<(), tonic::transport::Error>>,
}

impl GrpcServer {
    /// Accepts on the caller's runtime and serves on the cores.
    pub fn start(
        listener: TcpListener,
        cores: &Cores,
        routes: &Routes,
        broker: Arc<Broker>,
        tls: &BrokerTls,
        settings: &PortSettings,
    ) -> io::Result<Self> {
        let (stop, stopped) = watch::channel(false);
        // Half for messages, half for HTTP/2 flow-control windows.
        let half = settings.request_bytes_max / 2;
        let connections = Connections::new(ConnectionLimits::for_clients(settings.connections_max));
        let admission = AdmissionLayer::new(settings, half);
        let (mut tasks, mut queues) = (JoinSet::new(), Vec::new());
        for core in 0..cores.len() {
            let mut by_width = Vec::new();
            for width in WINDOW_SIZES {
                let (queue, accepted) = mpsc::channel(CORE_QUEUE_CAPACITY);
                let server =
                    grpc_api::tuned(Server::builder(), settings.streams_per_connection_max);
                let server = width.of(server).layer(admission.clone());
                let serve = serve(server, routes.clone(), accepted, stopped.clone());
                tasks.spawn_on(serve, cores.handle(core));
                by_width.push(queue);
            }
            let runtime = cores.handle(core).clone();
            queues.push(Arc::new(CoreQueues { runtime, by_width }));
        }
        let accepting = accept(
            listener,
            queues,
            connections,
            (tls.clone(), WindowBudget::new(half)),
            broker,
            stopped,
        )?;
        tasks.spawn(async move {
            accepting.await;
            Ok(())
        });
        Ok(Self { stop, tasks })
    }

    /// Waits until a task exits, which is a bug before `stop`. Returns the reason.
    #[boxed]
    pub async fn failed(&mut self) -> String {
        match self.tasks.join_next().await {
            Some(Ok(Err(error))) => error.to_string(),
            Some(Err(error)) => error.to_string(),
            Some(Ok(Ok(()))) | None => "it exited unexpectedly".to_owned(),
        }
    }

    /// Stops accepting and starts a graceful shutdown of every connection.
    pub fn stop(&self) {
        self.stop.send_replace(true);
    }

    /// Waits until the last connection is closed.
    #[boxed]
    pub async fn closed(&mut self) {
        while let Some(ended) = self.tasks.join_next().await {
            if let Err(error) = ended {
                tracing::error!(%error, "gRPC server task failed during shutdown");
            }
        }
    }
}

async fn serve(
    mut server: Server<Stack<AdmissionLayer, Identity>>,
    routes: Routes,
    accepted: mpsc::Receiver<TrackedStream<WindowGrant>>,
    mut stopped: watch::Receiver<bool>,
) -> Result<(), tonic::transport::Error> {
    let connections = ReceiverStream::new(accepted).map(Ok::<_, io::Error>);
    let stop = async move {
        // A dropped sender also means stop.
        let _ = stopped.wait_for(|stop| *stop).await;
    };
    server
        .add_routes(routes)
        .serve_with_incoming_shutdown(connections, stop)
        .await
}
