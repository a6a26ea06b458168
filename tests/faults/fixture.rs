//! The brokers' environment: disks whose power can be cut, hosts that can be isolated, or just this machine.

use strandline_tests::harness::{Cluster, Location, LoopDisk, Network, Turn, skip};

use crate::fault::Fault;
use crate::injection::BROKERS;

/// The brokers and a spare.
const LOCATIONS: u32 = BROKERS + 1;

const MEBIBYTES: u64 = 512;

/// One slot per broker.
pub(crate) struct Fixture {
    disks: Vec<LoopDisk>,
    network: Option<Network>,
    _turn: Turn,
}

impl Fixture {
    /// What these faults need. `None` if the test is skipped, or has run in another process within its own network.
    /// Call it on the test's thread, which has the test's name.
    #[track_caller]
    pub(crate) fn of(faults: &[Fault]) -> Option<Self> {
        let thread = std::thread::current();
        let test = thread.name().filter(|name| name.contains("::"));
        let test = test.expect("the thread of a test");
        Self::make(test, faults).unwrap_or_else(|lacking| {
            skip(test, &lacking);
            None
        })
    }

    /// Fails with what the machine lacks.
    #[track_caller]
    fn make(test: &str, faults: &[Fault]) -> Result<Option<Self>, String> {
        let _turn = Turn::on_a_processor();
        let mut network = None;
        if faults.iter().any(|fault| fault.needs_network()) {
            network = Network::inside(test, LOCATIONS)?;
            if network.is_none() {
                return Ok(None);
            }
        }
        let disks = match faults.iter().any(|fault| fault.needs_disks()) {
            true => (0..LOCATIONS).map(|_| LoopDisk::make(MEBIBYTES)).collect(),
            false => Ok(Vec::new()),
        };
        let disks = disks?;
        Ok(Some(Self {
            disks,
            network,
            _turn,
        }))
    }

    /// Starts the brokers, without the spare.
    #[track_caller]
    pub(crate) fn start(&self, flags: &[&str]) -> Cluster {
        Cluster::start_at((0..BROKERS).map(|id| self.location(id)).collect(), flags)
    }

    /// Cuts the power of these brokers at once, and restores it. They stay down.
    #[track_caller]
    pub(crate) fn cut_power(&self, cluster: &mut Cluster, ids: &[u32]) {
        ids.iter().for_each(|id| cluster.freeze(*id));
        ids.iter().for_each(|id| self.disk(*id).cut_power());
        ids.iter().for_each(|id| cluster.kill(*id));
        ids.iter().for_each(|id| self.disk(*id).restore_power());
    }

    pub(crate) fn location(&self, id: u32) -> Location {
        let disk = self.disks.get(id as usize);
        let network = self.network.as_ref();
        Location {
            data: disk.map(|disk| disk.path().join("data")),
            host: network.map(|network| network.address(id)),
            under: network.map_or(Vec::new(), |network| network.run_on(id)),
            ..Location::default()
        }
    }

    /// A broker's disk.
    pub(crate) fn disk(&self, id: u32) -> &LoopDisk {
        self.disks.get(id as usize).expect("a disk for each broker")
    }

    /// The network between the brokers.
    pub(crate) fn network(&self) -> &Network {
        self.network.as_ref().expect("a network between brokers")
    }
}
