//! Checks at startup that the advertised addresses reach this broker. Clients and peers use them whatever address they
//! bootstrapped from, so a wrong one otherwise shows only on a redirect.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use broker::Broker;
use kafka_listener::KafkaProtocolListener;
use rpc::v1;
use rpc::v1::cluster_client::ClusterClient;
use tokio::time::{sleep, timeout};

use crate::settings::table;

/// Attempts per address, and the pause between them: a DNS name may appear shortly after its broker starts.
const ATTEMPTS: u32 = 10;
const RETRY_INTERVAL: Duration = Duration::from_secs(3);

/// Timeout for connecting and receiving the response.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// Probes the advertised addresses that differ from the bound ones, `(gRPC, Kafka)`, and warns if one does not reach
/// this broker.
pub(crate) async fn check(
    broker: Arc<Broker>,
    kafka: Arc<KafkaProtocolListener>,
    listened_at: (SocketAddr, SocketAddr),
) {
    broker.registered().await;
    let identity = broker.settings().identity.clone();
    let (grpc, kafka_address) = (identity.grpc_address, identity.kafka_address);
    let kafka_address = kafka_address.unwrap_or_default();
    tokio::join!(
        warn_if_unreachable(AdvertisedListener::Grpc(broker), grpc, listened_at.0),
        warn_if_unreachable(
            AdvertisedListener::Kafka(kafka),
            kafka_address,
            listened_at.1
        ),
    );
}

/// The listener that an address must reach.
enum AdvertisedListener {
    Grpc(Arc<Broker>),
    Kafka(Arc<KafkaProtocolListener>),
}

impl AdvertisedListener {
    const fn setting(&self) -> &'static str {
        match self {
            Self::Grpc(_) => table::ADVERTISE_GRPC.name,
            Self::Kafka(_) => table::ADVERTISE_KAFKA.name,
        }
    }

    async fn is_reached_at(&self, address: &str) -> Result<(), String> {
        match self {
            Self::Grpc(broker) => probe_grpc(broker, address).await,
            Self::Kafka(kafka) => {
                let led = kafka.probe_address(address).await;
                led.map_err(|error| error.to_string())
            }
        }
    }
}

async fn probe_grpc(broker: &Broker, address: &str) -> Result<(), String> {
    let ask = async {
        let mut api = ClusterClient::connect(format!("http://{address}")).await?;
        let answer = api.describe_cluster(v1::DescribeClusterRequest {}).await?;
        Ok::<_, Box<dyn std::error::Error + Send + Sync>>(answer.into_inner())
    };
    let answer = match timeout(ANSWER_MAX, ask).await {
        Ok(Ok(answer)) => answer,
        Ok(Err(error)) => return Err(not_reached(&*error)),
        Err(_) => return Err(format!("no response within {ANSWER_MAX:?}")),
    };
    let here = broker.settings().identity.broker.get().cast_signed();
    let cluster = broker.cluster_id().map(|id| id.to_string());
    match answer.broker == here && Some(&answer.cluster_id) == cluster.as_ref() {
        true => Ok(()),
        false => Err(format!(
            "broker {} of cluster {} answers there",
            answer.broker, answer.cluster_id
        )),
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

async fn warn_if_unreachable(port: AdvertisedListener, address: String, listened_at: SocketAddr) {
    if address == listened_at.to_string() {
        return;
    }
    let (setting, mut reason) = (port.setting(), String::new());
    for _ in 0..ATTEMPTS {
        match port.is_reached_at(&address).await {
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
