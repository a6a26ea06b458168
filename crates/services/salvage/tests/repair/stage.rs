//! A directory with a topic, two queues, and six messages in the first.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metadata::command::{FormCluster, RegisterBroker};
use metadata::placement::PlacementHints;
use metadata::{ClusterLimits, ClusterState, Command, TopicSpec};
use model::batch::control::{self, ControlKind};
use model::batch::{Batch, BatchBuilder, BatchHeader, Codec};
use model::{
    BrokerId, ClusterId, DiskEpoch, DiskId, LogIndex, Offset, PartitionIndex, ReplicaId,
    SystemClock, Term, Timestamp, TopicId, TopicName,
};
use queues::{
    BatchClaim, EnqueueRun, MessageSource, QueueAction, QueueCommand, QueueEngine, QueueNumber,
    QueueOperation, QueueSessionId, QueueSettings, SessionRound,
};
use replication::AttachedMachine;
use replication::offline::{PartitionReplay, StoredGroupName, StoredGroupState, sole_member_entry};
use salvage::{DiskOwner, RepairPlan, RepairReport};
use segment_log::disk::{SimulatedDisk, replace_file_durably};
use segment_log::salvage::SalvagedJournal;
use segment_log::{Log, LogDirectory, LogDirectorySettings, LogSettings};
use topology::{FieldTable, QueueDeclaration, QueuePath, QueueStorage, TopologyChange};

pub(crate) const METADATA: &str = "state/metadata";
pub(crate) const TOPOLOGY: &str = "state/topology";
pub(crate) const ORDERS: TopicId = TopicId::from_bytes([1; 16]);
pub(crate) const QUEUE_LOGS: TopicId = TopicId::from_bytes([2; 16]);
pub(crate) const OWNER: DiskOwner = DiskOwner {
    cluster: ClusterId::from_bytes([3; 16]),
    broker: BrokerId::new(0),
    disk: DiskId::from_bytes([4; 16]),
    replica: ReplicaId::new(0),
    starts: 1,
    epoch: DiskEpoch {
        number: 1,
        nonce: 5,
    },
    began_alone: true,
};
const NOW: Timestamp = Timestamp::from_millis(1);

pub(crate) fn orders_log() -> PathBuf {
    StoredGroupName::Partition(ORDERS, PartitionIndex::new(0)).path()
}

/// The log of the first queue.
pub(crate) fn queue_log() -> PathBuf {
    StoredGroupName::Partition(QUEUE_LOGS, PartitionIndex::new(1)).path()
}

pub(crate) struct Stage {
    pub(crate) disk: SimulatedDisk,
}

impl Stage {
    pub(crate) fn written() -> Self {
        let enqueues = [(); 3].map(|()| vec![enqueue_two()]);
        Self::with_rounds(QueueSettings::default(), &enqueues)
    }

    /// The first queue has these settings and rounds. Its log's entry 3 is the first round, or its batch.
    pub(crate) fn with_rounds(settings: QueueSettings, rounds: &[Vec<QueueOperation>]) -> Self {
        Self::with_brokers(&[OWNER], queue_entries(settings, rounds), None)
    }

    /// The topic has a replica on a second broker.
    pub(crate) fn with_peer(broker: BrokerId, replica: ReplicaId) -> Self {
        let disk = DiskId::from_bytes([9; 16]);
        Self::with_brokers(
            &[
                OWNER,
                DiskOwner {
                    broker,
                    replica,
                    disk,
                    ..OWNER
                },
            ],
            Vec::new(),
            None,
        )
    }

    /// The topic's log has these entries from index 1 on.
    pub(crate) fn with_orders(entries: Vec<Batch>) -> Self {
        Self::with_brokers(&[OWNER], Vec::new(), Some(entries))
    }

    fn with_brokers(
        brokers: &[DiskOwner],
        of_queue_log: Vec<Batch>,
        of_orders: Option<Vec<Batch>>,
    ) -> Self {
        let stage = Self {
            disk: SimulatedDisk::new(1),
        };
        let (directory, mut votes) = (stage.open(), SalvagedJournal::default());
        for (path, entries) in [
            (METADATA.into(), metadata_entries(brokers)),
            (
                TOPOLOGY.into(),
                vec![declaration("first"), declaration("second")],
            ),
            (
                orders_log(),
                of_orders.unwrap_or_else(|| (0..3).map(two_records).collect()),
            ),
            (queue_log(), of_queue_log),
        ] {
            let log = directory.open_log(&path, LogSettings::default()).unwrap();
            for mut batch in [sole_member_entry(OWNER.replica)]
                .into_iter()
                .chain(entries)
            {
                let ends = log.ends();
                batch.stamp(
                    ends.end_offset,
                    Term::new(ends.end_index.get().min(1)).unwrap(),
                );
                log.append(ends.end_index, vec![batch], Box::new(drop))
                    .unwrap();
            }
            log.sync().unwrap();
            (StoredGroupName::of(&path).unwrap()).vote_after(
                &mut votes.values,
                Term::ZERO,
                OWNER.replica,
            );
        }
        directory.close().unwrap();
        replace_file_durably(&*stage.disk.mount(), Path::new("votes"), &votes.encode()).unwrap();
        stage
    }

    fn open(&self) -> Arc<LogDirectory> {
        let settings = LogDirectorySettings {
            sync_threads: 0,
            ..LogDirectorySettings::default()
        };
        LogDirectory::open(self.disk.mount(), Arc::new(SystemClock), settings).unwrap()
    }

    pub(crate) fn with_log<T>(&self, path: &Path, read: impl FnOnce(&Log) -> T) -> T {
        let directory = self.open();
        let found = read(&directory.open_log(path, LogSettings::default()).unwrap());
        directory.close().unwrap();
        found
    }

    /// Declares a stream on the topic.
    pub(crate) fn declare_stream(&self) {
        let arguments = [
            ("x-queue-type", "stream".into()),
            ("x-strandline-topic", "orders".into()),
        ];
        let storage = QueueStorage::Stream {
            topic: TopicName::new("orders").unwrap(),
            id: ORDERS,
            is_own: false,
        };
        self.change_topology(declaration_with(
            "stream",
            FieldTable::from_iter(arguments),
            storage,
        ));
    }

    pub(crate) fn change_topology(&self, mut batch: Batch) {
        self.with_log(Path::new(TOPOLOGY), |log| {
            let ends = log.ends();
            batch.stamp(ends.end_offset, ends.last.unwrap().term);
            log.append(ends.end_index, vec![batch], Box::new(drop))
                .unwrap();
            log.sync().unwrap();
        });
    }

    /// Flips two bits of an entry, which no correction undoes.
    pub(crate) fn garble(&self, log: &Path, entry: usize) {
        let (file, bytes) = self.disk.files(log, ".log").unwrap().remove(0);
        let next = |at: usize, _| at + BatchHeader::parse(&bytes[at..]).unwrap().total_bytes();
        let byte = (0..entry).fold(0, next) as u64 + 61;
        (0..2).for_each(|bit| self.disk.flip_bit(&file, byte, bit).unwrap());
    }

    /// Also checks that planning writes nothing and reports the same.
    pub(crate) fn repair(&self) -> RepairReport {
        let before = self.disk.operations();
        let plan = RepairPlan::read(self.disk.mount(), Some(OWNER), false).unwrap();
        assert_eq!(self.disk.operations(), before);
        let planned = plan.report().clone();
        let report = RepairReport {
            set_aside: None,
            ..plan.commit().unwrap()
        };
        assert_eq!(report, planned);
        self.disk.crash();
        report
    }

    /// The machine in a repaired state group's snapshot.
    pub(crate) fn state(&self, path: &str) -> Bytes {
        self.with_log(Path::new(path), |log| {
            let state = StoredGroupState::decode(log.read_snapshot().unwrap().unwrap()).unwrap();
            assert_eq!(log.ends().last, Some(state.last));
            state.machine
        })
    }

    /// The first queue's ready messages, from the newest checkpoint and the entries after it.
    pub(crate) fn ready_messages(&self) -> u64 {
        self.with_log(&queue_log(), |log| {
            let base = log.checkpoints().unwrap().pop();
            let state =
                base.and_then(|base| StoredGroupState::decode(log.read_checkpoint(base).unwrap()?));
            let mut replay = PartitionReplay::new::<StrictEngine>(state.as_ref()).unwrap();
            let after = base.unwrap_or(LogIndex::ZERO)..log.ends().end_index;
            for (index, batch) in log.read_entries(after, 1 << 20).unwrap() {
                replay.apply(index, &batch).unwrap();
            }
            assert!(!replay.has_passed_fence());
            let engine = &replay.attached::<StrictEngine>().unwrap().0;
            engine.counts(QueueNumber(1)).unwrap().ready
        })
    }
}

/// The engine as a broker attaches it.
#[derive(Default)]
pub(crate) struct StrictEngine(QueueEngine);

impl AttachedMachine for StrictEngine {
    fn batch(&mut self, header: &BatchHeader, stable: std::ops::Range<Offset>) {
        self.0.batch(header.crc(), stable);
    }

    fn command(&mut self, command: &[u8], high_watermark: Offset) -> Result<Bytes, String> {
        Ok(self
            .0
            .apply(&QueueCommand::decode(command).unwrap(), high_watermark)
            .encode())
    }

    fn log_start(&mut self, wanted: Offset) -> Offset {
        self.0.advance_log_start(wanted)
    }

    fn freeze(&self) -> Box<dyn FnOnce() -> Bytes + Send> {
        let bytes = self.0.encode();
        Box::new(|| bytes)
    }

    fn restore(&mut self, bytes: &[u8]) -> Result<(), String> {
        self.0 = QueueEngine::decode(bytes).unwrap();
        Ok(())
    }
}

pub(crate) fn command(bytes: &[u8]) -> Batch {
    control::encode(ControlKind::Command, bytes, NOW)
}

pub(crate) fn two_records(number: u8) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None);
    (0..2).for_each(|_| builder.push(NOW, None, Some(&[number]), &[]));
    builder.build().unwrap()
}

fn metadata_entries(brokers: &[DiskOwner]) -> Vec<Batch> {
    let (mut state, mut entries) = (ClusterState::new(), Vec::new());
    let mut apply = |state: &mut ClusterState, next: Command| {
        state.apply(&next).unwrap();
        entries.push(command(&next.encode().unwrap()));
    };
    let form = FormCluster {
        cluster: OWNER.cluster,
        initial_brokers: 1,
        limits: ClusterLimits::default(),
    };
    apply(&mut state, Command::FormCluster(form));
    for owner in brokers {
        let register = RegisterBroker {
            broker: owner.broker,
            disk: owner.disk,
            start_counter: owner.starts,
            epoch: owner.epoch,
            existing_replica: Some(owner.replica),
            grpc_address: "grpc".into(),
            peer_address: "peer".into(),
            kafka_address: None,
            rack: None,
        };
        apply(&mut state, Command::RegisterBroker(register));
    }
    let orders = TopicSpec {
        name: TopicName::new("orders").unwrap(),
        partitions: 1,
        replication_factor: None,
        placement: None,
        configs: [].into(),
    };
    let hints = PlacementHints::default();
    let create = state.plan_topic(&hints, ORDERS, &orders).unwrap();
    apply(&mut state, create.command);
    let enable = state.plan_queues(&hints, QUEUE_LOGS).unwrap();
    apply(&mut state, enable.command);
    entries
}

pub(crate) fn declaration(name: &str) -> Batch {
    let log = PartitionIndex::new(4);
    declaration_with(name, FieldTable::default(), QueueStorage::List { log })
}

fn declaration_with(name: &str, arguments: FieldTable, storage: QueueStorage) -> Batch {
    let change = TopologyChange::DeclareQueue {
        declaration: QueueDeclaration {
            path: QueuePath::new("/", name),
            is_durable: true,
            is_auto_delete: false,
            owner: None,
            arguments,
            share_group: None,
        },
        storage,
    };
    command(&change.encode())
}

pub(crate) const TWO: EnqueueRun = EnqueueRun {
    first: 0,
    count: 2,
    bytes: 2,
    priority: 0,
    delay: Duration::ZERO,
    ttl: None,
};

pub(crate) fn enqueue_two() -> QueueOperation {
    QueueOperation::Enqueue(TWO)
}

/// A round that enqueues follows its batch.
fn queue_entries(settings: QueueSettings, rounds: &[Vec<QueueOperation>]) -> Vec<Batch> {
    let session = QueueSessionId {
        replica: OWNER.replica,
        start: 1,
        serial: 0,
    };
    let (now, log_start) = (NOW, Offset::ZERO);
    let of = |action| {
        command(
            &QueueCommand {
                is_paced: false,
                now,
                log_start,
                action,
            }
            .encode(),
        )
    };
    let mut entries = vec![command(&[]), of(QueueAction::Open(session))];
    let mut configure = Some(QueueOperation::Configure {
        revision: 1,
        source: MessageSource::List,
        settings: Box::new(settings),
    });
    for (sequence, operations) in (1_u8..).zip(rounds) {
        let enqueues = |it: &_| {
            matches!(
                it,
                QueueOperation::Enqueue(_) | QueueOperation::EnqueueOnce { .. }
            )
        };
        let batch = operations
            .iter()
            .any(enqueues)
            .then(|| two_records(sequence));
        let operations = configure.take().into_iter().chain(operations.clone());
        let round = SessionRound {
            session,
            sequence: sequence.into(),
            events_seen: u64::from(sequence) - 1,
            batch: batch.as_ref().map(|batch| BatchClaim {
                crc: batch.header().crc(),
                records: 2,
            }),
            operations: operations.map(|it| (QueueNumber(1), it)).collect(),
        };
        entries.extend(batch.into_iter().chain([of(QueueAction::Round(round))]));
    }
    entries
}
