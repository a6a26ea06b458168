//! Proposes metadata commands.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use bytes::Bytes;
use metadata::command::{CreateTopicCommand, RaisedFormat};
use metadata::format::{FORMAT_VERSION, decode_answer};
use metadata::{BrokerAdminState, ClusterState, Command, CommandReply, Topic};
use model::{BrokerId, ReplicaId};
use replication::ProposeError;
use tokio::time::{Instant, timeout_at};

use crate::{Broker, ChangeError, ProposeForAnotherError};

/// How long a change waits for a metadata leader.
pub(crate) const LEADER_WAIT_MAX: Duration = Duration::from_secs(5);

pub(crate) const LEADER_RETRY: Duration = Duration::from_millis(50);

/// How long to wait for a committed change to be applied locally.
const APPLIED_WAIT_MAX: Duration = Duration::from_secs(5);

/// How long a refresh waits to catch up with the metadata leader. After that, clients are served from the local
/// metadata.
const REFRESH_WAIT_MAX: Duration = Duration::from_millis(500);

/// The command that raises a cluster's metadata format, always straight to the newest version.
const RAISE_FORMAT: Command = Command::RaiseFormat(RaisedFormat(FORMAT_VERSION));

impl Broker {
    /// Proposes a command, wherever the metadata is led, and waits until it is applied here.
    #[boxed]
    pub async fn change(&self, command: Command) -> Result<CommandReply, ChangeError> {
        let deadline = Instant::now() + LEADER_WAIT_MAX;
        let answer = loop {
            match self.change_once(&command).await {
                // Nothing was proposed, so a retry is safe. The group has no leader for a moment during an election.
                Err(ChangeError::NotLeader { .. } | ChangeError::NoQuorum)
                    if Instant::now() < deadline =>
                {
                    tokio::time::sleep(LEADER_RETRY).await;
                }
                other => break other?,
            }
        };
        self.applied_here(&command).await;
        Ok(answer)
    }

    /// Proposes a command that another broker has encoded, and returns the encoded answer. Test clusters use this to
    /// register a new broker ([`crate::registration`]); a real broker sends the command as a peer request.
    ///
    /// # Errors
    /// [`ProposeForAnotherError`] if the command is malformed, or the metadata group gave no answer.
    #[boxed]
    pub async fn propose_for_another(
        &self,
        command: Bytes,
    ) -> Result<Bytes, ProposeForAnotherError> {
        if self.is_stopping() {
            return Err(ChangeError::ShuttingDown.into());
        }
        // No replica could apply a malformed command, which would stop the metadata group.
        let decoded = Command::decode(&command)?;
        self.check_all_read(decoded.least_version())?;
        let proposed = self.metadata.propose(command).await;
        proposed.map_err(|error| self.change_error(error).into())
    }

    /// Like [`Broker::change`], but tries only once, and does not wait until the command is applied here.
    pub(crate) async fn change_once(&self, command: &Command) -> Result<CommandReply, ChangeError> {
        if self.is_stopping() {
            return Err(ChangeError::ShuttingDown);
        }
        let is_first = matches!(command, Command::FormClosedCluster(_));
        if !is_first && command.least_version() > self.metadata_version() {
            // Before registration, the local metadata may lack some brokers, or show an older format than the cluster
            // has.
            if !self.is_registered() {
                return Err(ChangeError::NoQuorum);
            }
            self.check_all_read(command.least_version())?;
            // Raising the format rules out a downgrade to the previous release, so first check on a copy that the
            // command would be accepted.
            let trial = || self.state(Clone::clone).apply(command).map(drop);
            if trial().is_err() {
                self.refresh_metadata().await;
                trial()?;
            }
            if *command != RAISE_FORMAT {
                self.propose_command(&RAISE_FORMAT).await?;
            }
        }
        self.propose_command(command).await
    }

    /// Gives a cluster that has just formed the newest format, unless one of its first brokers is known to be older.
    pub(crate) async fn begin_at_newest_format(&self) -> Result<(), ChangeError> {
        let formats = self.other_brokers().into_iter();
        let mut formats = formats.filter_map(|broker| self.gossip.metadata_format(broker));
        if formats.all(|reads| reads >= FORMAT_VERSION) {
            self.propose_command(&RAISE_FORMAT).await?;
        }
        Ok(())
    }

    async fn propose_command(&self, command: &Command) -> Result<CommandReply, ChangeError> {
        let bytes = command.encode().map_err(|error| ChangeError::TooLarge {
            reason: error.to_string(),
        })?;
        let proposed = self.metadata.propose(bytes).await;
        let answer = proposed.map_err(|error| self.change_error(error))?;
        let answer = decode_answer(&answer).map_err(|error| ChangeError::Stopped {
            reason: error.to_string(),
        })?;
        Ok(answer?)
    }

    /// Checks that the cluster has the format version `needed`, or that every broker reads the newest version so that
    /// the format can be raised. A replica stops at a command that it cannot read.
    pub(crate) fn check_all_read(&self, needed: u8) -> Result<(), ChangeError> {
        // Once the metadata has this version, older brokers are refused.
        if needed <= self.metadata_version() {
            return Ok(());
        }
        for broker in self.other_brokers() {
            let reads = self.gossip.metadata_format(broker);
            if reads.is_none_or(|reads| reads < FORMAT_VERSION) {
                return Err(ChangeError::UpgradeFirst {
                    broker,
                    needed: FORMAT_VERSION,
                    reads,
                });
            }
        }
        Ok(())
    }

    /// Every other broker that is not decommissioned, including initial brokers that have not registered yet.
    pub(crate) fn other_brokers(&self) -> BTreeSet<BrokerId> {
        let here = self.settings.identity.broker;
        self.state(|state| {
            // A broker that started standalone may have any id.
            let first = (0..state.initial_brokers()).filter(|_| state.initial_brokers() > 1);
            let first = first.map(BrokerId::new);
            let all = first.chain(state.brokers().map(|known| known.id));
            let has_left = |id| {
                state
                    .broker(id)
                    .is_some_and(|known| known.state == BrokerAdminState::Decommissioned)
            };
            all.filter(|id| *id != here && !has_left(*id)).collect()
        })
    }

    /// Raises the metadata format to the newest version, irreversibly, if it is below `version`. Fails while a broker
    /// is older or down. On a follower, [`Broker::metadata_version`] may show the new version only a moment later.
    #[boxed]
    pub async fn require_format(&self, version: u8) -> Result<(), ChangeError> {
        if self.metadata_version() < version {
            self.change(RAISE_FORMAT).await?;
        }
        Ok(())
    }

    /// The version of the metadata's format that a broker must read to take part.
    pub fn metadata_version(&self) -> u8 {
        self.state(ClusterState::least_version)
    }

    /// Waits briefly until all acknowledged changes are applied here. Call it before describing the cluster or planning
    /// a change.
    #[boxed]
    pub async fn refresh_metadata(&self) {
        self.metadata.catch_up(REFRESH_WAIT_MAX).await;
    }

    /// Waits up to `APPLIED_WAIT_MAX` until a command that the leader has applied is applied here too. That is the case
    /// once applying it again to a copy of the local state would change nothing.
    async fn applied_here(&self, command: &Command) {
        if self.metadata.status().serves {
            return;
        }
        let shows = || {
            // A trial copies the index of all topics, which would make creating many of them quadratic.
            if let Command::CreateTopic(CreateTopicCommand { id, .. }) = command {
                return self.state(|state| state.topic(*id).is_some() || state.was_deleted(*id));
            }
            let mut trial = self.state(Clone::clone);
            let again = trial.apply(command);
            again.map_or(true, |outcome| outcome.effects.is_empty())
        };
        if !self.await_metadata(APPLIED_WAIT_MAX, shows).await {
            tracing::warn!("a change that was made does not show here yet");
        }
    }

    /// Waits until `holds` is true of the locally applied metadata. Returns false on a timeout.
    pub(crate) async fn await_metadata(&self, within: Duration, holds: impl Fn() -> bool) -> bool {
        let mut applied = self.metadata.applied();
        let deadline = Instant::now() + within;
        loop {
            applied.mark_unchanged();
            if holds() {
                return true;
            }
            if !matches!(timeout_at(deadline, applied.changed()).await, Ok(Ok(()))) {
                return false;
            }
        }
    }

    /// Reads the locally applied metadata.
    pub fn state<R>(&self, look: impl FnOnce(&ClusterState) -> R) -> R {
        self.metadata.read(|machine| look(machine.state()))
    }

    /// The broker with this replica id.
    pub fn broker_of(&self, replica: ReplicaId) -> Option<BrokerId> {
        self.state(|state| state.broker_of_replica(replica).map(|broker| broker.id))
    }

    /// The brokers of these replicas, without those that are not registered.
    pub(crate) fn brokers_of<'a>(
        &self,
        replicas: impl IntoIterator<Item = &'a ReplicaId>,
    ) -> Vec<BrokerId> {
        let replicas = replicas.into_iter();
        replicas.filter_map(|one| self.broker_of(*one)).collect()
    }

    /// The replica id that a broker has now.
    pub(crate) fn current_replica(&self, broker: BrokerId) -> Option<ReplicaId> {
        self.state(|state| Some(state.broker(broker)?.replica))
    }

    /// Every topic, sorted by name, to visit without the metadata's lock.
    pub(crate) fn all_topics(&self) -> Vec<Arc<Topic>> {
        self.state(|state| state.topics().cloned().collect())
    }

    /// The topics with a moving partition, to visit without the metadata's lock.
    pub(crate) fn moving_topics(&self) -> Vec<Arc<Topic>> {
        self.state(|state| state.moving_topics().cloned().collect())
    }

    pub(crate) fn change_error(&self, error: ProposeError) -> ChangeError {
        match error {
            ProposeError::NotLeader { leader } => ChangeError::NotLeader {
                leader: leader.and_then(|replica| self.broker_of(replica)),
            },
            ProposeError::NoQuorum => ChangeError::NoQuorum,
            ProposeError::NoSpace(full) => ChangeError::NoSpace {
                needed: full.needed,
                free: full.free,
            },
            ProposeError::TooManyUncommitted { bytes, limit } => {
                ChangeError::TooManyWaiting { bytes, limit }
            }
            ProposeError::Stopped { reason } => ChangeError::Stopped {
                reason: reason.to_string(),
            },
            ProposeError::Unknown => ChangeError::OutcomeUnknown,
        }
    }
}
