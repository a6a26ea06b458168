//! All groups of one data directory.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use boxed::boxed;
use futures_util::future::join_all;
use model::{Clock, GroupId, PartitionIndex, TopicId};
use parking_lot::{Mutex, RwLock};
use peers::{Inboxes, Peers};
use segment_log::{LogDirectory, LogSettings, OpenLogError};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, watch};

use crate::attached::{self, AttachedFactory, AttachedMachine};
use crate::cores::Cores;
use crate::error::{OpenGroupError, OpenReplicationError, RemoveGroupError};
use crate::group::{GroupContext, GroupOccupant, OpenGroupSpec, RaftGroup};
use crate::keeper::CAMPAIGNS_MAX;
use crate::log_group::LogGroup;
use crate::members::GroupStart;
use crate::modes::recovery::RecoveringReplica;
use crate::modes::recovery::doubt::{DoubtEnded, DoubtTask};
use crate::modes::recovery::repair::{OtherReplicas, RepairTask};
use crate::modes::{create_newcomer_marker, remove_newcomer_marker};
use crate::process;
use crate::producers::ProducerBudget;
use crate::pulse::Pulses;
use crate::raft::config::Configs;
use crate::raft::machine::Machine;
use crate::raft::pace::CatchUpLimiter;
use crate::raft::votes::Votes;
use crate::settings::{self, ReplicationSettings};
use crate::state_group::{self, StateGroup, StateMachine};

/// The groups of one data directory.
pub struct Replication {
    context: GroupContext,
    cores: Arc<Cores>,
    next_core: AtomicUsize,
    /// openraft's configuration per slowdown factor.
    slow: Mutex<BTreeMap<u32, Configs>>,
    groups: Arc<Mutex<GroupSlots>>,
    freed: watch::Sender<u64>,
    attached: OnceLock<AttachedFactory>,
    /// Routes this replica's calls to its own peer service.
    pub(crate) local_service: Arc<Inboxes>,
}

#[derive(Default)]
struct GroupSlots {
    /// `None` while a group is being opened or removed.
    open: BTreeMap<PathBuf, Option<Arc<dyn GroupOccupant>>>,
    /// The groups whose replica was in doubt, and has been readmitted by this process.
    readmitted: BTreeSet<PathBuf>,
    closed: bool,
}

impl Replication {
    /// Opens the data directory's vote journal. The groups will reach their other replicas through `peers`. Blocks.
    ///
    /// # Errors
    /// [`OpenReplicationError`].
    pub fn open(
        directory: Arc<LogDirectory>,
        clock: Arc<dyn Clock>,
        cores: Arc<Cores>,
        settings: ReplicationSettings,
        peers: Arc<dyn Peers>,
    ) -> Result<Arc<Self>, OpenReplicationError> {
        let votes = Arc::new(Votes::open(directory.disk().clone())?);
        let configs = Configs::new(&settings).map_err(OpenReplicationError::Settings)?;
        let context = GroupContext {
            pace: Arc::new(CatchUpLimiter::new(settings.catch_up_bytes_per_second)),
            producers: ProducerBudget::new(settings.producers_max),
            pulses: Pulses::open(peers.clone(), &settings),
            home_cores: Arc::default(),
            campaigns: Arc::new(Semaphore::new(CAMPAIGNS_MAX)),
            installing: Arc::new(Semaphore::new(1)),
            directory,
            clock,
            votes,
            settings,
            configs,
            peers,
        };
        Ok(Arc::new(Self {
            context,
            cores,
            next_core: AtomicUsize::new(0),
            slow: Mutex::default(),
            groups: Arc::default(),
            freed: watch::Sender::default(),
            attached: OnceLock::new(),
            local_service: Arc::default(),
        }))
    }

    /// Sets the machine that applies the commands of partitions opened from now on. Only the first call counts. Without
    /// it, a partition accepts no command and stops at one in its log.
    pub fn attach<M: AttachedMachine + Default>(&self) {
        self.attached.get_or_init(|| attached::make::<M>);
    }

    pub(crate) fn peers(&self) -> &dyn Peers {
        &*self.context.peers
    }

    /// The settings in force.
    pub fn settings(&self) -> &ReplicationSettings {
        &self.context.settings
    }

    /// Free bytes on the disk, if known.
    pub fn free_bytes(&self) -> Option<u64> {
        self.directory().disk().free_bytes().ok()
    }

    /// Limits catch-up traffic of replica moves, in bytes per second; `None` removes the limit.
    pub fn throttle(&self, bytes_per_second: Option<u64>) {
        self.context.pace.set_throttle(bytes_per_second);
    }

    pub(crate) fn directory(&self) -> &Arc<LogDirectory> {
        &self.context.directory
    }

    /// The cores that the groups live on.
    pub fn cores(&self) -> &Arc<Cores> {
        &self.cores
    }

    /// Opens the group at `partitions/<topic id>/<partition>`, or creates it according to `start`. It may not serve
    /// yet: see [`GroupHandle::serving`](crate::GroupHandle::serving).
    ///
    /// Heartbeats and elections slow down with `neighbours`, the number of groups on the same brokers. All replicas
    /// must always get the same number: a voter with a shorter timeout could elect another leader during the lease.
    #[boxed]
    pub async fn open_log_group(
        &self,
        topic: TopicId,
        partition: PartitionIndex,
        settings: LogSettings,
        start: GroupStart,
        neighbours: u64,
    ) -> Result<LogGroup, OpenGroupError> {
        let opening = OpenGroupSpec {
            id: GroupId::Log { topic, partition },
            path: log_path(topic, partition),
            key: log_key(topic, partition),
            settings,
            start,
        };
        let context = self.context_for(neighbours)?;
        let factory = self.attached.get().copied();
        let machine = factory.map_or_else(Machine::partition, Machine::partition_with);
        let group = self.open_group(context, opening, machine);
        Ok(LogGroup::new(group.await?))
    }

    /// Stops a group if it is open, and deletes its files and vote. Slices already returned stay valid. Retryable.
    #[boxed]
    pub async fn remove_log_group(
        &self,
        topic: TopicId,
        partition: PartitionIndex,
    ) -> Result<(), RemoveGroupError> {
        let path = log_path(topic, partition);
        let key = log_key(topic, partition);
        let open = self.groups.lock().open.insert(path.clone(), None);
        match open {
            Some(None) => return Err(RemoveGroupError::Busy { path }),
            Some(Some(group)) => group.stop().await,
            None => {}
        }
        let context = self.context.clone();
        let directory = path.clone();
        let remove = move || remove_files(&context, &directory, &key);
        let removed = process::blocking(remove).await;
        let mut groups = self.groups.lock();
        groups.open.remove(&path);
        groups.readmitted.remove(&path);
        removed.unwrap_or_else(|error| Err(RemoveGroupError::Crashed(error.to_string())))
    }

    /// Stops a group if it is open, and keeps its files.
    #[boxed]
    pub async fn close_log_group(&self, topic: TopicId, partition: PartitionIndex) {
        let path = log_path(topic, partition);
        let open = (self.groups.lock().open.get_mut(&path)).and_then(Option::take);
        // An empty slot belongs to a concurrent open or removal.
        if let Some(group) = open {
            group.stop().await;
            self.groups.lock().open.remove(&path);
        }
    }

    /// Claims a group's slot and returns its occupant. `None` if another caller has claimed it, or after shutdown.
    fn claim_slot(&self, path: &Path) -> Option<Option<Arc<dyn GroupOccupant>>> {
        let mut groups = self.groups.lock();
        if groups.closed {
            return None;
        }
        match groups.open.insert(path.to_owned(), None) {
            Some(None) => None,
            open => Some(open.flatten()),
        }
    }

    /// Repairs a partition's damaged log from `others` in the background, stopping the group first. Until nothing is
    /// missing, opening it returns [`OpenGroupError::Repairing`] and other replicas can read only its intact parts.
    /// `suspects` are files known to be damaged.
    #[boxed]
    pub async fn repair_log_group(
        &self,
        topic: TopicId,
        partition: PartitionIndex,
        settings: LogSettings,
        others: OtherReplicas,
        suspects: Vec<PathBuf>,
    ) {
        let recovering = self.recovering_log(topic, partition, settings, others);
        self.repair_group(recovering, suspects).await;
    }

    /// Like [`Replication::repair_log_group`], for the state group number `id` at `state/<name>`.
    #[boxed]
    pub async fn repair_state_group(
        &self,
        id: u16,
        name: &str,
        others: OtherReplicas,
        suspects: Vec<PathBuf>,
    ) {
        let recovering = self.recovering_state(id, name, others);
        self.repair_group(recovering, suspects).await;
    }

    async fn repair_group(&self, recovering: RecoveringReplica, suspects: Vec<PathBuf>) {
        let path = recovering.path.clone();
        // Nothing may open the log before the repair does: its recorded durable end may not be on disk yet.
        let Some(open) = self.claim_slot(&path) else {
            return;
        };
        if let Some(group) = open {
            group.stop().await;
        }
        let directory = self.context.directory.clone();
        let released = path.clone();
        // Current readers can continue: their open files stay unchanged.
        let release = move || directory.release_log(&released);
        let is_released = process::blocking(release).await.is_ok();
        let task = RepairTask::new();
        let free = self.frees(path.clone());
        let mut groups = self.groups.lock();
        if !is_released || groups.closed {
            groups.open.remove(&path);
            return;
        }
        groups.open.insert(path, Some(task.clone()));
        // Under the lock, so that a concurrent stop finds the task started.
        task.begin(recovering, suspects, free);
    }

    /// Starts the background readmission of a replica in doubt since run `since`, after opening it returned
    /// [`OpenGroupError::InDoubt`]. Opening keeps returning that until a leader among `others` has restored the log, or
    /// none can and the loss is accepted. `accepted` is the last run whose doubts are accepted as lost.
    pub fn readmit_log_group(
        &self,
        topic: TopicId,
        partition: PartitionIndex,
        settings: LogSettings,
        others: OtherReplicas,
        since: u64,
        accepted: u64,
    ) {
        let recovering = self.recovering_log(topic, partition, settings, others);
        self.readmit_group(recovering, DoubtTask::new(since, accepted));
    }

    /// Like [`Replication::readmit_log_group`], for the state group number `id` at `state/<name>`. Only damage to the
    /// append journal puts a state group in doubt, and its loss is never accepted.
    pub fn readmit_state_group(&self, id: u16, name: &str, others: OtherReplicas, since: u64) {
        let recovering = self.recovering_state(id, name, others);
        self.readmit_group(recovering, DoubtTask::new(since, 0));
    }

    fn recovering_log(
        &self,
        topic: TopicId,
        partition: PartitionIndex,
        settings: LogSettings,
        others: OtherReplicas,
    ) -> RecoveringReplica {
        RecoveringReplica {
            context: self.context.clone(),
            home: self.next_home(),
            group: GroupId::Log { topic, partition },
            path: log_path(topic, partition),
            key: log_key(topic, partition),
            settings,
            others,
        }
    }

    fn recovering_state(&self, id: u16, name: &str, others: OtherReplicas) -> RecoveringReplica {
        RecoveringReplica {
            context: self.context.clone(),
            home: self.next_home(),
            group: GroupId::State(id),
            path: state_path(name),
            key: state_key(name),
            settings: state_group::log_settings(),
            others,
        }
    }

    fn readmit_group(&self, recovering: RecoveringReplica, task: Arc<DoubtTask>) {
        let path = recovering.path.clone();
        let free = self.frees(path.clone());
        let readmitted = self.groups.clone();
        let key = path.clone();
        let mut groups = self.groups.lock();
        if groups.closed || groups.open.contains_key(&path) {
            return;
        }
        groups.open.insert(path, Some(task.clone()));
        // Under the lock, so that a concurrent stop finds the task started.
        task.begin(recovering, move |ended| {
            if ended == DoubtEnded::Readmitted {
                readmitted.lock().readmitted.insert(key);
            }
            free();
        });
    }

    /// Returns the callback that frees a recovery task's slot and notifies the watchers.
    fn frees(&self, path: PathBuf) -> impl FnOnce() + Send + 'static {
        let groups = self.groups.clone();
        let freed = self.freed.clone();
        move || {
            let mut groups = groups.lock();
            // A caller that took the task out of the slot stops it and owns the slot.
            if let Some(Some(_)) = groups.open.get(&path) {
                groups.open.remove(&path);
            }
            drop(groups);
            freed.send_modify(|count| *count += 1);
        }
    }

    /// Assigns cores round-robin.
    fn next_home(&self) -> Handle {
        let core = self.next_core.fetch_add(1, Ordering::Relaxed);
        self.cores.handle(core).clone()
    }

    /// Whether this process readmitted the replica, as opposed to starting it with an accepted loss.
    pub fn was_readmitted(&self, topic: TopicId, partition: PartitionIndex) -> bool {
        let path = log_path(topic, partition);
        self.groups.lock().readmitted.contains(&path)
    }

    /// A receiver that is notified when a group that was under repair or in doubt may be opened again.
    pub fn freed(&self) -> watch::Receiver<u64> {
        self.freed.subscribe()
    }

    /// Accepts the loss for this replica's doubts that arose up to run `upto`. Does nothing if it is not in doubt.
    pub fn accept_loss(&self, topic: TopicId, partition: PartitionIndex, upto: u64) {
        let groups = self.groups.lock();
        if let Some(Some(group)) = groups.open.get(&log_path(topic, partition)) {
            group.accept_loss(upto);
        }
    }

    /// Opens the state group number `id` at `state/<name>`, or creates it according to `start`.
    pub async fn open_state_group<M: StateMachine>(
        &self,
        id: u16,
        name: &'static str,
        machine: M,
        start: GroupStart,
    ) -> Result<StateGroup<M>, OpenGroupError> {
        let opening = OpenGroupSpec {
            id: GroupId::State(id),
            path: state_path(name),
            key: state_key(name),
            settings: state_group::log_settings(),
            start,
        };
        let machine = Arc::new(RwLock::new(machine));
        let commands = Machine::commands(machine.clone());
        let group = self.open_group(self.context.clone(), opening, commands);
        Ok(StateGroup::new(group.await?, machine))
    }

    /// Stops every group. The caller then closes the log directory and the cores, in that order. A call that is still
    /// opening a group stops it and fails; it is not awaited, because on a full disk it may retry for ever.
    #[boxed]
    pub async fn shutdown(&self) {
        let open: Vec<_> = {
            let mut groups = self.groups.lock();
            groups.closed = true;
            let open = groups.open.values_mut().filter_map(Option::take);
            open.collect()
        };
        join_all(open.iter().map(|group| group.stop())).await;
        self.context.pulses.close();
    }

    /// The group context, with intervals stretched for `neighbours` groups.
    fn context_for(&self, neighbours: u64) -> Result<GroupContext, OpenGroupError> {
        let mut context = self.context.clone();
        let slower = settings::slowdown_factor(neighbours);
        if slower > 1 {
            context.settings.heartbeat_interval *= slower;
            context.settings.election_timeout *= slower;
            context.configs = match self.slow.lock().entry(slower) {
                Entry::Occupied(known) => known.get().clone(),
                Entry::Vacant(new) => {
                    let slow = Configs::new(&context.settings);
                    let slow = slow.map_err(|reason| OpenGroupError::Raft { reason })?;
                    new.insert(slow).clone()
                }
            };
        }
        Ok(context)
    }

    /// Claims the group's slot and opens the group. Boxed, so that openraft's code is compiled once in this crate and
    /// not in every caller's.
    #[boxed]
    async fn open_group(
        &self,
        context: GroupContext,
        opening: OpenGroupSpec,
        machine: Machine,
    ) -> Result<Arc<RaftGroup>, OpenGroupError> {
        let path = opening.path.clone();
        {
            let mut groups = self.groups.lock();
            if groups.closed {
                return Err(shutting_down());
            }
            if let Some(open) = groups.open.get(&path) {
                let recovering = open.as_ref().and_then(|open| open.recovering());
                return Err(recovering.unwrap_or(OpenGroupError::AlreadyOpen { path }));
            }
            groups.open.insert(path.clone(), None);
        }
        let opened = RaftGroup::open(context, self.next_home(), opening, machine).await;
        {
            let mut groups = self.groups.lock();
            if let Ok(group) = &opened
                && !groups.closed
            {
                groups.open.insert(path, Some(group.clone()));
                return opened;
            }
            groups.open.remove(&path);
        }
        // A shutdown that began meanwhile has found the slot empty, so this call must stop the group.
        let group = opened?;
        group.stop().await;
        Err(shutting_down())
    }
}

fn shutting_down() -> OpenGroupError {
    let reason = "the broker is shutting down".into();
    OpenGroupError::Stopped { reason }
}

pub(crate) fn state_path(name: &str) -> PathBuf {
    Path::new("state").join(name)
}

pub(crate) fn log_path(topic: TopicId, partition: PartitionIndex) -> PathBuf {
    Path::new("partitions")
        .join(topic.to_string())
        .join(partition.to_string())
}

pub(crate) fn log_key(topic: TopicId, partition: PartitionIndex) -> Vec<u8> {
    let partition = partition.get().to_be_bytes();
    [&b"p"[..], topic.as_bytes(), &partition].concat()
}

pub(crate) fn state_key(name: &str) -> Vec<u8> {
    [b"s", name.as_bytes()].concat()
}

/// Deletes a group's files. The vote goes last, because a log without a vote looks like a replica that lost its vote.
/// Blocks.
fn remove_files(context: &GroupContext, path: &Path, key: &[u8]) -> Result<(), RemoveGroupError> {
    let io = |source| OpenLogError::Io {
        path: path.to_owned(),
        source,
    };
    let disk = context.directory.disk();
    // Mark the replica as a newcomer first. If it rejoins, files left by a crash here must not be mistaken for its
    // complete log.
    create_newcomer_marker(&**disk, path).map_err(io)?;
    context.directory.remove_log(path)?;
    context.votes.forget(key)?;
    let removed = remove_newcomer_marker(&**disk, path).and_then(|()| match path.parent() {
        Some(topic) if disk.list(topic)?.is_empty() => disk.remove_directory(topic),
        _ => Ok(()),
    });
    match removed {
        // Once the marker is deleted, the removal of another partition may delete the topic's directory at any time.
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        removed => Ok(removed.map_err(io)?),
    }
}
