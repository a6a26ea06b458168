//! Admission of brokers that the cluster does not know: only a few are accepted at a time, and disconnected ones are
//! removed.
//!
//! Anything that reaches the port can invent a broker id, but a joining broker has an unknown id too. A non-member may
//! also use a member's id. If the member is down, the non-member is that broker with a replaced disk. If both ran at
//! the same time, the non-member is a misconfigured duplicate, and must not displace the member while the member
//! restarts.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use model::{BrokerId, DiskId};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use crate::Hello;
use crate::network::PeerContext;

/// Limit on accepted brokers that the cluster does not know.
pub(crate) const STRANGERS_MAX: usize = 16;

/// Limit on remembered duplicates; the oldest is evicted first.
const DUPLICATES_MAX: usize = 64;

/// Data directories that used the id of a broker running on another directory.
#[derive(Default)]
pub(crate) struct DuplicateBrokers(Mutex<VecDeque<DuplicateBroker>>);

struct DuplicateBroker {
    broker: BrokerId,
    disk: DiskId,
    refused: Instant,
    is_certain: bool,
}

impl DuplicateBrokers {
    fn is_known(&self, broker: BrokerId, disk: DiskId) -> bool {
        let doubles = self.0.lock();
        let mut known = doubles.iter();
        known.any(|one| (one.broker, one.disk) == (broker, disk) && one.is_certain)
    }

    /// Records a refusal. The duplicate is confirmed if the member is still connected after `certain_after`, the
    /// longest that a connection can outlive its broker. Before that, the member's disk may just have been replaced.
    fn record(&self, broker: BrokerId, disk: DiskId, certain_after: Duration) {
        let mut doubles = self.0.lock();
        let mut known = doubles.iter_mut();
        if let Some(known) = known.find(|one| (one.broker, one.disk) == (broker, disk)) {
            known.is_certain |= known.refused.elapsed() > certain_after;
            return;
        }
        if doubles.len() >= DUPLICATES_MAX {
            doubles.pop_front();
        }
        doubles.push_back(DuplicateBroker {
            broker,
            disk,
            refused: Instant::now(),
            is_certain: false,
        });
    }
}

impl PeerContext {
    /// Whether the broker is registered, or is an initial broker that has not left.
    pub(crate) fn is_expected(&self, broker: BrokerId) -> bool {
        self.book.is_registered(broker)
            || (broker.get() < self.settings.initial_brokers && !self.book.has_left(broker))
    }

    /// Refuses a non-member whose broker id is in use. Otherwise it would be taken for that broker with a new disk, and
    /// the running broker would be evicted.
    pub(crate) fn check_id_unused(&self, peer: &Hello) -> Result<(), String> {
        let broker = peer.broker;
        if peer.status.member().is_some() {
            return Ok(());
        }
        if self.duplicates.is_known(broker, peer.disk) {
            return Err(format!(
                "broker {broker}, at {} on disk {}, was started while another one with that number ran; give each broker its \
                 own number, or, if it is to take the place of the other one, stop that one and start this one with an \
                 empty data directory",
                peer.advertised_peer, peer.disk
            ));
        }
        match self.roster.hello_of(broker) {
            Some(known)
                if self.is_connected(broker)
                    && known.status.member().is_some()
                    && known.disk != peer.disk =>
            {
                let limits = &self.settings.limits;
                let certain_after = limits.keepalive_interval + limits.keepalive_timeout;
                self.duplicates.record(broker, peer.disk, certain_after);
                Err(format!(
                    "broker {broker} runs already, at {} on disk {}, and another one with that number, at {} on disk {}, \
                     wants to join; give each broker its own number, or stop the one that is to be replaced",
                    known.advertised_peer, known.disk, peer.advertised_peer, peer.disk
                ))
            }
            _ => Ok(()),
        }
    }

    /// Refuses a new unknown broker once [`STRANGERS_MAX`] are accepted.
    pub(crate) fn admit(&self, peer: &Hello) -> Result<(), String> {
        let broker = peer.broker;
        if self.is_expected(broker) {
            return Ok(());
        }
        let known = self.known_brokers();
        let strangers = known.iter().filter(|known| !self.is_expected(**known));
        if known.contains(&broker) || strangers.count() < STRANGERS_MAX {
            return Ok(());
        }
        Err(format!(
            "the cluster does not know broker {broker} ({}), and {STRANGERS_MAX} others that it does not know are \
             heard by broker {} already; let a few brokers join at a time, and see who else reaches the peer port",
            peer.advertised_peer, self.settings.broker
        ))
    }
}

/// Removes unknown brokers that stay disconnected, and old reports of a closed cluster, until the network stops.
pub(crate) async fn remove_disconnected(shared: Arc<PeerContext>) {
    let forget_after = shared.settings.limits.forget_after;
    let mut stopped = shared.stop.subscribe();
    let mut absent_since: BTreeMap<BrokerId, Instant> = BTreeMap::new();
    loop {
        tokio::select! {
            () = sleep(forget_after / 4) => {}
            _ = stopped.wait_for(|stop| *stop) => return,
        }
        shared.closed_reports.expire(&shared.settings);
        let now = Instant::now();
        let known = shared.known_brokers();
        let is_absent =
            |broker: &BrokerId| !shared.is_expected(*broker) && !shared.has_stream(*broker);
        absent_since.retain(|broker, _| known.contains(broker) && is_absent(broker));
        for broker in known.into_iter().filter(is_absent) {
            let since = *absent_since.entry(broker).or_insert(now);
            if now.duration_since(since) >= forget_after {
                tracing::info!(%broker, "removed a disconnected broker that is not a member");
                shared.forget(broker);
                absent_since.remove(&broker);
            }
        }
    }
}
