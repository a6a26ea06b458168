//! Directories that are written entry by entry, damaged and repaired; then replayed as strictly as a broker does.

#![allow(clippy::expect_used, clippy::unwrap_used)]

mod stage;
mod transactions;

use std::path::Path;

use metadata::ClusterState;
use model::{BrokerId, Offset, ReplicaId};
use queues::{
    ConsumerNumber, ConsumerTerms, LeaseTerm, MessageSource, QueueNumber, QueueOperation,
    QueueOverflow, QueueSettings,
};
use replication::offline::StoredGroupName;
use salvage::{DiskOwner, OfflineRepairError, RepairLossKind, RepairPlan, RepairVerdict};
use segment_log::disk::replace_file_durably;
use segment_log::salvage::SalvagedJournal;
use topology::{Topology, TopologyChange};

use stage::{METADATA, ORDERS, OWNER, Stage, TOPOLOGY, TWO, enqueue_two, orders_log, queue_log};

#[test]
fn an_intact_directory_is_whole() {
    let stage = Stage::written();
    assert_eq!(stage.repair().verdict(), RepairVerdict::Whole);
    assert_eq!(stage.ready_messages(), 6);
}

#[test]
fn the_rounds_after_a_lost_batch_or_command_still_enqueue() {
    // Entry 2 opens the session; each round is a batch of two messages and a command.
    for (entry, ready, lost_messages) in [
        (2, 6, None),
        (3, 4, Some(2)),
        (4, 4, Some(2)),
        (5, 4, Some(2)),
        (6, 4, Some(2)),
    ] {
        let stage = Stage::written();
        stage.garble(&queue_log(), entry);
        let report = stage.repair();
        let messages = report
            .lost
            .iter()
            .find(|it| it.kind == RepairLossKind::Messages);
        assert_eq!(
            messages.and_then(|it| it.count),
            lost_messages,
            "{report:#?}"
        );
        assert!(
            messages.is_none_or(|it| it.description.contains("'first'")),
            "{report:#?}"
        );
        assert_eq!(stage.ready_messages(), ready, "entry {entry}");
        assert_eq!(stage.repair().verdict(), RepairVerdict::Whole);
    }
}

#[test]
fn messages_that_a_queue_refuses_only_in_the_replay_are_named() {
    let settings = QueueSettings {
        length_max: Some(2),
        overflow: QueueOverflow::Reject,
        ..QueueSettings::default()
    };
    let of_a_transform = QueueOperation::EnqueueOnce {
        mark: Offset::ZERO,
        first: Offset::ZERO,
        run: TWO,
    };
    // An intake repeats what was refused.
    for last in [vec![enqueue_two()], vec![of_a_transform; 2]] {
        // The second round is refused before the damage, and is no loss.
        let first = [enqueue_two(), enqueue_two(), QueueOperation::Purge];
        let rounds = Vec::from_iter(first.into_iter().chain(last).map(|it| vec![it]));
        let stage = Stage::with_rounds(settings.clone(), &rounds);
        // The purge, which made space for the last two messages.
        stage.garble(&queue_log(), 7);
        let report = stage.repair();
        let of_queues = report
            .lost
            .iter()
            .filter_map(|it| it.queue.as_deref().zip(it.count));
        assert_eq!(Vec::from_iter(of_queues), [("first", 2)], "{report:#?}");
    }
}

#[test]
fn a_deletion_that_a_lost_consumer_has_refused_deletes_no_message() {
    let terms = ConsumerTerms {
        limit: 1,
        priority: 0,
        is_exclusive: false,
        is_pulling: false,
        lease: LeaseTerm::Session,
    };
    let delete = QueueOperation::Delete {
        if_unused: true,
        if_empty: false,
    };
    let rounds = [
        enqueue_two(),
        QueueOperation::Attach(ConsumerNumber(1), terms),
        delete,
    ];
    let stage = Stage::with_rounds(QueueSettings::default(), &rounds.map(|it| vec![it]));
    stage.garble(&queue_log(), 5);
    stage.repair();
    assert_eq!(stage.ready_messages(), 2);
}

#[test]
fn the_lost_checkpoint_of_a_repair_is_rebuilt() {
    let stage = Stage::written();
    stage.garble(&queue_log(), 4);
    stage.repair();
    for (file, _) in stage.disk.files(&queue_log(), ".checkpoint").unwrap() {
        stage.disk.mount().remove_file(&file).unwrap();
    }
    assert_ne!(stage.repair().verdict(), RepairVerdict::Whole);
    assert_eq!(stage.ready_messages(), 4);
}

#[test]
fn no_lost_metadata_command_makes_leftovers_of_partitions() {
    // Forming, registering, creating the topic, enabling queues.
    for entry in 1..=4 {
        let stage = Stage::written();
        stage.garble(Path::new(METADATA), entry);
        assert_eq!(stage.repair().verdict(), RepairVerdict::Lost);
        let state = ClusterState::decode_snapshot(&stage.state(METADATA)).unwrap();
        let name = state.topic(ORDERS).unwrap().name().to_string();
        assert_eq!(name.starts_with("recovered-"), entry == 3, "{name}");
        assert_eq!(state.queue_logs().unwrap().id(), stage::QUEUE_LOGS);
        assert_eq!(state.cluster(), Some(OWNER.cluster));
    }
}

#[test]
fn a_topic_that_a_queue_reads_keeps_its_name() {
    let stage = Stage::written();
    stage.declare_stream();
    stage.garble(Path::new(METADATA), 3);
    assert_eq!(stage.repair().verdict(), RepairVerdict::Lost);
    let state = ClusterState::decode_snapshot(&stage.state(METADATA)).unwrap();
    assert_eq!(state.topic(ORDERS).unwrap().name().as_str(), "orders");
}

#[test]
fn a_lost_declaration_gives_no_queue_the_messages_of_another() {
    let stage = Stage::written();
    stage.garble(Path::new(TOPOLOGY), 1);
    let report = stage.repair();
    assert!(
        report
            .lost
            .iter()
            .any(|it| it.queue.as_deref() == Some("recovered-1"))
    );
    let topology = Topology::decode(&stage.state(TOPOLOGY)).unwrap();
    assert_eq!(
        topology.queue("/", "recovered-1").unwrap().number,
        QueueNumber(1)
    );
    assert_eq!(
        topology.queue("/", "second").unwrap().number,
        QueueNumber(2)
    );
}

#[test]
fn a_queue_between_two_gaps_takes_no_number_of_a_lost_one() {
    let stage = Stage::written();
    for name in ["third", &"long".repeat(60), "fifth"] {
        stage.change_topology(stage::declaration(name));
    }
    let deletion = TopologyChange::DeleteQueues(vec![QueueNumber(5)]);
    stage.change_topology(stage::command(&deletion.encode()));
    for entry in [1, 2, 4] {
        stage.garble(Path::new(TOPOLOGY), entry);
    }
    stage.repair();
    let topology = Topology::decode(&stage.state(TOPOLOGY)).unwrap();
    assert!(topology.queue("/", "third").unwrap().number >= QueueNumber(3));
}

#[test]
fn a_queue_that_holds_the_settings_of_a_lost_change_is_named_and_takes_the_next_change() {
    let configure = QueueOperation::Configure {
        revision: 3,
        source: MessageSource::List,
        settings: Box::default(),
    };
    let stage = Stage::with_rounds(QueueSettings::default(), &[vec![configure]]);
    stage.garble(Path::new(TOPOLOGY), 2);
    let report = stage.repair();
    let named: Vec<_> = report
        .lost
        .iter()
        .filter_map(|it| it.queue.as_deref())
        .collect();
    assert_eq!(named, ["first"]);
    let topology = Topology::decode(&stage.state(TOPOLOGY)).unwrap();
    assert_eq!(topology.queue("/", "first").unwrap().revision, 3);
}

#[test]
fn a_queue_that_has_lost_its_name_gets_settings_that_keep_its_messages() {
    let expiring = QueueOperation::Configure {
        revision: 3,
        source: MessageSource::List,
        settings: Box::new(QueueSettings {
            unused_after: Some(std::time::Duration::from_secs(60)),
            ..QueueSettings::default()
        }),
    };
    let stage = Stage::with_rounds(QueueSettings::default(), &[vec![expiring]]);
    stage.garble(Path::new(TOPOLOGY), 1);
    stage.repair();
    let topology = Topology::decode(&stage.state(TOPOLOGY)).unwrap();
    let queue = topology.queue("/", "recovered-1").unwrap();
    assert!(queue.revision > 3, "the log would not take them");
    assert_eq!(queue.settings.unused_after, None);
    assert_eq!(queue.settings.dead_letters, queues::DeadLetterPolicy::Keep);
}

#[test]
fn lost_records_are_named_by_topic_partition_and_offsets() {
    let stage = Stage::written();
    stage.garble(&orders_log(), 2);
    let report = stage.repair();
    let [loss] = &report.lost[..] else {
        panic!("{report:#?}");
    };
    assert_eq!(
        loss.description,
        "topic `orders` partition 0: 2 records, offsets 2 to 3"
    );
    assert_eq!((loss.first_offset, loss.end_offset), (Some(2), Some(4)));
}

#[test]
fn a_lost_identity_follows_from_the_metadata() {
    let plan = RepairPlan::read(Stage::written().disk.mount(), None, false).unwrap();
    assert_eq!(plan.owner(), OWNER);
}

#[test]
fn with_peers_only_partitions_without_other_replicas_are_changed() {
    let member = DiskOwner {
        began_alone: false,
        ..OWNER
    };
    let plan = |stage: &Stage| RepairPlan::read(stage.disk.mount(), Some(member), false);
    let stage = Stage::written();
    stage.garble(Path::new(TOPOLOGY), 1);
    stage.garble(&orders_log(), 2);
    let topology = stage.disk.files(Path::new(TOPOLOGY), "").unwrap();
    assert_eq!(plan(&stage).unwrap().commit().unwrap().lost.len(), 1);
    assert!(stage.disk.files(Path::new(TOPOLOGY), "").unwrap() == topology);

    let stage = Stage::with_peer(BrokerId::new(1), ReplicaId::new(1));
    stage.garble(&orders_log(), 2);
    let damaged = stage.disk.files(&orders_log(), "").unwrap();
    assert_eq!(stage.repair().verdict(), RepairVerdict::Whole);
    assert!(stage.disk.files(&orders_log(), "").unwrap() == damaged);
    stage.disk.mount().remove_file(Path::new("votes")).unwrap();
    // Its identity still says that it began alone.
    let refused = RepairPlan::read(stage.disk.mount(), Some(OWNER), false).err();
    assert!(matches!(refused, Some(OfflineRepairError::HasPeers { .. })));
}

#[test]
fn with_peers_a_lost_vote_is_replaced_only_for_a_partition_without_other_replicas() {
    let member = DiskOwner {
        began_alone: false,
        ..OWNER
    };
    let stage = Stage::written();
    let (disk, path) = (stage.disk.mount(), Path::new("votes"));
    replace_file_durably(&*disk, path, &SalvagedJournal::default().encode()).unwrap();
    let plan = RepairPlan::read(disk.clone(), Some(member), false).unwrap();
    assert_eq!(plan.commit().unwrap().verdict(), RepairVerdict::Repaired);
    let votes = SalvagedJournal::read(&*disk, path).unwrap();
    let has_voted = |log: &Path| {
        let name = StoredGroupName::of(log).unwrap();
        name.voted_term(&votes.values).is_some()
    };
    assert!(has_voted(&orders_log()) && !has_voted(Path::new(METADATA)));
}
