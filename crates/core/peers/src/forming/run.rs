//! Drives the bootstrap state machine and performs its actions on the network and the identity file.

use std::io;
use std::time::Duration;

use boxed::boxed;
use bytes::Bytes;
use model::{BrokerId, ClusterId, GroupId, ReplicaId};
use thiserror::Error;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::{BootstrapAction, BootstrapEvent, BootstrapIdentity, ClusterBootstrap};
use crate::network::PeerNetwork;
use crate::{ClusterMembership, MembershipStatus, PeerRequest, Peers, PromiseStore, RequestKind};

/// Retransmission interval.
const TICK: Duration = Duration::from_millis(200);

/// Interval at which a broker logs what bootstrap is waiting for.
const LOG_INTERVAL: Duration = Duration::from_secs(5);

/// Timeout of a request for a replica id.
const ASK_TIMEOUT: Duration = Duration::from_secs(10);

/// Encodes a join request and decodes its response, so that this crate need not know the metadata's format.
pub trait JoinCodec: Send + Sync {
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
    #[error("cannot persist that this broker is {status}: {source}")]
    Persist {
        status: MembershipStatus,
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
    joining: &dyn JoinCodec,
) -> Result<ClusterMembership, FormError> {
    let status = store.load().map_err(|source| FormError::Load { source })?;
    network.broadcast_status(status);
    let settings = network.settings();
    let forming = ClusterBootstrap::new(BootstrapIdentity {
        broker: settings.broker,
        initial_brokers: settings.initial_brokers,
        status,
        fresh,
        start_counter: settings.start_counter,
    });
    let performer = BootstrapDriver {
        network,
        store,
        joining,
    };
    performer.run(forming).await
}

struct BootstrapDriver<'a> {
    network: &'a PeerNetwork,
    store: &'a mut dyn PromiseStore,
    joining: &'a dyn JoinCodec,
}

impl BootstrapDriver<'_> {
    async fn run(mut self, mut forming: ClusterBootstrap) -> Result<ClusterMembership, FormError> {
        let mut tick = interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut said = Instant::now();
        let heard = self.network.forming_events();
        let mut asking = None;
        loop {
            let event = tokio::select! {
                _ = tick.tick() => {
                    self.network.rebroadcast_status();
                    BootstrapEvent::Tick
                }
                event = heard.next() => event,
                given = answer(&mut asking) => {
                    asking = None;
                    BootstrapEvent::ReplicaIdAssigned(given)
                }
            };
            let actions = forming.step(event);
            for action in actions {
                match action {
                    BootstrapAction::Persist(status) => self.keep(status)?,
                    BootstrapAction::Broadcast => self.network.broadcast_status(forming.status()),
                    BootstrapAction::RequestPromise {
                        to,
                        promise,
                        ballot,
                    } => self.network.request_promise(to, promise, ballot),
                    BootstrapAction::Answer { to, ballot } => self.network.answer(to, ballot),
                    BootstrapAction::RequestReplicaId { through, .. } => {
                        asking = Some(Box::pin(ask_replica(self.network, self.joining, through)));
                    }
                    BootstrapAction::Done(membership) => return Ok(membership),
                }
            }
            if said.elapsed() >= LOG_INTERVAL {
                said = Instant::now();
                let trouble = self.network.seed_errors();
                for reason in forming.waits_for().into_iter().chain(trouble) {
                    tracing::warn!(reason, "not yet in a cluster");
                }
            }
        }
    }

    fn keep(&mut self, status: MembershipStatus) -> Result<(), FormError> {
        let kept = self.store.keep(&status);
        kept.map_err(|source| FormError::Persist { status, source })
    }
}

/// Awaits the request in flight; stays pending if there is none.
async fn answer<F: Future + Unpin>(asking: &mut Option<F>) -> F::Output {
    match asking {
        Some(asking) => asking.await,
        None => std::future::pending().await,
    }
}

/// Registers this broker again through a connected member. Use this for a broker that is already a member, but that the
/// metadata leader may have lost track of. An error is a sentence for the operator.
#[boxed]
pub async fn announce(network: &PeerNetwork, joining: &dyn JoinCodec) -> Result<(), String> {
    let peers = network.peers().into_iter();
    let members = peers.filter(|peer| peer.connected && peer.hello.status.member().is_some());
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
    joining: &dyn JoinCodec,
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
