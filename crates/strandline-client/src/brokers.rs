//! The known brokers and their connections, which open lazily and reconnect after a failure.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tonic::transport::{Channel, Endpoint};

use crate::client::AddressError;
use crate::close_guard::{ConnectionCloseGuard, ConnectionTasks};
use crate::connector::Connector;
use crate::settings::ClientSettings;
use crate::unreachable::UnreachableAddresses;

/// Detects a paused or cut-off broker quickly, since another one leads within a second. Pings are sent only while calls
/// are open, because servers and gateways built on gRPC's own libraries close a connection that pings without any
/// (gRPC's `doc/keepalive.md`). For idle streams such a gateway must permit one ping per second.
const PING_INTERVAL: Duration = Duration::from_secs(1);

/// Ping timeout for connections whose requests can all be retried.
const PING_TIMEOUT_OF_STREAMS: Duration = Duration::from_secs(2);

/// Ping timeout for connections whose loss leaves a call's outcome unknown.
const PING_TIMEOUT_OF_CALLS: Duration = Duration::from_secs(6);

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
    channels: BTreeMap<(String, ConnectionPurpose), Channel>,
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
    pub(crate) fn new(
        addresses: &[String],
        settings: Arc<ClientSettings>,
    ) -> Result<Self, AddressError> {
        let (current, others) = addresses.split_first().ok_or_else(|| AddressError {
            address: String::new(),
        })?;
        if let Some(address) = addresses.iter().find(|address| endpoint(address).is_none()) {
            let address = address.clone();
            return Err(AddressError { address });
        }
        let connector = Connector::new(settings.connect_timeout);
        connector.set_brokers(addresses.to_vec());
        Ok(Self {
            detours: UnreachableAddresses::new(settings.connect_timeout),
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

    pub(crate) fn count(&self) -> usize {
        self.known().others.len() + 1
    }

    /// The broker for the next call.
    pub(crate) fn current(&self) -> (String, Channel) {
        let address = self.known().current.clone();
        let channel = self.channel(&address, ConnectionPurpose::Calls);
        (address, channel)
    }

    /// Returns a dedicated connection and the guard that closes it.
    pub(crate) fn own_channel(
        &self,
        address: &str,
        used_for: ConnectionPurpose,
    ) -> (Channel, ConnectionCloseGuard) {
        let tasks = ConnectionTasks::default();
        let severing = tasks.close_guard();
        let endpoint = self.tuned(address, used_for).executor(tasks);
        (self.connector.channel(&endpoint, address), severing)
    }

    /// Returns the shared connection to `address`. An invalid address never connects.
    pub(crate) fn channel(&self, address: &str, used_for: ConnectionPurpose) -> Channel {
        let open = || {
            self.connector
                .channel(&self.tuned(address, used_for), address)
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

    /// Replaces the known brokers, keeping the bootstrap addresses.
    pub(crate) fn learn(&self, addresses: impl Iterator<Item = String>) {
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
        let mut known = self.known();
        if known.current == address && !known.others.is_empty() {
            let mut others = known.others.iter();
            let next = others.position(|other| !self.detours.contains(other));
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
    Endpoint::from_shared(format!("http://{address}")).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn failover_cycles_through_the_brokers() {
        let brokers = BrokerPool::new(&["a:1".to_owned()], Arc::default()).unwrap();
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
    async fn every_bootstrap_address_is_used() {
        let given = ["a:1", "b:1"].map(str::to_owned);
        let brokers = BrokerPool::new(&given, Arc::default()).unwrap();
        assert_eq!(brokers.count(), 2);
        brokers.fail_over_from("a:1");
        assert_eq!(brokers.current().0, "b:1");
        brokers.learn(["b:1", "c:1"].into_iter().map(str::to_owned));
        assert_eq!(brokers.count(), 3, "the first is not forgotten");
        let none = ["a:1", "no address"].map(str::to_owned);
        let refused = BrokerPool::new(&none, Arc::default()).unwrap_err();
        assert_eq!(refused.address, "no address");
    }
}
