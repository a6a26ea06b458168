//! Starts the broker and the servers for its clients, announces readiness, and stops them in order.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use amqp_listener::AmqpProtocolListener;
use broker::{Broker, ClusterGossip, NoGossip, SecuritySettings, StartingBroker};
use futures_util::future::OptionFuture;
use kafka_listener::KafkaProtocolListener;
use management_api::ManagementApi;
use ports::{ClientPortServer, GrpcServer};
use queue_service::QueueService;
use registry::SchemaRegistry;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, timeout, timeout_at};
use tonic_health::server::HealthReporter;
use transforms::TransformService;

use super::sockets::ClientListeners;
use super::{BrokerProcess, ReadyBroker};
use crate::admin_socket::AdminSocket;
use crate::background::BackgroundThread;
use crate::cluster::{self, LocalMembership, PeerGossip};
use crate::data_directory::StoredIdentity;
use crate::health::Health;
use crate::storage::Storage;
use crate::wiring::{api_settings, broker_settings, port_settings};
use crate::{RunError, advertised, amqp, console, kafka, management, membership, security};

/// How long the ready line waits for partitions. A damaged one never becomes ready, but the others still serve.
const READY_WAIT_MAX: Duration = Duration::from_secs(30);

/// The components that serve clients.
pub(super) struct Running {
    broker: Arc<Broker>,
    grpc: GrpcServer,
    kafka: ClientPortServer,
    /// `None` if the default port was taken.
    amqp: Option<ClientPortServer>,
    reporter: HealthReporter,
    streams: grpc_api::StreamStopper,
    console_thread: BackgroundThread,
    /// Apart from the console's, so that no page waits for a round of samples.
    monitor_thread: BackgroundThread,
    sampling: JoinHandle<()>,
    /// The management API and the registry, on the console's thread.
    http_apis: Vec<JoinHandle<()>>,
    /// Includes the admin socket's server, which thus serves until [`Running::stop`] returns.
    _background: JoinSet<()>,
}

impl Running {
    pub(super) async fn start(
        process: &BrokerProcess,
        storage: &Storage,
        membership: LocalMembership,
        listeners: ClientListeners,
    ) -> Result<Self, RunError> {
        let (settings, health, tls) = (&process.settings, &process.health, &process.tls);
        let replica = membership.replica;
        let services = start_broker(process, storage, membership, &listeners).await?;
        let queues = &services.queues;
        let broker = queues.broker().clone();
        let mut background = follow_security(process, &broker);
        health.started(services.clone());
        let clock = process.clock.clone();
        let api = grpc_admin::routes(services.clone(), clock, api_settings(settings, tls));
        let api = api.await.map_err(RunError::Descriptors)?;
        // Recovery is complete here; readiness also waits for replicas to catch up.
        health.set_group_lags(api.monitor.clone());
        grpc_admin::set_started(&api.health).await;
        let cores = storage.cores();
        let listened_at = (listeners.grpc.address, listeners.kafka.address);
        let limits = port_settings(settings);
        let port = listeners.grpc.listener;
        let grpc = GrpcServer::start(port, cores, &api.routes, broker.clone(), tls, &limits)?;
        let further = (listeners.further.into_iter())
            .map(|(name, bound)| (Some(name.into()), bound.listener));
        let ports = [(None, listeners.kafka.listener)]
            .into_iter()
            .chain(further)
            .collect();
        let kafka_listener =
            KafkaProtocolListener::new(queues.clone(), kafka::listener_settings(settings, tls));
        let kafka =
            ClientPortServer::start_kafka(ports, cores, kafka_listener.clone(), tls, &limits)?;
        // Created without a port too, so that its metrics exist.
        let amqp = AmqpProtocolListener::new(queues.clone(), amqp::listener_settings(settings));
        let amqp_address = listeners.amqp.as_ref().map(|bound| bound.address);
        let port = listeners.amqp.map(|bound| bound.listener);
        let amqp = port.map(|port| ClientPortServer::start_amqp(port, cores, amqp, tls, &limits));
        if let Some(admin_socket) = &process.admin_socket {
            let serve = admin_socket.serve(api.routes.clone(), settings.streams_per_connection_max);
            background.spawn_on(serve, cores.handle(0));
        }
        background.spawn(address_probe(process, &broker, kafka_listener).check(listened_at));
        let stored = process.directory.stored().clone();
        background.spawn(record_registration(broker.clone(), stored));
        if let Some(network) = storage.network() {
            let announced =
                cluster::announce_until_registered(network.clone(), broker.clone(), replica);
            background.spawn(announced);
        }
        let amqp = amqp.transpose()?;
        let console_thread = BackgroundThread::start("console").await?;
        let monitor_thread = BackgroundThread::start("monitor").await?;
        let management = listeners.management.map(|port| {
            let settings =
                management::api_settings(settings, health, tls.clone(), amqp_address, port.address);
            let api = Arc::new(ManagementApi::new(settings, api.console_routes.clone()));
            console_thread
                .runtime()
                .spawn(management::serve(port, tls.clone(), api))
        });
        let registry = listeners.registry.map(|port| {
            let api = crate::registry::api(settings, services.registry.clone());
            console_thread
                .runtime()
                .spawn(crate::registry::serve(port, tls.clone(), api))
        });
        if let Some(console) = &process.console {
            console.start(api.console_routes, console_thread.runtime().clone());
        }
        Ok(Self {
            sampling: monitor_thread.runtime().spawn(api.monitor.run()),
            http_apis: management.into_iter().chain(registry).collect(),
            console_thread,
            monitor_thread,
            broker,
            grpc,
            kafka,
            amqp,
            reporter: api.health,
            streams: api.stop,
            _background: background,
        })
    }

    /// Announces readiness, then follows it until `stop` completes or a component fails.
    pub(super) async fn serve_until(
        &mut self,
        process: &BrokerProcess,
        stop: impl Future<Output = ()>,
        addresses: &ReadyBroker,
        ready: impl FnOnce(&ReadyBroker),
    ) -> Result<(), RunError> {
        let (broker, reporter) = (self.broker.clone(), self.reporter.clone());
        let announced = async {
            wait_until_ready(&process.health, &reporter).await;
            let admin_socket = process.admin_socket.as_ref().map(AdminSocket::path);
            let settings = &process.settings.security;
            security::log_state(&broker, settings, admin_socket, &process.exposed);
            console::log_address(&process.settings, addresses.http, broker.is_closed());
            ready(addresses);
            process.health.publish_changes(&reporter).await;
        };
        tokio::select! {
            () = announced => Ok(()),
            error = self.failed() => Err(error),
            () = stop => Ok(()),
        }
    }

    /// Waits until a server exits unexpectedly or the cluster rejects this broker.
    async fn failed(&mut self) -> RunError {
        let amqp_failed = OptionFuture::from(self.amqp.as_mut().map(ClientPortServer::failed));
        tokio::select! {
            Some(reason) = amqp_failed => RunError::Ended { reason },
            reason = self.grpc.failed() => RunError::Ended { reason },
            reason = self.kafka.failed() => RunError::Ended { reason },
            refused = self.broker.wait_until_rejected() => RunError::Rejected(refused),
        }
    }

    /// Drains requests for up to `shutdown_timeout`, then aborts the rest.
    pub(super) async fn stop(mut self, process: &BrokerProcess) {
        // One deadline covers all steps: supervisors rely on it.
        let waited = process.settings.shutdown_timeout;
        let deadline = Instant::now() + waited;
        process.health.stopping();
        if let Some(console) = &process.console {
            console.stop();
        }
        self.sampling.abort();
        self.http_apis.iter().for_each(JoinHandle::abort);
        grpc_admin::set_serving(&self.reporter, false).await;
        // AMQP connections end first: they need the queues to store their publishes and return their deliveries.
        self.amqp.iter().for_each(ClientPortServer::stop);
        let amqp_closed = OptionFuture::from(self.amqp.as_mut().map(ClientPortServer::closed));
        let _ = timeout(waited / 4, amqp_closed).await;
        self.amqp = None;
        // Requests that arrive meanwhile are served or forwarded to the new leaders.
        self.broker.leave(deadline).await;
        self.grpc.stop();
        self.kafka.stop();
        self.streams.stop();
        for service in grpc_admin::SERVICES {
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
        // Only now: an action in progress may have spawned tasks of the broker there. After the deadline it ends unawaited.
        let _ = timeout_at(deadline, self.console_thread.stop()).await;
        let _ = timeout_at(deadline, self.monitor_thread.stop()).await;
        if self.broker.is_registered() {
            // The background task may not have seen the last change. It has logged a failing disk.
            let file = process.directory.closed_file().clone();
            let _ = security::record_closed(file, self.broker.is_closed()).await;
        }
    }
}

/// Starts the broker with its services.
async fn start_broker(
    process: &BrokerProcess,
    storage: &Storage,
    membership: LocalMembership,
    listeners: &ClientListeners,
) -> Result<Arc<TransformService>, RunError> {
    let security = SecuritySettings {
        has_cluster_key: process.tls.has_cluster_key(),
        assume_closed: process.assume_closed,
        session_lifetime_max: process.settings.security.session_lifetime_max,
    };
    let settings = broker_settings(
        &process.settings,
        membership.identity,
        membership.formation,
        &listeners.further,
        security,
    );
    let (replication, clock) = (storage.replication().clone(), process.clock.clone());
    let gossip: Arc<dyn ClusterGossip> = match storage.network() {
        Some(network) => Arc::new(PeerGossip::new(network.clone())),
        None => Arc::new(NoGossip {
            broker: settings.identity.broker,
        }),
    };
    let mut starting = StartingBroker::open(replication, gossip, clock, settings).await?;
    membership::check_founder(&process.settings, starting.broker()).await?;
    let queues = QueueService::register(&mut starting);
    transaction_service::register(&mut starting);
    compaction::register(&mut starting);
    let registry = SchemaRegistry::register(
        &mut starting,
        crate::wiring::worker_settings(&process.settings),
    );
    let services = TransformService::register(&mut starting, queues, registry);
    let broker = starting.start().await?;
    match storage.network() {
        Some(network) => cluster::install_peer_policy(network, &broker),
        None => {
            let formed = broker.describe_cluster().cluster;
            membership::record_standalone_cluster(&process.directory, formed, membership.replica)?;
        }
    }
    Ok(services)
}

fn address_probe(
    process: &BrokerProcess,
    broker: &Arc<Broker>,
    kafka: Arc<KafkaProtocolListener>,
) -> advertised::AddressProbe {
    advertised::AddressProbe {
        broker: broker.clone(),
        kafka,
        tls: process.tls.clone(),
        require_tls: process.settings.security.require_tls,
    }
}

/// Gives the broker its JWT keys, and follows them and the cluster's closing until the result is dropped.
fn follow_security(process: &BrokerProcess, broker: &Arc<Broker>) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    let (tls, file) = (process.tls.clone(), process.directory.closed_file().clone());
    security::share_assumptions(broker, &tls, process.directory.previous_start_registered());
    tasks.spawn(security::enforce_closed(broker.clone(), tls));
    tasks.spawn(security::record_closed_changes(broker.clone(), file));
    let settings = &process.settings.security;
    if settings.allow_plaintext_passwords {
        broker.allow_plaintext_passwords();
    }
    if let Some(keys) = process.jwt_keys.clone() {
        keys.start(broker, settings.key_reload_interval, &mut tasks);
    }
    tasks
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

/// Waits for readiness and logs what is still unavailable.
async fn wait_until_ready(health: &Health, reporter: &HealthReporter) {
    let report = health.wait_until_ready(READY_WAIT_MAX).await;
    // Before the ready line, so that a health check that follows it agrees with it.
    grpc_admin::set_serving(reporter, report.ready).await;
    for missing in &report.not_ready {
        tracing::error!(
            topic = missing.topic,
            partition = missing.partition,
            reason = missing.reason,
            "not served"
        );
    }
}
