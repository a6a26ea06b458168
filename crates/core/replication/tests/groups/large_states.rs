//! What a large state costs its group.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use model::ReplicaId;
use replication::{GroupStart, StateGroup, StateMachine};
use segment_log::disk::SimulatedDisk;

use crate::harness::{PATIENCE, Process, until};
use crate::network::Network;
use crate::states::{log_bytes, serve};

const COMMAND_BYTES: usize = 256 << 10;
const KEPT: u8 = 1;
const IGNORED: u8 = 0;

/// Keeps the commands that begin with [`KEPT`], and counts how often it is encoded.
#[derive(Default)]
struct CountedState {
    bytes: Vec<u8>,
    encodings: AtomicUsize,
}

impl StateMachine for CountedState {
    fn apply(&mut self, command: &[u8]) -> Result<Bytes, String> {
        if command.first() == Some(&KEPT) {
            self.bytes.extend_from_slice(command);
        }
        Ok(Bytes::new())
    }

    fn snapshot(&self) -> Bytes {
        self.encodings.fetch_add(1, Ordering::Relaxed);
        Bytes::copy_from_slice(&self.bytes)
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        self.bytes = snapshot.to_vec();
        Ok(())
    }
}

/// Retries, because a checkpoint takes the free space for a moment.
async fn write<M: StateMachine>(group: &StateGroup<M>, kind: u8, mebibytes: usize) {
    let command = Bytes::from(vec![kind; COMMAND_BYTES]);
    for _ in 0..(mebibytes << 20) / COMMAND_BYTES {
        let written = async {
            while group.propose(command.clone()).await.is_err() {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let written = tokio::time::timeout(PATIENCE, written).await;
        written.expect("the command passes in time");
    }
}

fn encodings(group: &StateGroup<CountedState>) -> usize {
    group.read(|state| state.encodings.load(Ordering::Relaxed))
}

#[tokio::test]
#[ignore = "long"]
async fn a_large_state_is_stored_once_as_many_bytes_of_commands_were_written() {
    let disk = SimulatedDisk::new(1);
    let process = Process::start(disk.mount());
    let group = serve::<CountedState>(&process, "counted").await;
    write(&group, KEPT, 16).await;
    assert!(encodings(&group) <= 12, "{}", encodings(&group));
    drop(group);
    process.stop().await;

    let process = Process::start(disk.mount());
    let group = serve::<CountedState>(&process, "counted").await;
    assert_eq!(group.read(|state| state.bytes.len()), 16 << 20);
    let before = encodings(&group);
    write(&group, IGNORED, 6).await;
    assert!(encodings(&group) <= before + 2, "{}", encodings(&group));
    drop(group);
    process.stop().await;
}

#[tokio::test]
#[ignore = "long"]
async fn commands_pass_on_a_full_disk_that_has_no_space_for_a_segment_as_large_as_the_state() {
    let disk = SimulatedDisk::new(1);
    let process = Process::start(disk.mount());
    let group = serve::<CountedState>(&process, "counted").await;
    write(&group, KEPT, 8).await;
    let before = encodings(&group);
    while encodings(&group) == before {
        write(&group, IGNORED, 1).await;
    }
    // A checkpoint and a snapshot of the whole state, and the short segment after them.
    until(|| {
        let listed = disk.mount().list("state/counted".as_ref()).unwrap();
        let large = listed.iter().filter(|file| file.length > 2 << 20);
        let large: Vec<_> = large.collect();
        let is_current = |name: &str| name == "snapshot" || name.ends_with(".checkpoint");
        large.len() == 2 && (large.iter()).all(|it| it.length > 8 << 20 && is_current(&it.name))
    })
    .await;
    // Too little for producers, who leave 7 MiB beside two copies of the state.
    disk.leave_free((2 * 8 + 6) << 20);
    process.replication.measure_headroom();
    write(&group, IGNORED, 6).await;
    drop(group);
    process.stop().await;
}

static DECODING: AtomicUsize = AtomicUsize::new(0);
static DECODING_PEAK: AtomicUsize = AtomicUsize::new(0);

/// A state that takes long to decode.
#[derive(Default)]
struct SlowState(CountedState);

impl StateMachine for SlowState {
    fn apply(&mut self, command: &[u8]) -> Result<Bytes, String> {
        self.0.apply(command)
    }

    fn snapshot(&self) -> Bytes {
        self.0.snapshot()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        let decoding = DECODING.fetch_add(1, Ordering::SeqCst) + 1;
        DECODING_PEAK.fetch_max(decoding, Ordering::SeqCst);
        std::thread::sleep(Duration::from_millis(200));
        DECODING.fetch_sub(1, Ordering::SeqCst);
        self.0.restore(snapshot)
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_late_replica_decodes_one_large_snapshot_at_a_time() {
    const GROUPS: [(u16, &str); 3] = [(7, "first"), (8, "second"), (9, "third")];
    const MEBIBYTES: usize = 6;
    let network = Arc::new(Network::default());
    let voters: Vec<_> = (0..3).map(ReplicaId::new).collect();
    let disks: Vec<_> = (0..3).map(SimulatedDisk::new).collect();
    let join = async |replica: usize| {
        let id = voters[replica];
        let process = Process::member(disks[replica].mount(), id, network.of(id));
        let mut groups = Vec::new();
        for (number, name) in GROUPS {
            let state = SlowState::default();
            let start = GroupStart::Found(voters.clone());
            let opened = (process.replication).open_state_group(number, name, state, start);
            groups.push(opened.await.unwrap());
        }
        (groups, process)
    };
    let mut members = vec![join(0).await, join(1).await];
    for group in &members[0].0 {
        write(group, KEPT, MEBIBYTES).await;
    }
    let has_purged = |disk: &SimulatedDisk, name: &str| {
        let listed = disk.mount().list(format!("state/{name}").as_ref()).unwrap();
        let is_large_snapshot = |name: &str, length| name == "snapshot" && length > 2 << 20;
        (listed.iter()).any(|file| is_large_snapshot(&file.name, file.length))
            && log_bytes(disk, &format!("state/{name}")) < (MEBIBYTES as u64) << 20
    };
    for (_, name) in GROUPS {
        until(|| disks[..2].iter().all(|disk| has_purged(disk, name))).await;
    }
    members.push(join(2).await);
    for group in &members[2].0 {
        until(|| group.read(|state| state.0.bytes.len()) >= MEBIBYTES << 20).await;
    }
    assert_eq!(DECODING_PEAK.load(Ordering::SeqCst), 1);
    for (groups, process) in members {
        drop(groups);
        process.stop().await;
    }
}
