//! State groups.

use bytes::Bytes;
use model::{GroupId, ReplicaId};
use peers::{PeerRequest, RequestKind};
use replication::{GroupStart, StateGroup, StateMachine};
use segment_log::disk::SimulatedDisk;

use crate::harness::{Process, alone, until};
use crate::network::Network;

/// Sums up numbers and remembers how many there were.
#[derive(Default)]
pub(crate) struct Sum {
    pub(crate) sum: u64,
    pub(crate) count: u64,
}

impl StateMachine for Sum {
    fn apply(&mut self, command: &[u8]) -> Result<Bytes, String> {
        self.sum += u64::from(command.first().copied().unwrap_or_default());
        self.count += 1;
        Ok(Bytes::copy_from_slice(&self.sum.to_be_bytes()))
    }

    fn snapshot(&self) -> Bytes {
        Bytes::from([self.sum.to_be_bytes(), self.count.to_be_bytes()].concat())
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        let (sum, count) = snapshot.split_at_checked(8).ok_or("too short")?;
        self.sum = u64::from_be_bytes(sum.try_into().map_err(|_| "too short")?);
        self.count = u64::from_be_bytes(count.try_into().map_err(|_| "too short")?);
        Ok(())
    }
}

/// Opens a group of this replica alone, and waits until it serves.
pub(crate) async fn serve<M: StateMachine>(process: &Process, name: &'static str) -> StateGroup<M> {
    let opened = (process.replication).open_state_group(7, name, M::default(), alone());
    let group = opened.await.unwrap();
    assert!(group.serving().await.serves);
    group
}

pub(crate) fn log_bytes(disk: &SimulatedDisk, directory: &str) -> u64 {
    let listed = disk.mount().list(directory.as_ref()).unwrap();
    let logs = listed.iter().filter(|entry| entry.name.ends_with(".log"));
    logs.map(|entry| entry.length).sum()
}

#[tokio::test]
async fn commands_are_answered_survive_restarts_and_their_log_stays_bounded() {
    let disk = SimulatedDisk::new(1);
    let process = Process::start(disk.mount());
    let group = serve::<Sum>(&process, "sum").await;
    // Ten segments' worth.
    let command = Bytes::from(vec![1; 100 << 10]);
    for n in 1..=100_u64 {
        let answer = group.propose(command.clone()).await.unwrap();
        assert_eq!(answer[..], n.to_be_bytes());
    }
    assert_eq!(group.read(|sum| (sum.sum, sum.count)), (100, 100));
    assert_eq!(*group.applied().borrow(), 100);
    until(|| log_bytes(&disk, "state/sum") < 4 << 20).await;
    drop(group);
    process.stop().await;

    let process = Process::start(disk.mount());
    let group = serve::<Sum>(&process, "sum").await;
    assert_eq!(group.read(|sum| (sum.sum, sum.count)), (100, 100));
    let answer = group.propose(Bytes::from_static(&[5])).await.unwrap();
    assert_eq!(answer[..], 105_u64.to_be_bytes());
    drop(group);
    process.stop().await;
}

#[tokio::test]
async fn a_command_proposed_anywhere_reaches_the_leader_and_is_answered() {
    let network = std::sync::Arc::new(Network::default());
    let voters: Vec<_> = (0..3).map(ReplicaId::new).collect();
    let disks: Vec<_> = (0..3).map(SimulatedDisk::new).collect();
    let mut members = Vec::new();
    for (replica, disk) in voters.iter().zip(&disks) {
        let process = Process::member(disk.mount(), *replica, network.of(*replica));
        let start = GroupStart::Found(voters.clone());
        let replication = &process.replication;
        let group = replication.open_state_group(7, "sum", Sum::default(), start);
        members.push((group.await.unwrap(), process));
    }
    until(|| {
        members
            .iter()
            .all(|(group, _)| group.status().leader.is_some())
    })
    .await;
    until(|| members.iter().any(|(group, _)| group.status().serves)).await;
    for (group, _) in &members {
        for _ in 0..5 {
            group.propose(Bytes::from_static(&[1])).await.unwrap();
        }
    }
    for (group, _) in &members {
        until(|| group.read(|sum| (sum.sum, sum.count)) == (15, 15)).await;
    }
    // A broker that is no member yet may ask any member.
    for to in 0..3 {
        let request = PeerRequest {
            group: GroupId::State(7),
            kind: RequestKind::Propose,
            head: Bytes::from_static(&[1]),
            entries: Vec::new(),
        };
        let reply = network.send(9, to, request).await.unwrap();
        assert_eq!(reply.head[..], (16 + to).to_be_bytes());
    }
    // The outcome of a command in flight is unknown.
    let leader = members[0].0.status().leader.unwrap();
    let follower = (0..3).find(|n| *n != leader.get()).unwrap();
    network.alter(|_, _, request| {
        if request.kind == RequestKind::Propose {
            request.entries = vec![Bytes::new(); 2];
        }
    });
    let lost = members[follower as usize]
        .0
        .propose(Bytes::from_static(&[1]))
        .await;
    assert!(lost.is_err(), "{lost:?}");
    for (group, process) in members {
        drop(group);
        process.stop().await;
    }
}

/// The sum of an older version, which cannot read what begins with 255.
#[derive(Default)]
struct Older(Sum);

impl StateMachine for Older {
    fn apply(&mut self, command: &[u8]) -> Result<Bytes, String> {
        match command {
            [255, ..] => Err("it is newer: upgrade this broker".to_owned()),
            _ => self.0.apply(command),
        }
    }

    fn snapshot(&self) -> Bytes {
        self.0.snapshot()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        self.0.restore(snapshot)
    }
}

#[tokio::test]
async fn an_unreadable_command_is_refused_and_the_group_continues() {
    let network = std::sync::Arc::new(Network::default());
    let replica = ReplicaId::new(0);
    let disk = SimulatedDisk::new(1);
    let process = Process::member(disk.mount(), replica, network.of(replica));
    let group = serve::<Older>(&process, "sum").await;
    let command = Bytes::from_static(&[255]);
    // First as a non-member sends it, then as a member does.
    for (head, entries) in [(command.clone(), vec![]), (Bytes::new(), vec![command])] {
        let request = PeerRequest {
            group: GroupId::State(7),
            kind: RequestKind::Propose,
            head,
            entries,
        };
        let refused = network.send(9, 0, request).await.unwrap_err().to_string();
        assert!(refused.contains("upgrade this broker"), "{refused}");
    }
    let answer = group.propose(Bytes::from_static(&[1])).await.unwrap();
    assert_eq!(answer[..], 1_u64.to_be_bytes());
    drop(group);
    process.stop().await;
}

#[tokio::test]
async fn a_replica_stops_before_an_unreadable_command_and_resumes_once_it_can_read_it() {
    let disk = SimulatedDisk::new(1);
    let process = Process::start(disk.mount());
    let group = serve::<Sum>(&process, "sum").await;
    for command in [&[1][..], &[255], &[2]] {
        let command = Bytes::from_static(command);
        group.propose(command).await.unwrap();
    }
    drop(group);
    process.stop().await;

    let process = Process::start(disk.mount());
    let replication = &process.replication;
    let opened = replication.open_state_group(7, "sum", Older::default(), alone());
    let reason = match opened.await {
        Ok(group) => group
            .serving()
            .await
            .stopped
            .expect("has stopped")
            .to_string(),
        Err(error) => error.to_string(),
    };
    assert!(reason.contains("upgrade this broker"), "{reason}");
    process.stop().await;

    let process = Process::start(disk.mount());
    let group = serve::<Sum>(&process, "sum").await;
    assert_eq!(group.read(|sum| (sum.sum, sum.count)), (258, 3));
    drop(group);
    process.stop().await;
}

/// Keeps every command.
#[derive(Default)]
struct Heap(Vec<u8>);

impl StateMachine for Heap {
    fn apply(&mut self, command: &[u8]) -> Result<Bytes, String> {
        self.0.extend_from_slice(command);
        Ok(Bytes::new())
    }

    fn snapshot(&self) -> Bytes {
        Bytes::copy_from_slice(&self.0)
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        self.0 = snapshot.to_vec();
        Ok(())
    }
}

#[tokio::test]
async fn a_state_larger_than_any_message_reaches_a_returning_replica() {
    send_large_state(false).await;
}

#[tokio::test]
async fn a_large_snapshot_is_sent_from_the_disk_and_replaced_if_it_is_damaged_there() {
    send_large_state(true).await;
}

async fn send_large_state(is_damaged: bool) {
    let network = std::sync::Arc::new(Network::default());
    let voters: Vec<_> = (0..3).map(ReplicaId::new).collect();
    let disks: Vec<_> = (0..3).map(SimulatedDisk::new).collect();
    let join = async |replica: usize| {
        let id = voters[replica];
        let process = Process::member(disks[replica].mount(), id, network.of(id));
        let start = GroupStart::Found(voters.clone());
        let replication = &process.replication;
        let group = replication.open_state_group(7, "heap", Heap::default(), start);
        (group.await.unwrap(), process)
    };
    let mut members = [
        Some(join(0).await),
        Some(join(1).await),
        Some(join(2).await),
    ];
    let leader = async |members: &[Option<(StateGroup<Heap>, Process)>]| {
        until(|| {
            let mut there = members.iter().flatten();
            there.any(|(group, _)| group.status().serves)
        })
        .await;
        members.iter().position(|member| {
            let group = member.as_ref().map(|(group, _)| group);
            group.is_some_and(|group| group.status().serves)
        })
    };
    let away = (leader(&members).await.unwrap() + 1) % 3;
    let (group, process) = members[away].take().unwrap();
    drop(group);
    process.stop().await;
    let at = leader(&members).await.unwrap();
    let (group, _) = members[at].as_ref().unwrap();
    for number in 0..60_u8 {
        group
            .propose(Bytes::from(vec![number; 100 << 10]))
            .await
            .unwrap();
    }
    // Wait until the entries that the stopped replica lacks are deleted.
    until(|| log_bytes(&disks[at], "state/heap") < 4 << 20).await;
    network.alter(|_, _, request| {
        let bytes: usize = request.entries.iter().map(Bytes::len).sum();
        assert!(bytes <= 2 << 20, "{:?} of {bytes} bytes", request.kind);
    });
    let file = std::path::Path::new("state/heap/snapshot");
    if is_damaged {
        disks[at].flip_bit(file, 1_000, 3).unwrap();
    }
    let before = disks[at].bytes(file);
    let (back, process) = join(away).await;
    until(|| back.read(|heap| heap.0.len()) == 60 * (100 << 10)).await;
    assert!(!is_damaged || disks[at].bytes(file) != before);
    let sound = group.read(|heap| heap.0.clone());
    assert!(back.read(|heap| heap.0 == sound));
    members[away] = Some((back, process));
    for (group, process) in members.into_iter().flatten() {
        drop(group);
        process.stop().await;
    }
}

/// Its state is its last command.
#[derive(Default)]
struct LastCommand(Bytes);

impl StateMachine for LastCommand {
    fn apply(&mut self, command: &[u8]) -> Result<Bytes, String> {
        self.restore(command).map(|()| Bytes::new())
    }

    fn snapshot(&self) -> Bytes {
        self.0.clone()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        self.0 = Bytes::copy_from_slice(snapshot);
        Ok(())
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_deletion_frees_the_disk_although_its_leader_has_stopped_or_has_space() {
    let disk = SimulatedDisk::new(1);
    let open = async || {
        let process = Process::start(disk.mount());
        let opened =
            (process.replication).open_state_group(7, "last", LastCommand::default(), alone());
        let group = opened.await.unwrap();
        group.set_freeing_commands(|_| false, |command| command.len() == 1);
        assert!(group.serving().await.serves);
        (group, process)
    };
    let bytes = |of_logs: bool| -> u64 {
        let listed = disk.mount().list("state/last".as_ref()).unwrap();
        listed
            .iter()
            .filter(|it| it.name.ends_with(".log") == of_logs)
            .map(|it| it.length)
            .sum()
    };
    let (mut group, mut process) = open().await;
    for stops in [true, false] {
        for _ in 0..2 {
            group.propose(vec![1; 600 << 10].into()).await.unwrap();
        }
        // A checkpoint and a snapshot.
        until(|| bytes(false) >= 1200 << 10).await;
        group.propose(vec![0].into()).await.unwrap();
        if stops {
            drop(group);
            process.stop().await;
            (group, process) = open().await;
        }
        until(|| bytes(false) + bytes(true) < 600 << 10).await;
    }
    drop(group);
    process.stop().await;
}
