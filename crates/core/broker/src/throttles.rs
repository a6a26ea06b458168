//! Kafka's replication throttles: dynamic per-broker or default configs in the metadata.
//!
//! The sending broker enforces the throttles. It limits its total traffic to new replicas to the lowest of its own
//! leader rate and the other brokers' follower rates.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use boxed::boxed;
use metadata::command::UpdateBrokerConfigs;
use metadata::{BrokerAdminState, ClusterState, Command};
use model::BrokerId;

use crate::{Broker, ChangeError};

/// A kind of replication throttle. Each is a limit in bytes per second.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Throttle {
    /// Limits what a broker sends.
    Leader,
    /// Limits what each other broker sends to a broker.
    Follower,
    /// Limits what a broker moves between its disks. A broker has only one disk, so this has no effect.
    BetweenDisks,
}

impl Throttle {
    /// Every kind of throttle.
    pub const ALL: [Self; 3] = [Self::Leader, Self::Follower, Self::BetweenDisks];

    /// Kafka's name for the config, under which the rate is stored.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Leader => "leader.replication.throttled.rate",
            Self::Follower => "follower.replication.throttled.rate",
            Self::BetweenDisks => "replica.alter.log.dirs.io.max.bytes.per.second",
        }
    }

    fn set_for(self, broker: Option<BrokerId>, state: &ClusterState) -> Option<u64> {
        state.broker_config(broker, self.name())?.parse().ok()
    }
}

impl Broker {
    /// The rate that is set for one broker or, if `broker` is `None`, as the default for all brokers.
    pub fn throttle(&self, broker: Option<BrokerId>, throttle: Throttle) -> Option<u64> {
        self.state(|state| throttle.set_for(broker, state))
    }

    /// Sets throttles of one broker, or with `None` the defaults of all; a rate of `None` removes one.
    ///
    /// # Errors
    /// [`ChangeError`]. A call that changes nothing always succeeds.
    #[boxed]
    pub async fn set_throttles(
        &self,
        broker: Option<BrokerId>,
        rates: BTreeMap<Throttle, Option<u64>>,
    ) -> Result<(), ChangeError> {
        match self.plan_throttles(broker, &rates) {
            Some(command) => self.change(command).await.map(drop),
            None => Ok(()),
        }
    }

    /// Validates [`Broker::set_throttles`] without changing anything.
    pub fn check_throttles(
        &self,
        broker: Option<BrokerId>,
        rates: &BTreeMap<Throttle, Option<u64>>,
    ) -> Result<(), ChangeError> {
        if let Some(command) = self.plan_throttles(broker, rates) {
            self.check_all_read(command.least_version())?;
            self.state(ClusterState::clone).apply(&command)?;
        }
        Ok(())
    }

    /// The command that sets these rates; `None` if nothing would change.
    fn plan_throttles(
        &self,
        broker: Option<BrokerId>,
        rates: &BTreeMap<Throttle, Option<u64>>,
    ) -> Option<Command> {
        let is_set =
            |(throttle, rate): (&Throttle, &Option<u64>)| self.throttle(broker, *throttle) == *rate;
        if rates.iter().all(is_set) {
            return None;
        }
        let mut set = BTreeMap::new();
        let mut remove = BTreeSet::new();
        for (throttle, rate) in rates {
            match rate {
                Some(rate) => drop(set.insert(throttle.name().to_owned(), rate.to_string())),
                None => drop(remove.insert(throttle.name().to_owned())),
            }
        }
        Some(Command::UpdateBrokerConfigs(UpdateBrokerConfigs {
            broker,
            set,
            remove,
        }))
    }
}

/// Applies the rate from the metadata until shutdown.
pub(crate) async fn run(broker: Arc<Broker>) {
    let here = broker.settings.identity.broker;
    let mut applied = broker.metadata.applied();
    loop {
        applied.mark_unchanged();
        broker
            .replication
            .throttle(broker.state(|state| rate_of_sender(here, state)));
        tokio::select! {
            biased;
            () = broker.wait_for_shutdown() => return,
            changed = applied.changed() => if changed.is_err() { return },
        }
    }
}

fn rate_of_sender(sender: BrokerId, state: &ClusterState) -> Option<u64> {
    let present = state
        .brokers()
        .filter(|known| known.state != BrokerAdminState::Decommissioned);
    let rates = present.filter_map(|known| {
        let throttle = if known.id == sender {
            Throttle::Leader
        } else {
            Throttle::Follower
        };
        let own = throttle.set_for(Some(known.id), state);
        own.or_else(|| throttle.set_for(None, state))
    });
    rates.min()
}
