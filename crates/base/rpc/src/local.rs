//! gRPC clients that call the broker's services inside the process, with the identity of an HTTP client.

use std::convert::Infallible;
use std::task::{Context, Poll};

use crate::v1::cluster_client::ClusterClient;
use crate::v1::consumer_client::ConsumerClient;
use crate::v1::exchange_client::ExchangeClient;
use crate::v1::group_client::GroupClient;
use crate::v1::monitor_client::MonitorClient;
use crate::v1::producer_client::ProducerClient;
use crate::v1::queue_client::QueueClient;
use crate::v1::schema_client::SchemaClient;
use crate::v1::security_client::SecurityClient;
use crate::v1::topic_client::TopicClient;
use crate::v1::transaction_client::TransactionClient;
use crate::v1::transform_client::TransformClient;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::header::AUTHORIZATION;
use tonic::codegen::http::{Extensions, HeaderValue, Request, Response};
use tonic::service::Routes;

/// The transport of the clients. It opens no socket.
#[derive(Clone)]
pub struct LocalApi {
    /// The services.
    pub routes: Routes,
    /// Tells the services which connection the call comes from. No client can send an extension.
    pub origin: Extensions,
    /// Names the caller in quotas.
    pub client_id: &'static str,
    /// The client's credentials.
    pub authorization: Option<HeaderValue>,
    /// The deadline of each call, as a `grpc-timeout`; `None` for streams.
    pub timeout: Option<&'static str>,
}

macro_rules! clients {
    ($($name:ident: $Client:ident,)*) => {
        impl LocalApi {
            $(
            /// A client of this service.
            pub fn $name(&self) -> $Client<Self> {
                // The services bound their responses.
                $Client::new(self.clone()).max_decoding_message_size(usize::MAX)
            })*
        }
    };
}

clients! {
    cluster: ClusterClient,
    consumer: ConsumerClient,
    exchange: ExchangeClient,
    group: GroupClient,
    monitor: MonitorClient,
    producer: ProducerClient,
    queue: QueueClient,
    schema: SchemaClient,
    security: SecurityClient,
    topic: TopicClient,
    transaction: TransactionClient,
    transform: TransformClient,
}

impl Service<Request<Body>> for LocalApi {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = <Routes as Service<Request<Body>>>::Future;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Service::<Request<Body>>::poll_ready(&mut self.routes, context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        request.extensions_mut().extend(self.origin.clone());
        let headers = request.headers_mut();
        headers.insert(
            "strandline-client-id",
            HeaderValue::from_static(self.client_id),
        );
        if let Some(timeout) = self.timeout {
            headers.insert("grpc-timeout", HeaderValue::from_static(timeout));
        }
        if let Some(authorization) = &self.authorization {
            headers.insert(AUTHORIZATION, authorization.clone());
        }
        self.routes.call(request)
    }
}
