//! Brokers with an unusually large number of partitions for one machine.

use std::fs;
use std::time::{Duration, Instant};

use rpc::v1::ProduceRequest;
use strandline_tests::harness::{
    Api, Broker, Cluster, TIMEOUT, Turn, batch_of, eventually, number_from_environment,
};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const TOPIC: &str = "many";

/// Partitions of a broker alone.
const ALONE: u32 = 2_000;

/// Partitions of three replicas each: fewer than the 2,000 that are promised, so that it is quick with brokers that are not
/// optimized. `STRAND_TEST_PARTITIONS` sets another number.
const REPLICATED: u32 = 200;

/// How much longer than before it may take to write to every partition once a broker was killed.
const TAKEOVER_MAX: Duration = Duration::from_secs(5);

/// Memory limit in KiB for a partition unused since the start: more than twice the actual use.
const RESIDENT_KIB_MAX: u64 = 24;

/// The same for a used partition that hibernates: half of its use when awake.
const USED_KIB_MAX: u64 = 56;

/// Partitions that are written to in one request.
const TOGETHER: usize = 50;

/// Writes a record to every partition through its leader. Returns the elapsed time.
#[track_caller]
fn write_to_all(address: &str, partitions: u32) -> Duration {
    let began = Instant::now();
    let written = async {
        let api = Api::connect(address).await.expect("a broker answers");
        let all: Vec<i32> = (0..partitions).map(u32::cast_signed).collect();
        let mut writers = JoinSet::new();
        for some in all.chunks(TOGETHER) {
            writers.spawn(write(api.clone(), some.to_vec()));
        }
        timeout(TIMEOUT, writers.join_all()).await
    };
    let written = Runtime::new().expect("a runtime starts").block_on(written);
    written.expect("every partition is written to in time");
    began.elapsed()
}

/// Writes a record to each of these partitions; those that refuse it are tried again.
async fn write(mut api: Api, mut partitions: Vec<i32>) {
    while !partitions.is_empty() {
        let batches = partitions
            .iter()
            .map(|partition| batch_of(TOPIC, *partition, ["record"]));
        let request = ProduceRequest {
            batches: batches.collect(),
            ..ProduceRequest::default()
        };
        if let Ok(answer) = api.producer.produce(request).await {
            let results = answer.into_inner().results.into_iter();
            let refused = results.filter(|result| result.error.is_some());
            partitions = refused.map(|result| result.partition).collect();
        }
        if !partitions.is_empty() {
            sleep(Duration::from_millis(20)).await;
        }
    }
}

/// A broker's resident memory in KiB, if the system reports it.
fn resident_kib(broker: &Broker) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{}/status", broker.pid())).ok()?;
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:"))?;
    line.trim().trim_end_matches(" kB").parse().ok()
}

#[test]
fn a_broker_with_thousands_of_partitions_starts_serves_and_stays_small() {
    let _turn = Turn::alone();
    let mut broker = Broker::start();
    let empty = resident_kib(&broker);
    let each_kib =
        |broker: &Broker| Some(resident_kib(broker)?.saturating_sub(empty?) / u64::from(ALONE));
    let partitions = ALONE.to_string();
    broker
        .strand(&["topic", "create", TOPIC, "--partitions", &partitions])
        .ok();
    let written = write_to_all(broker.grpc(), ALONE);
    if cfg!(target_env = "gnu") {
        eventually("the memory of hibernating partitions freed", || {
            (each_kib(&broker) <= Some(USED_KIB_MAX)).then_some(())
        });
    }
    broker.kill();
    let began = Instant::now();
    broker.restart();
    let started = began.elapsed();
    let each = each_kib(&broker);
    let again = write_to_all(broker.grpc(), ALONE);
    println!(
        "{ALONE} partitions: started in {started:?}, {each:?} KiB each, written in {written:?} and {again:?}"
    );
    assert!(
        each.is_none_or(|each| each <= RESIDENT_KIB_MAX),
        "{each:?} KiB"
    );
    let last = (ALONE - 1).to_string();
    let consume = ["consume", TOPIC, "--partition", &last];
    let consume = [&consume[..], &["--from-beginning", "--until-end"]].concat();
    assert_eq!(broker.strand(&consume).ok().text(), "record\nrecord\n");
}

#[test]
fn hundreds_of_replicated_partitions_survive_the_loss_of_a_broker() {
    let _turn = Turn::alone();
    let mut cluster = Cluster::start_with(3, &["--hibernate-after=500ms"]);
    let partitions = number_from_environment("STRAND_TEST_PARTITIONS", REPLICATED);
    cluster.create_topic(TOPIC, partitions, 3, &[]).ok();
    eventually("every replica in sync", || {
        let described = cluster.describe();
        (described["under_replicated"] == 0 && described["leaderless"] == 0).then_some(())
    });
    cluster.await_all_ready();
    // Both times include waking the partitions.
    cluster.await_hibernating(&cluster.ids(), partitions);
    let before = write_to_all(&cluster.grpc(0), partitions);
    cluster.await_hibernating(&cluster.ids(), partitions);
    cluster.kill(1);
    let after = write_to_all(&cluster.grpc(0), partitions);
    println!(
        "{partitions} partitions: written in {before:?}, and in {after:?} after a broker was killed"
    );
    assert!(after < before + TAKEOVER_MAX, "{before:?}, then {after:?}");
    eventually("somebody who leads, for each partition", || {
        (cluster.describe()["leaderless"] == 0).then_some(())
    });
    cluster.restart(1);
    eventually("every replica in sync again", || {
        (cluster.describe()["under_replicated"] == 0).then_some(())
    });
}
