//! Runs the [bootstrap state machine](super) against the network and the [`PromiseStore`].
//!
//! A cluster is founded only after every initial broker has *promised* to join it, and a promise that a crash undid
//! could let a second cluster form. So the actions run in order, a failure to persist stops the bootstrap, and peers
//! hear only a status that is durable.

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

/// How often the status is broadcast, and unanswered or failed requests are repeated.
const TICK: Duration = Duration::from_millis(200);

/// Interval at which a broker logs what bootstrap is waiting for.
const LOG_INTERVAL: Duration = Duration::from_secs(5);

/// Timeout of a request to register this broker.
const REGISTER_TIMEOUT: Duration = Duration::from_secs(10);

/// Encodes a join request and decodes its reply, so that this crate need not know the metadata's format.
pub trait JoinCodec: Send + Sync {
    /// The metadata command that registers this broker and disk. The reply holds the *replica id*, the Raft node id of
    /// this broker on this disk: a new id when joining, the existing one for [`announce`].
    fn command(&self) -> Bytes;

    /// Extracts the replica id from the metadata's reply. The error is a message for the operator.
    fn replica(&self, reply: &[u8]) -> Result<ReplicaId, String>;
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
/// waits indefinitely and logs the reason every few seconds. `new_cluster_id` must be random, and is used only if
/// this broker founds the cluster.
pub async fn form(
    network: &PeerNetwork,
    store: &mut dyn PromiseStore,
    new_cluster_id: ClusterId,
    codec: &dyn JoinCodec,
) -> Result<ClusterMembership, FormError> {
    let status = store.load().map_err(|source| FormError::Load { source })?;
    network.broadcast_status(status);
    let settings = network.settings();
    let machine = ClusterBootstrap::new(BootstrapIdentity {
        broker: settings.broker,
        initial_brokers: settings.initial_brokers,
        status,
        fresh: new_cluster_id,
        start_counter: settings.start_counter,
    });
    let driver = BootstrapDriver {
        network,
        store,
        codec,
        persisted: status,
    };
    driver.run(machine).await
}

struct BootstrapDriver<'a> {
    network: &'a PeerNetwork,
    store: &'a mut dyn PromiseStore,
    codec: &'a dyn JoinCodec,
    /// The status on disk. The state machine's own status may be ahead of it, because one step can persist twice.
    persisted: MembershipStatus,
}

impl BootstrapDriver<'_> {
    async fn run(mut self, mut machine: ClusterBootstrap) -> Result<ClusterMembership, FormError> {
        let mut tick = interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut last_logged = Instant::now();
        let peer_events = self.network.forming_events();
        // The state machine has at most one request for a replica id in flight.
        let mut registration = None;
        loop {
            let event = tokio::select! {
                _ = tick.tick() => {
                    // A peer may have mistaken another process with the same broker id for this one.
                    self.network.rebroadcast_status();
                    BootstrapEvent::Tick
                }
                event = peer_events.next() => event,
                result = reply_or_pending(&mut registration) => {
                    registration = None;
                    BootstrapEvent::ReplicaIdAssigned(result)
                }
            };
            let actions = machine.step(event);
            for action in actions {
                match action {
                    BootstrapAction::Persist(status) => self.persist(status)?,
                    BootstrapAction::Broadcast => self.network.broadcast_status(self.persisted),
                    BootstrapAction::RequestPromise {
                        to,
                        promise,
                        ballot,
                    } => self.network.request_promise(to, promise, ballot),
                    BootstrapAction::Answer { to, ballot } => self.network.answer(to, ballot),
                    BootstrapAction::RequestReplicaId { through, .. } => {
                        registration = Some(Box::pin(register_through(
                            self.network,
                            self.codec,
                            through,
                        )));
                    }
                    BootstrapAction::Done(membership) => return Ok(membership),
                }
            }
            if last_logged.elapsed() >= LOG_INTERVAL {
                last_logged = Instant::now();
                let seed_errors = self.network.seed_errors();
                for reason in machine.waits_for().into_iter().chain(seed_errors) {
                    tracing::warn!(reason, "not yet in a cluster");
                }
            }
        }
    }

    fn persist(&mut self, status: MembershipStatus) -> Result<(), FormError> {
        let kept = self.store.keep(&status);
        kept.map_err(|source| FormError::Persist { status, source })?;
        self.persisted = status;
        Ok(())
    }
}

async fn reply_or_pending<F: Future + Unpin>(request: &mut Option<F>) -> F::Output {
    match request {
        Some(request) => request.await,
        None => std::future::pending().await,
    }
}

/// Registers the current address of this broker, which is already a member, through any connected member. The metadata
/// leader dials only registered addresses and seeds, so it might never find a broker that has moved. The error is a
/// message for the operator.
#[boxed]
pub async fn announce(network: &PeerNetwork, codec: &dyn JoinCodec) -> Result<(), String> {
    let peers = network.peers().into_iter();
    let members = peers.filter(|peer| peer.connected && peer.hello.status.member().is_some());
    let mut last_error =
        (network.last_refused()).unwrap_or_else(|| "no member is connected".to_owned());
    for member in members {
        match register_through(network, codec, member.hello.broker).await {
            Ok(_) => return Ok(()),
            Err(reason) => last_error = reason,
        }
    }
    Err(last_error)
}

async fn register_through(
    network: &PeerNetwork,
    codec: &dyn JoinCodec,
    through: BrokerId,
) -> Result<ReplicaId, String> {
    let Some(member) = network.replica_of(through) else {
        return Err(format!("broker {through} is no longer a member"));
    };
    let request = PeerRequest {
        group: GroupId::METADATA,
        kind: RequestKind::Propose,
        head: codec.command(),
        entries: Vec::new(),
    };
    // The first `await` queues the request, and the second waits for its reply.
    let reply = async { network.call(member, request, REGISTER_TIMEOUT).await?.await };
    match reply.await {
        Ok(reply) => codec.replica(&reply.head),
        Err(error) => Err(format!(
            "cannot get a replica id through broker {through}: {error}"
        )),
    }
}
