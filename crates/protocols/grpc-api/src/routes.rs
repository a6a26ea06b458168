//! Assembles the services of producers, consumers, groups and queues, and takes further ones.

use std::convert::Infallible;
use std::sync::Arc;

use model::Clock;
use queue_service::QueueService;
use rpc::v1::consumer_server::ConsumerServer;
use rpc::v1::group_server::GroupServer;
use rpc::v1::producer_server::ProducerServer;
use rpc::v1::queue_server::QueueServer;
use rpc::v1::transaction_server::TransactionServer;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::server::NamedService;
use tonic::service::Routes;
use tower::Service;

use crate::access::GrpcAccess;
use crate::bulk::{Bulk, BulkConsume, BulkProduce};
use crate::codec_jobs::CodecJobs;
use crate::consumer::ConsumerService;
use crate::forward::Forwarder;
use crate::group::GroupService;
use crate::producer::ProducerService;
use crate::queue::QueueRpcService;
use crate::settings::GrpcApiSettings;
use crate::stop::StreamStopper;
use crate::transaction::TransactionRpcService;

/// Wraps a service in its generated server, with the settings' limits on messages.
#[macro_export]
macro_rules! limited {
    ($server:ident, $service:expr, $settings:expr) => {
        $crate::ExplainBrokenMessages(
            $server::from_arc($service)
                .max_decoding_message_size($settings.message_bytes_max)
                .max_encoding_message_size($settings.response_bytes_max()),
        )
    };
}

/// Services that authenticate and authorise each call by its [`GrpcOrigin`](crate::GrpcOrigin).
pub struct GuardedRoutes {
    routes: Routes,
    access: Arc<GrpcAccess>,
    forward: Forwarder,
}

impl GuardedRoutes {
    /// `Producer`, `Consumer`, `Group`, `Transaction` and `Queue`, with their own connections to other brokers and their own codec jobs.
    pub fn new(
        queues: &Arc<QueueService>,
        clock: Arc<dyn Clock>,
        stop: &StreamStopper,
        settings: &GrpcApiSettings,
    ) -> Self {
        let (broker, stop) = (|| Arc::clone(queues.broker()), || stop.signal());
        let access = Arc::new(GrpcAccess {
            broker: broker(),
            stop: stop(),
            has_cluster_key: settings.tls.has_cluster_key(),
        });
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
            message_bytes_max: settings.message_bytes_max,
        };
        let consume = BulkConsume {
            service: Arc::clone(&consumer),
            message_bytes_max: settings.message_bytes_max,
        };
        let group = Arc::new(GroupService::new(
            Arc::clone(queues),
            Arc::clone(&clock),
            Arc::clone(&consumer),
            forward.clone(),
        ));
        let transaction = Arc::new(TransactionRpcService::new(broker(), clock, forward.clone()));
        let queue = Arc::new(QueueRpcService::new(Arc::clone(queues), stop(), settings));
        let routes = Routes::new(access.guard(Bulk::new(
            produce,
            limited!(ProducerServer, producer, settings),
        )));
        Self {
            routes,
            access,
            forward,
        }
        .with(Bulk::new(
            consume,
            limited!(ConsumerServer, consumer, settings),
        ))
        .with(limited!(GroupServer, group, settings))
        .with(limited!(TransactionServer, transaction, settings))
        .with(limited!(QueueServer, queue, settings))
    }

    /// Adds a service. Its methods are refused until `access/rules.rs` has their rules.
    pub fn with<S>(mut self, service: S) -> Self
    where
        S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
        S: NamedService + Clone + Send + Sync + 'static,
        S::Future: Send + 'static,
    {
        self.routes = self.routes.add_service(self.access.guard(service));
        self
    }

    /// The connections of these services to the other brokers.
    pub fn forwarder(&self) -> &Forwarder {
        &self.forward
    }

    /// The routes, for a [tuned](crate::tuned) server.
    pub fn finish(self) -> Routes {
        self.routes.prepare()
    }
}
