//! Recoverable failures: no free file descriptor, a damaged snapshot.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use model::{Offset, PartitionIndex, ReplicaId, Timestamp};
use parking_lot::Mutex;
use replication::{GroupStart, LogGroup, LogSettings, Members, Reconfigured};
use segment_log::SettledEnd;
use segment_log::disk::{CacheId, DirectoryEntry, Disk, DiskFile, SimulatedDisk};

use crate::harness::{
    Process, TOPIC, append, batch, read_all, set_log_start, small_segments, stamped, until,
    until_some,
};
use crate::hibernation::hibernates_soon;
use crate::network::Network;

/// `EMFILE`: too many open files.
const NO_HANDLE: i32 = 24;

/// A disk that has no file descriptor for names that contain a given text, or for deleting a whole directory.
struct Scarce {
    disk: Arc<dyn Disk>,
    refused: Mutex<Option<&'static str>>,
    deletes_halves: AtomicBool,
    /// Removes a topic's directory with its last marker, as the removal of another partition may.
    removes_topics: AtomicBool,
}

impl Scarce {
    fn new(disk: Arc<dyn Disk>) -> Arc<Self> {
        Arc::new(Self {
            disk,
            refused: Mutex::default(),
            deletes_halves: AtomicBool::default(),
            removes_topics: AtomicBool::default(),
        })
    }

    fn refuse(&self, names: Option<&'static str>) {
        *self.refused.lock() = names;
    }

    fn check(&self, path: &Path) -> io::Result<()> {
        let refused = *self.refused.lock();
        match refused.is_some_and(|text| path.to_string_lossy().contains(text)) {
            true => Err(io::Error::from_raw_os_error(NO_HANDLE)),
            false => Ok(()),
        }
    }
}

impl Disk for Scarce {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.check(path)?;
        self.disk.create(path)
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.check(path)?;
        self.disk.open(path)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.disk.exists(path)
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<DirectoryEntry>> {
        self.disk.list(directory)
    }

    fn create_directory(&self, path: &Path) -> io::Result<()> {
        self.disk.create_directory(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        // A log that cannot be moved away is deleted where it is.
        if self.deletes_halves.load(Ordering::Relaxed) && to.starts_with("deleted") {
            return Err(io::Error::from_raw_os_error(NO_HANDLE));
        }
        self.disk.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.disk.remove_file(path)?;
        match self.removes_topics.load(Ordering::Relaxed) && path.ends_with("0.joining") {
            true => self.disk.remove_directory(path.parent().unwrap()),
            false => Ok(()),
        }
    }

    fn remove_directory(&self, path: &Path) -> io::Result<()> {
        if self.deletes_halves.load(Ordering::Relaxed) {
            let files = self.disk.list(path)?;
            let newest = files.iter().map(|file| &file.name);
            let newest = newest.filter(|name| name.ends_with(".log")).max();
            self.disk.remove_file(&path.join(newest.unwrap()))?;
            return Err(io::Error::from_raw_os_error(NO_HANDLE));
        }
        self.disk.remove_directory(path)
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        self.disk.sync_directory(path)
    }

    fn free_bytes(&self) -> io::Result<u64> {
        self.disk.free_bytes()
    }

    fn cache_id(&self) -> io::Result<Option<CacheId>> {
        self.disk.cache_id()
    }
}

fn file(name: &str) -> PathBuf {
    PathBuf::from(format!("partitions/{TOPIC}/0/{name}"))
}

/// Fills several segments and waits until their checkpoints are stored.
async fn fill(group: &LogGroup) {
    append(group, stamped(8, 0, 0, 1)).await;
    for n in 0..50 {
        append(group, batch(&format!("value {n}"), 1)).await;
    }
    let base = group.log().last_base().unwrap();
    until(|| group.log().checkpoints().unwrap().contains(&base)).await;
}

async fn trim(group: &LogGroup, to: u64) {
    assert_eq!(set_log_start(group, to).await, to);
}

/// Whether all segments entirely below this offset are deleted.
fn is_trimmed(group: &LogGroup, to: u64) -> bool {
    group.log().segments()[0].end_offset > Offset::new(to)
}

#[tokio::test]
async fn a_damaged_snapshot_is_replaced_by_the_state_as_of_the_same_position() {
    let disk = SimulatedDisk::new(1);
    let process = Process::start(disk.mount());
    let group = process.serve(&small_segments()).await;
    fill(&group).await;
    trim(&group, 25).await;
    until(|| is_trimmed(&group, 25)).await;
    let end = group.status().high_watermark;
    drop(group);
    process.stop().await;
    disk.flip_bit(&file("snapshot"), 40, 1).unwrap();

    for _ in 0..2 {
        let process = Process::start(disk.mount());
        let group = process.serve(&small_segments()).await;
        let status = group.status();
        assert_eq!(
            (status.log_start, status.high_watermark),
            (Offset::new(25), end)
        );
        assert_eq!(read_all(&group, Offset::new(25)).len(), 26);
        drop(group);
        process.stop().await;
    }
    let process = Process::start(disk.mount());
    let group = process.serve(&small_segments()).await;
    trim(&group, 45).await;
    until(|| is_trimmed(&group, 45)).await;
    assert!(group.log().read_snapshot().unwrap().is_some());
    drop(group);
    process.stop().await;
}

#[tokio::test]
async fn a_snapshot_and_a_checkpoint_for_which_there_was_no_handle_are_stored_later() {
    for names in ["snapshot", "checkpoint"] {
        let disk = Scarce::new(SimulatedDisk::new(1).mount());
        let process = Process::start(disk.clone());
        let group = process.serve(&small_segments()).await;
        fill(&group).await;
        disk.refuse(Some(names));
        for n in 0..50 {
            append(&group, batch(&format!("later {n}"), 1)).await;
        }
        trim(&group, 100).await;
        // Until then no segment above the last stored state can be deleted.
        tokio::task::yield_now().await;
        assert!(!is_trimmed(&group, 95));
        disk.refuse(None);
        until(|| is_trimmed(&group, 95)).await;
        assert_eq!(group.status().stopped, None);
        drop(group);
        process.stop().await;
    }
}

#[tokio::test]
async fn old_segments_are_deleted_even_without_a_free_descriptor() {
    let disk = Scarce::new(SimulatedDisk::new(1).mount());
    let process = Process::start(disk.clone());
    let group = process.serve(&small_segments()).await;
    fill(&group).await;
    drop(group);
    process.stop().await;

    // Reopen with a last segment that is not full, so that no other segment is open.
    let process = Process::start(disk.clone());
    let group = process.serve(&LogSettings::default()).await;
    disk.refuse(Some(".log"));
    trim(&group, 25).await;
    until(|| is_trimmed(&group, 25) || group.status().stopped.is_some()).await;
    assert_eq!(group.status().stopped, None);
    disk.refuse(None);
    append(&group, batch("after", 1)).await;
    drop(group);
    process.stop().await;
}

#[tokio::test]
async fn pending_segment_deletions_finish_after_a_restart() {
    let simulated = SimulatedDisk::new(1);
    let disk = Scarce::new(simulated.mount());
    let process = Process::start(disk.clone());
    let group = process.serve(&small_segments()).await;
    fill(&group).await;
    disk.refuse(Some("start"));
    trim(&group, 45).await;
    until(|| group.log().read_snapshot().unwrap().is_some()).await;
    assert!(!is_trimmed(&group, 45));
    drop(group);
    process.vanish().await;
    simulated.kill();

    let process = Process::start(simulated.mount());
    let group = process.serve(&small_segments()).await;
    until(|| is_trimmed(&group, 45)).await;
    drop(group);
    process.stop().await;
}

#[tokio::test]
async fn an_interrupted_deletion_leaves_a_non_voting_newcomer() {
    let simulated = SimulatedDisk::new(1);
    let disk = Scarce::new(simulated.mount());
    let process = Process::start(disk.clone());
    let group = process.serve(&small_segments()).await;
    fill(&group).await;
    drop(group);
    disk.deletes_halves.store(true, Ordering::Relaxed);
    let partition = PartitionIndex::new(0);
    let removed = process.replication.remove_log_group(TOPIC, partition);
    assert!(removed.await.is_err());
    process.vanish().await;
    simulated.kill();

    // If it were added again, it would vote or elect itself with a partial log.
    let marker = PathBuf::from(format!("partitions/{TOPIC}/0.joining"));
    assert!(simulated.mount().exists(&marker).unwrap());
    let process = Process::start(simulated.mount());
    let group = process.open_as(&small_segments(), GroupStart::Join).await;
    assert_eq!(group.unwrap().leader().leader, None);
    let removed = process.replication.remove_log_group(TOPIC, partition);
    removed.await.unwrap();
    assert!(!simulated.mount().exists(&marker).unwrap());
    process.stop().await;
}

#[tokio::test]
async fn a_deletion_succeeds_if_another_removes_the_directory_of_their_topic() {
    let disk = Scarce::new(SimulatedDisk::new(1).mount());
    let process = Process::start(disk.clone());
    drop(process.serve(&small_segments()).await);
    disk.removes_topics.store(true, Ordering::Relaxed);
    let removed = (process.replication).remove_log_group(TOPIC, PartitionIndex::new(0));
    removed.await.unwrap();
    process.stop().await;
}

#[tokio::test]
async fn a_newcomer_for_whose_marker_there_is_no_handle_can_be_opened_later() {
    let disk = Scarce::new(SimulatedDisk::new(1).mount());
    let process = Process::start(disk.clone());
    let settings = small_segments();
    disk.refuse(Some(".joining"));
    let refused = process.open_as(&settings, GroupStart::Join).await;
    let error = refused.map(drop).unwrap_err();
    assert!(error.is_transient() && !error.is_damage(), "{error}");
    disk.refuse(None);
    let opened = process.open_as(&settings, GroupStart::Join).await;
    assert_eq!(opened.unwrap().leader().leader, None);
    process.stop().await;
}

#[tokio::test]
async fn a_follower_is_fed_from_sealed_segments_once_there_are_handles_again() {
    let disk = Scarce::new(SimulatedDisk::new(1).mount());
    let process = Process::start(disk.clone());
    let group = process.serve(&small_segments()).await;
    fill(&group).await;
    drop(group);
    process.stop().await;

    let network = Arc::new(Network::default());
    let [first, second] = [0, 1].map(ReplicaId::new);
    let process = Process::member(disk.clone(), first, network.of(first));
    let group = process.serve(&small_segments()).await;
    let other = SimulatedDisk::new(2);
    let follower = Process::member(other.mount(), second, network.of(second));
    let settings = small_segments();
    let joined = follower.open_as(&settings, GroupStart::Join).await.unwrap();
    disk.refuse(Some(".log"));
    let mut wanted = Members::of_voters([first]);
    wanted.learners.insert(second);
    let stepped = group.reconfigure(&wanted).await;
    assert_eq!(stepped, Ok(Reconfigured::Stepped));
    let is_asked = || group.followers().iter().any(|one| one.silent_for.is_some());
    until(is_asked).await;
    assert_eq!(group.status().stopped, None);
    assert_eq!(joined.status().log_end, Offset::ZERO);
    disk.refuse(None);
    let end = group.status().high_watermark;
    until(|| joined.status().high_watermark == end).await;
    assert_eq!(group.status().stopped, None);
    drop((group, joined));
    process.stop().await;
    follower.stop().await;
}

#[tokio::test]
async fn a_snapshot_that_advances_while_a_purge_waits_is_purged_too() {
    let network = Arc::new(Network::default());
    let founders = [0, 1].map(ReplicaId::new);
    let mut members = Vec::new();
    for id in founders {
        let disk = Scarce::new(SimulatedDisk::new(id.get() + 1).mount());
        let process = Process::member_with(disk.clone(), id, network.of(id), hibernates_soon);
        let start = GroupStart::Found(founders.to_vec());
        let group = process.open_as(&small_segments(), start).await.unwrap();
        members.push((process, disk, group));
    }
    let (_, disk, group) = until_some(|| members.iter().find(|(_, _, it)| it.serves())).await;
    let log = group.log();
    for _ in 0..3 {
        append(group, batch(&"x".repeat(1_000), 1)).await;
    }
    until(|| log.ends().purged.is_some() && log.checkpoints().unwrap().len() == 3).await;
    until(|| group.hibernates()).await;

    // Raft wakes with the first snapshot, so it begins to purge before it has built that one.
    disk.refuse(Some("start"));
    for offset in [1, 2].map(Offset::new) {
        let before = log.read_snapshot().unwrap();
        let term = group.status().term;
        let mut writer = log.settled_or_empty().writer().unwrap();
        let settled = writer.commit(SettledEnd { offset, term }, Timestamp::from_millis(0));
        settled.unwrap();
        group.purge_settled();
        until(|| log.read_snapshot().unwrap() != before && !group.hibernates()).await;
    }
    assert_eq!(log.ends().first_offset, Offset::ZERO);
    disk.refuse(None);
    until(|| log.ends().first_offset == Offset::new(2)).await;
    for (process, _, group) in members {
        drop(group);
        process.stop().await;
    }
}

/// Reopens a partition of several segments while disk call number `call` finds no file descriptor. Returns whether that
/// call was reached.
async fn open_without(call: u64) -> bool {
    let simulated = SimulatedDisk::new(1);
    let disk = Scarce::new(simulated.mount());
    let process = Process::start(disk.clone());
    // All segments are read at the next start.
    disk.refuse(Some("checkpoint"));
    let settings = small_segments();
    let group = process.serve(&settings).await;
    for n in 0..50 {
        append(&group, batch(&format!("value {n}"), 1)).await;
    }
    let end = group.status().high_watermark;
    drop(group);
    process.vanish().await;
    simulated.kill();

    let process = Process::start(simulated.mount());
    simulated.lacks_handles(call..call + 1);
    let group = match process.open(&settings).await {
        Ok(group) => group,
        Err(error) => {
            assert!(
                error.is_transient() && !error.is_damage(),
                "call {call}: {error:?}"
            );
            process.open(&settings).await.unwrap()
        }
    };
    let is_met = !simulated.will_lack_handles();
    until(|| group.status().high_watermark == end).await;
    assert_eq!(group.status().stopped, None);
    drop(group);
    process.stop().await;
    is_met
}

#[tokio::test]
async fn a_partition_can_be_opened_once_there_is_a_handle_again_whichever_call_found_none() {
    let mut call = 0;
    while open_without(call).await {
        call += 1;
    }
    assert!(call > 10, "{call}");
}
