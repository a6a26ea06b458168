//! Broker startup and shutdown, ordered so that no data is lost.
//!
//! ```text
//! start   load keys ─ lock and count the start ─ bind ─ decide open or closed ─ serve HTTP ─ form or join the cluster
//!         ─ open logs, votes, groups ─ serve gRPC, Kafka, AMQP and the admin socket ─ ready
//! stop    not ready ─ no more pages or samples ─ transfer leaderships ─ stop accepting ─ drain requests ─ groups
//!         ─ background thread ─ peers ─ logs ─ remove the admin socket ─ record the clean shutdown ─ unlock
//! ```

mod running;
mod sockets;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use model::{Clock, SystemClock};
use replication::Cores;
use tls::BrokerTls;
use tokio::task::JoinSet;
use web_console::Console;

use self::running::Running;
use self::sockets::Sockets;
use crate::admin_socket::AdminSocket;
use crate::cluster::{self, LocalMembership};
use crate::data_directory::DataDirectory;
use crate::health::Health;
use crate::http::{self, HttpState};
use crate::listen::{BoundListener, reject_clients_during_startup};
use crate::metrics::Metrics;
use crate::security::{self, ExposedListener, JwtKeys};
use crate::settings::Settings;
use crate::storage::{Storage, count};
use crate::{RunError, console, membership};

/// The id, bound addresses and data directory of a running broker.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadyBroker {
    pub id: u32,
    pub grpc: SocketAddr,
    pub kafka: SocketAddr,
    /// `None` if the default port was taken.
    pub amqp: Option<SocketAddr>,
    pub management: Option<SocketAddr>,
    pub registry: Option<SocketAddr>,
    pub http: SocketAddr,
    pub data: PathBuf,
}

impl ReadyBroker {
    fn new(settings: &Settings, sockets: &Sockets) -> Self {
        Self {
            id: settings.id,
            grpc: sockets.clients.grpc.address,
            kafka: sockets.clients.kafka.address,
            amqp: sockets.clients.amqp.as_ref().map(|bound| bound.address),
            management: sockets
                .clients
                .management
                .as_ref()
                .map(|bound| bound.address),
            registry: sockets.clients.registry.as_ref().map(|bound| bound.address),
            http: sockets.http.address,
            data: settings.data.clone(),
        }
    }
}

/// Runs a broker until `stop` completes, and calls `ready` once it serves. Needs a current-thread runtime; starts its
/// own threads for connections and partitions.
pub async fn serve(
    settings: Settings,
    stop: impl Future<Output = ()>,
    ready: impl FnOnce(&ReadyBroker),
) -> Result<(), RunError> {
    let metrics = Metrics::start().map_err(RunError::Metrics)?;
    let (process, sockets) = BrokerProcess::open(settings).await?;
    let (settings, directory, health) = (&process.settings, &process.directory, &process.health);
    log_start(settings, directory);
    let mut turning_away = reject_clients_during_startup(sockets.clients.iter())?;
    if let Some(admin_socket) = &process.admin_socket {
        turning_away.spawn(admin_socket.reject_during_startup());
    }
    let addresses = ReadyBroker::new(settings, &sockets);
    let _aside = process.spawn_early_tasks(sockets.http, metrics);
    let mut stop = std::pin::pin!(stop);
    let cores = Arc::new(Cores::start(count(settings.cores))?);
    let tls = &process.tls;
    let network = (sockets.peer)
        .map(|peer| cluster::start(settings, directory, addresses.grpc, peer, &cores, tls))
        .transpose()?;
    if let Some(network) = &network {
        health.set_network(network.clone());
    }
    let bound = (addresses.grpc, addresses.kafka);
    let membership =
        LocalMembership::form_or_join(settings, directory, bound, network.as_ref(), health);
    let membership = tokio::select! {
        membership = membership => Some(membership?),
        () = &mut stop => None,
    };
    let Some(membership) = membership else {
        if let Some(network) = &network {
            network.shutdown().await;
        }
        cores.shutdown();
        return process.close();
    };
    let (disk, clock) = (directory.disk(), process.clock.clone());
    let storage = Storage::open(settings, membership.replica, cores, network, disk, clock)?;

    let start = Running::start(&process, &storage, membership, sockets.clients);
    let running = tokio::select! {
        started = start => Some(started?),
        () = &mut stop => None,
    };
    let mut served = Ok(());
    if let Some(mut running) = running {
        drop(turning_away);
        served = running.serve_until(&process, stop, &addresses, ready).await;
        running.stop(&process).await;
    }
    storage.close().await?;
    process.close()?;
    served
}

/// What the process holds from its start to its end.
struct BrokerProcess {
    settings: Settings,
    clock: Arc<dyn Clock>,
    health: Arc<Health>,
    tls: BrokerTls,
    jwt_keys: Option<JwtKeys>,
    /// `None` if it is off.
    console: Option<Arc<Console>>,
    /// Whether the data directory had the `closed` file at the start.
    assume_closed: bool,
    exposed: Vec<ExposedListener>,
    // Declared before the directory: the socket's file is removed under its lock.
    admin_socket: Option<AdminSocket>,
    directory: DataDirectory,
}

impl BrokerProcess {
    /// Loads the keys, locks the data directory and binds every socket.
    async fn open(settings: Settings) -> Result<(Self, Sockets), RunError> {
        let clock: Arc<dyn Clock> = Arc::new(SystemClock);
        let tls = security::load_tls(&settings, clock.now())?;
        let jwt = settings.security.jwt.as_ref();
        let jwt_keys = jwt.map(JwtKeys::load).transpose()?;
        let directory = DataDirectory::open(&settings.data, settings.id, &*clock)?;
        let (sockets, assume_closed, admin_socket) =
            match bind_and_check(&settings, &directory).await {
                Ok(bound) => bound,
                Err(refusal) => {
                    directory.abandon();
                    return Err(refusal);
                }
            };
        tls.set_assumed_closed(assume_closed);
        let process = Self {
            console: console::build(&settings, &tls, clock.clone()),
            settings,
            clock,
            health: Arc::default(),
            tls,
            jwt_keys,
            assume_closed,
            exposed: sockets.exposed(),
            admin_socket,
            directory,
        };
        Ok((process, sockets))
    }

    /// Serves HTTP and reloads the TLS files until the result is dropped. Both are needed while the broker waits for
    /// its cluster.
    fn spawn_early_tasks(&self, http: BoundListener, metrics: Metrics) -> JoinSet<()> {
        let mut tasks = JoinSet::new();
        let shown = HttpState {
            health: self.health.clone(),
            metrics,
            data: self.settings.data.as_path().into(),
            assume_closed: self.assume_closed,
            console: self.console.clone(),
        };
        let tls = self.tls.clone();
        tasks.spawn(async move {
            if let Err(error) = http::serve(http.listener, tls, shown).await {
                tracing::error!(%error, "HTTP server failed, metrics and health are unavailable");
            }
        });
        let (tls, clock) = (self.tls.clone(), self.clock.clone());
        let interval = self.settings.security.key_reload_interval;
        tasks.spawn(security::reload_tls(tls, clock, interval));
        tasks
    }

    /// Removes the admin socket, records the clean shutdown and unlocks the data directory.
    fn close(self) -> Result<(), RunError> {
        drop(self.admin_socket);
        Ok(self.directory.close()?)
    }
}

/// The steps that may refuse a start before it opens a log. Returns the sockets, and whether to assume a closed cluster.
async fn bind_and_check(
    settings: &Settings,
    directory: &DataDirectory,
) -> Result<(Sockets, bool, Option<AdminSocket>), RunError> {
    let sockets = Sockets::bind(settings)?;
    let assume_closed = security::check_start(settings, directory, &sockets.exposed())?;
    membership::check_settings(settings, directory)?;
    let admin_socket = AdminSocket::open(settings, assume_closed).await?;
    Ok((sockets, assume_closed, admin_socket))
}

fn log_start(settings: &Settings, directory: &DataDirectory) {
    tracing::info!(
        version = env!("CARGO_PKG_VERSION"),
        broker = settings.id,
        data = %settings.data.display(),
        disk = %directory.disk_id(),
        start = directory.start_counter(),
        cores = settings.cores,
        "starting"
    );
    if !directory.stopped_cleanly_before() {
        tracing::warn!("previous shutdown was unclean, checking and recovering the logs");
    }
}
