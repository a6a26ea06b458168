//! The brokers' environment: disks whose power can be cut, hosts that can be isolated, or just this machine.

use strandline_tests::harness::{Location, LoopDisk, Network, Turn};

use crate::fault::Fault;

/// Three brokers and a spare.
pub(crate) const LOCATIONS: u32 = 4;

const MEBIBYTES: u64 = 512;

/// One slot per broker.
pub(crate) struct Fixture {
    disks: Vec<LoopDisk>,
    network: Option<Network>,
    _turn: Turn,
}

impl Fixture {
    /// What these faults need. `None` in the process that only waits for the one within the test's network.
    ///
    /// # Errors
    /// What the machine lacks.
    #[track_caller]
    pub(crate) fn of(test: &str, faults: &[Fault]) -> Result<Option<Self>, String> {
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

    /// Where each broker stands.
    pub(crate) fn locations(&self) -> Vec<Location> {
        (0..LOCATIONS).map(|id| self.location(id)).collect()
    }

    fn location(&self, id: u32) -> Location {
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
