//! Discovery: probes the seed addresses for unknown or disconnected brokers.
//!
//! Each pass resolves the names again. An address that answers goes into the address book, and that broker's link
//! connects to it.

use std::collections::{HashMap, HashSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use model::BrokerId;
use tokio::time::sleep;

use crate::Seeds;
use crate::dial::{self, Jitter};
use crate::network::PeerContext;

/// Interval between checks for missing brokers while all are connected.
const QUIET: Duration = Duration::from_secs(1);

struct SeedProber {
    shared: Arc<PeerContext>,
    /// This broker's own addresses.
    mine: HashSet<SocketAddr>,
    /// The broker that last answered at each address.
    found: HashMap<SocketAddr, BrokerId>,
}

/// Runs discovery until the network stops.
pub(crate) async fn run(shared: Arc<PeerContext>) {
    let mut stopped = shared.stop.subscribe();
    let look = async {
        let limits = &shared.settings.limits;
        let mut jitter = Jitter::new(!shared.settings.jitter_seed);
        let mut scout = SeedProber {
            shared: shared.clone(),
            mine: HashSet::new(),
            found: HashMap::new(),
        };
        let mut wait = limits.backoff_min;
        loop {
            if shared.are_all_connected() {
                wait = limits.backoff_min;
                shared.seed_errors.lock().clear();
                sleep(QUIET).await;
                continue;
            }
            scout.probe_seeds().await;
            sleep(jitter.of(wait)).await;
            wait = (wait * 2).min(limits.backoff_max);
        }
    };
    tokio::select! {
        () = look => {}
        _ = stopped.wait_for(|stop| *stop) => {}
    }
}

impl SeedProber {
    async fn probe_seeds(&mut self) {
        let seeds = self.shared.settings.seeds.clone();
        match &seeds {
            Seeds::List(addresses) => {
                for address in addresses {
                    self.probe_name(address, true).await;
                }
            }
            Seeds::Name(name) => self.probe_name(name, false).await,
        }
    }

    /// Probes every address that `name` resolves to. If `is_of_one`, the name denotes a single broker, and the address
    /// book stores the name instead of the resolved address.
    async fn probe_name(&mut self, name: &str, is_of_one: bool) {
        let limits = self.shared.settings.limits.clone();
        let resolved = match dial::resolve(name, limits.connect_timeout).await {
            Ok(resolved) => resolved,
            Err(error) => return self.set_error(name, Some(error.to_string())),
        };
        self.set_error(name, None);
        for socket in resolved {
            let known = self.found.get(&socket);
            let is_known = known.is_some_and(|broker| self.shared.is_connected(*broker));
            if is_known || self.mine.contains(&socket) {
                continue;
            }
            let address = if is_of_one {
                name.to_owned()
            } else {
                socket.to_string()
            };
            let trouble = self.probe(socket, &address).await;
            self.set_error(&address, trouble);
        }
    }

    /// Probes one address. Returns the error message on failure.
    async fn probe(&mut self, socket: SocketAddr, address: &str) -> Option<String> {
        let me = self.shared.me();
        let settings = &self.shared.settings;
        let dialled = match dial::dial(socket, dial::probe(me.clone()), settings).await {
            Ok(dialled) => dialled,
            Err(error) => return Some(error.to_string()),
        };
        let hello = dialled.hello;
        if hello.is_same_process(&me) {
            self.mine.insert(socket);
            return None;
        }
        if let Err(reason) = self.shared.check_peer(&hello) {
            return Some(reason);
        }
        self.found.insert(socket, hello.broker);
        self.shared.book.set_discovered(hello.broker, address);
        self.shared.record_hello(hello);
        None
    }

    fn set_error(&self, address: &str, trouble: Option<String>) {
        let mut all = self.shared.seed_errors.lock();
        match trouble {
            Some(trouble) => all.insert(address.to_owned(), trouble),
            None => all.remove(address),
        };
    }
}
