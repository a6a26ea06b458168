//! The known brokers and their connections, which open lazily and reconnect after a failure.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::sleep;
use tonic::transport::Endpoint;

use crate::admin_socket::admin_socket_path;
use crate::client::AddressError;
use crate::close_guard::{ConnectionCloseGuard, ConnectionTasks};
use crate::connector::{BrokerChannel, ClientTransport, Connector};
use crate::settings::ClientSettings;
use crate::unreachable::{UnreachableAddresses, connects};

/// Detects a paused or cut-off broker quickly, since another one leads within a second. Pings are sent only while calls
/// are open, because servers and gateways built on gRPC's own libraries close a connection that pings without any
/// (gRPC's `doc/keepalive.md`). For idle streams such a gateway must permit one ping per second.
const PING_INTERVAL: Duration = Duration::from_secs(1);

/// Ping timeout for connections whose requests can all be retried.
const PING_TIMEOUT_OF_STREAMS: Duration = Duration::from_secs(2);

/// Ping timeout for connections whose loss leaves a call's outcome unknown.
const PING_TIMEOUT_OF_CALLS: Duration = Duration::from_secs(6);

/// The head start of each probe, which keeps the order of failover.
const PROBE_STAGGER: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) struct BrokerPool {
    settings: Arc<ClientSettings>,
    /// The bootstrap addresses, which are never removed.
    first: Vec<String>,
    known: Mutex<BrokerPoolState>,
    connector: Connector,
    detours: UnreachableAddresses,
}

#[derive(Debug)]
struct BrokerPoolState {
    /// The broker for the next call.
    current: String,
    /// The other brokers, in failover order.
    others: Vec<String>,
    channels: BTreeMap<(String, ConnectionPurpose), BrokerChannel>,
}

/// What a connection is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ConnectionPurpose {
    /// Requests that may not be safe to retry.
    Calls,
    /// Subscriptions, and batches with sequence numbers.
    Streams,
}

impl BrokerPool {
    /// `connector` is not used if the only address is an admin socket.
    pub(crate) fn new(
        addresses: &[String],
        settings: Arc<ClientSettings>,
        connector: Connector,
    ) -> Result<Self, AddressError> {
        let (current, others) = addresses.split_first().ok_or_else(|| AddressError {
            address: String::new(),
        })?;
        let socket = admin_socket_path(current).filter(|_| others.is_empty());
        let is_invalid = |address: &&String| socket.is_none() && endpoint(address).is_none();
        if let Some(address) = addresses.iter().find(is_invalid) {
            let address = address.clone();
            return Err(AddressError { address });
        }
        let timeout = settings.connect_timeout;
        let (connector, detours) = match socket {
            Some(path) => (
                Connector::admin_socket(timeout, path.to_owned()),
                UnreachableAddresses::all(),
            ),
            None => (connector, UnreachableAddresses::new(timeout)),
        };
        connector.set_brokers(addresses.to_vec());
        Ok(Self {
            detours,
            connector,
            settings,
            first: addresses.to_vec(),
            known: Mutex::new(BrokerPoolState {
                current: current.clone(),
                others: others.to_vec(),
                channels: BTreeMap::new(),
            }),
        })
    }

    pub(crate) fn connector(&self) -> &Connector {
        &self.connector
    }

    /// Marks the address unreachable, and returns whether another broker may serve instead. If TLS fails at all
    /// bootstrap addresses, the client's settings are at fault.
    pub(crate) fn avoid_after_tls_failure(&self, address: &str) -> bool {
        self.detours.mark(address);
        !self.first.iter().any(|first| first == address)
            || !self.first.iter().all(|first| self.detours.contains(first))
    }

    pub(crate) fn count(&self) -> usize {
        self.known().others.len() + 1
    }

    /// The broker for the next call.
    pub(crate) fn current(&self) -> (String, BrokerChannel) {
        let address = self.known().current.clone();
        let channel = self.channel(&address, ConnectionPurpose::Calls);
        (address, channel)
    }

    /// Returns a dedicated connection and the guard that closes it.
    pub(crate) fn own_channel(
        &self,
        address: &str,
        used_for: ConnectionPurpose,
    ) -> (BrokerChannel, ConnectionCloseGuard) {
        let tasks = ConnectionTasks::default();
        let severing = tasks.close_guard();
        let endpoint = self.tuned(address, used_for).executor(tasks);
        (self.connector.channel(endpoint, address), severing)
    }

    /// Returns the shared connection to `address`. An invalid address never connects.
    pub(crate) fn channel(&self, address: &str, used_for: ConnectionPurpose) -> BrokerChannel {
        let open = || {
            self.connector
                .channel(self.tuned(address, used_for), address)
        };
        let mut known = self.known();
        let channel = known.channels.entry((address.to_owned(), used_for));
        channel.or_insert_with(open).clone()
    }

    fn tuned(&self, address: &str, used_for: ConnectionPurpose) -> Endpoint {
        endpoint(address)
            .unwrap_or_else(|| Endpoint::from_static("http://[::1]:0"))
            .initial_stream_window_size(self.settings.stream_window_bytes)
            .initial_connection_window_size(self.settings.connection_window_bytes)
            .http2_keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(match used_for {
                ConnectionPurpose::Calls => PING_TIMEOUT_OF_CALLS,
                ConnectionPurpose::Streams => PING_TIMEOUT_OF_STREAMS,
            })
    }

    /// Replaces the known brokers, keeping the bootstrap addresses. A client of the admin socket uses no others.
    pub(crate) fn learn(&self, addresses: impl Iterator<Item = String>) {
        if let ClientTransport::AdminSocket(_) = self.connector.transport() {
            return;
        }
        let mut known = self.known();
        let mut others: Vec<String> = Vec::new();
        for address in addresses.chain(self.first.iter().cloned()) {
            let is_new = address != known.current && !others.contains(&address);
            if is_new && endpoint(&address).is_some() {
                others.push(address);
            }
        }
        let current = known.current.clone();
        known
            .channels
            .retain(|(address, _), _| *address == current || others.contains(address));
        self.connector
            .set_brokers(others.iter().cloned().chain([current]).collect());
        known.others = others;
    }

    pub(crate) fn unreachable_addresses(&self) -> &UnreachableAddresses {
        &self.detours
    }

    /// Switches to the next broker if `address` is the current one. Skips unreachable brokers unless all are
    /// unreachable.
    pub(crate) fn fail_over_from(&self, address: &str) {
        self.switch(address, |other| !self.detours.contains(other));
    }

    /// Switches from a broker that still answers, once another one accepts a connection. Behind a load balancer none may.
    pub(crate) async fn leave_for_reachable(&self, address: &str) {
        let others = self.known().others.clone();
        let probes = (0..).zip(others).map(|(turn, other)| async move {
            sleep(PROBE_STAGGER * turn).await;
            let accepts = connects(&other, self.settings.connect_timeout).await;
            accepts.then_some(other)
        });
        let probes: FuturesUnordered<_> = probes.collect();
        if let Some(reachable) = probes.filter_map(ready).next().await {
            self.switch(address, |other| *other == reachable);
        }
    }

    fn switch(&self, from: &str, is_preferred: impl Fn(&String) -> bool) {
        let mut known = self.known();
        if known.current == from && !known.others.is_empty() {
            let next = known.others.iter().position(is_preferred);
            let next = known.others.remove(next.unwrap_or(0));
            let last = std::mem::replace(&mut known.current, next);
            known.others.push(last);
        }
    }

    fn known(&self) -> MutexGuard<'_, BrokerPoolState> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn endpoint(address: &str) -> Option<Endpoint> {
    let endpoint = Endpoint::from_shared(format!("http://{address}")).ok();
    endpoint.filter(|_| admin_socket_path(address).is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pool(addresses: &[String]) -> Result<BrokerPool, AddressError> {
        BrokerPool::new(addresses, Arc::default(), Connector::new(Duration::ZERO))
    }

    #[tokio::test]
    async fn a_client_of_the_admin_socket_uses_no_advertised_address() {
        let brokers = pool(&["./admin.sock".to_owned()]).unwrap();
        brokers.learn(["b:1".to_owned()].into_iter());
        brokers.fail_over_from("./admin.sock");
        assert_eq!(brokers.current().0, "./admin.sock");
        assert!(brokers.unreachable_addresses().contains("b:1"));
        assert!(pool(&["./admin.sock", "b:1"].map(str::to_owned)).is_err());
    }

    #[tokio::test]
    async fn failover_cycles_through_the_brokers() {
        let brokers = pool(&["a:1".to_owned()]).unwrap();
        brokers.fail_over_from("a:1");
        assert_eq!(brokers.current().0, "a:1", "there is no other");
        let advertised = ["b:1", "no address", "c:1"];
        brokers.learn(advertised.into_iter().map(str::to_owned));
        let mut seen = Vec::new();
        for _ in 0..4 {
            let current = brokers.current().0;
            brokers.fail_over_from(&current);
            seen.push(current);
        }
        assert_eq!(seen, ["a:1", "b:1", "c:1", "a:1"]);
        brokers.fail_over_from("unknown:1");
        assert_eq!(brokers.current().0, "b:1");
        brokers.unreachable_addresses().mark("c:1");
        brokers.fail_over_from("b:1");
        assert_eq!(brokers.current().0, "a:1", "the other one is unreachable");
    }

    #[tokio::test]
    async fn a_tls_failure_is_final_only_at_the_last_bootstrap_address() {
        let given = ["a:1", "b:1"].map(str::to_owned);
        let brokers = pool(&given).unwrap();
        let others_may_serve =
            ["a:1", "c:1", "b:1"].map(|one| brokers.avoid_after_tls_failure(one));
        assert_eq!(others_may_serve, [true, true, false]);
    }

    #[tokio::test]
    async fn every_bootstrap_address_is_used() {
        let given = ["a:1", "b:1"].map(str::to_owned);
        let brokers = pool(&given).unwrap();
        assert_eq!(brokers.count(), 2);
        brokers.fail_over_from("a:1");
        assert_eq!(brokers.current().0, "b:1");
        brokers.learn(["b:1", "c:1"].into_iter().map(str::to_owned));
        assert_eq!(brokers.count(), 3, "the first is not forgotten");
        let none = ["a:1", "no address"].map(str::to_owned);
        let refused = pool(&none).unwrap_err();
        assert_eq!(refused.address, "no address");
    }
}
