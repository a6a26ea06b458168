//! The faults that tests inject.

mod clients;
mod damage;
mod disks;
mod networks;
mod operators;
mod processes;

use crate::scenario::Scenario;

/// A fault. Afterwards every member of the cluster is running, but may not be ready yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// `kill -9` of one broker.
    Kill,
    /// `kill -9` of all.
    KillAll,
    /// SIGSTOP, and SIGCONT a while later.
    Pause,
    /// Pauses two brokers at once, so there is no quorum.
    PauseOfTwo,
    /// SIGTERM and a start, one broker after the other.
    RollingRestart,
    /// One broker's disk loses unsynced data.
    PowerCut,
    /// All disks do, at once.
    PowerCutOfAll,
    /// The disk of a broker that leads is full for a while.
    FullLeader,
    /// The disk of a broker that follows is full for a while.
    FullFollower,
    /// One broker's disk takes long for every sync, for a while.
    SlowDisk,
    /// A broker comes back on an empty disk.
    ReplacedDisk,
    /// A broker comes back on an older copy of its disk.
    RolledBackDisk,
    /// Bits of a broker's files flip while it does not run.
    Damage,
    /// Bits of finished files flip under a broker that runs.
    DamageWhileRunning,
    /// Bits of two brokers' files flip, in different places.
    DamageOfTwo,
    /// No packet gets from one broker to the others, or back.
    CutOff,
    /// No packet gets from one broker to the others, or none to it.
    OneWay,
    /// A host vanishes without closing its connections.
    Vanish,
    /// A broker is drained of its leaderships, then takes part again.
    Drain,
    /// One broker joins, another is decommissioned.
    Decommission,
    /// A broker comes back under another address.
    NewAddress,
    /// Clients overload the brokers for a while.
    Surge,
}

impl Fault {
    pub(crate) const ALL: [Self; 22] = [
        Self::Kill,
        Self::KillAll,
        Self::Pause,
        Self::PauseOfTwo,
        Self::RollingRestart,
        Self::PowerCut,
        Self::PowerCutOfAll,
        Self::FullLeader,
        Self::FullFollower,
        Self::SlowDisk,
        Self::ReplacedDisk,
        Self::RolledBackDisk,
        Self::Damage,
        Self::DamageWhileRunning,
        Self::DamageOfTwo,
        Self::CutOff,
        Self::OneWay,
        Self::Vanish,
        Self::Drain,
        Self::Decommission,
        Self::NewAddress,
        Self::Surge,
    ];

    /// Whether every broker needs a disk of its own.
    pub(crate) fn needs_disks(self) -> bool {
        use Fault::{FullFollower, FullLeader, PowerCut, PowerCutOfAll};
        matches!(self, PowerCut | PowerCutOfAll | FullLeader | FullFollower)
    }

    /// Whether every broker needs a host of its own.
    pub(crate) fn needs_network(self) -> bool {
        matches!(self, Self::CutOff | Self::OneWay | Self::Vanish)
    }

    /// Injects the fault.
    pub(crate) fn strike(self, scenario: &mut Scenario<'_>) {
        match self {
            Self::Kill => processes::kill(scenario),
            Self::KillAll => processes::kill_all(scenario),
            Self::Pause => processes::pause(scenario, 1),
            Self::PauseOfTwo => processes::pause(scenario, 2),
            Self::RollingRestart => processes::restart_in_turn(scenario),
            Self::PowerCut => disks::cut_power(scenario),
            Self::PowerCutOfAll => disks::cut_power_of_all(scenario),
            Self::FullLeader => disks::fill_leader(scenario),
            Self::FullFollower => disks::fill_follower(scenario),
            Self::SlowDisk => disks::slow_down(scenario),
            Self::ReplacedDisk => disks::replace(scenario),
            Self::RolledBackDisk => disks::roll_back(scenario),
            Self::Damage => damage::at_rest(scenario),
            Self::DamageWhileRunning => damage::while_running(scenario),
            Self::DamageOfTwo => damage::of_two(scenario),
            Self::CutOff => networks::cut_off(scenario),
            Self::OneWay => networks::cut_one_way(scenario),
            Self::Vanish => networks::vanish(scenario),
            Self::Drain => operators::drain(scenario),
            Self::Decommission => operators::decommission(scenario),
            Self::NewAddress => operators::move_away(scenario),
            Self::Surge => clients::surge(scenario),
        }
    }
}
