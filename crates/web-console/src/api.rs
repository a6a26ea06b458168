//! gRPC clients that call the broker's services inside the process, with the visitor's identity.

use std::convert::Infallible;
use std::task::{Context, Poll};

use axum::http::header::AUTHORIZATION;
use axum::http::{Extensions, HeaderValue, Request, Response};
use rpc::v1::cluster_client::ClusterClient;
use rpc::v1::consumer_client::ConsumerClient;
use rpc::v1::exchange_client::ExchangeClient;
use rpc::v1::group_client::GroupClient;
use rpc::v1::monitor_client::MonitorClient;
use rpc::v1::producer_client::ProducerClient;
use rpc::v1::queue_client::QueueClient;
use rpc::v1::security_client::SecurityClient;
use rpc::v1::topic_client::TopicClient;
use rpc::v1::transaction_client::TransactionClient;
use tonic::body::Body;
use tonic::service::Routes;
use tower::Service;

/// The deadline of a call that reads, as a `grpc-timeout`.
pub(crate) const READ_TIMEOUT: &str = "5S";
/// The deadline of a call that changes something.
pub(crate) const CHANGE_TIMEOUT: &str = "30S";

/// The transport of the clients. It opens no socket.
#[derive(Clone)]
pub(crate) struct VisitorApi {
    pub(crate) routes: Routes,
    /// Tells the services which connection the call comes from. No client can send an extension.
    pub(crate) origin: Extensions,
    pub(crate) authorization: Option<HeaderValue>,
    /// The deadline of each call; `None` for streams.
    pub(crate) timeout: Option<&'static str>,
}

macro_rules! clients {
    ($($name:ident: $Client:ident,)*) => {
        impl VisitorApi {
            $(pub(crate) fn $name(&self) -> $Client<Self> {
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
    security: SecurityClient,
    topic: TopicClient,
    transaction: TransactionClient,
}

impl Service<Request<Body>> for VisitorApi {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = <Routes as Service<Request<Body>>>::Future;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Service::<Request<Body>>::poll_ready(&mut self.routes, context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        request.extensions_mut().extend(self.origin.clone());
        let headers = request.headers_mut();
        headers.insert("strandline-client-id", HeaderValue::from_static("console"));
        if let Some(timeout) = self.timeout {
            headers.insert("grpc-timeout", HeaderValue::from_static(timeout));
        }
        if let Some(authorization) = &self.authorization {
            headers.insert(AUTHORIZATION, authorization.clone());
        }
        self.routes.call(request)
    }
}
