//! Broker startup and shutdown, ordered so that no data is lost.
//!
//! ```text
//! start   lock and count the start ─ bind ─ serve HTTP ─ form or join the cluster ─ open logs, votes, groups
//!         ─ serve gRPC and Kafka ─ ready
//! stop    not ready ─ transfer leaderships ─ stop accepting ─ drain requests ─ groups ─ peers ─ logs
//!         ─ record the clean shutdown ─ unlock
//! ```

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use broker::Broker;
use model::{Clock, SystemClock};
use replication::Cores;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tonic_health::server::HealthReporter;

use crate::RunError;
use crate::advertised;
use crate::cluster::{self, LocalMembership, PeerGossip};
use crate::data_directory::{DataDirectory, StoredIdentity};
use crate::grpc::GrpcServer;
use crate::health::Health;
use crate::http::{self, HttpState};
use crate::kafka::KafkaServer;
use crate::listen::{BoundListener, bind, reject_clients_during_startup};
use crate::membership;
use crate::metrics::Metrics;
use crate::settings::{Settings, table};
use crate::storage::{Storage, count};
use crate::wiring::{api_settings, broker_settings};

/// How long the ready line waits for partitions. A damaged one never becomes ready, but the others still serve.
const READY_WAIT_MAX: Duration = Duration::from_secs(30);

/// The id, bound addresses and data directory of a running broker.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadyBroker {
    pub id: u32,
    pub grpc: SocketAddr,
    pub kafka: SocketAddr,
    pub http: SocketAddr,
    pub data: PathBuf,
}

impl ReadyBroker {
    fn new(
        settings: &Settings,
        grpc: &BoundListener,
        kafka: &BoundListener,
        http: &BoundListener,
    ) -> Self {
        Self {
            id: settings.id,
            grpc: grpc.address,
            kafka: kafka.address,
            http: http.address,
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
    let clock: Arc<dyn Clock> = Arc::new(SystemClock);
    let metrics = Metrics::start().map_err(RunError::Metrics)?;
    let directory = DataDirectory::open(&settings.data, settings.id, &*clock)?;
    let Sockets {
        grpc,
        http,
        kafka,
        further,
        peer,
    } = Sockets::bind(&settings)?;
    log_start(&settings, &directory);
    let turning_away =
        reject_clients_during_startup([&grpc, &kafka].into_iter().chain(further.values()))?;
    let addresses = ReadyBroker::new(&settings, &grpc, &kafka, &http);
    let health = Arc::new(Health::default());
    let _aside = spawn_http(http, health.clone(), metrics, &settings.data);
    let mut stop = std::pin::pin!(stop);
    let cores = Arc::new(Cores::start(count(settings.cores))?);
    let network = peer
        .map(|peer| cluster::start(&settings, &directory, grpc.address, peer, &cores))
        .transpose()?;
    if let Some(network) = &network {
        health.set_network(network.clone());
    }
    let bound = (grpc.address, kafka.address);
    let place =
        LocalMembership::form_or_join(&settings, &directory, bound, network.as_ref(), &health);
    let place = tokio::select! {
        place = place => place?,
        () = &mut stop => {
            if let Some(network) = &network {
                network.shutdown().await;
            }
            cores.shutdown();
            return Ok(directory.close()?);
        }
    };
    let (disk, replica) = (directory.disk(), place.replica);
    let storage = Storage::open(&settings, replica, cores, network, disk, clock.clone())?;

    let listeners = (grpc, kafka, further);
    let start = start(
        &settings, &directory, &storage, place, &clock, &health, listeners,
    );
    let mut running = tokio::select! {
        started = start => started?,
        () = &mut stop => {
            storage.close().await?;
            return Ok(directory.close()?);
        }
    };
    drop(turning_away);
    let served = running.serve_until(stop, &addresses, ready).await;
    running.stop(&settings).await;
    storage.close().await?;
    directory.close()?;
    served
}

/// The broker's listening sockets.
struct Sockets {
    grpc: BoundListener,
    http: BoundListener,
    kafka: BoundListener,
    /// Additional Kafka listeners, by name.
    further: BTreeMap<String, BoundListener>,
    /// `None` for a standalone broker.
    peer: Option<BoundListener>,
}

impl Sockets {
    fn bind(settings: &Settings) -> Result<Self, RunError> {
        let grpc = bind(table::GRPC.name, &settings.grpc)?;
        let http = bind(table::HTTP.name, &settings.http)?;
        let kafka = bind(table::KAFKA.name, &settings.kafka)?;
        let mut further = BTreeMap::new();
        for (name, address) in &settings.kafka_listeners {
            further.insert(name.clone(), bind(table::KAFKA_LISTENERS.name, address)?);
        }
        let peer = match settings.is_standalone() {
            true => None,
            false => Some(bind(table::PEER.name, &settings.peer)?),
        };
        Ok(Self {
            grpc,
            http,
            kafka,
            further,
            peer,
        })
    }
}

/// The components that serve clients.
struct Running {
    broker: Arc<Broker>,
    grpc: GrpcServer,
    kafka: KafkaServer,
    health: Arc<Health>,
    reporter: HealthReporter,
    streams: grpc_api::StreamStopper,
    _background: JoinSet<()>,
}

async fn start(
    settings: &Settings,
    directory: &DataDirectory,
    storage: &Storage,
    place: LocalMembership,
    clock: &Arc<dyn Clock>,
    health: &Arc<Health>,
    (grpc, kafka, further): (
        BoundListener,
        BoundListener,
        BTreeMap<String, BoundListener>,
    ),
) -> Result<Running, RunError> {
    let broker_settings = broker_settings(settings, place.identity, place.formation, &further);
    let replication = storage.replication().clone();
    let broker = match storage.network() {
        None => {
            let broker = Broker::start(replication, clock.clone(), broker_settings).await?;
            let formed = broker.describe_cluster().cluster;
            membership::record_standalone_cluster(directory, formed, place.replica)?;
            broker
        }
        Some(network) => {
            let gossip = Arc::new(PeerGossip::new(network.clone()));
            let clock = clock.clone();
            let start = Broker::start_with_peers(replication, gossip, clock, broker_settings);
            let broker = start.await?;
            cluster::install_peer_policy(network, &broker);
            broker
        }
    };
    health.started(broker.clone());
    let api = grpc_api::routes(broker.clone(), clock.clone(), api_settings(settings));
    let api = api.await.map_err(RunError::Descriptors)?;
    // Recovery is complete here; readiness also waits for replicas to catch up.
    health.set_group_lags(api.lags.clone());
    grpc_api::set_started(&api.health).await;
    let cores = storage.cores();
    let listened_at = (grpc.address, kafka.address);
    let grpc = GrpcServer::start(grpc.listener, cores, &api.routes, broker.clone(), settings)?;
    let further = further
        .into_iter()
        .map(|(name, bound)| (Some(name.into()), bound.listener));
    let ports = [(None, kafka.listener)]
        .into_iter()
        .chain(further)
        .collect();
    let kafka = KafkaServer::start(ports, cores, broker.clone(), settings)?;
    let mut telling = JoinSet::new();
    telling.spawn(advertised::check(
        broker.clone(),
        kafka.listener().clone(),
        listened_at,
    ));
    telling.spawn(publish_health(health.clone(), api.health.clone()));
    telling.spawn(record_registration(
        broker.clone(),
        directory.stored().clone(),
    ));
    if let Some(network) = storage.network() {
        let announced =
            cluster::announce_until_registered(network.clone(), broker.clone(), place.replica);
        telling.spawn(announced);
    }
    Ok(Running {
        broker,
        grpc,
        kafka,
        health: health.clone(),
        reporter: api.health,
        streams: api.stop,
        _background: telling,
    })
}

impl Running {
    /// Announces readiness, then waits until `stop` completes or a component fails.
    async fn serve_until(
        &mut self,
        stop: impl Future<Output = ()>,
        addresses: &ReadyBroker,
        ready: impl FnOnce(&ReadyBroker),
    ) -> Result<(), RunError> {
        let (health, reporter) = (self.health.clone(), self.reporter.clone());
        let announced = async {
            announce(&health, &reporter, addresses, ready).await;
            std::future::pending().await
        };
        tokio::select! {
            () = announced => Ok(()),
            error = self.failed() => Err(error),
            () = stop => Ok(()),
        }
    }

    /// Waits until a server exits unexpectedly or the cluster rejects this broker.
    async fn failed(&mut self) -> RunError {
        tokio::select! {
            reason = self.grpc.failed() => RunError::Ended { reason },
            reason = self.kafka.failed() => RunError::Ended { reason },
            refused = self.broker.wait_until_rejected() => RunError::Rejected(refused),
        }
    }

    /// Drains requests for up to `shutdown_timeout`, then aborts the rest.
    async fn stop(mut self, settings: &Settings) {
        // One deadline covers all steps: supervisors rely on it.
        let waited = settings.shutdown_timeout;
        let deadline = Instant::now() + waited;
        self.health.stopping();
        grpc_api::set_serving(&self.reporter, false).await;
        // Requests that arrive meanwhile are served or forwarded to the new leaders.
        self.broker.leave(deadline).await;
        self.grpc.stop();
        self.kafka.stop();
        self.streams.stop();
        for service in grpc_api::SERVICES {
            // Watchers have been notified; this ends their streams.
            self.reporter.clear_service_status(service).await;
        }
        let all_closed = async { tokio::join!(self.grpc.closed(), self.kafka.closed()) };
        let closed = timeout_at(deadline, all_closed);
        let (closed, ()) = tokio::join!(closed, self.broker.shutdown(deadline));
        if closed.is_err() {
            tracing::warn!(
                ?waited,
                "shutdown_timeout expired, aborting the calls in flight"
            );
        }
    }
}

/// Serves HTTP in a background task until the result is dropped.
fn spawn_http(
    http: BoundListener,
    health: Arc<Health>,
    metrics: Metrics,
    data: &Path,
) -> JoinSet<()> {
    let mut aside = JoinSet::new();
    let shown = HttpState {
        health,
        metrics,
        data: data.into(),
    };
    aside.spawn(async move {
        if let Err(error) = http::serve(http.listener, shown).await {
            tracing::error!(%error, "HTTP server failed, metrics and health are unavailable");
        }
    });
    aside
}

async fn publish_health(health: Arc<Health>, reporter: HealthReporter) {
    health.publish_changes(reporter).await;
}

/// Records that the cluster has registered this start, so that the next one begins a new epoch.
async fn record_registration(broker: Arc<Broker>, stored: Arc<StoredIdentity>) {
    broker.registered().await;
    let noted = tokio::task::spawn_blocking(move || stored.record_registered()).await;
    if let Err(error) = noted.map_err(io::Error::other).flatten() {
        tracing::warn!(
            %error,
            "cannot record the registration of this start in the data directory: the next start reuses its epoch, and a \
             copy of the disk taken before then is not detected as a copy"
        );
    }
}

/// Waits for readiness, logs what is still unavailable, and calls `ready`.
async fn announce(
    health: &Health,
    reporter: &HealthReporter,
    addresses: &ReadyBroker,
    ready: impl FnOnce(&ReadyBroker),
) {
    let report = health.wait_until_ready(READY_WAIT_MAX).await;
    // First, so that a health check that follows the ready line agrees with it.
    grpc_api::set_serving(reporter, report.ready).await;
    for missing in &report.not_ready {
        tracing::error!(
            topic = missing.topic,
            partition = missing.partition,
            reason = missing.reason,
            "not served"
        );
    }
    ready(addresses);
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
