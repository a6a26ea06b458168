//! `grpc.health.v1`: the whole server (the empty name) and each service.

use tonic::server::NamedService;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;

use crate::cluster::ClusterService;
use crate::consumer::ConsumerService;
use crate::exchange::ExchangeService;
use crate::group::GroupService;
use crate::monitor::MonitorService;
use crate::producer::ProducerService;
use crate::queue::QueueRpcService;
use crate::security::SecurityService;
use crate::topic::TopicService;
use rpc::v1::cluster_server::ClusterServer;
use rpc::v1::consumer_server::ConsumerServer;
use rpc::v1::exchange_server::ExchangeServer;
use rpc::v1::group_server::GroupServer;
use rpc::v1::monitor_server::MonitorServer;
use rpc::v1::producer_server::ProducerServer;
use rpc::v1::queue_server::QueueServer;
use rpc::v1::security_server::SecurityServer;
use rpc::v1::topic_server::TopicServer;

/// The health service names. The empty one means the whole server.
pub const SERVICES: [&str; 10] = [
    "",
    ProducerServer::<ProducerService>::NAME,
    ConsumerServer::<ConsumerService>::NAME,
    GroupServer::<GroupService>::NAME,
    TopicServer::<TopicService>::NAME,
    ClusterServer::<ClusterService>::NAME,
    SecurityServer::<SecurityService>::NAME,
    QueueServer::<QueueRpcService>::NAME,
    ExchangeServer::<ExchangeService>::NAME,
    MonitorServer::<MonitorService>::NAME,
];

/// Health name for liveness probes: SERVING while the process responds.
pub const LIVENESS: &str = "liveness";

/// Health name for startup probes: SERVING from the end of recovery on.
pub const STARTUP: &str = "startup";

/// Sets [`LIVENESS`] and [`STARTUP`] to SERVING.
pub async fn set_started(reporter: &HealthReporter) {
    for name in [LIVENESS, STARTUP] {
        let status = ServingStatus::Serving;
        reporter.set_service_status(name, status).await;
    }
}

/// Sets the status of all [`SERVICES`].
pub async fn set_serving(reporter: &HealthReporter, serving: bool) {
    let status = if serving {
        ServingStatus::Serving
    } else {
        ServingStatus::NotServing
    };
    for service in SERVICES {
        reporter.set_service_status(service, status).await;
    }
}
