//! A group whose log holds commands of a state machine in memory.

pub(crate) mod forward;

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use model::{LogIndex, ReplicaId};
use parking_lot::RwLock;
use peers::{PeerRequest, RequestKind};
use segment_log::LogSettings;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::error::{ProposeError, ReadIndexError};
use crate::group::Group;
use crate::group_handle::GroupHandle;

/// The state is stored, and the log before it deleted, each time this many bytes of commands were written.
const SEGMENT_BYTES: u64 = 1 << 20;

/// How often a replica that catches up looks: entries that are no commands wake nobody.
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(2);

/// A pure state machine: the same commands give the same state and answers everywhere. The default one is that before
/// the first command.
pub trait StateMachine: Default + Send + Sync + 'static {
    /// Does a command and returns its answer; a refusal is an answer too. Must not panic, whatever the bytes.
    ///
    /// # Errors
    /// A text, where the bytes cannot be read, whatever the state. Such a command is not written; where it was, by a newer
    /// version, the replica stops before it: one that passed over it would differ from those that could read it.
    fn apply(&mut self, command: &[u8]) -> Result<Bytes, String>;

    /// The whole state.
    fn snapshot(&self) -> Bytes;

    /// Replaces the whole state.
    ///
    /// # Errors
    /// A text, where the bytes make no sense. The state is then as it was.
    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String>;
}

/// A handle to a state group. Clones share it.
pub struct StateGroup<M: StateMachine> {
    handle: GroupHandle,
    machine: Arc<RwLock<M>>,
}

impl<M: StateMachine> StateGroup<M> {
    /// Of a group whose commands go to this machine.
    pub(crate) fn new(group: Arc<Group>, machine: Arc<RwLock<M>>) -> Self {
        let handle = GroupHandle { group };
        Self { handle, machine }
    }

    /// Proposes a command and waits for its answer. Where another replica leads, the command is sent there, once.
    ///
    /// # Errors
    /// [`ProposeError`]; it was not written where it says [`ProposeError::NotLeader`].
    pub async fn propose(&self, command: Bytes) -> Result<Bytes, ProposeError> {
        self.group.propose_anywhere(command).await
    }

    /// Proposes a command where this replica leads, and nowhere else: for one that only the leader may decide upon.
    ///
    /// # Errors
    /// [`ProposeError`], as [`StateGroup::propose`].
    pub async fn propose_here(&self, command: Bytes) -> Result<Bytes, ProposeError> {
        self.group.propose_command(command).await
    }

    /// Looks at the state as it is applied here. Keep it short: applying waits meanwhile.
    pub fn read<R>(&self, look: impl FnOnce(&M) -> R) -> R {
        look(&self.machine.read())
    }

    /// Counts applied commands since the start; changes with each round of them.
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.group.shared.commands().subscribe()
    }

    /// Behind the last entry that is applied here: a state is as new as another one, wherever that is, if this is no less.
    pub fn applied_index(&self) -> LogIndex {
        self.group.shared.applied.read().position.next()
    }

    /// Waits until all is applied here that the leader had applied when this was called; for `within` at most, and not at all
    /// where no leader is heard, or it is of a version that does not say.
    pub async fn catch_up(&self, within: Duration) {
        let here = self.group.replica;
        let Some(leader) = self
            .leader()
            .filter(|leader| *leader != here && self.hears_leader())
        else {
            return;
        };
        let request = PeerRequest {
            group: self.group.id,
            kind: RequestKind::AppliedIndex,
            head: Bytes::new(),
            entries: Vec::new(),
        };
        let caught_up = async {
            let reply = self
                .group
                .peers
                .call(leader, request, within)
                .await
                .ok()?
                .await
                .ok()?;
            let index = LogIndex::new(u64::from_be_bytes(*reply.head.first_chunk()?));
            while self.applied_index() < index {
                sleep(CATCH_UP_INTERVAL).await;
            }
            Some(())
        };
        let _ = timeout(within, caught_up).await;
    }

    /// Has a quorum confirm that this replica leads: what it has applied is no older than what any leader has told before.
    ///
    /// # Errors
    /// [`ReadIndexError`].
    pub async fn confirm(&self) -> Result<(), ReadIndexError> {
        self.group.confirm().await
    }

    /// Who leads, as far as this replica knows.
    pub fn leader(&self) -> Option<ReplicaId> {
        self.group.leader().0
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

/// A state group's log is small, always synced, and nobody reads its batches.
pub(crate) fn log_settings() -> LogSettings {
    LogSettings {
        segment_bytes: SEGMENT_BYTES,
        tail_cache_bytes: 64 << 10,
        ..LogSettings::default()
    }
}
