//! openraft's state machine: applies committed entries and serves the snapshot.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::applier::Applier;
use super::persist::persist;
use super::shared::{GroupShared, blocking};
use super::types::{RaftLogId, RaftSnapshot, SnapshotMeta, StoredMembership, Types};

/// The state machine of one group.
pub(crate) struct GroupStateMachine {
    shared: Arc<GroupShared>,
    applier: Applier,
    /// Signals on drop that nothing more is applied.
    _alive: TaskTrackerToken,
}

impl GroupStateMachine {
    pub(crate) fn new(shared: Arc<GroupShared>, alive: TaskTrackerToken) -> Self {
        Self {
            applier: Applier::new(shared.clone()),
            shared,
            _alive: alive,
        }
    }
}

impl RaftStateMachine<Types> for GroupStateMachine {
    type SnapshotData = Bytes;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<RaftLogId>, StoredMembership), io::Error> {
        let applied = self.shared.applied.read();
        Ok((applied.position.last, applied.position.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<Types>, io::Error>> + Unpin + Send,
    {
        self.applier.begin();
        let mut answers = Vec::new();
        while let Some((entry, responder)) = entries.try_next().await? {
            let answer = self.applier.apply(&entry)?;
            answers.extend(responder.map(|responder| (responder, answer)));
        }
        self.applier.publish();
        for (responder, answer) in answers {
            responder.send(answer);
        }
        Ok(())
    }

    /// Returns a builder for the snapshot that the keeper has stored or, with `force`, for a snapshot of the applied
    /// state.
    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<SnapshotBuilder> {
        if !force && self.shared.snapshot.lock().is_none() {
            return None;
        }
        Some(SnapshotBuilder {
            shared: self.shared.clone(),
            of_applied: force,
        })
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder {
            shared: self.shared.clone(),
            of_applied: false,
        }
    }

    async fn install_snapshot(
        &mut self,
        _meta: &SnapshotMeta,
        snapshot: Bytes,
    ) -> Result<(), io::Error> {
        persist(&self.shared, move |shared| {
            shared.install_snapshot(snapshot.clone())
        })
        .await
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<RaftSnapshot>, io::Error> {
        Ok(current(&self.shared))
    }
}

fn current(shared: &GroupShared) -> Option<RaftSnapshot> {
    let stored = shared.snapshot.lock().clone()?;
    Some(RaftSnapshot {
        meta: stored.position.meta(),
        // The bytes are empty if they are only on disk. The network layer then reads them when it sends the snapshot.
        snapshot: stored.cached.unwrap_or_default(),
    })
}

/// Returns the stored snapshot, so that failing to write a new one does not stop Raft.
pub(crate) struct SnapshotBuilder {
    shared: Arc<GroupShared>,
    of_applied: bool,
}

impl RaftSnapshotBuilder<Types> for SnapshotBuilder {
    type SnapshotData = Bytes;

    async fn build_snapshot(&mut self) -> Result<RaftSnapshot, io::Error> {
        if self.of_applied {
            let shared = self.shared.clone();
            blocking(move || shared.snapshot_applied()).await?;
        }
        current(&self.shared).ok_or_else(|| io::Error::other("there is no snapshot"))
    }
}
