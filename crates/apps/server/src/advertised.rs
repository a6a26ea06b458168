//! Checks at startup that the advertised addresses reach this broker. Clients and peers use them whatever address they
//! bootstrapped from, so a wrong one otherwise shows only on a redirect.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use broker::Broker;
use hyper_util::rt::TokioIo;
use kafka_listener::KafkaProtocolListener;
use rpc::v1;
use rpc::v1::cluster_client::ClusterClient;
use tls::BrokerTls;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tonic::Request;
use tonic::transport::{Endpoint, Uri};
use tower::service_fn;

use crate::settings::table;

/// Attempts per address, and the pause between them: a DNS name may appear shortly after its broker starts.
const ATTEMPTS: u32 = 10;
const RETRY_INTERVAL: Duration = Duration::from_secs(3);

/// Timeout for connecting and receiving the response.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// Marks a call as another broker's, which an open cluster keeps out of its security report.
const FORWARDED_HEADER: &str = "strandline-forwarded";

/// Connects to this broker as other brokers do.
pub(crate) struct AddressProbe {
    pub(crate) broker: Arc<Broker>,
    pub(crate) kafka: Arc<KafkaProtocolListener>,
    pub(crate) tls: BrokerTls,
    pub(crate) require_tls: bool,
}

/// The listener that an address must reach.
#[derive(Clone, Copy)]
enum AdvertisedListener {
    Grpc,
    Kafka,
}

impl AdvertisedListener {
    const fn setting(self) -> &'static str {
        match self {
            Self::Grpc => table::ADVERTISE_GRPC.name,
            Self::Kafka => table::ADVERTISE_KAFKA.name,
        }
    }
}

impl AddressProbe {
    /// Probes the advertised addresses that differ from the bound ones, `(gRPC, Kafka)`, and warns if one does not
    /// reach this broker.
    pub(crate) async fn check(self, listened_at: (SocketAddr, SocketAddr)) {
        self.broker.registered().await;
        let identity = self.broker.settings().identity.clone();
        let (grpc, kafka) = (
            identity.grpc_address,
            identity.kafka_address.unwrap_or_default(),
        );
        tokio::join!(
            self.warn_if_unreachable(AdvertisedListener::Grpc, grpc, listened_at.0),
            self.warn_if_unreachable(AdvertisedListener::Kafka, kafka, listened_at.1),
        );
    }

    async fn warn_if_unreachable(
        &self,
        port: AdvertisedListener,
        address: String,
        listened_at: SocketAddr,
    ) {
        if address == listened_at.to_string() {
            return;
        }
        let (setting, mut reason) = (port.setting(), String::new());
        for _ in 0..ATTEMPTS {
            match self.probe(port, &address).await {
                Ok(()) => return,
                Err(error) => reason = error,
            }
            sleep(RETRY_INTERVAL).await;
        }
        tracing::warn!(
            setting,
            address,
            reason,
            "advertised address {address} does not reach this broker: set {setting} to an address that is reachable \
             both from this host and from clients"
        );
    }

    async fn probe(&self, port: AdvertisedListener, address: &str) -> Result<(), String> {
        if !self.tls.has_cluster_key() && (self.require_tls || self.broker.is_closed()) {
            // The broker would refuse its own request, so only the connection is checked.
            let connect = async {
                let connected = TcpStream::connect(address).await;
                connected.map_err(|error| not_reached(&error))
            };
            return in_time(connect).await.map(drop);
        }
        match port {
            AdvertisedListener::Grpc => self.probe_grpc(address).await,
            AdvertisedListener::Kafka => {
                let led = self.kafka.probe_address(address).await;
                led.map_err(|error| error.to_string())
            }
        }
    }

    async fn probe_grpc(&self, address: &str) -> Result<(), String> {
        let here = self.broker.settings().identity.broker.get();
        let mut request = Request::new(v1::DescribeClusterRequest {});
        if !self.tls.has_cluster_key() {
            request.metadata_mut().insert(FORWARDED_HEADER, here.into());
        }
        let answer = in_time(describe_cluster(
            self.tls.clone(),
            address.to_owned(),
            request,
        ))
        .await?;
        let cluster = self.broker.cluster_id().map(|id| id.to_string());
        match answer.broker == here.cast_signed() && Some(&answer.cluster_id) == cluster.as_ref() {
            true => Ok(()),
            false => Err(format!(
                "broker {} of cluster {} answers there",
                answer.broker, answer.cluster_id
            )),
        }
    }
}

async fn describe_cluster(
    tls: BrokerTls,
    address: String,
    request: Request<v1::DescribeClusterRequest>,
) -> Result<v1::DescribeClusterResponse, String> {
    let endpoint =
        Endpoint::from_shared(format!("http://{address}")).map_err(|error| not_reached(&error))?;
    let channel = endpoint.connect_with_connector_lazy(service_fn(move |_: Uri| {
        let (tls, address) = (tls.clone(), address.clone());
        async move { tls.dial_broker(&address).await.map(TokioIo::new) }
    }));
    let answer = ClusterClient::new(channel).describe_cluster(request).await;
    Ok(answer.map_err(|status| not_reached(&status))?.into_inner())
}

async fn in_time<T>(attempt: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    match timeout(ANSWER_MAX, attempt).await {
        Ok(answer) => answer,
        Err(_) => Err(format!("no response within {ANSWER_MAX:?}")),
    }
}

/// Reports the root cause, which is the most specific.
fn not_reached(error: &(dyn std::error::Error + 'static)) -> String {
    let mut cause = error;
    while let Some(inner) = cause.source() {
        cause = inner;
    }
    format!("it is not reached from this broker: {cause}")
}
