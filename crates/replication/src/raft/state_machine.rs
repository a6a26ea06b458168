//! openraft's state machine: applies committed entries, captures checkpoints at segment bases and serves the snapshot.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{Stream, TryStreamExt};
use model::LogIndex;
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::evictions::EvictionReporter;
use super::persist::persist;
use super::proposal::ApplyResult;
use super::shared::{GroupShared, blocking};
use super::types::{RaftLogId, RaftSnapshot, SnapshotMeta, StoredMembership, Types};

/// The state machine of one group.
pub(crate) struct GroupStateMachine {
    shared: Arc<GroupShared>,
    bases: Bases,
    forgotten: EvictionReporter,
    /// Signals on drop that nothing more is applied.
    _alive: TaskTrackerToken,
}

/// The segment bases that are still to be applied.
#[derive(Default)]
struct Bases {
    ahead: VecDeque<LogIndex>,
    last: Option<LogIndex>,
}

impl GroupStateMachine {
    pub(crate) fn new(shared: Arc<GroupShared>, alive: TaskTrackerToken) -> Self {
        Self {
            shared,
            bases: Bases::default(),
            forgotten: EvictionReporter::new(),
            _alive: alive,
        }
    }

    /// Picks up new segments.
    fn refresh_bases(&mut self) {
        let last = self.shared.log.last_base();
        if !self.shared.bases_moved() && last == self.bases.last {
            return;
        }
        let applied = self.shared.applied.read().position.last;
        let next = applied.map_or(0, |applied| applied.index + 1);
        let bases = self.shared.log.segment_bases().into_iter();
        self.bases.ahead = bases.filter(|base| base.get() >= next.max(1)).collect();
        self.bases.last = last;
    }

    /// Before a segment's first entry is applied, hands the state to the keeper.
    fn checkpoint_before(&mut self, index: u64) {
        while let Some(base) = self.bases.ahead.front().filter(|base| base.get() <= index) {
            let base = *base;
            self.bases.ahead.pop_front();
            let applied = self.shared.applied.read();
            let reaches = applied.position.last.map(|last| last.index + 1);
            if base.get() == index && reaches == Some(index) {
                let state = applied.freeze();
                self.shared.checkpoints.lock().push((base, state));
                self.shared.keeper.notify_one();
            }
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
        self.refresh_bases();
        let mut answers = Vec::new();
        let (mut commands, mut forgotten) = (0, 0);
        while let Some((entry, responder)) = entries.try_next().await? {
            self.checkpoint_before(entry.log_id.index);
            let answer = {
                let mut applied = self.shared.applied.write();
                applied.apply_counting(&entry, &mut forgotten)?
            };
            commands += u64::from(match answer {
                ApplyResult::Command(_) => true,
                ApplyResult::LogStart(_) => self.shared.has_attached(),
                ApplyResult::Nothing | ApplyResult::Produced(_) => false,
            });
            if let Some(responder) = responder {
                answers.push((responder, answer));
            }
        }
        // Publish before responding: a producer with an acknowledgement must be able to read its records.
        self.shared.publish();
        if commands > 0 {
            let applied = &self.shared.commands().applied;
            applied.send_modify(|count| *count += commands);
        }
        for (responder, answer) in answers {
            responder.send(answer);
        }
        self.forgotten.record(forgotten, self.shared.log.path());
        Ok(())
    }

    /// The snapshot that the keeper has stored; `force` asks for one of what is applied now.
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
        snapshot: stored.bytes,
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
