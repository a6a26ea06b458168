//! A state group of one voter is a Raft group all the same.

use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::Arc;

use model::batch::{Batch, BatchBuilder, Codec};
use model::clock::SimulatedClock;
use model::{GroupId, ReplicaId, Timestamp};
use peers::NoPeers;
use segment_log::disk::{Disk, SimulatedDisk};
use segment_log::{LogDirectory, LogDirectorySettings, LogSettings};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};

use super::{GroupContext, GroupOccupant, OpenGroupSpec, RaftGroup};
use crate::answer::{AnswerSink, ProduceOutcome};
use crate::cores::Cores;
use crate::log_group::LogGroup;
use crate::members::GroupStart;
use crate::producers::ProducerBudget;
use crate::pulse::Pulses;
use crate::raft::config::Configs;
use crate::raft::machine::Machine;
use crate::raft::pace::CatchUpLimiter;
use crate::raft::proposal::Proposal;
use crate::raft::responder::{Proposer, WriteOutcome};
use crate::raft::votes::Votes;
use crate::settings::ReplicationSettings;

struct Sink(mpsc::UnboundedSender<ProduceOutcome>);

impl AnswerSink for Sink {
    fn answer(&self, _tag: u64, outcome: ProduceOutcome) {
        self.0.send(outcome).unwrap();
    }
}

fn records() -> Batch {
    let mut builder = BatchBuilder::new(Codec::None);
    for _ in 0..100 {
        builder.push(Timestamp::from_millis(1), None, Some(b"value"), &[]);
    }
    builder.build().unwrap()
}

async fn open(cores: &Cores) -> (Arc<LogDirectory>, Arc<RaftGroup>) {
    let disk = SimulatedDisk::new(1).mount();
    open_on(cores.handle(0), disk, LogSettings::default()).await
}

/// A group of one voter, alone on its disk.
pub(crate) async fn open_on(
    home: &Handle,
    disk: Arc<dyn Disk>,
    settings: LogSettings,
) -> (Arc<LogDirectory>, Arc<RaftGroup>) {
    open_as(GroupId::METADATA, home, disk, settings).await
}

pub(crate) async fn open_as(
    id: GroupId,
    home: &Handle,
    disk: Arc<dyn Disk>,
    settings: LogSettings,
) -> (Arc<LogDirectory>, Arc<RaftGroup>) {
    let context = context_on(disk);
    let directory = context.directory.clone();
    let opening = OpenGroupSpec {
        id,
        path: Path::new("partitions/t/0").to_owned(),
        key: b"p".to_vec(),
        settings,
        start: GroupStart::alone(ReplicaId::new(0)),
    };
    let group = RaftGroup::open(context, home.clone(), opening, Machine::partition());
    (directory, group.await.unwrap())
}

/// The context of replica 0, without peers.
pub(crate) fn context_on(disk: Arc<dyn Disk>) -> GroupContext {
    let clock = Arc::new(SimulatedClock::new(Timestamp::from_millis(1)));
    let limits = LogDirectorySettings::default();
    let settings = ReplicationSettings::new(ReplicaId::new(0));
    GroupContext {
        directory: LogDirectory::open(disk.clone(), clock.clone(), limits).unwrap(),
        clock,
        votes: Arc::new(Votes::open(disk).unwrap()),
        configs: Configs::new(&settings).unwrap(),
        pace: Arc::new(CatchUpLimiter::new(1 << 30)),
        producers: ProducerBudget::new(settings.producers_max),
        pulses: Pulses::open(Arc::new(NoPeers), &settings),
        home_cores: Arc::default(),
        campaigns: Arc::new(tokio::sync::Semaphore::new(1)),
        installing: Arc::new(tokio::sync::Semaphore::new(1)),
        settings,
        peers: Arc::new(NoPeers),
    }
}

#[tokio::test]
async fn every_produced_batch_passes_through_openraft_as_one_entry() {
    let cores = Arc::new(Cores::start(NonZeroUsize::MIN).unwrap());
    let (_directory, group) = open(&cores).await;
    assert!(group.serving().await.serves);
    let applied_here = || group.shared.last_applied();
    // What openraft itself says.
    let mut applied = group.instances.current().unwrap().watch_apply_progress();
    let before = applied.wait_until_ge(&applied_here()).await.unwrap();
    let before = before.unwrap().index;
    let (sender, mut answers) = mpsc::unbounded_channel();
    let sink: Arc<dyn AnswerSink> = Arc::new(Sink(sender));
    let partition = LogGroup::new(group.clone());
    for n in 0..20 {
        partition.propose(records(), &sink, n).await.unwrap();
    }
    for n in 0..20 {
        match answers.recv().await.unwrap() {
            ProduceOutcome::Appended { base_offset, .. } => assert_eq!(base_offset.get(), 100 * n),
            other => panic!("{other:?}"),
        }
    }
    let after = applied.wait_until_ge(&applied_here()).await.unwrap();
    assert_eq!(after.unwrap().index, before + 20);
    group.stop().await;
    drop((group, partition));
    tokio::task::spawn_blocking(move || cores.shutdown())
        .await
        .unwrap();
}

#[tokio::test]
async fn what_was_to_be_proposed_in_an_earlier_term_is_refused_and_not_written() {
    let cores = Arc::new(Cores::start(NonZeroUsize::MIN).unwrap());
    let (_directory, group) = open(&cores).await;
    assert!(group.serving().await.serves);
    let term = group.serving_term().unwrap();
    for (expected, is_written) in [(term - 1, false), (term, true), (term + 1, false)] {
        let before = group.shared.log.ends().end_index;
        let batch = records();
        let space = group.shared.log.reserve(batch.total_bytes() as u64);
        let (answer, answered) = oneshot::channel();
        let proposer = Proposer::Caller {
            answer,
            bytes: None,
        };
        let proposal = Proposal::Batch {
            batch,
            conditions: crate::AppendConditions::default(),
            space: space.unwrap(),
        };
        group.write(expected, proposal, proposer).await;
        let outcome = answered.await.unwrap();
        let written = group.shared.log.ends().end_index.since(before);
        assert_eq!(written, u64::from(is_written), "{expected}: {outcome:?}");
        match outcome {
            WriteOutcome::Applied(_) => assert!(is_written, "{expected}"),
            other => assert!(matches!(other, WriteOutcome::NotLeader(_)), "{other:?}"),
        }
    }
    group.stop().await;
    drop(group);
    tokio::task::spawn_blocking(move || cores.shutdown())
        .await
        .unwrap();
}
