//! Joins the cluster: forms it if needed, then registers this start.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metadata::command::{FormCluster, RegisterBroker};
use metadata::format::{EncodeError, decode_answer};
use metadata::{ClusterLimits, Command, CommandReply, MetadataRefusal};
use model::{ClusterId, ReplicaId};

use crate::partitions::stored_groups;
use crate::{Broker, BrokerIdentity, ChangeError, Formation, RegistrationError, StartError};

const RETRY_AFTER: Duration = Duration::from_millis(100);

/// How long to wait for the registration to be applied locally before proposing it again.
const APPLIED_WAIT_MAX: Duration = Duration::from_secs(10);

/// The metadata command that registers a broker's start. A new broker proposes it to get a replica id (see
/// [`registered_replica`]). A broker that already has a replica id passes it as `bears`.
///
/// # Errors
/// An address is too long to be stored.
pub fn registration(
    identity: &BrokerIdentity,
    bears: Option<ReplicaId>,
) -> Result<Bytes, EncodeError> {
    register(identity, bears).encode()
}

/// The replica id that the cluster has issued.
pub fn registered_replica(answer: &[u8]) -> Result<ReplicaId, RegistrationError> {
    let unreadable = |reason: String| RegistrationError::Unreadable { reason };
    match decode_answer(answer).map_err(|error| unreadable(error.to_string()))?? {
        CommandReply::BrokerRegistered { replica, .. } => Ok(replica),
        other => Err(unreadable(format!("{other:?} answers something else"))),
    }
}

fn register(identity: &BrokerIdentity, bears: Option<ReplicaId>) -> Command {
    let identity = identity.clone();
    Command::RegisterBroker(RegisterBroker {
        broker: identity.broker,
        disk: identity.disk,
        start_counter: identity.start_counter,
        epoch: identity.epoch,
        existing_replica: bears,
        grpc_address: identity.grpc_address,
        peer_address: identity.peer_address,
        kafka_address: identity.kafka_address,
        rack: identity.rack,
    })
}

/// Why a join attempt failed.
enum JoinFailure {
    /// Retry later.
    Wait(String),
    /// Permanent.
    Final(StartError),
}

impl From<StartError> for JoinFailure {
    fn from(error: StartError) -> Self {
        Self::Final(error)
    }
}

/// Joins in the background and reports a permanent rejection.
pub(super) async fn run(broker: Arc<Broker>) {
    if let Some(Err(error)) = broker.until_shutdown(broker.join()).await {
        tracing::error!(%error, "the cluster does not take this broker");
        *broker.joining.lock() = Some(error.to_string());
        broker.rejection.send_replace(Some(Arc::new(error)));
    }
}

impl Broker {
    /// Retries until the cluster has formed and this start is registered.
    pub(super) async fn join(&self) -> Result<(), StartError> {
        loop {
            match self.try_to_join().await {
                Ok(()) => return Ok(()),
                Err(JoinFailure::Final(error)) => return Err(error),
                Err(JoinFailure::Wait(reason)) => {
                    let known = self.joining.lock().replace(reason.clone());
                    if known.as_ref() != Some(&reason) {
                        tracing::info!(%reason, "waiting to join the cluster");
                    }
                    tokio::time::sleep(RETRY_AFTER).await;
                }
            }
        }
    }

    /// Joins a standalone broker, without retries.
    pub(super) async fn join_alone(&self) -> Result<(), StartError> {
        if let Some(cluster) = self.state(|state| state.cluster()) {
            tracing::info!(%cluster, "the cluster is known");
        } else {
            let orphans = stored_groups(&self.replication).await?.len();
            if orphans > 0 {
                return Err(StartError::MetadataLost {
                    partitions: orphans,
                });
            }
            let cluster = ClusterId::from_bytes(rand::random());
            let formed = self.form(cluster, 1).await;
            formed.map_err(StartError::Form)?;
        }
        let command = register(&self.settings.identity, Some(self.replica()));
        let answer = self.change_once(&command).await;
        self.registered_as(&answer.map_err(StartError::Register)?)?;
        self.set_registered();
        Ok(())
    }

    async fn try_to_join(&self) -> Result<(), JoinFailure> {
        if let Some(reason) = self.metadata_stopped() {
            return Err(StartError::Metadata { reason }.into());
        }
        self.ensure_formed().await?;
        let command = register(&self.settings.identity, Some(self.replica()));
        let answer = self.change_once(&command).await;
        let answer = answer.map_err(|error| not_yet(error, StartError::Register))?;
        self.registered_as(&answer)?;
        self.wait_for_registration().await?;
        *self.joining.lock() = None;
        self.set_registered();
        tracing::info!("registered with the cluster");
        Ok(())
    }

    /// Checks that the metadata has the cluster id that this broker expects. If the cluster has not formed yet, an
    /// initial broker that leads the metadata forms it.
    async fn ensure_formed(&self) -> Result<(), JoinFailure> {
        let (cluster, founders) = match self.settings.formation {
            Formation::Alone => return Ok(()),
            Formation::Founded {
                cluster,
                initial_brokers,
            } => (cluster, Some(initial_brokers)),
            Formation::Joined { cluster } => (cluster, None),
        };
        match self.state(|state| state.cluster()) {
            Some(known) if known == cluster => {
                // The leader that formed the cluster may have stopped before it raised the format.
                let is_new = self.state(|state| state.brokers().next().is_none());
                if is_new && self.metadata.status().serves {
                    let raised = self.begin_at_newest_format().await;
                    raised.map_err(|error| not_yet(error, StartError::Form))?;
                }
                return Ok(());
            }
            Some(known) => {
                return Err(StartError::OtherCluster {
                    ours: cluster,
                    found: known,
                }
                .into());
            }
            None => {}
        }
        let status = self.metadata.status();
        // The status keeps naming the leader from before the restart until another is elected, so check that it is
        // reachable.
        let is_there = |leader: &ReplicaId| {
            *leader == self.replica() || self.gossip.replicas().contains(leader)
        };
        let leader = status.leader.filter(is_there);
        match founders {
            Some(initial_brokers) if status.serves => {
                let formed = self.form(cluster, initial_brokers).await;
                formed.map_err(|error| not_yet(error, StartError::Form))
            }
            _ if leader.is_none() => Err(JoinFailure::Wait(
                "the cluster's metadata has no leader yet; too few of the brokers that vote are there, or they refuse this one, which its log would say"
                    .to_owned(),
            )),
            _ => Err(JoinFailure::Wait(
                "the cluster's metadata has not come here yet".to_owned(),
            )),
        }
    }

    async fn form(&self, cluster: ClusterId, initial_brokers: u32) -> Result<(), ChangeError> {
        let form = FormCluster {
            cluster,
            initial_brokers,
            limits: ClusterLimits::default(),
        };
        let command = match self.settings.security.assume_closed {
            true => Command::FormClosedCluster(form),
            false => Command::FormCluster(form),
        };
        self.change_once(&command).await?;
        self.begin_at_newest_format().await?;
        tracing::info!(%cluster, initial_brokers, "the cluster has formed");
        Ok(())
    }

    /// Checks that the cluster has issued the replica id that the groups here were opened with.
    fn registered_as(&self, answer: &CommandReply) -> Result<(), StartError> {
        match answer {
            CommandReply::BrokerRegistered { replica, .. } if *replica != self.replica() => {
                Err(StartError::OtherReplica {
                    issued: replica.get(),
                    opened: self.replica().get(),
                })
            }
            _ => Ok(()),
        }
    }

    /// Waits until the registration is applied here, which implies that all earlier commands are applied too.
    async fn wait_for_registration(&self) -> Result<(), JoinFailure> {
        let identity = &self.settings.identity;
        let is_known = || {
            self.state(|state| {
                let known = state.broker(identity.broker);
                known.is_some_and(|known| {
                    known.disk == identity.disk && known.start_counter >= identity.start_counter
                })
            })
        };
        match self.await_metadata(APPLIED_WAIT_MAX, is_known).await {
            true => Ok(()),
            false => Err(JoinFailure::Wait(
                "the cluster's metadata has not come here yet".to_owned(),
            )),
        }
    }
}

/// Classifies a failed change as retryable or permanent.
fn not_yet(error: ChangeError, refused: impl FnOnce(ChangeError) -> StartError) -> JoinFailure {
    match error {
        ChangeError::Refused(MetadataRefusal::NotFormed) => {
            JoinFailure::Wait("the cluster has not formed yet".to_owned())
        }
        ChangeError::Refused(_) | ChangeError::TooLarge { .. } => {
            JoinFailure::Final(refused(error))
        }
        // Another broker's replica stopped and may be under repair; each attempt checks the local one.
        ChangeError::Stopped { reason } => JoinFailure::Wait(reason),
        other => JoinFailure::Wait(other.to_string()),
    }
}
