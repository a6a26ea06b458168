//! Simulates whole brokers: cluster formation, registration, placement, moves and drains.
//!
//! The rest of the simulation tests one group under every fault. This part tests the metadata and its followers.

mod clients;
mod fleet;
mod gossip;
mod harm;
mod members;
mod pipelined;
pub(crate) mod queues;
pub(crate) mod transactions;

use std::collections::BTreeSet;
use std::time::Duration;

use broker::CreateTopic;
use checker::history::Action;
use model::{Durability, PartitionIndex, TopicName};
use strandline_tests::chance::Chance;
use strandline_tests::members::{Floor, share};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use crate::network::{Network, Weather};
use crate::recorder::Recorder;
use crate::run::{Outcome, judge_history};
use crate::trace::{Trace, note};
use clients::Client;
use fleet::{Fleet, World};
use gossip::FakeGossip;
use harm::{TRIM_END, hand_over, harm, is_calm, operate, wanted};
use members::Simulated;
use pipelined::{Library, Link};

/// Time after faults end within which every partition must accept records.
const PROGRESS_WITHIN: Duration = Duration::from_secs(10);
/// How long clients keep running after faults end.
const AFTER_HEALING: Duration = Duration::from_secs(12);
/// How long members of the consumer group live, about.
const MEMBERS_LIVE: Duration = Duration::from_secs(15);
/// Timeout for the cluster to converge.
const CONVERGE_WITHIN: Duration = Duration::from_secs(120);

/// What every few seeds must have done.
pub(crate) const EXPECTED_ACTIONS: &[&str] = &[
    "kill",
    "power cut",
    "power cut of all",
    "stop",
    "pause",
    "cut",
    "weather",
    "new disk",
    "reassign",
    "hand over",
    "drain",
    "undrain",
    "rebalance",
    "delete records",
    "create a topic",
    "delete a topic",
];

/// From this seed on, the only fault is constant leadership transfer, under many producers with poor links.
pub(crate) const HANDOVER_SEEDS: u64 = 1 << 32;

/// The topic that clients use.
fn topic() -> TopicName {
    TopicName::new("t").unwrap()
}

/// Starts the brokers and creates the topic. Also returns its number of partitions, and the supervisor.
async fn assemble(seed: u64, prints: bool, chance: &mut Chance) -> (Fleet, u32, JoinHandle<()>) {
    let (fleet, partitions, supervisor) = launch(seed, prints, chance, Duration::from_secs(3));
    create(&fleet, chance, wanted(topic(), partitions)).await;
    (fleet, partitions, supervisor)
}

/// Like [`assemble`], without a topic.
fn launch(
    seed: u64,
    prints: bool,
    chance: &mut Chance,
    retention_interval: Duration,
) -> (Fleet, u32, JoinHandle<()>) {
    let trace = Trace::new(prints);
    let network = Network::new(chance.next_u64(), trace.clone());
    let world = World {
        hibernate_after: crate::run::hibernate_after(chance, seed.is_multiple_of(2)),
        retention_interval,
        trace,
        gossip: FakeGossip::new(network.clone()),
        network,
    };
    let brokers = 3 + chance.below(3) as u32;
    let partitions = 1 + chance.below(3) as u32;
    let fleet = Fleet::new(world, brokers, chance);
    let supervisor = tokio::spawn(fleet.clone().supervise());
    (fleet, partitions, supervisor)
}

pub(crate) async fn simulate(seed: u64, prints: bool) -> Outcome {
    let mut chance = Chance::new(seed);
    let (fleet, partitions, supervisor) = assemble(seed, prints, &mut chance).await;
    let recorder = Recorder::new(fleet.world.trace.clone());
    let (stop_clients, stop) = watch::channel(false);
    let mut client = Client {
        fleet: fleet.clone(),
        recorder: recorder.clone(),
        process: 0,
        chance: Chance::new(0),
        partitions,
        stop,
    };
    let mut next = || {
        client.process += 1;
        client.chance = Chance::new(chance.next_u64());
        let pause = Duration::from_millis(30 + client.chance.below(250));
        (client.clone(), pause)
    };
    let mut clients = Vec::new();
    for _ in 0..partitions + 1 {
        let (client, pause) = next();
        clients.push(tokio::spawn(client.produce_idempotently(pause)));
        let (client, pause) = next();
        clients.push(tokio::spawn(client.consume(pause)));
    }
    let hands_over = seed >= HANDOVER_SEEDS;
    for (link, pairs) in [(Link::Good, 1), (Link::Poor, 5 * usize::from(hands_over))] {
        for like in [Library::Librdkafka, Library::Java].repeat(pairs) {
            let (client, pause) = next();
            clients.push(tokio::spawn(pipelined::produce(client, like, link, pause)));
        }
    }
    let (plain, pause) = next();
    clients.push(tokio::spawn(plain.produce_plainly(pause)));
    let (asking, pause) = next();
    clients.push(tokio::spawn(asking.list_latest(pause)));
    let floor = Floor::default();
    for _ in 0..partitions + 1 {
        let (client, pause) = next();
        let member = Simulated {
            client,
            coordinator: None,
            open: None,
        };
        clients.push(tokio::spawn(share(
            member,
            floor.clone(),
            pause,
            MEMBERS_LIVE,
        )));
    }
    let operating = Chance::new(chance.next_u64());
    let operator = tokio::spawn(operate(
        fleet.clone(),
        operating,
        vec![(topic(), partitions)],
        true,
    ));
    let lasts = Duration::from_secs(5 + chance.below(15));
    match hands_over {
        true => hand_around(&fleet, partitions, lasts).await,
        false => {
            harm(
                &fleet,
                Chance::new(chance.next_u64()),
                lasts,
                Durability::Fsync,
            )
            .await
        }
    }
    operator.abort();

    heal(&fleet).await;
    recorder.invoke(u32::MAX, Action::Heal);
    sleep(AFTER_HEALING).await;
    floor.calm_down();
    if timeout(PROGRESS_WITHIN, floor.are_taken(partitions as usize))
        .await
        .is_err()
    {
        fleet.violation("the group leaves a partition alone after the healing".to_owned());
    }
    stop_clients.send_replace(true);
    for client in clients {
        if timeout(PROGRESS_WITHIN, client).await.is_err() {
            fleet.violation("a client does not come to an end after the healing".to_owned());
        }
    }
    settle(&fleet).await;
    compare_topics(&fleet);
    for partition in 0..partitions {
        read_all_copies(&fleet, &mut client, partition).await;
    }
    supervisor.abort();
    let (found, acknowledged) = judge_history(&recorder, PROGRESS_WITHIN, TRIM_END);
    found.into_iter().for_each(|what| fleet.violation(what));
    outcome(seed, &fleet, acknowledged)
}

async fn heal(fleet: &Fleet) {
    note!(fleet.world.trace, "heal");
    let network = &fleet.world.network;
    network.mend();
    network.change_weather(|now| *now = Weather::fair());
    // Paused and stopped brokers are back within this time.
    sleep(Duration::from_secs(3)).await;
    network.mend();
}

/// Repeatedly transfers the leadership of all partitions.
async fn hand_around(fleet: &Fleet, partitions: u32, lasts: Duration) {
    let end = Instant::now() + lasts;
    while Instant::now() < end {
        sleep(Duration::from_millis(400)).await;
        for partition in 0..partitions {
            hand_over(fleet, topic(), PartitionIndex::new(partition), None).await;
        }
    }
}

/// Reads the whole partition from each replica, making each the leader in turn.
async fn read_all_copies(fleet: &Fleet, client: &mut Client, partition: u32) {
    let index = PartitionIndex::new(partition);
    let described = fleet
        .up()
        .into_iter()
        .next()
        .map(|up| up.broker.topic(&topic()));
    let Some(Ok(described)) = described else {
        return fleet.violation("nobody knows the topic".to_owned());
    };
    for replica in &described.partitions[partition as usize].replicas {
        let leads = async {
            while hand_over(fleet, topic(), index, Some(*replica)).await != Some(*replica) {
                sleep(Duration::from_millis(100)).await;
            }
        };
        if timeout(CONVERGE_WITHIN, leads).await.is_err() {
            fleet.violation(format!(
                "broker {replica} cannot lead partition {partition}"
            ));
        }
        client.read_all(partition).await;
    }
}

/// Creates a topic, retrying until it succeeds.
async fn create(fleet: &Fleet, chance: &mut Chance, topic: CreateTopic) {
    loop {
        sleep(Duration::from_millis(200)).await;
        let Some(found) = fleet.any(chance) else {
            continue;
        };
        let (broker, topic) = (found.broker, topic.clone());
        let creating = found
            .process
            .spawn(async move { broker.create_topic(topic).await });
        let created = timeout(Duration::from_secs(10), creating).await;
        note!(fleet.world.trace, "created: {created:?}");
        if matches!(created, Ok(Ok(Ok(_)))) {
            return;
        }
    }
}

/// Waits until all replicas are in sync, no move is pending, and all brokers have the same metadata.
async fn settle(fleet: &Fleet) {
    let settled = async {
        while !is_calm(fleet) || known(fleet).len() > 1 {
            sleep(Duration::from_millis(200)).await;
        }
    };
    if timeout(CONVERGE_WITHIN, settled).await.is_err() {
        let (brokers, known) = (fleet.describe(), known(fleet));
        fleet.violation(format!(
            "the brokers do not converge:\n{brokers}\n{known:#?}"
        ));
    }
}

/// The brokers' distinct views of the topics.
fn known(fleet: &Fleet) -> BTreeSet<String> {
    let known = fleet.up().into_iter().map(|found| {
        let topics = found.broker.describe_topics(None).topics;
        let topics = topics.into_iter().map(|topic| {
            let placed = topic.partitions.into_iter();
            let placed: Vec<_> = placed.map(|one| (one.replicas, one.epoch)).collect();
            (topic.name, topic.id, placed)
        });
        format!("{:?}", topics.collect::<Vec<_>>())
    });
    known.collect()
}

/// Checks that topics exist as the operator's responses reported.
fn compare_topics(fleet: &Fleet) {
    let told = fleet.lock().topics.clone();
    for found in fleet.up() {
        for (name, exists) in &told {
            let is_there = found.broker.partition_count(name).is_some();
            if exists.is_some_and(|exists| exists != is_there) {
                let id = found.id;
                fleet.violation(format!(
                    "topic {name}: exists, as told: {exists:?}; at broker {id}: {is_there}"
                ));
            }
        }
    }
}

fn outcome(seed: u64, fleet: &Fleet, acknowledged: u64) -> Outcome {
    let (hash, events) = fleet.world.trace.digest();
    let state = fleet.lock();
    Outcome {
        seed,
        violations: state.violations.clone(),
        hash,
        events,
        acknowledged,
        done: state.done.clone(),
        ..Outcome::default()
    }
}
