//! A group's Raft instance. It runs on the group's home core, and is restarted when openraft is stuck or the group
//! [wakes](super::wake).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use boxed::boxed;
use bytes::Bytes;
use model::{GroupId, ReplicaId};
use openraft::raft::Raft;
use openraft::storage::RaftLogStorage;
use parking_lot::{Mutex, RwLock};
use peers::{PeerCallError, PeerReply, PeerRequest, Peers, RequestKind};
use tokio::runtime::Handle;
use tokio::sync::{Notify, Semaphore};
use tokio_util::task::TaskTracker;

use super::dormant::{Dormant, DormantRole};
use super::open::{OpenedGroup, open_shared};
use super::rest::RestGate;
use super::sole::SoleWriter;
use super::uses::Uses;
use crate::core_tasks::CoreTasks;
use crate::error::OpenGroupError;
use crate::group::{GroupContext, OpenGroupSpec};
use crate::home_cores::HomeCore;
use crate::members::GroupStart;
use crate::process;
use crate::pulse::Pulses;
use crate::raft::config::Configs;
use crate::raft::handover::Handover;
use crate::raft::log_store::LogStore;
use crate::raft::machine::Machine;
use crate::raft::network::Network;
use crate::raft::persist::persist;
use crate::raft::recover::stopped_by;
use crate::raft::shared::GroupShared;
use crate::raft::state_machine::GroupStateMachine;
use crate::raft::ticks::Ticks;
use crate::raft::types::{RaftLogId, Types};

/// openraft's handle of a group.
pub(crate) type Instance = Raft<Types, GroupStateMachine>;

#[derive(Clone)]
pub(crate) enum InstanceState {
    Runs(Arc<Instance>),
    Hibernates(Arc<Dormant>),
}

/// The successive Raft instances of one group. One runs at a time, or none while the group hibernates.
pub(crate) struct Instances {
    pub(crate) shared: Arc<GroupShared>,
    /// Whether this replica is the initial leader of a new group.
    pub(crate) stands_first: bool,
    pub(crate) election_timeout: Duration,
    pub(crate) ticks: Ticks,
    pub(super) starter: InstanceFactory,
    pub(super) home: Handle,
    pub(crate) pulses: Arc<Pulses>,
    /// See [`GroupContext::campaigns`].
    pub(crate) campaigns: Arc<Semaphore>,
    /// See [`GroupContext::installing`].
    pub(crate) installing: Arc<Semaphore>,
    current: RwLock<InstanceState>,
    /// The sole writer is open only while no instance runs. It is opened and drained under `replacing`.
    pub(crate) sole: Arc<SoleWriter>,
    /// The leader's state from its current or most recent rest or hibernation. The pulses recorded there count towards
    /// the running instance's lease.
    pub(super) last_quiet: Mutex<Option<Arc<Dormant>>>,
    /// Notifies its waiters when the group wakes, hibernates, takes an enrolment or stops.
    pub(crate) changed: Notify,
    pub(super) uses: Uses,
    pub(crate) rest_gate: RestGate,
    /// Held while an instance starts or shuts down.
    pub(super) replacing: tokio::sync::Mutex<()>,
    /// Set once no new instance may start.
    is_closed: AtomicBool,
    /// Tracks the tasks that start or stop an instance, and the keeper's blocking calls.
    busy: TaskTracker,
}

/// The role in which an instance starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StartRole {
    Follows,
    /// Resumes the leadership of the previous instance.
    ResumesLeading,
}

/// The inputs for starting an instance.
#[derive(Clone)]
pub(super) struct InstanceFactory {
    tasks: Arc<CoreTasks>,
    group: GroupId,
    configs: Configs,
    replica: ReplicaId,
    peers: Arc<dyn Peers>,
    /// Tracks the state machines that are still alive, of the current instance and of earlier ones.
    machines: TaskTracker,
}

impl Instances {
    /// Opens what the group has on disk, and starts the first instance.
    pub(crate) async fn open(
        context: GroupContext,
        home: &Handle,
        opening: OpenGroupSpec,
        machine: Machine,
    ) -> Result<Self, OpenGroupError> {
        let HomeCore { tasks, sole_core } = context.home_cores.of(home);
        let starter = InstanceFactory {
            tasks,
            group: opening.id,
            configs: context.configs.clone(),
            replica: context.settings.replica,
            peers: context.peers.clone(),
            machines: TaskTracker::new(),
        };
        let stands_first = match &opening.start {
            GroupStart::Found(voters) => voters.first() == Some(&starter.replica),
            GroupStart::Join => false,
        };
        let election_timeout = context.settings.election_timeout;
        let ticks = Ticks::new(&context.settings);
        let pulses = context.pulses.clone();
        let campaigns = context.campaigns.clone();
        let installing = context.installing.clone();
        let open = move || open_shared(&context, opening, machine);
        let OpenedGroup { shared, hibernates } =
            process::blocking_on(home, open).await.map_err(crashed)??;
        let last = shared.last_applied();
        let current = match last.filter(|_| hibernates) {
            Some(last) => InstanceState::Hibernates(Arc::new(Dormant {
                last,
                leader: starter.replica,
                role: DormantRole::Leads(Box::default()),
            })),
            None => {
                let started = starter.clone().start(shared.clone(), StartRole::Follows);
                let raft = starter.tasks.spawn(started).await.map_err(crashed)??;
                InstanceState::Runs(Arc::new(raft))
            }
        };
        let sole = SoleWriter::new(sole_core, &shared);
        if let InstanceState::Hibernates(dormant) = &current {
            sole.open(*dormant.last.leader_id, false);
        }
        Ok(Self {
            shared,
            sole,
            stands_first,
            election_timeout,
            ticks,
            starter,
            home: home.clone(),
            pulses,
            campaigns,
            installing,
            last_quiet: Mutex::default(),
            rest_gate: RestGate::default(),
            uses: Uses::new(matches!(current, InstanceState::Runs(_))),
            current: RwLock::new(current),
            changed: Notify::new(),
            replacing: tokio::sync::Mutex::default(),
            is_closed: AtomicBool::new(false),
            busy: TaskTracker::new(),
        })
    }

    pub(crate) fn state(&self) -> InstanceState {
        self.current.read().clone()
    }

    /// The running instance; `None` while the group hibernates. To start one then, see [`Instances::awake`].
    pub(crate) fn current(&self) -> Option<Arc<Instance>> {
        match self.state() {
            InstanceState::Runs(raft) => Some(raft),
            InstanceState::Hibernates(_) => None,
        }
    }

    /// `None` while an instance runs.
    pub(crate) fn dormant(&self) -> Option<Arc<Dormant>> {
        match self.state() {
            InstanceState::Runs(_) => None,
            InstanceState::Hibernates(dormant) => Some(dormant),
        }
    }

    pub(super) fn set_current(&self, current: InstanceState) {
        *self.current.write() = current;
        self.changed.notify_waiters();
    }

    pub(crate) fn group(&self) -> GroupId {
        self.starter.group
    }

    pub(crate) fn tasks(&self) -> &CoreTasks {
        &self.starter.tasks
    }

    /// Sends a request without entries to this group's replica `to`. `timeout` counts from this call.
    pub(crate) fn ask(
        &self,
        to: ReplicaId,
        kind: RequestKind,
        head: Bytes,
        timeout: Duration,
    ) -> impl Future<Output = Result<PeerReply, PeerCallError>> + use<> {
        let request = PeerRequest {
            group: self.group(),
            kind,
            head,
            entries: Vec::new(),
        };
        let called = self.starter.peers.call(to, request, timeout);
        async { called.await?.await }
    }

    /// Waits until no instance is being replaced.
    pub(crate) async fn wait_for_replacement(&self) {
        drop(self.replacing.lock().await);
    }

    /// Restarts the instance on the same log. Pending proposals complete with an unknown outcome. An error means that
    /// the group has stopped.
    #[boxed]
    pub(crate) async fn replace(self: &Arc<Self>) -> Result<(), OpenGroupError> {
        let this = self.clone();
        let replaced = self.change(async move {
            let _alone = this.replacing.lock().await;
            this.drain_sole().await?;
            this.shut_down().await;
            this.restart().await
        });
        replaced.await?
    }

    /// Drains and closes the sole writer, so that an instance can start. The caller holds `replacing`.
    pub(super) async fn drain_sole(&self) -> Result<(), OpenGroupError> {
        self.sole
            .drain()
            .await
            .map_err(|reason| OpenGroupError::Stopped { reason })
    }

    /// Purges the log up to the stored snapshot if the sole writer is open. Otherwise returns false, and the caller
    /// must purge through Raft.
    pub(crate) async fn purge_as_sole(&self, upto: RaftLogId) -> bool {
        let _alone = self.replacing.lock().await;
        let is_sole = self.sole.is_open() && !self.is_closed();
        if is_sole && let Err(error) = LogStore::new(self.shared.clone()).purge(upto).await {
            self.sole.stop(&error.to_string());
        }
        is_sole
    }

    /// Starts a follower instance after the previous one was shut down while busy.
    pub(super) async fn restart(&self) -> Result<(), OpenGroupError> {
        self.check_open()?;
        // As at startup, the applied state must not be ahead of the durable log.
        let synced = persist(&self.shared, |shared| Ok(shared.log.sync()?)).await;
        synced.map_err(|source| OpenGroupError::Contents { source })?;
        self.set_current(InstanceState::Runs(self.start(StartRole::Follows).await?));
        self.uses.open();
        Ok(())
    }

    /// Runs `change` on the home core to completion, even if the caller is cancelled.
    pub(super) async fn change<T: Send + 'static>(
        &self,
        change: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, OpenGroupError> {
        let change = self.busy.track_future(change);
        process::spawn_on(&self.home, change).await.map_err(crashed)
    }

    /// Announces the next leader to the other voters.
    pub(crate) async fn hand_over(&self, handover: Handover) {
        let network = self.starter.network(&self.shared);
        handover.send(&network, self.election_timeout).await;
    }

    /// The tracker that counts the keeper's blocking calls, for [`Instances::wait_for_log_release`].
    pub(crate) fn calls(&self) -> TaskTracker {
        self.busy.clone()
    }

    /// Waits until no task holds the log, so that it can be reopened.
    pub(crate) async fn wait_for_log_release(&self) {
        self.busy.close();
        self.busy.wait().await;
    }

    /// Stops the instance permanently.
    pub(crate) async fn stop(&self) {
        self.is_closed.store(true, Ordering::Release);
        // Stop the writer before taking the lock, because a drain holds the lock while it waits for the writer.
        self.sole.stop("it was stopped");
        let _last = self.replacing.lock().await;
        self.shut_down().await;
        // While the group hibernates, only this notification makes the keeper notice the stop.
        self.changed.notify_waiters();
    }

    /// Whether no new instance may start.
    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire) || self.shared.is_stopping()
    }

    pub(crate) fn check_open(&self) -> Result<(), OpenGroupError> {
        match self.is_closed() {
            true => Err(OpenGroupError::Stopped {
                reason: "it is being closed".into(),
            }),
            false => Ok(()),
        }
    }

    /// Starts a new instance. The future must not be cancelled.
    pub(super) async fn start(&self, begins: StartRole) -> Result<Arc<Instance>, OpenGroupError> {
        let started = self.starter.clone().start(self.shared.clone(), begins);
        self.tasks()
            .spawn(started)
            .await
            .map_err(crashed)?
            .map(Arc::new)
    }

    pub(super) async fn shut_down(&self) {
        let raft = match self.state() {
            InstanceState::Runs(raft) => raft,
            InstanceState::Hibernates(dormant) => return dormant.end_enrolments(),
        };
        if let Err(error) = raft.shutdown().await {
            tracing::error!(log = %self.shared.log.path().display(), %error, "Raft has crashed");
        }
        // openraft does not wait for its apply task, which must not run concurrently with the next instance's.
        self.starter.machines.close();
        self.starter.machines.wait().await;
    }
}

impl InstanceFactory {
    fn network(&self, shared: &Arc<GroupShared>) -> Network {
        Network::new(self.group, self.peers.clone(), shared)
    }

    /// Creates the instance. Must run as one of `tasks`, because openraft spawns its own tasks on the caller's
    /// executor.
    async fn start(
        self,
        shared: Arc<GroupShared>,
        begins: StartRole,
    ) -> Result<Instance, OpenGroupError> {
        let log = shared.log.clone();
        let failed = |error: &dyn std::fmt::Display| {
            let reason = error.to_string();
            // Startup reads entries to apply them, so it can hit damage.
            match log.damaged_files().is_empty() {
                true => OpenGroupError::Raft { reason },
                false => stopped_by(&log, std::io::Error::other(reason).into()),
            }
        };
        let store = LogStore::new(shared.clone());
        let network = self.network(&shared);
        let is_new = shared.newcomer.is_new();
        let machine = GroupStateMachine::new(shared, self.machines.token());
        let id = self.replica.get();
        let config = match begins {
            StartRole::Follows => self.configs.follows,
            StartRole::ResumesLeading => self.configs.resumes_leading,
        };
        let raft = Raft::new(id, config, network, store, machine).await;
        let raft = raft.map_err(|error| failed(&error))?;
        raft.runtime_config().elect(!is_new);
        // Only a sole voter stands for election at once. With other voters there may already be a leader, so the
        // election timeout decides. This reads Raft's state because the metrics do not report the members yet.
        let is_to_stand = raft.with_raft_state(move |state| {
            let members = state.membership_state.effective();
            let vote = state.vote_ref();
            let leads = vote.committed && vote.leader_id.voted_for == id;
            members.voter_ids().eq([id]) && !leads
        });
        let is_to_stand = is_to_stand.await.map_err(|error| failed(&error))?;
        if !is_new && is_to_stand {
            let elect = raft.trigger().elect(false).await;
            elect.map_err(|error| failed(&error))?;
        }
        Ok(raft)
    }
}

fn crashed(error: impl std::fmt::Display) -> OpenGroupError {
    OpenGroupError::Raft {
        reason: error.to_string(),
    }
}

#[cfg(test)]
mod tests;
