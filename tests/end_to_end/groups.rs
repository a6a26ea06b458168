//! Consumer groups, from the command line and from Rust programs.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use futures_util::StreamExt;
use rustix::process::Signal;
use serde_json::Value;
use strandline_client::{
    Admin, Client, Consumer, ConsumerSettings, NewTopic, Offset, OutgoingRecord, PartitionIndex,
    Producer, ProducerSettings, StartAt, Subscription, TopicName, TopicPartition,
};
use strandline_tests::harness::{Broker, Running, TIMEOUT, eventually, words};
use tokio::runtime::Runtime;
use tokio::time::timeout;

/// A `strand consume --group` that runs, and the file that it prints to.
struct Member {
    process: Running,
    printed: PathBuf,
}

impl Member {
    fn start(broker: &Broker, home: &Path, name: &str) -> Self {
        let printed = home.join(name);
        let file = File::create(&printed).expect("a file can be made");
        let consume = words("consume shared --group readers --from-beginning");
        let mut command = broker.command(&consume);
        command.stdin(Stdio::null()).stdout(file);
        let (process, _) = Running::spawn(&mut command);
        Self { process, printed }
    }
}

fn described(broker: &Broker) -> Value {
    broker.json("group describe readers")
}

/// The members that have partitions, each with how many.
fn shares(broker: &Broker) -> Vec<(String, usize)> {
    let described = broker.strand(&["group", "describe", "readers", "--json"]);
    if described.code != 0 {
        // No member has joined yet.
        return Vec::new();
    }
    let group = described.json();
    let partitions = group["partitions"].as_array().expect("a list").clone();
    let owners: Vec<_> = partitions
        .iter()
        .filter_map(|one| one["member"].as_str())
        .collect();
    let members: BTreeSet<_> = owners.iter().copied().collect();
    let count = |member: &str| owners.iter().filter(|owner| **owner == member).count();
    members
        .iter()
        .map(|member| ((*member).to_owned(), count(member)))
        .collect()
}

/// Records of these numbers as keys, which spread them over the partitions.
fn produce(broker: &Broker, numbers: std::ops::Range<u32>) {
    let input: String = numbers.map(|number| format!("{number}:x\n")).collect();
    let produce = ["produce", "shared", "--key-separator", ":"];
    broker.strand_in(&produce, input.as_bytes()).ok();
}

#[test]
fn two_consumers_side_by_side_share_the_partitions_and_one_that_is_killed_is_replaced() {
    let broker = Broker::start();
    let home = tempfile::tempdir().unwrap();
    broker.typed("topic create shared --partitions 4").ok();
    let mut first = Member::start(&broker, home.path(), "first");
    let second = Member::start(&broker, home.path(), "second");
    eventually("both have two partitions", || {
        let shares = shares(&broker);
        let is_even = shares.len() == 2 && shares.iter().all(|(_, count)| *count == 2);
        is_even.then_some(())
    });
    let count = |member: &Member| fs::read_to_string(&member.printed).unwrap().lines().count();
    produce(&broker, 0..200);
    eventually("everything is read once", || {
        (count(&first) + count(&second) == 200).then_some(())
    });
    assert!(count(&first) > 0 && count(&second) > 0, "both take part");
    first.process.signal(Signal::KILL);
    let before = count(&first);
    eventually("the other one has all", || {
        (shares(&broker).len() == 1).then_some(())
    });
    produce(&broker, 200..400);
    eventually("the other one reads all", || {
        (count(&second) >= 400 - before).then_some(())
    });
}

#[test]
fn a_group_resumes_at_its_commit_whatever_start_its_next_consumer_requests() {
    let broker = Broker::start();
    broker.piped("produce shared", b"1\n2\n3\n4\n5\n").ok();
    let consume = words("consume shared --group readers --from-beginning");
    let some = broker
        .strand(&[&consume[..], &["--max", "2"]].concat())
        .ok();
    assert_eq!(some.text(), "1\n2\n");
    let group = described(&broker);
    let [partition] = &group["partitions"].as_array().unwrap()[..] else {
        panic!("{group}")
    };
    assert_eq!(
        (&group["group"], &group["state"]),
        (&"readers".into(), &"empty".into())
    );
    let numbers = ["committed", "end", "lag"].map(|name| partition[name].as_u64());
    assert_eq!(numbers, [Some(2), Some(5), Some(3)]);
    assert!(partition["lag_seconds"].as_f64().unwrap() > 0.0);
    let rest = broker
        .strand(&[&consume[..], &["--until-end"]].concat())
        .ok();
    assert_eq!(rest.text(), "3\n4\n5\n");
    let reset = ["group", "reset-offsets", "readers", "--shift", "-1"];
    let planned = broker
        .strand(&[&reset[..], &["--dry-run", "--json"]].concat())
        .ok()
        .json();
    assert_eq!(
        (&planned[0]["before"], &planned[0]["offset"]),
        (&5.into(), &4.into())
    );
    broker.strand(&reset).ok();
    let again = broker
        .strand(&[&consume[..], &["--until-end"]].concat())
        .ok();
    assert_eq!(again.text(), "5\n");
    broker.strand(&["group", "delete", "readers"]).ok();
    assert_eq!(
        broker.strand(&["group", "list", "--json"]).ok().json(),
        Value::Array(Vec::new())
    );
}

#[test]
fn a_group_resumes_at_the_offset_it_is_reset_to() {
    let broker = Broker::start();
    broker.strand_in(&["produce", "shared"], b"1\n2\n3\n").ok();
    let reset = |to: &[&str]| {
        let reset = words("group reset-offsets readers --topic shared:0 --json");
        let told = broker.strand(&[&reset[..], to].concat()).ok().json();
        let described = described(&broker);
        assert_eq!(described["partitions"][0]["committed"], told[0]["offset"]);
        told[0]["offset"].as_u64()
    };
    // A group without commits can be reset too.
    assert_eq!(reset(&["--to-latest"]), Some(3));
    assert_eq!(reset(&["--to-earliest"]), Some(0));
    assert_eq!(reset(&["--to-offset", "2"]), Some(2));
    assert_eq!(
        reset(&["--to-offset", "9"]),
        Some(3),
        "the nearest there is"
    );
    assert_eq!(reset(&["--to-time", "0"]), Some(0));
    assert_eq!(reset(&["--shift", "-2"]), Some(0));
    assert_eq!(reset(&["--to-time", "2999-01-01T00:00:00Z"]), Some(3));
}

fn orders() -> TopicName {
    TopicName::new("orders").unwrap()
}

fn of(partition: u32) -> TopicPartition {
    TopicPartition {
        topic: orders(),
        partition: PartitionIndex::new(partition),
    }
}

async fn fill(client: &Client, partition: u32, values: std::ops::Range<u32>) {
    let producer = Producer::open(client, ProducerSettings::default());
    for value in values {
        let record = OutgoingRecord::new(orders()).partition(PartitionIndex::new(partition));
        producer
            .send(record.value(value.to_string()))
            .await
            .unwrap();
    }
    producer.close().await.unwrap();
}

async fn next(consumer: &mut Consumer) -> (u32, String) {
    let record = timeout(TIMEOUT, consumer.next())
        .await
        .expect("comes in time");
    let record = record.unwrap().expect("there is one");
    let value = String::from_utf8(record.value.unwrap().to_vec()).unwrap();
    (record.partition.partition.get(), value)
}

/// Polls a consumer that has nothing to read, until `holds`.
async fn idle_until(consumer: &mut Consumer, holds: impl AsyncFn(&Consumer) -> bool) {
    let polling = async {
        while !holds(consumer).await {
            let waits = timeout(Duration::from_millis(20), consumer.next()).await;
            assert!(waits.is_err(), "there is nothing new: {waits:?}");
        }
    };
    timeout(TIMEOUT, polling).await.expect("it holds in time");
}

async fn committed(admin: &Admin, partition: u32) -> Option<u64> {
    let group = admin.describe_group("billing").await.unwrap();
    let mut partitions = group.partitions.into_iter();
    let found = partitions.find(|one| one.partition == of(partition));
    found.and_then(|one| one.committed).map(Offset::get)
}

#[test]
fn a_program_pauses_seeks_and_commits_as_it_likes() {
    let broker = Broker::start();
    broker.typed("topic create orders --partitions 2").ok();
    Runtime::new().unwrap().block_on(async {
        let client = Client::connect(broker.grpc()).unwrap();
        fill(&client, 0, 0..5).await;
        let settings = ConsumerSettings {
            commit_interval: None,
            ..ConsumerSettings::default()
        };
        let join = || {
            Consumer::join(
                &client,
                "billing",
                Subscription::matching("ord.*"),
                settings.clone(),
            )
        };
        let mut consumer = join();
        assert_eq!(next(&mut consumer).await, (0, "0".to_owned()));
        assert_eq!(next(&mut consumer).await, (0, "1".to_owned()));
        consumer.commit().await.unwrap();
        assert_eq!(committed(&client.admin(), 0).await, Some(2));
        consumer.pause(&of(0));
        fill(&client, 1, 10..12).await;
        assert_eq!(next(&mut consumer).await, (1, "10".to_owned()));
        consumer.seek(&of(1), Offset::new(0));
        assert_eq!(next(&mut consumer).await, (1, "10".to_owned()));
        assert_eq!(next(&mut consumer).await, (1, "11".to_owned()));
        consumer.resume(&of(0));
        assert_eq!(next(&mut consumer).await, (0, "2".to_owned()));
        assert_eq!(consumer.position(&of(0)), Some(Offset::new(3)));
        consumer.close().await.unwrap();
        // What was not committed is read again.
        let mut consumer = join();
        let mut again = Vec::new();
        let mut records = consumer.stream();
        while again.len() < 5 {
            let record = timeout(TIMEOUT, records.next())
                .await
                .unwrap()
                .unwrap()
                .unwrap();
            again.push((record.partition.partition.get(), record.offset.get()));
        }
        again.sort_unstable();
        assert_eq!(again, [(0, 2), (0, 3), (0, 4), (1, 0), (1, 1)]);
    });
}

#[test]
fn processed_records_are_auto_committed_and_a_start_at_the_end_is_kept() {
    let broker = Broker::start();
    broker.strand(&["topic", "create", "orders"]).ok();
    Runtime::new().unwrap().block_on(async {
        let client = Client::connect(broker.grpc()).unwrap();
        fill(&client, 0, 0..3).await;
        let settings = ConsumerSettings {
            commit_interval: Some(Duration::from_millis(20)),
            start_at: StartAt::Latest,
            ..ConsumerSettings::default()
        };
        let join = || {
            Consumer::join(
                &client,
                "billing",
                Subscription::to([orders()]),
                settings.clone(),
            )
        };
        let mut consumer = join();
        idle_until(&mut consumer, async |it| it.is_settled()).await;
        consumer.close().await.unwrap();
        fill(&client, 0, 3..6).await;
        let mut consumer = join();
        assert_eq!(
            next(&mut consumer).await,
            (0, "3".to_owned()),
            "it had begun there"
        );
        assert_eq!(next(&mut consumer).await, (0, "4".to_owned()));
        drop(consumer);
        // The last one was being processed: at most the one before it is committed.
        let mut consumer = join();
        let (_, again) = next(&mut consumer).await;
        assert!(again == "3" || again == "4", "{again}");
        while next(&mut consumer).await.1 != "5" {}
        let admin = client.admin();
        idle_until(&mut consumer, async |_| {
            committed(&admin, 0).await == Some(6)
        })
        .await;
        consumer.close().await.unwrap();
    });
}

#[test]
fn only_records_marked_as_processed_are_committed() {
    let broker = Broker::start();
    broker.strand(&["topic", "create", "orders"]).ok();
    Runtime::new().unwrap().block_on(async {
        let client = Client::connect(broker.grpc()).unwrap();
        fill(&client, 0, 0..5).await;
        let settings = ConsumerSettings {
            commit_interval: None,
            processed_by_hand: true,
            ..ConsumerSettings::default()
        };
        let topics = Subscription::to([orders()]);
        let mut consumer = Consumer::join(&client, "billing", topics, settings);
        for number in 0..4 {
            assert_eq!(next(&mut consumer).await, (0, number.to_string()));
        }
        consumer.processed(&of(0), Offset::new(1));
        consumer.commit().await.unwrap();
        assert_eq!(committed(&client.admin(), 0).await, Some(2));
        consumer.close().await.unwrap();
        assert_eq!(committed(&client.admin(), 0).await, Some(2));
    });
}

#[test]
fn the_last_record_returned_is_not_committed_when_a_consumer_closes() {
    let broker = Broker::start();
    broker.strand(&["topic", "create", "orders"]).ok();
    Runtime::new().unwrap().block_on(async {
        let client = Client::connect(broker.grpc()).unwrap();
        fill(&client, 0, 0..2).await;
        let join = || {
            let topics = Subscription::to([orders()]);
            Consumer::join(&client, "billing", topics, ConsumerSettings::default())
        };
        let mut consumer = join();
        assert_eq!(next(&mut consumer).await, (0, "0".to_owned()));
        assert_eq!(next(&mut consumer).await, (0, "1".to_owned()));
        consumer.close().await.unwrap();
        let mut consumer = join();
        assert_eq!(next(&mut consumer).await, (0, "1".to_owned()));
        consumer.commit().await.unwrap();
        consumer.close().await.unwrap();
        assert_eq!(committed(&client.admin(), 0).await, Some(2));
    });
}

#[test]
fn a_consumer_of_a_topic_that_is_deleted_waits_and_reads_the_next_one_of_its_name() {
    let broker = Broker::start();
    broker.strand(&["topic", "create", "orders"]).ok();
    // As the command line has it: a task that never waits would hold up all others.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    runtime.unwrap().block_on(async {
        let client = Client::connect(broker.grpc()).unwrap();
        fill(&client, 0, 0..1).await;
        let topics = Subscription::to([orders()]);
        let mut consumer = Consumer::join(&client, "billing", topics, ConsumerSettings::default());
        assert_eq!(next(&mut consumer).await, (0, "0".to_owned()));
        client.admin().delete_topic("orders").await.unwrap();
        let waits = timeout(Duration::from_secs(2), consumer.next()).await;
        assert!(waits.is_err(), "there is nothing to read: {waits:?}");
        client
            .admin()
            .create_topic(NewTopic {
                name: "orders".to_owned(),
                ..NewTopic::default()
            })
            .await
            .unwrap();
        fill(&client, 0, 7..8).await;
        assert_eq!(next(&mut consumer).await, (0, "7".to_owned()));
    });
}

#[test]
fn a_restarted_instance_keeps_its_partitions_and_no_others_move() {
    let broker = Broker::start();
    broker.typed("topic create orders --partitions 4").ok();
    Runtime::new().unwrap().block_on(async {
        let client = Client::connect(broker.grpc()).unwrap();
        let join = |name: &str| {
            let settings = ConsumerSettings {
                instance: Some(name.to_owned()),
                ..ConsumerSettings::default()
            };
            Consumer::join(&client, "billing", Subscription::to([orders()]), settings)
        };
        let (mut first, mut second) = (join("pod-0"), join("pod-1"));
        let settle = async |first: &mut Consumer, second: &mut Consumer| {
            let both = async {
                while [first.assignment().len(), second.assignment().len()] != [2, 2] {
                    let _ = timeout(Duration::from_millis(20), first.next()).await;
                    let _ = timeout(Duration::from_millis(20), second.next()).await;
                }
            };
            timeout(TIMEOUT, both).await.expect("both have their share");
            (first.assignment(), second.assignment())
        };
        let before = settle(&mut first, &mut second).await;
        first.close().await.unwrap();
        // Longer than the grace period after a non-static member's connection breaks.
        let waits = timeout(Duration::from_secs(5), second.next()).await;
        assert!(waits.is_err(), "there is nothing to read");
        assert_eq!(second.assignment(), before.1);
        let mut first = join("pod-0");
        assert_eq!(settle(&mut first, &mut second).await, before);
    });
}

#[test]
fn a_group_that_began_at_the_end_resumes_there_without_a_commit() {
    let broker = Broker::start();
    broker.strand(&["topic", "create", "orders"]).ok();
    Runtime::new().unwrap().block_on(async {
        let client = Client::connect(broker.grpc()).unwrap();
        fill(&client, 0, 0..3).await;
        let join = || {
            let settings = ConsumerSettings {
                commit_interval: None,
                start_at: StartAt::Latest,
                ..ConsumerSettings::default()
            };
            Consumer::join(&client, "billing", Subscription::to([orders()]), settings)
        };
        let mut first = join();
        idle_until(&mut first, async |it| it.is_settled()).await;
        first.close().await.unwrap();
        fill(&client, 0, 3..5).await;
        assert_eq!(next(&mut join()).await, (0, "3".to_owned()));
    });
}

#[test]
fn a_shift_of_all_partitions_leaves_out_those_without_a_commit() {
    let broker = Broker::start();
    broker.typed("topic create shared --partitions 2").ok();
    for partition in 0..2 {
        broker
            .piped(
                &format!("produce shared --partition {partition}"),
                b"a\nb\n",
            )
            .ok();
    }
    broker
        .typed("group reset-offsets readers --topic shared:0 --to-earliest")
        .ok();
    let shifted = broker.json("group reset-offsets readers --shift 1");
    assert_eq!(shifted.as_array().unwrap().len(), 1, "{shifted}");
    assert_eq!(shifted[0]["offset"], 1);
}

#[test]
fn a_group_is_described_with_the_partitions_that_have_neither_commit_nor_member() {
    let broker = Broker::start();
    broker.typed("topic create shared --partitions 2").ok();
    broker.piped("produce shared --partition 1", b"a\nb\n").ok();
    broker
        .typed("group reset-offsets readers --topic shared:0 --to-latest")
        .ok();
    let untouched = &described(&broker)["partitions"][1];
    assert_eq!(untouched["committed"], Value::Null);
    assert_eq!(untouched["lag"], 2);
}
