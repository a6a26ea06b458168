//! A group whose log holds commands of a state machine in memory.

pub(crate) mod forward;

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use model::{LogIndex, ReplicaId};
use parking_lot::RwLock;
use peers::RequestKind;
use segment_log::LogSettings;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::error::{ProposeError, ReadIndexError};
use crate::group::RaftGroup;
use crate::group_handle::GroupHandle;

/// Each time this many bytes of commands have been written, the state is stored and the log before it is deleted. For a
/// larger state the threshold is the state's own size, unless the disk is nearly full.
const SEGMENT_BYTES: u64 = 1 << 20;

/// Poll interval during catch-up; entries other than commands send no notification.
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(2);

/// A pure state machine: the same commands give the same state and answers on every replica. `Default` must return the
/// state before the first command.
pub trait StateMachine: Default + Send + Sync + 'static {
    /// Applies a command and returns its result, which may be a refusal. Must not panic on any input.
    ///
    /// # Errors
    /// The bytes cannot be decoded, regardless of the state. Such a command is not written. If a newer version wrote
    /// it, the replica stops before it, because skipping it would diverge from the other replicas.
    fn apply(&mut self, command: &[u8]) -> Result<Bytes, String>;

    /// Encodes the whole state.
    fn snapshot(&self) -> Bytes;

    /// Replaces the whole state. Fails on malformed bytes. The group then stops, so the old state need not survive.
    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String>;

    /// Validates a snapshot before a replica stores it. The default restores it into a new machine, so a machine whose
    /// state is too large to be held twice overrides this.
    fn check(snapshot: &[u8]) -> Result<(), String> {
        Self::default().restore(snapshot)
    }
}

/// A handle to a state group. Clones share it.
pub struct StateGroup<M: StateMachine> {
    handle: GroupHandle,
    machine: Arc<RwLock<M>>,
}

/// Another replica's answer to [`RequestKind::AppliedIndex`].
struct AppliedIndexReply {
    /// End index of the replica's applied entries (exclusive).
    index: LogIndex,
    /// Whether the replica leads under a lease.
    is_current: bool,
}

impl<M: StateMachine> StateGroup<M> {
    pub(crate) fn new(group: Arc<RaftGroup>, machine: Arc<RwLock<M>>) -> Self {
        let handle = GroupHandle { group };
        Self { handle, machine }
    }

    /// Proposes a command and waits for its result, forwarding it once if another replica leads. After
    /// [`ProposeError::NotLeader`] it was not written.
    pub async fn propose(&self, command: Bytes) -> Result<Bytes, ProposeError> {
        self.group.propose_anywhere(command).await
    }

    /// Proposes a command without forwarding it, for decisions that only the leader may make.
    pub async fn propose_here(&self, command: Bytes) -> Result<Bytes, ProposeError> {
        self.group.propose_command(command).await
    }

    /// Reads the locally applied state. Keep `look` short: it blocks applying.
    pub fn read<R>(&self, look: impl FnOnce(&M) -> R) -> R {
        look(&self.machine.read())
    }

    /// A receiver of the number of commands applied since the start, updated after each pass over newly committed
    /// entries. An installed snapshot counts as one command.
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.group.shared.commands().applied.subscribe()
    }

    /// End index of the applied entries (exclusive). Comparable across replicas.
    pub fn applied_index(&self) -> LogIndex {
        self.group.shared.applied.read().position.next()
    }

    /// Waits up to `within` until this replica has applied what the leader had at the time of the call. Returns at once
    /// if there is no contact with a leader, or the leader's version does not support this request.
    ///
    /// Returns true if this replica caught up with a leader that held its lease, which means that all acknowledged
    /// commands are applied here.
    pub async fn catch_up(&self, within: Duration) -> bool {
        let here = self.group.replica;
        let Some(leader) = self
            .leader()
            .filter(|leader| *leader != here && self.hears_leader())
        else {
            return self.serves() && self.is_confirmed();
        };
        let caught_up = async {
            let there = self.applied_index_of(leader, within).await?;
            while self.applied_index() < there.index {
                sleep(CATCH_UP_INTERVAL).await;
            }
            Some(there.is_current)
        };
        timeout(within, caught_up).await == Ok(Some(true))
    }

    /// Waits up to `within` until another replica has applied what this one has now, and returns whether it has.
    pub async fn await_applied_at(&self, other: ReplicaId, within: Duration) -> bool {
        let wanted = self.applied_index();
        let applied = async {
            let mut pause = CATCH_UP_INTERVAL;
            while (self.applied_index_of(other, within).await).is_none_or(|it| it.index < wanted) {
                sleep(pause).await;
                pause = (pause * 2).min(within / 20);
            }
        };
        timeout(within, applied).await.is_ok()
    }

    /// Asks another replica how far it has applied the log.
    async fn applied_index_of(
        &self,
        other: ReplicaId,
        within: Duration,
    ) -> Option<AppliedIndexReply> {
        let instances = &self.group.instances;
        let asked = instances.ask(other, RequestKind::AppliedIndex, Bytes::new(), within);
        let reply = asked.await.ok()?;
        let index = LogIndex::new(u64::from_be_bytes(*reply.head.first_chunk()?));
        // Older versions send only the index.
        let is_current = reply.head.get(size_of::<u64>()) != Some(&0);
        Some(AppliedIndexReply { index, is_current })
    }

    /// Asks a quorum to confirm that this replica leads. On success, its applied state is at least as new as anything
    /// that any leader has served before.
    pub async fn confirm(&self) -> Result<(), ReadIndexError> {
        self.group.confirm().await
    }

    /// The last known leader.
    pub fn leader(&self) -> Option<ReplicaId> {
        self.group.known_leader()
    }

    /// Waits until this replica serves the group no longer, or the group has stopped.
    pub async fn stops_serving(&self) {
        self.group.stops_serving().await;
    }
}

impl<M: StateMachine> Deref for StateGroup<M> {
    type Target = GroupHandle;

    fn deref(&self) -> &GroupHandle {
        &self.handle
    }
}

impl<M: StateMachine> Clone for StateGroup<M> {
    fn clone(&self) -> Self {
        Self {
            handle: self.handle.clone(),
            machine: self.machine.clone(),
        }
    }
}

/// The log settings of a state group. Its log is small and always synced, and no client reads it.
pub(crate) fn log_settings() -> LogSettings {
    LogSettings {
        segment_bytes: SEGMENT_BYTES,
        tail_cache_bytes: 64 << 10,
        ..LogSettings::default()
    }
}
