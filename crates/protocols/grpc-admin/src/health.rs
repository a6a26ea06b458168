//! `grpc.health.v1`: the whole server (the empty name) and each service.

use boxed::boxed;
use rpc::v1;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;

/// The health service names. The empty one means the whole server.
pub const SERVICES: [&str; 13] = [
    "",
    v1::producer_server::SERVICE_NAME,
    v1::consumer_server::SERVICE_NAME,
    v1::group_server::SERVICE_NAME,
    v1::transaction_server::SERVICE_NAME,
    v1::topic_server::SERVICE_NAME,
    v1::cluster_server::SERVICE_NAME,
    v1::security_server::SERVICE_NAME,
    v1::queue_server::SERVICE_NAME,
    v1::exchange_server::SERVICE_NAME,
    v1::monitor_server::SERVICE_NAME,
    v1::schema_server::SERVICE_NAME,
    v1::transform_server::SERVICE_NAME,
];

/// Health name for liveness probes: SERVING while the process responds.
pub const LIVENESS: &str = "liveness";

/// Health name for startup probes: SERVING from the end of recovery on.
pub const STARTUP: &str = "startup";

/// Sets [`LIVENESS`] and [`STARTUP`] to SERVING.
#[boxed]
pub async fn set_started(reporter: &HealthReporter) {
    for name in [LIVENESS, STARTUP] {
        let status = ServingStatus::Serving;
        reporter.set_service_status(name, status).await;
    }
}

/// Sets the status of all [`SERVICES`].
#[boxed]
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
