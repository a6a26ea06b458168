//! One lazy connection per broker. Each reconnect resolves the host name again, so a broker's IP address may change.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use broker::Broker;
use hyper_util::rt::TokioIo;
use model::BrokerId;
use rpc::v1;
use tls::BrokerTls;
use tonic::transport::{Channel, Endpoint, Uri};

use super::ForwardTarget;
use super::watched::WatchedSocket;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(5);
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(5);
/// Bounds the bytes buffered here for each stalled reader.
const STREAM_WINDOW_BYTES: u32 = 1 << 20;
/// Streams that are not read must not hold up the others.
const CONNECTION_WINDOW_BYTES: u32 = (1 << 31) - 1;

pub(super) struct Channels {
    here: Weak<Broker>,
    tls: BrokerTls,
    open: Mutex<HashMap<BrokerId, (String, Channel)>>,
}

impl Channels {
    pub(super) fn new(here: &Arc<Broker>, tls: BrokerTls) -> Self {
        let (here, open) = (Arc::downgrade(here), Mutex::default());
        Self { here, tls, open }
    }

    /// Returns the broker's connection, replacing it if the address changed.
    pub(super) fn to(&self, target: &ForwardTarget) -> Result<Channel, v1::Error> {
        let mut channels = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((address, channel)) = channels.get(&target.broker)
            && *address == target.address
        {
            return Ok(channel.clone());
        }
        let endpoint = Endpoint::from_shared(format!("http://{}", target.address));
        let endpoint = endpoint.map_err(|error| target.unreachable(error))?;
        let (tls, address) = (self.tls.clone(), target.address.clone());
        let ends = (self.here.clone(), target.broker);
        let connector = tower::service_fn(move |_: Uri| {
            let (tls, address, ends) = (tls.clone(), address.clone(), ends.clone());
            async move {
                WatchedSocket::dial(&tls, &address, ends)
                    .await
                    .map(TokioIo::new)
            }
        });
        let channel = endpoint
            .connect_timeout(CONNECT_TIMEOUT)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .http2_keep_alive_interval(KEEP_ALIVE_INTERVAL)
            .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
            .connect_with_connector_lazy(connector);
        channels.insert(target.broker, (target.address.clone(), channel.clone()));
        Ok(channel)
    }
}
