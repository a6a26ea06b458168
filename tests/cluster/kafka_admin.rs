//! What Kafka's clients and tools learn of several brokers: listeners, changes and throttles.

use std::thread::sleep;
use std::time::{Duration, Instant};

use kafka_wire::ErrorCode;
use kafka_wire::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use kafka_wire::messages::incremental_alter_configs::{
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResource, IncrementalAlterableConfig,
};
use strandline_tests::harness::kafka::{ask, metadata};
use strandline_tests::harness::{Cluster, eventually};

use crate::cluster::released::{LAST_RELEASE, METADATA_FORMAT, await_shown, start_with_last_as};

const BROKER: i8 = 4;
const THROTTLE: &str = "leader.replication.throttled.rate";

/// A config value as that broker reports it.
fn config(cluster: &Cluster, id: u32, name: &str) -> Option<String> {
    let request = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type: BROKER,
            resource_name: id.to_string(),
            configuration_keys: Some(vec![name.to_owned()]),
        }],
        ..DescribeConfigsRequest::default()
    };
    let mut answer = ask(&cluster.kafka(id), &request, 4);
    answer.results.remove(0).configs.pop()?.value
}

/// Sets or removes the throttle of all brokers through one of them. Returns the error, if any.
fn throttle(cluster: &Cluster, through: u32, rate: Option<&str>) -> Option<String> {
    let request = IncrementalAlterConfigsRequest {
        resources: vec![IncrementalAlterConfigsResource {
            resource_type: BROKER,
            resource_name: String::new(),
            configs: vec![IncrementalAlterableConfig {
                name: THROTTLE.to_owned(),
                config_operation: rate.is_none().into(),
                value: rate.map(str::to_owned),
            }],
        }],
        validate_only: false,
    };
    let mut answer = ask(&cluster.kafka(through), &request, 1);
    answer.responses.remove(0).error_message
}

#[test]
fn a_client_gets_the_addresses_of_the_listener_it_used() {
    let cluster = Cluster::start_with(3, &["--kafka-listeners", "inside=127.0.0.1:0"]);
    let inside = |id| {
        let listeners = config(&cluster, id, "advertised.listeners").unwrap();
        listeners.split_once(",inside://").unwrap().1.to_owned()
    };
    let told_at = |address: &str| -> Vec<String> {
        let brokers = ask(address, &metadata([""; 0]), 9).brokers.into_iter();
        brokers
            .map(|one| format!("{}:{}", one.host, one.port))
            .collect()
    };
    let (first, inside) = ([0, 1, 2].map(|id| cluster.kafka(id)), [0, 1, 2].map(inside));
    for addresses in [inside, first] {
        for address in &addresses {
            eventually("every broker is named", || {
                (told_at(address) == addresses).then_some(())
            });
        }
    }
}

/// Only a broker that has waited 500 ms for the leader may respond from old metadata.
fn assert_fresh<T: PartialEq + std::fmt::Debug>(what: &str, wanted: T, ask: impl Fn() -> T) {
    eventually(what, || {
        let began = Instant::now();
        let got = ask();
        let was_late = began.elapsed() >= Duration::from_millis(500);
        assert!(got == wanted || was_late, "{what}: {got:?}");
        (got == wanted).then_some(())
    });
}

#[test]
fn right_after_a_change_every_broker_gives_the_same_answer() {
    // During an election a broker responds from its own metadata.
    let cluster = Cluster::start_with(3, &["--election-timeout", "3s"]);
    let unknown = i16::from(ErrorCode::UnknownTopicOrPartition);
    for through in cluster.ids() {
        for (verb, code) in [("create", 0), ("delete", unknown)] {
            cluster.strand_at(through, &["topic", verb, "t"]).ok();
            for id in cluster.ids() {
                assert_fresh(&format!("{verb} through {through}, at {id}"), code, || {
                    ask(&cluster.kafka(id), &metadata(["t"]), 9).topics[0].error_code
                });
            }
        }
        // Over the Kafka port the next request comes within microseconds.
        for rate in (1..10).map(|rate| (rate + 10 * through).to_string()) {
            assert_eq!(throttle(&cluster, through, Some(&rate)), None);
            for id in cluster.ids() {
                let throttle = || config(&cluster, id, THROTTLE);
                assert_fresh(&format!("throttle at {id}"), Some(rate.clone()), throttle);
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn a_throttle_holds_a_move_back_and_no_write() {
    let cluster = Cluster::start(3);
    cluster.create_topic("moved", 1, 1, &[]).ok();
    cluster.create_topic("written", 1, 3, &[]).ok();
    let lines = ("x".repeat(100_000) + "\n").repeat(120);
    cluster.piped("produce moved", lines.as_bytes()).ok();
    let to = (cluster.await_leader("moved", 0) + 1) % 3;
    assert_eq!(throttle(&cluster, 0, Some("1KB")), None);
    cluster
        .strand(&["topic", "reassign", "moved", "--replicas", &to.to_string()])
        .ok();
    cluster.piped("produce written", lines.as_bytes()).ok();
    // No event signals a stalled move. Unthrottled, the move takes a second or two.
    sleep(Duration::from_secs(4));
    assert_ne!(cluster.leader("moved", 0), Some(to));
    assert_eq!(throttle(&cluster, 0, None), None);
    eventually("the move ends", || {
        (cluster.leader("moved", 0) == Some(to)).then_some(())
    });
}

#[test]
fn a_new_form_is_used_only_once_every_broker_reads_it_and_then_older_ones_are_refused() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let Some(released) = LAST_RELEASE.binary(&home, "a new form beside an older broker") else {
        return;
    };
    let mut cluster = start_with_last_as(&released, 3, &[]);
    let refused_with = |cluster: &Cluster, words: &str| {
        eventually(words, || {
            throttle(cluster, 0, Some("5"))
                .expect("it is refused")
                .contains(words)
                .then_some(())
        });
    };
    refused_with(&cluster, "broker 2 reads only 14; upgrade it first");
    assert_eq!(
        throttle(&cluster, 0, None),
        None,
        "clearing what is not set changes nothing"
    );
    cluster.terminate(2);
    refused_with(&cluster, "broker 2 is down");
    cluster.run_as(2, None);
    cluster.restart(2);
    eventually("it is set", || {
        throttle(&cluster, 0, Some("5")).is_none().then_some(())
    });
    await_shown(&cluster, &[], METADATA_FORMAT);

    cluster.terminate(2);
    cluster.run_as(2, Some(&released));
    cluster.launch(2);
    eventually("the old broker is refused", || {
        cluster
            .log(0)
            .contains("broker 2 reads version 14")
            .then_some(())
    });
    cluster.kill(2);
    cluster.run_as(2, None);
    cluster.restart(2);
    assert_eq!(config(&cluster, 2, THROTTLE).as_deref(), Some("5"));
}
