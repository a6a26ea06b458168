//! No client can hold up a broker: beside each kind of overload another client is served on every port, in bounded memory.
//!
//! Each test prints that client's 99th percentile without and with the overload. With `STRAND_OVERLOAD_ROUNDS=300` and
//! `--test-threads 1`, on a machine that does nothing else, the second must be within twice the first.

mod logins;
mod raw_grpc;

use std::io::Write;
use std::net::TcpStream;
use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};

use kafka_wire::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use kafka_wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use prost::Message;
use rpc::v1;
use strandline_tests::harness::kafka::{self, ask};
use strandline_tests::harness::{Api, Broker, batch_of, eventually, get};
use tokio::runtime::Runtime;

use crate::end_to_end::memory::peak_mebibytes;

/// Budgets that are small enough to be used up quickly.
const FLAGS: &str = "--request-bytes-max 32MiB --fetch-bytes-in-flight-max 64MiB --produce-bytes-in-flight-max 64MiB \
                     --connections-max 200 --calls-max 4096 --replicas-max 40";

/// Their sum, with that of requests for each of two ports.
const BUDGETS_MEBIBYTES: usize = 2 * 32 + 64 + 64;

/// Shorter than the timeout of a stalled request or response without memory pressure.
const ROUND_MAX: Duration = Duration::from_secs(20);

/// Runs `overload` against a broker, and checks that another client is served while its connections stay open.
fn beside<T>(overload: impl FnOnce(&Broker) -> T) -> Broker {
    beside_with(&[], overload)
}

/// The same, for a broker with more flags.
fn beside_with<T>(flags: &[&str], overload: impl FnOnce(&Broker) -> T) -> Broker {
    let budgets: Vec<_> = FLAGS.split_whitespace().collect();
    let broker = Broker::with(&[&budgets[..], flags].concat());
    for topic in ["served", "quiet"] {
        broker.strand(&["topic", "create", topic]).ok();
    }
    let idle = served(&broker);
    let at_rest = peak_mebibytes(&broker);
    let _connections = overload(&broker);
    let overloaded = served(&broker);
    let more = peak_mebibytes(&broker)
        .zip(at_rest)
        .map(|(peak, before)| peak - before);
    let name = std::thread::current()
        .name()
        .map(str::to_owned)
        .unwrap_or_default();
    println!("{name}: p99 {idle:.1?} idle, {overloaded:.1?} overloaded; {more:?} MiB more");
    assert!(more.map_or(!cfg!(target_os = "linux"), |more| more < BUDGETS_MEBIBYTES));
    assert!(measured_rounds().is_none() || overloaded <= 2 * idle);
    broker
}

fn measured_rounds() -> Option<usize> {
    let rounds = std::env::var("STRAND_OVERLOAD_ROUNDS").ok()?;
    Some(rounds.parse().expect("a number of rounds"))
}

/// Rounds of a client that connects to each port, writes 300 kB and reads as much; the 99th percentile of their times.
fn served(broker: &Broker) -> Duration {
    let rounds = measured_rounds().unwrap_or(3);
    let (runtime, value) = (Runtime::new().unwrap(), vec![7; 300_000]);
    let round = |_| {
        let began = Instant::now();
        assert_eq!(
            get(broker.http(), "/healthz").expect("an answer").status,
            200
        );
        let written = ask(broker.kafka(), &kafka::produce("served", &value), 9);
        assert_eq!(written.responses[0].partition_responses[0].error_code, 0);
        let read = ask(broker.kafka(), &fetch("served", 1, 1), 11);
        assert!(
            !read.responses[0].partitions[0]
                .records
                .as_ref()
                .unwrap()
                .0
                .is_empty()
        );
        runtime.block_on(async {
            let mut api = Api::connect(broker.grpc()).await.unwrap();
            let written = api.produce(batch_of("served", 0, [value.clone()])).await;
            assert_eq!(written.unwrap().error, None);
            let read = api.consumer.fetch(grpc_fetch("served", 1)).await;
            assert!(!read.unwrap().into_inner().results[0].batches.is_empty());
        });
        assert!(began.elapsed() < ROUND_MAX, "{:?}", began.elapsed());
        began.elapsed()
    };
    let mut times: Vec<_> = (0..rounds).map(round).collect();
    times.sort();
    times[rounds * 99 / 100]
}

/// Opens connections, and sends these bytes over each.
fn connections(address: &str, count: usize, bytes: &[u8]) -> Vec<TcpStream> {
    let open = |_| {
        let mut stream = TcpStream::connect(address).unwrap();
        // The broker may have closed it already.
        let _ = stream.write_all(bytes);
        stream
    };
    (0..count).map(open).collect()
}

/// A long-polling fetch that names the first partition `times` times.
fn fetch(topic: &str, times: usize, max_bytes: i32) -> FetchRequest {
    let partition = FetchPartition {
        partition_max_bytes: max_bytes,
        ..FetchPartition::default()
    };
    FetchRequest {
        max_wait_ms: 300_000,
        min_bytes: 1,
        max_bytes,
        topics: vec![FetchTopic {
            topic: topic.to_owned(),
            partitions: vec![partition; times],
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    }
}

fn grpc_fetch(topic: &str, max_bytes: i32) -> v1::FetchRequest {
    v1::FetchRequest {
        partitions: vec![v1::FetchPartition {
            topic: topic.to_owned(),
            ..v1::FetchPartition::default()
        }],
        max_bytes,
        format: v1::RecordFormat::Encoded.into(),
        ..v1::FetchRequest::default()
    }
}

/// Waits until a counter reaches `least`.
fn counted(broker: &Broker, counter: &str, least: f64) {
    eventually(counter, || {
        let metrics = get(broker.http(), "/metrics")?.body;
        let value = metrics
            .lines()
            .find_map(|line| line.strip_prefix(counter)?.trim().parse::<f64>().ok());
        (value >= Some(least)).then_some(())
    });
}

#[test]
fn large_fetches_that_wait() {
    beside(|broker| {
        let waiting = connections(
            broker.kafka(),
            50,
            &kafka::frame(&fetch("quiet", 2_000, 1), 11),
        );
        // Most find no memory to wait in, and are answered.
        counted(
            broker,
            "strandline_kafka_request_seconds_count{request=\"Fetch\"}",
            40.0,
        );
        waiting
    });
}

#[test]
fn kafka_requests_that_are_only_announced() {
    let begun = [&(8_u32 << 20).to_be_bytes()[..], &[0; 8_000]].concat();
    beside(|broker| connections(broker.kafka(), 64, &begun));
}

#[test]
fn grpc_messages_that_are_only_announced() {
    let begun = raw_grpc::calls(
        "Producer/Produce",
        64,
        &raw_grpc::message(8 << 20, &[0]),
        false,
    );
    beside(|broker| connections(broker.grpc(), 2, &begun));
}

#[test]
fn more_silent_connections_than_the_ports_for_clients_take() {
    beside(|broker| {
        [broker.grpc(), broker.kafka()]
            .into_iter()
            .flat_map(|port| connections(port, 300, b""))
            .collect::<Vec<_>>()
    });
}

#[test]
fn silent_connections_to_the_http_port() {
    beside(|broker| connections(broker.http(), 200, b"GET /healthz HTTP/1.1\r\n"));
}

#[test]
fn readers_of_both_ports_that_do_not_read() {
    beside(|broker| {
        let lines = ("x".repeat(500_000) + "\n").repeat(32);
        broker.piped("produce large", lines.as_bytes()).ok();
        let mut readers = connections(
            broker.kafka(),
            20,
            &kafka::frame(&fetch("large", 1, 50 << 20), 11),
        );
        // Encoded batches are sent from the page cache, plain records take memory.
        let mut request = grpc_fetch("large", 15 << 20);
        request.set_format(v1::RecordFormat::Plain);
        let request = request.encode_to_vec();
        let call = raw_grpc::calls(
            "Consumer/Fetch",
            1,
            &raw_grpc::message(request.len(), &request),
            true,
        );
        readers.extend(connections(broker.grpc(), 6, &call));
        counted(broker, "strandline_connections_evicted_total", 1.0);
        readers
    });
}

#[test]
fn topics_by_random_names() {
    let broker = beside(|broker| {
        for round in 0..5 {
            let mut request =
                kafka::metadata((0..100).map(|number| format!("random-{round}-{number}")));
            request.allow_auto_topic_creation = true;
            let topics = ask(broker.kafka(), &request, 9).topics;
            assert!(topics.iter().filter(|topic| topic.error_code == 0).count() <= 16);
        }
    });
    let refused = broker
        .typed("topic create one-more --json")
        .exits(6)
        .json_error();
    assert_eq!(refused["reason"], "TOO_MANY_PARTITIONS");
    assert!(
        refused["error"]
            .as_str()
            .unwrap()
            .contains("41 replicas, its replicas_max is 40")
    );
}

#[test]
fn calls_that_stay_open() {
    beside(|broker| {
        let calls = connections(
            broker.grpc(),
            5,
            &raw_grpc::calls("Consumer/Subscribe", 1_000, b"", false),
        );
        counted(broker, "strandline_calls_refused_total", 900.0);
        calls
    });
}

#[test]
#[ignore = "long"]
fn large_unread_responses() {
    beside(|broker| {
        let resource = |number| {
            broker
                .strand(&["topic", "create", &format!("t{number}")])
                .ok();
            DescribeConfigsResource {
                resource_type: 2,
                resource_name: format!("t{number}"),
                configuration_keys: None,
            }
        };
        let request = DescribeConfigsRequest {
            resources: (0..30).map(resource).collect(),
            include_synonyms: true,
            include_documentation: true,
        };
        let askers = connections(broker.kafka(), 20, &kafka::frame(&request, 4).repeat(60));
        counted(broker, "strandline_kafka_connections_dropped_total", 1.0);
        askers
    });
}

#[test]
fn connections_that_come_and_go() {
    beside(|broker| {
        let ports = [broker.grpc(), broker.kafka(), broker.http()].map(str::to_owned);
        let (until_dropped, ended) = std::sync::mpsc::channel::<()>();
        std::thread::spawn(move || {
            // About 3,000 a second, each the beginning of a TLS handshake.
            while ended.recv_timeout(Duration::from_millis(1)) == Err(RecvTimeoutError::Timeout) {
                for mut stream in ports.iter().flat_map(TcpStream::connect) {
                    let _ = stream.write_all(&[0x16, 0x03, 1, 0, 0, 0]);
                }
            }
        });
        counted(broker, "strandline_kafka_connections_dropped_total", 300.0);
        until_dropped
    });
}
