//! Each way of filling a disk against each way out, on one broker and on three.
//!
//! A case fills the disks, restarts all brokers, and takes every way out on small objects, which must pass. Then it takes
//! one on what has filled the disks, which must let publishers and producers continue.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use broker::{CommitOffsets, NewOffset, ProduceBatchError};
use broker_fixture::{Stage, batch, eventually, name, numbered, partition};
use futures_util::future::join_all;
use model::{GroupName, Offset};
use queue_service::{FieldValue, QueueError, Settlement};

use crate::queues::{TestQueue, bodies, receive};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Filling {
    Records,
    /// Messages of this size.
    Messages(usize),
    /// Messages that become dead letters of another queue.
    DeadLetters(usize),
    Offsets,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum WayOut {
    /// With a prefetch of 1.
    Consume,
    Purge,
    DeleteQueue,
    DeleteRecords,
    LowerRetention,
    DeleteTopic,
    DeleteGroups,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Disks {
    /// Each broker's free MiB at the beginning.
    Free(&'static [u64]),
    /// The same, and another program then takes the last byte of each.
    Exhausted(&'static [u64]),
}

use Disks::{Exhausted, Free};
use Filling::{DeadLetters, Messages, Offsets, Records};
use WayOut::{
    Consume, DeleteGroups, DeleteQueue, DeleteRecords, DeleteTopic, LowerRetention, Purge,
};

const WAYS_OUT: [WayOut; 7] = [
    Consume,
    Purge,
    DeleteQueue,
    DeleteRecords,
    LowerRetention,
    DeleteTopic,
    DeleteGroups,
];

/// With less, AMQP publishers are paused even on an empty disk.
const PAUSE_FREE_MIB: u64 = 20;

#[tokio::test]
#[ignore = "long"]
async fn a_consumer_with_a_prefetch_of_one_drains_small_messages() {
    case(Free(&[11]), Messages(100), Consume).await;
}

#[tokio::test]
#[ignore = "long"]
async fn all_dead_letters_are_forwarded_although_a_follower_has_a_smaller_disk() {
    case(Free(&[200, 200, 24]), DeadLetters(20_000), Consume).await;
}

#[tokio::test]
#[ignore = "long"]
async fn records_are_deleted_although_both_followers_have_smaller_disks() {
    case(Free(&[200, 24, 24]), Records, DeleteRecords).await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_purge_frees_disks_that_another_program_has_filled_to_the_last_byte() {
    case(Exhausted(&[32, 32, 32]), Messages(200_000), Purge).await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_consumer_frees_disks_that_another_program_has_filled_to_the_last_byte() {
    case(Exhausted(&[32, 32, 32]), Messages(200_000), Consume).await;
}

#[tokio::test]
async fn deleting_groups_frees_a_disk_full_of_offsets() {
    case(Free(&[20]), Offsets, DeleteGroups).await;
}

#[tokio::test]
#[ignore = "long"]
async fn commits_leave_a_followers_ballast_to_what_frees_space() {
    let stage = Stage::of(3).await;
    stage.create(0, "large", 1, 3).await;
    let is_full = async || {
        // Another program takes whatever becomes free.
        stage.leave_free(2, 0);
        stage.broker(2).least_headroom(&BTreeSet::new()).bytes == 0
    };
    let mut stored = 0;
    for number in 0..300 {
        eventually("the disk is measured", is_full).await;
        // It refuses those that it coordinates.
        let committed = commit(&stage, &format!("g{number}"), 3000).await;
        stored += usize::from(committed.is_ok());
    }
    let ballast = stage.file_bytes(2, "ballast");
    assert!(ballast >= 512 << 10, "{ballast} after {stored} commits");
}

/// The whole matrix takes minutes, so it needs `STRAND_TEST_FULL_DISKS=all`, or a part of the lines that its cases
/// print. Without that, one case runs.
#[tokio::test]
async fn every_way_out_frees_every_filling_that_it_applies_to() {
    let Ok(wanted) = std::env::var("STRAND_TEST_FULL_DISKS") else {
        return case(Free(&[24]), Messages(2_000_000), DeleteQueue).await;
    };
    let of_queues = [
        Messages(100),
        Messages(2_000_000),
        DeadLetters(100),
        DeadLetters(20_000),
    ];
    let mut pairs = vec![(Offsets, DeleteGroups)];
    pairs.extend([DeleteRecords, LowerRetention, DeleteTopic].map(|way| (Records, way)));
    for filling in of_queues {
        pairs.extend([Consume, Purge, DeleteQueue].map(|way| (filling, way)));
    }
    for (filling, way) in pairs {
        // Small messages are consumed one by one, so there must be few.
        let is_slow = way == Consume && matches!(filling, Messages(100) | DeadLetters(100));
        let disks: &[Disks] = match (filling, way) {
            _ if is_slow => &[Free(&[12]), Free(&[200, 12, 12])],
            (Offsets | DeadLetters(_), _) | (_, Consume) => &[Free(&[28]), Free(&[28, 28, 28])],
            // They fill a third of the disk. The rest is kept for consuming them, and the other program takes that.
            (Messages(100), _) => &[
                Free(&[28]),
                Free(&[200, 28, 28]),
                Exhausted(&[80]),
                Exhausted(&[80, 80, 80]),
            ],
            _ => &[
                Free(&[28]),
                Free(&[200, 28, 28]),
                Exhausted(&[36]),
                Exhausted(&[36, 36, 36]),
            ],
        };
        for disks in disks {
            if wanted == "all" || format!("{disks:?}, {filling:?}, {way:?}").contains(&wanted) {
                case(*disks, filling, way).await;
            }
        }
    }
}

async fn case(disks: Disks, filling: Filling, way: WayOut) {
    println!("{disks:?}, {filling:?}, {way:?}");
    let (Free(free) | Exhausted(free)) = disks;
    let mut stage = Stage::of(free.len() as u32).await;
    let small = Objects::create(&stage, "small").await;
    let large = Objects::create(&stage, "large").await;
    small.queue.publish(&numbered("m", 3)).await;
    stage.produce_values(small.topic, numbered("v", 3)).await;
    commit(&stage, "small0", 0).await.unwrap();
    if stage.leader(large.topic).await != 0 {
        stage
            .hand_over(large.topic, stage.leader(large.topic).await, Some(0))
            .await;
    }
    for (broker, mebibytes) in (0..).zip(free) {
        stage.leave_free(broker, mebibytes << 20);
    }
    let least = free.iter().min().unwrap();
    let replicas = (0..free.len() as u64).map(model::ReplicaId::new).collect();
    for broker in stage.running() {
        let known = || stage.broker(broker).least_headroom(&replicas).bytes;
        eventually("the disks are measured", async || known() < least << 20).await;
    }
    let count = large.fill(&stage, filling).await;
    // A producer may be refused before the last report has arrived.
    let is_blocked = |stage: &Stage| {
        stage
            .queues(0)
            .queues_blocked()
            .is_some_and(|why| why.contains("disk"))
    };
    eventually("AMQP publishers are paused", async || is_blocked(&stage)).await;

    let all = stage.running();
    for broker in &all {
        stage.stop(*broker).await;
        if disks == Exhausted(free) {
            stage.leave_free(*broker, 0);
        }
    }
    stage.start_all(&all).await;
    stage.all_ready().await;
    let small = small.again(&stage).await;
    let mut large = large.again(&stage).await;
    for passing in WAYS_OUT {
        small.take(&stage, passing, 3).await;
    }
    if filling != Offsets {
        commit(&stage, "later", 0).await.unwrap();
    }
    if let DeadLetters(_) = filling {
        let mut subscription = large.dying.subscribe(100).await;
        let mut left = count;
        while left > 0 {
            let held = receive(&mut subscription, left).await;
            large.dying.settle(&held, Settlement::Reject).await;
            left -= held.len();
        }
        large.dying.reaches(0, 0, 0).await;
        // At least once: leaderships move after the restart. `Consume` counts the different ones.
        let forwarded = large.queue.counts().await.ready;
        println!("{forwarded} copies of {count} dead letters");
        assert!(forwarded >= count as u64);
    }
    large.take(&stage, way, count).await;

    if *least >= PAUSE_FREE_MIB {
        eventually("AMQP publishers continue", async || !is_blocked(&stage)).await;
    }
    // More than what may have been left when the last one was refused.
    let body = "x".repeat(900_000);
    large.queue = large.dying.clone();
    let is_stored = async || large.queue.send(&body).await.wait().await.is_ok();
    eventually("a message is stored", is_stored).await;
    stage.create(0, "next", 1, all.len() as u16).await;
    stage.produce("next", batch(&[&body])).await;
    for broker in all {
        stage.stop(broker).await;
    }
}

/// A topic, a queue, a queue whose dead letters go to that one, and groups whose names begin with the topic's.
struct Objects {
    topic: &'static str,
    queue: TestQueue,
    dying: TestQueue,
}

impl Objects {
    async fn create(stage: &Stage, topic: &'static str) -> Self {
        let queues = stage.queues(0);
        let queue = TestQueue::declare(queues, topic, &[]).await;
        let forwards = [
            ("x-dead-letter-exchange", FieldValue::from("")),
            ("x-dead-letter-routing-key", topic.into()),
        ];
        let dying = TestQueue::declare(queues, &format!("{topic}-dying"), &forwards).await;
        stage
            .create(0, topic, 1, stage.running().len() as u16)
            .await;
        Self {
            topic,
            queue,
            dying,
        }
    }

    /// The same after a restart.
    async fn again(self, stage: &Stage) -> Self {
        Self {
            topic: self.topic,
            queue: self.queue.at(stage.queues(0)).await,
            dying: self.dying.at(stage.queues(0)).await,
        }
    }

    /// Writes until the disk refuses. Returns how many messages or groups were stored.
    async fn fill(&self, stage: &Stage, filling: Filling) -> usize {
        let mut stored = 0;
        let mut refusals = 0;
        // The first refusal may count bytes twice that are on their way to a follower.
        while refusals < 3 {
            let FillStep { tried, taken } = match filling {
                Records => FillStep {
                    tried: 1,
                    taken: self.produce(stage).await,
                },
                Messages(bytes) => publish(&self.queue, bytes).await,
                DeadLetters(bytes) => publish(&self.dying, bytes).await,
                Offsets => {
                    let groups = (stored..stored + 20).map(|number| format!("large{number}"));
                    let groups: Vec<_> = groups.collect();
                    let results = join_all(groups.iter().map(|it| commit(stage, it, 4000))).await;
                    for refusal in results.iter().filter_map(|it| it.as_ref().err()) {
                        assert!(refusal.contains("bytes of disk"), "{refusal}");
                    }
                    refusals += usize::from(results.iter().any(Result::is_err));
                    FillStep {
                        tried: 20,
                        taken: 20,
                    }
                }
            };
            stored += taken;
            if taken < tried {
                refusals += 1;
                tokio::time::sleep(Duration::from_millis(150)).await;
            }
            assert!(stored < 1_000_000, "the disk never fills");
        }
        assert!(stored > 3, "only {stored} fit");
        stored
    }

    async fn produce(&self, stage: &Stage) -> usize {
        let leader = stage.node(stage.leader(self.topic).await);
        let produced = leader.produce(self.topic, batch(&[&"x".repeat(200_000)]));
        match produced.await.map_err(|refused| refused.error) {
            Ok(_) => 1,
            Err(ProduceBatchError::NoSpace { .. } | ProduceBatchError::Partition(_)) => 0,
            Err(error) => panic!("{error:?}"),
        }
    }

    /// `count` is that of the messages or groups.
    async fn take(&self, stage: &Stage, way: WayOut, count: usize) {
        let topic = name(self.topic);
        let queue = &self.queue;
        match way {
            Consume => {
                let ready = queue.counts().await.ready;
                let mut subscription = queue.subscribe(1).await;
                let mut seen = BTreeSet::new();
                for _ in 0..ready {
                    let held = receive(&mut subscription, 1).await;
                    queue.settle(&held, Settlement::Accept).await;
                    seen.extend(bodies(&held).iter().map(|body| body.trim_end().to_owned()));
                }
                assert_eq!(seen.len(), count);
                subscription.cancel().await.unwrap();
            }
            Purge => drop(queue.queues.purge_queue(&queue.queue).await.unwrap()),
            DeleteQueue => drop(
                queue
                    .queues
                    .delete_queue(&queue.queue, false, false)
                    .await
                    .unwrap(),
            ),
            DeleteRecords => {
                let deletes = async || {
                    let leader = stage.broker(stage.leader(self.topic).await);
                    leader
                        .delete_records(&topic, partition(0), None)
                        .await
                        .is_ok()
                };
                eventually("the records are deleted", deletes).await;
            }
            LowerRetention => {
                let set = BTreeMap::from([("retention.ms".to_owned(), "1".to_owned())]);
                let applies = async || {
                    let leader = stage.node(stage.leader(self.topic).await);
                    let updated = leader
                        .broker
                        .update_topic(&topic, set.clone(), [].into(), false);
                    updated.await.unwrap();
                    leader.clock.advance(Duration::from_secs(1));
                    leader.broker.apply_retention(&topic).await.unwrap()[0]
                        .1
                        .is_ok()
                };
                eventually("retention is applied", applies).await;
            }
            DeleteTopic => drop(stage.broker(0).delete_topic(&topic).await.unwrap()),
            DeleteGroups => {
                let groups = (0..count).map(|number| format!("{topic}{number}"));
                join_all(groups.map(|group| delete_group(stage, group))).await;
            }
        }
    }
}

/// How many writes one step of filling has tried, and how many of them the brokers have taken.
struct FillStep {
    tried: usize,
    taken: usize,
}

/// Publishes about 100 kB of different bodies.
async fn publish(queue: &TestQueue, bytes: usize) -> FillStep {
    static SENT: AtomicUsize = AtomicUsize::new(0);
    let count = 100_000_usize.div_ceil(bytes + 400);
    let mut publishes = Vec::new();
    for _ in 0..count {
        let number = SENT.fetch_add(1, Ordering::Relaxed);
        let body = format!("{number:08}{}", " ".repeat(bytes - 8));
        publishes.push(queue.send(&body).await);
    }
    let mut stored = 0;
    for publish in publishes {
        match publish.wait().await {
            Ok(()) => stored += 1,
            Err(error) => assert!(matches!(error, QueueError::NoSpace { .. }), "{error}"),
        }
    }
    FillStep {
        tried: count,
        taken: stored,
    }
}

/// Commits at the group's coordinator, an offset of topic `large` with this much metadata.
async fn commit(stage: &Stage, group: &str, bytes: usize) -> Result<(), String> {
    let mut outcome = Ok(());
    eventually("a coordinator answers", async || {
        for broker in stage.running() {
            let offset = NewOffset {
                offset: Some(Offset::ZERO),
                leader_epoch: None,
                metadata: "x".repeat(bytes),
            };
            let committed = stage.broker(broker).commit_offsets(CommitOffsets {
                group: GroupName::new(group).unwrap(),
                by: None,
                offsets: vec![((name("large"), partition(0)), offset)],
            });
            outcome = committed.await.map(drop).map_err(|error| error.to_string());
            if outcome
                .as_ref()
                .err()
                .is_none_or(|it| it.contains("bytes of disk"))
            {
                return true;
            }
        }
        false
    })
    .await;
    outcome
}

/// A group that does not exist counts as deleted.
async fn delete_group(stage: &Stage, group: String) {
    let group = GroupName::new(&group).unwrap();
    eventually("a group is deleted", async || {
        for broker in stage.running() {
            match stage.broker(broker).delete_group_state(group.clone()).await {
                Ok(()) | Err(broker::GroupError::UnknownGroup { .. }) => return true,
                Err(error) => assert!(!error.to_string().contains("disk"), "{error}"),
            }
        }
        false
    })
    .await;
}
