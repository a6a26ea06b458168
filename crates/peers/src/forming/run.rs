//! Drives the bootstrap state machine and performs its actions on the network and the identity file.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use model::{BrokerId, ClusterId, GroupId, ReplicaId};
use thiserror::Error;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::{Action, Event, Forming, Myself};
use crate::network::PeerNetwork;
use crate::{Membership, PeerRequest, Peers, PromiseStore, RequestKind, Standing};

/// Retransmission interval.
const TICK: Duration = Duration::from_millis(200);

/// Interval at which a broker logs what bootstrap is waiting for.
const SAY_INTERVAL: Duration = Duration::from_secs(5);

/// Timeout of a request for a replica id.
const ASK_TIMEOUT: Duration = Duration::from_secs(10);

/// Encodes a join request and decodes its response, so that this crate need not know the metadata's format.
pub trait Joining: Send + Sync {
    /// The metadata command that requests a new replica id for this broker and disk.
    fn command(&self) -> Bytes;

    /// Extracts the replica id from the metadata's response. An error is a sentence for the operator.
    fn replica(&self, answer: &[u8]) -> Result<ReplicaId, String>;
}

/// Why bootstrap failed.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum FormError {
    /// The persisted membership status cannot be read.
    #[error("cannot read this data directory's cluster membership: {source}")]
    Load { source: io::Error },
    /// A new membership status cannot be persisted.
    #[error("cannot persist that this broker is {standing}: {source}")]
    Keep {
        standing: Standing,
        source: io::Error,
    },
}

/// Forms a cluster with the other initial brokers, or joins an existing one.
///
/// Returns immediately if the data directory is already a member, or if this broker forms a cluster alone. Otherwise
/// waits indefinitely and logs the reason every few seconds. `fresh` is a random id for a new cluster.
pub async fn form(
    network: &PeerNetwork,
    store: &mut dyn PromiseStore,
    fresh: ClusterId,
    joining: &dyn Joining,
) -> Result<Membership, FormError> {
    let standing = store.load().map_err(|source| FormError::Load { source })?;
    network.tell_standing(standing);
    let settings = network.settings();
    let forming = Forming::new(Myself {
        broker: settings.broker,
        initial_brokers: settings.initial_brokers,
        standing,
        fresh,
        sitting: settings.start_counter,
    });
    let performer = Performer {
        network,
        store,
        joining,
    };
    performer.run(forming).await
}

struct Performer<'a> {
    network: &'a PeerNetwork,
    store: &'a mut dyn PromiseStore,
    joining: &'a dyn Joining,
}

impl Performer<'_> {
    async fn run(mut self, mut forming: Forming) -> Result<Membership, FormError> {
        let mut tick = interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut said = Instant::now();
        let mut heard = self.network.forming_events();
        let mut asking = None;
        loop {
            let event = tokio::select! {
                _ = tick.tick() => {
                    self.network.repeat_standing();
                    Event::Tick
                }
                Some(event) = heard.next() => event,
                given = answer(&mut asking) => {
                    asking = None;
                    Event::Given(given)
                }
            };
            let actions = forming.step(event);
            for action in actions {
                match action {
                    Action::Keep(standing) => self.keep(standing)?,
                    Action::TellAll => self.network.tell_standing(forming.standing()),
                    Action::Ask { to, promise, round } => self.network.ask(to, promise, round),
                    Action::Answer { to, round } => self.network.answer(to, round),
                    Action::AskReplica { through, .. } => {
                        asking = Some(Box::pin(ask_replica(self.network, self.joining, through)));
                    }
                    Action::Done(membership) => return Ok(membership),
                }
            }
            if said.elapsed() >= SAY_INTERVAL {
                said = Instant::now();
                let trouble = self.network.trouble();
                for reason in forming.waits_for().into_iter().chain(trouble) {
                    tracing::warn!(reason, "not yet in a cluster");
                }
            }
        }
    }

    fn keep(&mut self, standing: Standing) -> Result<(), FormError> {
        let kept = self.store.keep(&standing);
        kept.map_err(|source| FormError::Keep { standing, source })
    }
}

/// Awaits the request in flight; stays pending if there is none.
async fn answer<F: Future + Unpin>(asking: &mut Option<F>) -> F::Output {
    match asking {
        Some(asking) => asking.await,
        None => std::future::pending().await,
    }
}

/// Registers this broker through a connected member. For a broker that is already a member, but that the metadata
/// leader may have lost track of. An error is a sentence for the operator.
pub async fn announce(network: &PeerNetwork, joining: &dyn Joining) -> Result<(), String> {
    let peers = network.peers().into_iter();
    let members = peers.filter(|peer| peer.connected && peer.hello.standing.member().is_some());
    let mut refused =
        (network.last_refused()).unwrap_or_else(|| "no member is connected".to_owned());
    for member in members {
        match ask_replica(network, joining, member.hello.broker).await {
            Ok(_) => return Ok(()),
            Err(reason) => refused = reason,
        }
    }
    Err(refused)
}

async fn ask_replica(
    network: &PeerNetwork,
    joining: &dyn Joining,
    through: BrokerId,
) -> Result<ReplicaId, String> {
    let Some(member) = network.replica_of(through) else {
        return Err(format!("broker {through} is no longer a member"));
    };
    let request = PeerRequest {
        group: GroupId::METADATA,
        kind: RequestKind::Propose,
        head: joining.command(),
        entries: Vec::new(),
    };
    let asked = async { network.call(member, request, ASK_TIMEOUT).await?.await };
    match asked.await {
        Ok(reply) => joining.replica(&reply.head),
        Err(error) => Err(format!(
            "cannot get a replica id through broker {through}: {error}"
        )),
    }
}
