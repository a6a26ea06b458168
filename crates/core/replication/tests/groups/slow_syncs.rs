//! Follower disks stall: acknowledgements are late, but the leader stays.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::FutureExt;
use model::{FilePosition, ReplicaId};
use parking_lot::{Condvar, Mutex};
use peers::{PeerRequest, RequestKind};
use replication::{GroupStart, LogGroup};
use segment_log::disk::{CacheId, DirectoryEntry, Disk, DiskFile, SimulatedDisk};

use crate::harness::{Answers, Process, append, batch, small_segments, until};
use crate::network::Network;
use crate::trio::calm;

/// Holds up the syncs of a disk's log files and votes.
#[derive(Default)]
struct Stall {
    is_on: Mutex<bool>,
    ended: Condvar,
    has_held: Mutex<bool>,
}

impl Stall {
    fn set(&self, is_on: bool) {
        *self.is_on.lock() = is_on;
        self.ended.notify_all();
    }

    fn pass(&self) {
        let mut is_on = self.is_on.lock();
        *self.has_held.lock() |= *is_on;
        self.ended.wait_while(&mut is_on, |is_on| *is_on);
    }
}

/// A disk that can stall.
struct Stalling {
    disk: Arc<dyn Disk>,
    stall: Arc<Stall>,
}

struct StallingFile {
    file: Arc<dyn DiskFile>,
    stall: Arc<Stall>,
}

impl Stalling {
    fn file(&self, path: &Path, file: Arc<dyn DiskFile>) -> Arc<dyn DiskFile> {
        if path.extension().is_none_or(|extension| extension != "log")
            && !path.to_string_lossy().contains("votes")
        {
            return file;
        }
        let stall = self.stall.clone();
        Arc::new(StallingFile { file, stall })
    }
}

impl Disk for Stalling {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Ok(self.file(path, self.disk.create(path)?))
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Ok(self.file(path, self.disk.open(path)?))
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

impl DiskFile for StallingFile {
    fn length(&self) -> u64 {
        self.file.length()
    }

    fn write_at(&self, position: FilePosition, parts: &[IoSlice<'_>]) -> io::Result<()> {
        self.file.write_at(position, parts)
    }

    fn read_at(&self, position: FilePosition, buffer: &mut [u8]) -> io::Result<()> {
        self.file.read_at(position, buffer)
    }

    fn slice(&self, range: Range<u64>) -> io::Result<Bytes> {
        self.file.slice(range)
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.file.set_length(length)
    }

    fn reserve(&self, range: Range<u64>) -> io::Result<()> {
        self.file.reserve(range)
    }

    fn sync(&self) -> io::Result<()> {
        self.stall.pass();
        self.file.sync()
    }

    fn release_mapping(&self) {
        self.file.release_mapping();
    }
}

/// A replica whose disk the test can stall.
struct StallingMember {
    process: Process,
    stall: Arc<Stall>,
    group: LogGroup,
}

async fn start() -> (Arc<Network>, BTreeMap<ReplicaId, StallingMember>) {
    let network = Arc::new(Network::default());
    let founders = [0, 1, 2].map(ReplicaId::new);
    let mut members = BTreeMap::new();
    for replica in founders {
        let stall = Arc::new(Stall::default());
        let disk = Stalling {
            disk: SimulatedDisk::new(replica.get() + 1).mount(),
            stall: stall.clone(),
        };
        let process = Process::member_with(Arc::new(disk), replica, network.of(replica), calm);
        let start = GroupStart::Found(founders.to_vec());
        let group = process.open_as(&small_segments(), start).await.unwrap();
        members.insert(
            replica,
            StallingMember {
                process,
                stall,
                group,
            },
        );
    }
    (network, members)
}

#[tokio::test]
async fn a_leader_accepts_writes_while_follower_disks_stall_beyond_its_lease() {
    /// 1.5 times the lease of a [`calm`] leader.
    const STALL: Duration = Duration::from_secs(3);

    let (network, members) = start().await;
    let serving = || members.iter().find(|(_, it)| it.group.status().serves);
    until(|| serving().is_some()).await;
    let (leader, StallingMember { group, .. }) = serving().unwrap();
    append(group, batch("before", 1)).await;
    until(|| group.followers().iter().all(|follower| follower.is_in_sync)).await;
    let term = group.status().term;

    let sent = Arc::new(Mutex::new(None));
    let noted = sent.clone();
    network.alter(move |_, _, request| {
        if request.kind == RequestKind::Append {
            *noted.lock() = Some(request.clone());
        }
    });
    let followers = members.iter().filter(|(replica, _)| *replica != leader);
    let stalls: Vec<_> = followers.map(|(_, it)| &it.stall).collect();
    stalls.iter().for_each(|stall| stall.set(true));
    let (answers, sink) = Answers::with_sink();
    group.propose(batch("held up", 1), &sink, 0).await.unwrap();
    let since = Instant::now();
    until(|| since.elapsed() > STALL).await;
    group.propose(batch("late", 1), &sink, 1).await.unwrap();
    // Without a lease a proposal would be refused at once.
    until(|| since.elapsed() > STALL + Duration::from_millis(100)).await;
    assert!(
        members
            .values()
            .all(|it| it.group.serves() || it.group.is_current_follower())
    );
    assert_eq!((answers.get(0), answers.get(1)), (None, None));
    // A snapshot neither overtakes those entries nor waits for them.
    let snapshot = PeerRequest {
        kind: RequestKind::Snapshot,
        ..sent.lock().take().unwrap()
    };
    let refused = network
        .send(leader.get(), (leader.get() + 1) % 3, snapshot)
        .await;
    stalls.iter().for_each(|stall| stall.set(false));
    assert!(
        format!("{refused:?}").contains("still being written"),
        "{refused:?}"
    );

    for tag in [0, 1] {
        let outcome = answers.wait_for(tag).await;
        let is_appended = matches!(outcome, replication::ProduceOutcome::Appended { .. });
        assert!(is_appended, "{outcome:?}");
    }
    assert_eq!(group.status().term, term);
    for StallingMember { process, group, .. } in members.into_values() {
        drop(group);
        process.stop().await;
    }
}

#[tokio::test]
async fn a_follower_that_is_saving_a_vote_repeats_no_answer_to_its_leader() {
    let (network, members) = start().await;
    let serving = || members.iter().find(|(_, it)| it.group.serves());
    until(|| serving().is_some()).await;
    let (leader, StallingMember { group, .. }) = serving().unwrap();
    let heir = ReplicaId::new((leader.get() + 1) % 3);
    let seen = Arc::new(Mutex::new(Vec::new()));
    let noted = seen.clone();
    network.alter(move |_, to, request| {
        if request.kind == RequestKind::Rest {
            request.head.clear();
        }
        noted.lock().extend(
            (to == heir && request.kind == RequestKind::Heartbeat).then(|| request.clone()),
        );
    });
    append(group, batch("before", 1)).await;
    seen.lock().clear();
    until(|| seen.lock().len() > 3).await;
    let is_repeated = || {
        let heartbeat = seen.lock().last().unwrap().clone();
        network
            .send(leader.get(), heir.get(), heartbeat)
            .now_or_never()
            .is_some()
    };
    until(is_repeated).await;
    let stall = &members[&heir].stall;
    stall.set(true);
    let probe = async {
        until(|| *stall.has_held.lock()).await;
        let was_repeated = is_repeated();
        stall.set(false);
        was_repeated
    };
    let (_, was_repeated) = tokio::join!(group.transfer_leadership(heir), probe);
    assert!(!was_repeated);
    for StallingMember { process, group, .. } in members.into_values() {
        drop(group);
        process.stop().await;
    }
}
