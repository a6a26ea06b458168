//! A leader is cut off from the other brokers but not from its clients, which move to the new leader.

use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use kafka_wire::ErrorCode;
use model::batch::{BatchBuilder, Codec};
use model::{Acks, Clock, PartitionIndex, SystemClock, TopicName};
use strandline_client::{BatchProducer, BatchProducerSettings, OutgoingBatch};
use strandline_tests::harness::kafka::{ask, metadata, produce};
use strandline_tests::harness::{
    Cluster, Location, Network, Ran, TIMEOUT, eventually, runs_shipped_binary, skip, strand, words,
};

const TOPIC: &str = "numbered";

/// How soon writes go on, and every other call. The unoptimised binary has slower elections.
fn moved_within(is_write: bool) -> Duration {
    Duration::from_secs(match (runs_shipped_binary(), is_write) {
        (true, true) => 5,
        (true, false) => 10,
        (false, _) => 12,
    })
}

/// A client that follows the brokers' metadata, as Kafka clients do.
struct Client {
    /// Broker ids and addresses from the metadata.
    brokers: Vec<(i32, String)>,
    leader: Option<i32>,
    asked: usize,
}

impl Client {
    fn of(address: String) -> Self {
        Self {
            brokers: vec![(-1, address)],
            leader: None,
            asked: 0,
        }
    }

    /// Requests metadata from the next known broker.
    fn look(&mut self) {
        self.asked += 1;
        let (_, address) = &self.brokers[self.asked % self.brokers.len()];
        let answer = ask(address, &metadata([TOPIC]), 9);
        let brokers = answer.brokers.into_iter();
        self.brokers = brokers
            .map(|one| (one.node_id, format!("{}:{}", one.host, one.port)))
            .collect();
        let partition = answer.topics[0].partitions.first();
        let leader = partition.map(|one| one.leader_id);
        self.leader = leader.filter(|id| self.brokers.iter().any(|(known, _)| known == id));
    }

    /// Retries a record until it is acknowledged. Returns the broker that acknowledged it.
    fn produce(&mut self) -> i32 {
        let began = Instant::now();
        while began.elapsed() < TIMEOUT {
            let leader = self.leader;
            let known = self.brokers.iter().find(|(id, _)| Some(*id) == leader);
            let Some((leader, address)) = known else {
                sleep(Duration::from_millis(50));
                self.look();
                continue;
            };
            let answer = ask(address, &produce(TOPIC, b"v"), 9);
            let code = answer.responses[0].partition_responses[0].error_code;
            match code {
                0 => return *leader,
                // With any other code a client stays with the broker.
                _ if code == i16::from(ErrorCode::NotLeaderOrFollower) => self.leader = None,
                _ => sleep(Duration::from_millis(50)),
            }
        }
        panic!("not acknowledged for {TIMEOUT:?}");
    }
}

#[test]
#[ignore = "long"]
fn kafkas_clients_leave_a_leader_that_is_cut_off_from_the_other_brokers() {
    const NAME: &str =
        "cluster::cut_off::kafkas_clients_leave_a_leader_that_is_cut_off_from_the_other_brokers";
    let Some((network, cluster)) = cluster_in_network(NAME) else {
        return;
    };
    let old = cluster.await_leader(TOPIC, 0);
    let mut client = Client::of(cluster.kafka(old));
    client.produce();
    let others: Vec<u32> = (0..3).filter(|id| *id != old).collect();
    let complaints = || cluster.log(old).matches("no connection").count();
    let before = complaints();
    network.isolate(old, &others);
    let began = Instant::now();
    let taken_by = client.produce();
    let took = began.elapsed();
    println!("acknowledged by another leader after {took:?}");
    assert_ne!(taken_by, old.cast_signed());
    assert!(took < moved_within(true), "{took:?}");
    // Even then a client that knows the old one alone finds the others through it.
    eventually("it knows that it reaches nobody", || {
        (complaints() >= before + others.len()).then_some(())
    });
    let mut newcomer = Client::of(cluster.kafka(old));
    let began = Instant::now();
    assert_ne!(newcomer.produce(), old.cast_signed());
    assert!(began.elapsed() < moved_within(true));
    network.rejoin(old, &others);
}

#[test]
fn strand_gets_around_a_leader_that_is_cut_off_though_that_is_its_only_address() {
    const NAME: &str = "cluster::cut_off::strand_gets_around_a_leader_that_is_cut_off_though_that_is_its_only_address";
    let Some((network, cluster)) = cluster_in_network(NAME) else {
        return;
    };
    let old = cluster.await_leader(TOPIC, 0);
    let others: Vec<u32> = (0..3).filter(|id| *id != old).collect();
    let server = cluster.grpc(old);
    let at_old = |line: &str, stdin: &[u8]| in_time(&server, line, stdin).ok().text();
    network.isolate(old, &others);
    for line in ["at once\n", "later\n"] {
        at_old(&format!("produce {TOPIC}"), line.as_bytes());
    }
    let read = at_old(
        &format!("consume {TOPIC} --from-beginning --until-end"),
        b"",
    );
    assert_eq!(read, "at once\nlater\n");
    network.rejoin(old, &others);
}

#[test]
#[ignore = "long"]
fn a_group_of_strand_goes_on_at_either_end_of_a_cut_link_and_around_a_deaf_broker() {
    const NAME: &str = "cluster::cut_off::a_group_of_strand_goes_on_at_either_end_of_a_cut_link_and_around_a_deaf_broker";
    let Some((network, cluster)) = cluster_in_network(NAME) else {
        return;
    };
    let old = cluster.await_leader(TOPIC, 0);
    let (next, third) = ((old + 1) % 3, (old + 2) % 3);
    let pass = |via: u32, line: &str| {
        let server = cluster.grpc(via);
        in_time(&server, &format!("produce {TOPIC}"), line.as_bytes()).ok();
        let consume = format!("consume {TOPIC} --group g --from-beginning --until-end");
        assert_eq!(in_time(&server, &consume, b"").ok().text(), line);
    };
    pass(next, "before\n");
    network.cut(next, old);
    pass(next, "at one end\n");
    pass(old, "at the other\n");
    network.cut(third, old);
    pass(old, "it hears no broker\n");
}

#[test]
#[ignore = "long"]
fn commands_for_topics_groups_and_queues_get_around_a_broker_that_is_cut_off() {
    const NAME: &str = "cluster::cut_off::commands_for_topics_groups_and_queues_get_around_a_broker_that_is_cut_off";
    let Some((network, cluster)) = cluster_in_network(NAME) else {
        return;
    };
    for queue in ["q", "purged", "deleted"] {
        cluster.strand_at(1, &["queue", "create", queue]).ok();
        cluster.strand_at(1, &["queue", "send", queue, "m"]).ok();
    }
    let window = ["queue", "create", "window", "--topic", TOPIC];
    cluster.strand_at(1, &window).ok();
    cluster
        .typed_at(1, "exchange bind amq.fanout --queue q")
        .ok();
    let server = cluster.grpc(0);
    let run = |line: &str| in_time(&server, line, b"");
    network.isolate(0, &[1, 2]);
    thread::scope(|scope| {
        // Its batch may be on its way before the cut shows, and then the outcome is unknown.
        scope.spawn(|| run("queue send window early"));
        for line in [
            "group list",
            "queue create early",
            "queue describe q",
            "queue send q early",
            "queue dead-letters q",
        ] {
            scope.spawn(|| run(line).ok());
        }
    });
    thread::scope(|scope| {
        for line in [
            "topic create other",
            "queue send window late",
            "queue receive q --max 1 --ack",
            "queue purge purged --yes",
            "queue delete deleted --yes",
            "exchange create e",
            "exchange publish amq.fanout body",
        ] {
            scope.spawn(|| run(line).ok());
        }
    });
}

#[test]
fn producers_without_idempotence_leave_their_only_address() {
    const NAME: &str = "cluster::cut_off::producers_without_idempotence_leave_their_only_address";
    let Some((network, mut cluster)) = cluster_in_network(NAME) else {
        return;
    };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _entered = runtime.enter();
    let producers = [Acks::Quorum, Acks::None, Acks::Quorum].map(|acks| {
        let client = strandline_client::Client::connect(&cluster.grpc(0)).unwrap();
        let settings = BatchProducerSettings {
            acks,
            idempotent: false,
            ..BatchProducerSettings::default()
        };
        BatchProducer::open(&client, settings)
    });
    let read = format!(
        "consume {TOPIC} --from-beginning --until-end --server {}",
        cluster.grpc(1)
    );
    let writes = |producer: usize, when: &str| {
        let value = format!("producer {producer} writes {when}");
        let mut builder = BatchBuilder::new(Codec::None);
        builder.push(SystemClock.now(), None, Some(value.as_bytes()), &[]);
        let (topic, batch) = (TopicName::new(TOPIC).unwrap(), builder.build().unwrap());
        let batch = OutgoingBatch::encoded(topic, PartitionIndex::new(0), &batch);
        eventually(&value, || {
            let delivery = runtime.block_on(producers[producer].send(batch.clone()));
            runtime.block_on(delivery.unwrap()).ok()?;
            strand(&words(&read), b"")
                .text()
                .contains(&value)
                .then_some(())
        });
    };
    (0..3).for_each(|producer| writes(producer, "before"));
    network.isolate(0, &[1, 2]);
    (0..2).for_each(|producer| writes(producer, "after the cut"));
    cluster.kill(0);
    writes(2, "after the kill");
}

/// Runs a command that must end within [`moved_within`].
fn in_time(server: &str, line: &str, stdin: &[u8]) -> Ran {
    let ran = strand(&words(&format!("{line} --server {server}")), stdin);
    println!("{line} took {:?}\n{}", ran.took, ran.stderr);
    assert!(
        ran.took < moved_within(line.starts_with("produce")),
        "{ran}"
    );
    ran
}

/// Three brokers with the topic, each in a network of its own; `None` where the test runs in another process, or not at all.
fn cluster_in_network(test: &str) -> Option<(Network, Cluster)> {
    let network = Network::inside(test, 3).unwrap_or_else(|reason| {
        skip("clients of a leader that is cut off", &reason);
        None
    })?;
    let location = |id| Location {
        host: Some(network.address(id)),
        under: network.run_on(id),
        ..Location::default()
    };
    let cluster = Cluster::start_at((0..3).map(location).collect(), &[]);
    cluster.create_topic(TOPIC, 1, 3, &[]).ok();
    Some((network, cluster))
}
