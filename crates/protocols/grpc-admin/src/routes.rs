//! Assembles all that the gRPC port serves.

use std::sync::Arc;

use boxed::boxed;
use grpc_api::{GrpcApiSettings, GuardedRoutes, StreamStopper, limited};
use model::Clock;
use rpc::v1::cluster_server::ClusterServer;
use rpc::v1::exchange_server::ExchangeServer;
use rpc::v1::monitor_server::MonitorServer;
use rpc::v1::schema_server::SchemaServer;
use rpc::v1::security_server::SecurityServer;
use rpc::v1::topic_server::TopicServer;
use rpc::v1::transform_server::TransformServer;
use tonic::service::Routes;
use tonic_health::server::HealthReporter;
use tonic_reflection::server::{Builder, Error as ReflectionError};
use transforms::TransformService;

use crate::cluster::ClusterService;
use crate::exchange::ExchangeService;
use crate::health::set_serving;
use crate::monitor::{GrpcMonitor, MonitorService};
use crate::schema::SchemaService;
use crate::security::SecurityService;
use crate::topic::TopicService;
use crate::transform::TransformRpcService;

/// Everything that the gRPC port serves.
pub struct GrpcApi {
    /// The services, health and reflection, for a [tuned](grpc_api::tuned) server. They authenticate and authorise each
    /// call by its [`GrpcOrigin`](grpc_api::GrpcOrigin).
    pub routes: Routes,
    /// The same services with their own connections and codec jobs, so that the console never holds up clients.
    pub console_routes: Routes,
    /// Reports service health. Services start as NOT_SERVING; see [`set_serving`].
    pub health: HealthReporter,
    /// Ends streams and long polls, which would outlast any shutdown timeout.
    pub stop: StreamStopper,
    /// Samples sizes, rates and lag once it is [run](GrpcMonitor::run).
    pub monitor: GrpcMonitor,
}

/// Builds the API for the broker of these transforms. Fails only if the built-in descriptors are invalid.
#[boxed]
pub async fn routes(
    transforms: Arc<TransformService>,
    clock: Arc<dyn Clock>,
    settings: GrpcApiSettings,
) -> Result<GrpcApi, ReflectionError> {
    let stop = StreamStopper::default();
    let queues = transforms.queues.clone();
    let monitor = MonitorService::new(&transforms, Arc::clone(&clock), &stop, &settings);
    let services = || {
        let routes = GuardedRoutes::new(&queues, Arc::clone(&clock), &stop, &settings);
        let broker = || Arc::clone(queues.broker());
        let forward = || routes.forwarder().clone();
        let topic = Arc::new(TopicService::new(transforms.clone(), forward()));
        let cluster = Arc::new(ClusterService::new(broker(), forward(), &settings));
        let tls = settings.tls.clone();
        let security = Arc::new(SecurityService::new(
            broker(),
            Arc::clone(&clock),
            forward(),
            tls,
        ));
        let exchange = Arc::new(ExchangeService::new(Arc::clone(&queues), forward()));
        let schema = Arc::new(SchemaService::new(transforms.registry.clone()));
        let transform = Arc::new(TransformRpcService::new(transforms.clone()));
        routes
            .with(limited!(TopicServer, topic, settings))
            .with(limited!(SchemaServer, schema, settings))
            .with(limited!(TransformServer, transform, settings))
            .with(limited!(ClusterServer, cluster, settings))
            .with(limited!(SecurityServer, security, settings))
            .with(limited!(ExchangeServer, exchange, settings))
            .with(limited!(MonitorServer, Arc::clone(&monitor), settings))
    };
    let (health, health_server) = tonic_health::server::health_reporter();
    set_serving(&health, false).await;
    let routes = services()
        .with(health_server)
        .with(descriptors().build_v1()?)
        .with(descriptors().build_v1alpha()?);
    Ok(GrpcApi {
        routes: routes.finish(),
        console_routes: services().finish(),
        health,
        stop,
        monitor: GrpcMonitor(monitor),
    })
}

fn descriptors() -> Builder<'static> {
    Builder::configure()
        .register_encoded_file_descriptor_set(rpc::FILE_DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
}
