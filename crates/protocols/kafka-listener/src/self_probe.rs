//! Checks that an advertised address reaches this listener. Clients use that address regardless of their bootstrap
//! address.

use std::time::Duration;

use boxed::boxed;
use kafka_wire::messages::api_versions::ApiVersionsRequest;
use thiserror::Error;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::forward::round_trip;
use crate::listener::KafkaProtocolListener;

/// Timeout for connecting and receiving the response.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// Why an address does not reach this listener.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum AddressProbeError {
    /// The address is unreachable or does not resolve.
    #[error("it is not reached from this broker: {0}")]
    NotReached(String),
    /// A different server responds.
    #[error("another broker answers there, or a port that is not its Kafka port")]
    OtherBroker,
}

/// The client id of the running probe. Cleared when the probe arrives.
#[derive(Debug, Default)]
pub(crate) struct ProbeClientId(watch::Sender<String>);

impl ProbeClientId {
    pub(crate) fn observe(&self, client_id: &str) {
        // Only the probe knows this random id.
        self.0.send_if_modified(|expected| {
            let is_own = !expected.is_empty() && expected == client_id;
            if is_own {
                expected.clear();
            }
            is_own
        });
    }
}

impl KafkaProtocolListener {
    /// Connects to `address` and checks that the request arrives at this listener. Run one probe at a time.
    #[boxed]
    pub async fn probe_address(&self, address: &str) -> Result<(), AddressProbeError> {
        let name = format!("strandline-{}", uuid::Uuid::new_v4());
        self.own_call.0.send_replace(name.clone());
        let ask = async {
            let stream = self.settings.tls.dial_broker(address).await;
            let stream = stream.map_err(|error| error.to_string())?;
            round_trip(stream, &ApiVersionsRequest::default(), 0, &name).await
        };
        let asked = timeout(ANSWER_MAX, ask).await;
        let was_received = self.own_call.0.send_replace(String::new()).is_empty();
        match asked {
            _ if was_received => Ok(()),
            Ok(Ok(_)) => Err(AddressProbeError::OtherBroker),
            Ok(Err(reason)) => Err(AddressProbeError::NotReached(reason)),
            Err(_) => {
                let reason = format!("no answer for {ANSWER_MAX:?}");
                Err(AddressProbeError::NotReached(reason))
            }
        }
    }
}
