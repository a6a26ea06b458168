//! Peer addresses of brokers, from the metadata, from handshakes and from discovery.
//!
//! Host names are stored unresolved and resolved for every connection.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use model::{BrokerId, ReplicaId};
use parking_lot::RwLock;
use tokio::sync::watch;

/// A broker's registration in the metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisteredBroker {
    /// The broker id.
    pub broker: BrokerId,
    /// The broker's current replica id.
    pub replica: ReplicaId,
    /// The `host:port` of the broker's peer listener.
    pub peer_address: String,
}

/// Maps brokers to their peer addresses, and replicas to brokers.
#[derive(Default)]
pub struct AddressBook {
    entries: RwLock<AddressMaps>,
    changed: watch::Sender<u64>,
}

#[derive(Default)]
struct AddressMaps {
    registered: BTreeMap<BrokerId, String>,
    replicas: HashMap<ReplicaId, BrokerId>,
    /// Brokers that have left the cluster and hold no data, according to the metadata.
    left: BTreeSet<BrokerId>,
    /// Addresses from each broker's own `Hello`; fresher than the registered ones.
    advertised: BTreeMap<BrokerId, String>,
    /// The seed address at which each broker last answered.
    discovered: BTreeMap<BrokerId, String>,
}

impl AddressBook {
    /// Replaces all registrations. The broker calls this whenever they change in the metadata.
    pub fn register(&self, brokers: impl IntoIterator<Item = RegisteredBroker>) {
        let mut entries = self.entries.write();
        let mut registered = BTreeMap::new();
        let mut replicas = HashMap::new();
        for broker in brokers {
            registered.insert(broker.broker, broker.peer_address);
            replicas.insert(broker.replica, broker.broker);
        }
        let is_same = entries.registered == registered && entries.replicas == replicas;
        entries.registered = registered;
        entries.replicas = replicas;
        drop(entries);
        self.notify_if(!is_same);
    }

    /// Replaces the set of brokers that have permanently left the cluster.
    pub fn register_left(&self, brokers: impl IntoIterator<Item = BrokerId>) {
        self.entries.write().left = brokers.into_iter().collect();
    }

    pub(crate) fn is_registered(&self, broker: BrokerId) -> bool {
        self.entries.read().registered.contains_key(&broker)
    }

    pub(crate) fn has_left(&self, broker: BrokerId) -> bool {
        self.entries.read().left.contains(&broker)
    }

    /// Removes a broker's advertised and discovered addresses.
    pub(crate) fn forget(&self, broker: BrokerId) {
        let mut entries = self.entries.write();
        entries.advertised.remove(&broker);
        entries.discovered.remove(&broker);
    }

    /// The broker that hosts `replica`, according to the metadata.
    pub fn broker_of(&self, replica: ReplicaId) -> Option<BrokerId> {
        self.entries.read().replicas.get(&replica).copied()
    }

    /// A broker's addresses, the one most likely to be current first.
    pub fn addresses_of(&self, broker: BrokerId) -> Vec<String> {
        let entries = self.entries.read();
        let all = [
            &entries.advertised,
            &entries.registered,
            &entries.discovered,
        ];
        let mut addresses = Vec::new();
        for address in all.into_iter().filter_map(|map| map.get(&broker)) {
            if !address.is_empty() && !addresses.contains(address) {
                addresses.push(address.clone());
            }
        }
        addresses
    }

    /// Every broker with an address.
    pub fn brokers(&self) -> Vec<BrokerId> {
        let entries = self.entries.read();
        let maps = [
            &entries.advertised,
            &entries.registered,
            &entries.discovered,
        ];
        let mut brokers: Vec<_> = maps.into_iter().flat_map(BTreeMap::keys).copied().collect();
        brokers.sort_unstable();
        brokers.dedup();
        brokers
    }

    /// Subscribes to a counter of changes.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    /// Records the address that a broker advertised in its `Hello`.
    pub(crate) fn set_advertised(&self, broker: BrokerId, address: &str) {
        let old = self
            .entries
            .write()
            .advertised
            .insert(broker, address.to_owned());
        self.notify_if(old.as_deref() != Some(address));
    }

    /// Records a seed address at which a broker answered.
    pub(crate) fn set_discovered(&self, broker: BrokerId, address: &str) {
        let old = self
            .entries
            .write()
            .discovered
            .insert(broker, address.to_owned());
        self.notify_if(old.as_deref() != Some(address));
    }

    /// Removes a discovered address at which a different broker now answers.
    pub(crate) fn remove_discovered(&self, broker: BrokerId, address: &str) {
        let mut entries = self.entries.write();
        if entries
            .discovered
            .get(&broker)
            .is_some_and(|at| at == address)
        {
            entries.discovered.remove(&broker);
        }
    }

    fn notify_if(&self, changed: bool) {
        if changed {
            self.changed.send_modify(|count| *count += 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn registered(broker: u32, replica: u64, address: &str) -> RegisteredBroker {
        RegisteredBroker {
            broker: BrokerId::new(broker),
            replica: ReplicaId::new(replica),
            peer_address: address.to_owned(),
        }
    }

    #[test]
    fn the_advertised_address_precedes_the_registered_one() {
        let book = AddressBook::default();
        let broker = BrokerId::new(1);
        book.register([registered(1, 5, "old:1")]);
        assert_eq!(book.broker_of(ReplicaId::new(5)), Some(broker));
        book.set_advertised(broker, "new:1");
        book.set_discovered(broker, "10.0.0.9:1");
        assert_eq!(book.addresses_of(broker), ["new:1", "old:1", "10.0.0.9:1"]);
        book.remove_discovered(broker, "10.0.0.9:1");
        assert_eq!(book.addresses_of(broker), ["new:1", "old:1"]);
    }

    #[test]
    fn only_a_real_change_notifies_watchers() {
        let book = AddressBook::default();
        let mut watch = book.watch();
        book.register([registered(1, 1, "a:1")]);
        assert!(watch.has_changed().unwrap());
        watch.mark_unchanged();
        book.register([registered(1, 1, "a:1")]);
        assert!(!watch.has_changed().unwrap());
    }

    #[test]
    fn a_replaced_replica_is_forgotten() {
        let book = AddressBook::default();
        book.register([registered(1, 1, "a:1")]);
        book.register([registered(1, 7, "a:1")]);
        assert_eq!(book.broker_of(ReplicaId::new(1)), None);
        assert_eq!(book.broker_of(ReplicaId::new(7)), Some(BrokerId::new(1)));
    }
}
