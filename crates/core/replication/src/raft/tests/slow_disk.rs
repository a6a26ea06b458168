//! A slow snapshot write must not block the group's core.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;

use futures_util::FutureExt;
use openraft::storage::RaftStateMachine;
use parking_lot::Mutex;
use segment_log::LogSettings;
use segment_log::disk::{CacheId, DirectoryEntry, Disk, DiskFile, SimulatedDisk};

use super::harness::{id, open};

/// Long enough for any machine.
const TEST_TIMEOUT: Duration = Duration::from_secs(20);

/// Signals and blocks when a snapshot file is created, until released.
struct Slow {
    disk: Arc<dyn Disk>,
    reached: SyncSender<()>,
    resumed: Mutex<Receiver<()>>,
}

impl Disk for Slow {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        if path.to_string_lossy().contains("snapshot") {
            self.reached.send(()).unwrap();
            self.resumed.lock().recv().unwrap();
        }
        self.disk.create(path)
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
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
        self.disk.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.disk.remove_file(path)
    }

    fn remove_directory(&self, path: &Path) -> io::Result<()> {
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

#[tokio::test]
async fn the_snapshot_can_be_read_while_a_newer_one_is_being_stored() {
    let (reached, is_reached) = sync_channel(0);
    let (resume, resumed) = sync_channel(0);
    let disk = Arc::new(Slow {
        disk: SimulatedDisk::new(1).mount(),
        reached,
        resumed: Mutex::new(resumed),
    });
    let mut store = open(disk, 0, LogSettings::default());
    for (entries, before) in [(0..3, None), (3..6, Some(id(1, 2)))] {
        store.append(1, entries).await;
        store.apply_all().await;
        let shared = store.shared.clone();
        let storing = std::thread::spawn(move || shared.snapshot_applied());
        is_reached.recv().unwrap();
        let (found_sender, found_receiver) = sync_channel(1);
        let looking = std::thread::spawn(move || {
            let found = store.machine.get_current_snapshot().now_or_never();
            found_sender.send(found).unwrap();
            store
        });
        let found = found_receiver.recv_timeout(TEST_TIMEOUT);
        resume.send(()).unwrap();
        storing.join().unwrap().unwrap();
        store = looking.join().unwrap();
        let found = found.expect("it does not wait for the disk").unwrap();
        let last = found
            .unwrap()
            .and_then(|snapshot| snapshot.meta.last_log_id);
        assert_eq!(last, before);
    }
}
