//! Assembles the services.

use std::sync::Arc;

use model::Clock;
use queue_service::QueueService;
use rpc::v1::cluster_server::ClusterServer;
use rpc::v1::consumer_server::ConsumerServer;
use rpc::v1::exchange_server::ExchangeServer;
use rpc::v1::group_server::GroupServer;
use rpc::v1::monitor_server::MonitorServer;
use rpc::v1::producer_server::ProducerServer;
use rpc::v1::queue_server::QueueServer;
use rpc::v1::security_server::SecurityServer;
use rpc::v1::topic_server::TopicServer;
use tonic::service::Routes;
use tonic_health::server::HealthReporter;
use tonic_reflection::server::{Builder, Error as ReflectionError};

use crate::access::GrpcAccess;
use crate::broken_message::ExplainBrokenMessages;
use crate::bulk::{Bulk, BulkConsume, BulkProduce};
use crate::cluster::ClusterService;
use crate::codec_jobs::CodecJobs;
use crate::consumer::ConsumerService;
use crate::exchange::ExchangeService;
use crate::forward::Forwarder;
use crate::group::GroupService;
use crate::health::set_serving;
use crate::monitor::{GrpcMonitor, MonitorService};
use crate::producer::ProducerService;
use crate::queue::QueueRpcService;
use crate::security::SecurityService;
use crate::settings::{GrpcApiSettings, RESPONSE_EXTRA_BYTES};
use crate::stop::StreamStopper;
use crate::topic::TopicService;

/// Everything that the gRPC port serves.
pub struct GrpcApi {
    /// The services, health and reflection, for a [tuned](crate::tuned) server. They authenticate and authorise each
    /// call by its [`GrpcOrigin`](crate::GrpcOrigin).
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

/// Builds the API for a broker. Fails only if the built-in descriptors are invalid.
pub async fn routes(
    queues: Arc<QueueService>,
    clock: Arc<dyn Clock>,
    settings: GrpcApiSettings,
) -> Result<GrpcApi, ReflectionError> {
    let stop = StreamStopper::new();
    let access = Arc::new(GrpcAccess {
        broker: Arc::clone(queues.broker()),
        stop: stop.signal(),
        has_cluster_key: settings.tls.has_cluster_key(),
    });
    let monitor = MonitorService::new(
        Arc::clone(&queues),
        Arc::clone(&clock),
        stop.signal(),
        &settings,
    );
    let routes = services(&access, &queues, Arc::clone(&clock), &monitor, &settings);
    let console_routes = services(&access, &queues, clock, &monitor, &settings).prepare();
    let (health, health_server) = tonic_health::server::health_reporter();
    set_serving(&health, false).await;
    let routes = routes
        .add_service(access.guard(health_server))
        .add_service(access.guard(descriptors().build_v1()?))
        .add_service(access.guard(descriptors().build_v1alpha()?))
        .prepare();
    Ok(GrpcApi {
        routes,
        console_routes,
        health,
        stop,
        monitor: GrpcMonitor(monitor),
    })
}

/// The services of `strandline.v1`.
fn services(
    access: &Arc<GrpcAccess>,
    queues: &Arc<QueueService>,
    clock: Arc<dyn Clock>,
    monitor: &Arc<MonitorService>,
    settings: &GrpcApiSettings,
) -> Routes {
    let incoming = settings.message_bytes_max;
    let outgoing = settings.message_bytes_max + RESPONSE_EXTRA_BYTES;
    macro_rules! limited {
        ($server:ident, $service:expr) => {
            ExplainBrokenMessages(
                $server::from_arc($service)
                    .max_decoding_message_size(incoming)
                    .max_encoding_message_size(outgoing),
            )
        };
    }
    let (broker, stop) = (|| Arc::clone(&access.broker), || access.stop.clone());
    let forward = Forwarder::new(broker(), settings);
    let jobs = CodecJobs::new(settings.codec_jobs_max);
    let producer = Arc::new(ProducerService::new(
        broker(),
        Arc::clone(&clock),
        jobs.clone(),
        forward.clone(),
        stop(),
        settings,
    ));
    let consumer = ConsumerService::new(broker(), jobs, forward.clone(), stop(), settings);
    let consumer = Arc::new(consumer);
    let produce = BulkProduce {
        service: Arc::clone(&producer),
        message_bytes_max: incoming,
    };
    let consume = BulkConsume {
        service: Arc::clone(&consumer),
        message_bytes_max: incoming,
    };
    let group = Arc::new(GroupService::new(
        Arc::clone(queues),
        Arc::clone(&clock),
        Arc::clone(&consumer),
        forward.clone(),
    ));
    let topic = Arc::new(TopicService::new(broker(), forward.clone()));
    let cluster = Arc::new(ClusterService::new(broker(), forward.clone(), settings));
    let security = Arc::new(SecurityService::new(
        broker(),
        clock,
        forward,
        settings.tls.clone(),
    ));
    let queue = Arc::new(QueueRpcService::new(Arc::clone(queues), stop(), settings));
    let exchange = Arc::new(ExchangeService::new(Arc::clone(queues)));
    Routes::new(access.guard(Bulk::new(produce, limited!(ProducerServer, producer))))
        .add_service(access.guard(Bulk::new(consume, limited!(ConsumerServer, consumer))))
        .add_service(access.guard(limited!(GroupServer, group)))
        .add_service(access.guard(limited!(TopicServer, topic)))
        .add_service(access.guard(limited!(ClusterServer, cluster)))
        .add_service(access.guard(limited!(SecurityServer, security)))
        .add_service(access.guard(limited!(QueueServer, queue)))
        .add_service(access.guard(limited!(ExchangeServer, exchange)))
        .add_service(access.guard(limited!(MonitorServer, Arc::clone(monitor))))
}

fn descriptors() -> Builder<'static> {
    Builder::configure()
        .register_encoded_file_descriptor_set(rpc::FILE_DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
}
