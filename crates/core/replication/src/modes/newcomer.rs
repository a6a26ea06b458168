//! A replica that joins an existing group neither votes nor stands for election until it has caught up.
//!
//! Such a *newcomer* replays the group's history from the start, and may appear there as an earlier member, perhaps the
//! only one. It could then elect itself or help a stale replica win, losing everything committed since. Its own state
//! from that earlier membership was deleted with its files.
//!
//! A newcomer has caught up when it holds all committed entries of a leader that has committed an entry of its own
//! term. Its log then includes the end of any earlier membership, and refuses its vote to stale replicas. A marker file
//! next to the group's directory persists the newcomer state across restarts.
//!
//! A leader promotes a newcomer to voter only after the newcomer reports that the marker is durably deleted. Otherwise
//! the group could depend on a vote that is refused, and never elect another leader.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use model::ReplicaId;
use parking_lot::Mutex;
use segment_log::disk::{Disk, create_file_durably, remove_file_durably};

use crate::process;
use crate::raft::types::{RaftLogId, Vote};

/// Whether a replica is still catching up with a group that it has joined.
pub(crate) struct Newcomer {
    disk: Arc<dyn Disk>,
    marker: PathBuf,
    is_new: AtomicBool,
    /// Set once the marker is durably deleted.
    established: AtomicBool,
    forgetting: AtomicBool,
    /// Whether the group has stopped and no longer owns the marker. Locked while the marker is deleted.
    closed: Mutex<bool>,
}

impl Newcomer {
    /// Reads the marker of the group at `path`, creating it if the replica `joins`. Blocks.
    pub(crate) fn open(disk: Arc<dyn Disk>, path: &Path, joins: bool) -> io::Result<Self> {
        let marker = marker(path);
        let has_marker = disk.exists(&marker)?;
        if joins && !has_marker {
            create_file_durably(&*disk, &marker, b"")?;
        }
        Ok(Self {
            is_new: AtomicBool::new(joins || has_marker),
            established: AtomicBool::new(!joins && !has_marker),
            forgetting: AtomicBool::new(false),
            closed: Mutex::new(false),
            disk,
            marker,
        })
    }

    /// Whether the replica must neither vote nor stand for election.
    pub(crate) fn is_new(&self) -> bool {
        self.is_new.load(Ordering::Acquire)
    }

    /// Whether the replica is durably a regular member: it has no marker, so a restart cannot make it a newcomer.
    pub(crate) fn is_established(&self) -> bool {
        self.established.load(Ordering::Acquire)
    }

    /// Returns true if the replica has caught up and the caller must now call [`forget`](Self::forget). The replica's
    /// log matches the leader's up to `matched`; that leader, elected by `vote`, has committed up to `committed`.
    pub(crate) fn has_caught_up(
        &self,
        matched: Option<RaftLogId>,
        committed: Option<RaftLogId>,
        vote: &Vote,
    ) -> bool {
        let is_of_its_term = |id: &RaftLogId| *id.leader_id == vote.leader_id.term;
        let holds_all = committed.as_ref().is_some_and(is_of_its_term) && matched >= committed;
        if holds_all {
            self.is_new.store(false, Ordering::Release);
        }
        holds_all && !self.is_established() && !self.forgetting.swap(true, Ordering::AcqRel)
    }

    /// Deletes the marker in the background. If that fails, the next append tries again.
    pub(crate) fn forget(self: &Arc<Self>) {
        let this = self.clone();
        process::spawn(async move {
            let there = this.clone();
            let removed = process::blocking(move || {
                let closed = there.closed.lock();
                if !*closed {
                    remove_marker(&*there.disk, &there.marker)?;
                    there.established.store(true, Ordering::Release);
                }
                Ok::<_, io::Error>(())
            });
            if let Ok(Err(error)) = removed.await {
                tracing::debug!(marker = %this.marker.display(), %error, "newcomer marker not deleted, the next append retries");
            }
            this.forgetting.store(false, Ordering::Release);
        });
    }

    /// Gives up ownership of the marker when the group stops. Blocks during a deletion.
    pub(crate) fn close(&self) {
        *self.closed.lock() = true;
    }
}

/// The replicas that have reported to this leader, in its term, that they are no longer newcomers.
#[derive(Default)]
pub(crate) struct EstablishedReplicas(Mutex<BTreeMap<ReplicaId, u64>>);

impl EstablishedReplicas {
    pub(crate) fn record(&self, replica: ReplicaId, term: u64, is_established: bool) {
        let mut reported = self.0.lock();
        match is_established {
            true => reported.insert(replica, term),
            false => reported.remove(&replica),
        };
    }

    pub(crate) fn is_established(&self, replica: ReplicaId, term: u64) -> bool {
        self.0.lock().get(&replica) == Some(&term)
    }
}

/// Creates the newcomer marker before a group's files are deleted, because a partly deleted group may be reopened. Does
/// nothing if the group has no files. Blocks.
pub(crate) fn create_newcomer_marker(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    let marker = marker(path);
    if !disk.exists(path)? || disk.exists(&marker)? {
        return Ok(());
    }
    create_file_durably(disk, &marker, b"")
}

/// Deletes a group's newcomer marker, if it has one. Blocks.
pub(crate) fn remove_newcomer_marker(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    remove_marker(disk, &marker(path))
}

fn remove_marker(disk: &dyn Disk, marker: &Path) -> io::Result<()> {
    match disk.exists(marker)? {
        true => remove_file_durably(disk, marker),
        false => Ok(()),
    }
}

fn marker(path: &Path) -> PathBuf {
    path.with_extension("joining")
}

#[cfg(test)]
mod tests {
    use segment_log::disk::SimulatedDisk;

    use super::*;
    use crate::raft::types::raft_id;

    const GROUP: &str = "partitions/t/0";

    fn open(disk: &SimulatedDisk, joins: bool) -> Arc<Newcomer> {
        let opened = Newcomer::open(disk.mount(), Path::new(GROUP), joins);
        Arc::new(opened.unwrap())
    }

    fn disk() -> SimulatedDisk {
        let disk = SimulatedDisk::new(1);
        disk.mount().create_directory(Path::new(GROUP)).unwrap();
        disk
    }

    #[allow(clippy::unnecessary_wraps)]
    fn id(term: u64, index: u64) -> Option<RaftLogId> {
        Some(raft_id(term, index))
    }

    #[test]
    fn it_has_caught_up_once_it_holds_what_a_leader_has_committed_in_its_own_term() {
        let vote = Vote::new_committed(4, 1);
        let newcomer = open(&disk(), true);
        assert!(newcomer.is_new());
        // Nothing is known to be committed, or nothing of the leader's own term: an older membership may be the last.
        assert!(!newcomer.has_caught_up(id(4, 9), None, &vote));
        assert!(!newcomer.has_caught_up(id(4, 9), id(3, 8), &vote));
        // It lacks some of it.
        assert!(!newcomer.has_caught_up(None, id(4, 9), &vote));
        assert!(!newcomer.has_caught_up(id(4, 8), id(4, 9), &vote));
        assert!(newcomer.is_new());
        assert!(newcomer.has_caught_up(id(4, 9), id(4, 9), &vote));
        assert!(!newcomer.is_new());
        // Reported only once.
        assert!(!newcomer.has_caught_up(id(4, 10), id(4, 10), &vote));
    }

    #[test]
    fn it_stays_new_through_crashes_until_it_is_forgotten() {
        let disk = disk();
        assert!(!open(&disk, false).is_new());
        drop(open(&disk, true));
        for _ in 0..2 {
            disk.crash();
            // It has entries by now, so that it does not join.
            assert!(open(&disk, false).is_new());
        }
        remove_newcomer_marker(&*disk.mount(), Path::new(GROUP)).unwrap();
        disk.crash();
        assert!(!open(&disk, false).is_new());
        remove_newcomer_marker(&*disk.mount(), Path::new(GROUP)).unwrap();
    }

    #[tokio::test]
    async fn once_its_group_is_stopped_it_leaves_the_marker_alone() {
        let disk = disk();
        let newcomer = open(&disk, true);
        let vote = Vote::new_committed(4, 1);
        assert!(newcomer.has_caught_up(id(4, 9), id(4, 9), &vote));
        newcomer.close();
        newcomer.forget();
        while newcomer.forgetting.load(Ordering::Acquire) {
            tokio::task::yield_now().await;
        }
        assert!(disk.mount().exists(&marker(Path::new(GROUP))).unwrap());
        assert!(!newcomer.is_established());
    }

    #[tokio::test]
    async fn what_has_caught_up_is_forgotten_on_the_disk_too() {
        let disk = disk();
        let newcomer = open(&disk, true);
        newcomer.forget();
        let marker = marker(Path::new(GROUP));
        while disk.mount().exists(&marker).unwrap() {
            tokio::task::yield_now().await;
        }
        disk.crash();
        assert!(!open(&disk, false).is_new());
    }
}
