//! A full disk: writes are refused until there is space again, and reads continue.

use std::fs;

use strandline_tests::harness::{
    Ballast, Broker, Plan, SmallFileSystem, eventually, get, is_root, skip,
};

const TOPIC: &str = "filling";

/// So many lines must fit beside 30 MiB of ballast.
const FITTING: u64 = 400;

/// A broker with the topic.
fn start_on(small: &SmallFileSystem) -> Broker {
    let broker = Broker::start_as(Plan {
        data: Some(small.path().join("data")),
        ..Plan::default()
    });
    let create = format!("topic create {TOPIC} --config segment.bytes=1048576");
    broker.typed(&create).ok();
    broker
}

/// Lines of 50,000 bytes, the line feed included, numbered from `first`.
fn lines(first: u64, count: u64) -> Vec<u8> {
    let zeros = "0".repeat(49_989);
    let lines = (first..first + count).map(|number| format!("{zeros}{number:010}\n"));
    lines.collect::<String>().into_bytes()
}

/// Produces records until one is refused; what was acknowledged, and the refusal. The last go one by one, so that the disk
/// is full to the last record.
fn fill(broker: &Broker) -> (u64, serde_json::Value) {
    broker
        .strand_in(&["produce", TOPIC], &lines(0, FITTING))
        .ok();
    for acknowledged in FITTING..1_280 {
        let ran = broker.strand_in(
            &["produce", TOPIC, "--json", "--timeout", "3s"],
            &lines(acknowledged, 1),
        );
        if ran.code != 0 {
            assert_eq!(ran.text(), "", "what is refused is not acknowledged");
            return (acknowledged, ran.exits(6).json_error());
        }
    }
    panic!("64 MB of records went into a file system of 64 MiB");
}

/// Every acknowledged record is read, in order, and nothing else.
#[track_caller]
fn assert_read(broker: &Broker, acknowledged: u64) {
    let read = broker
        .strand(&["consume", TOPIC, "--from-beginning", "--until-end"])
        .ok()
        .stdout;
    let expected = lines(0, acknowledged);
    let mut pairs = read.chunks(50_000).zip(expected.chunks(50_000));
    let differs = pairs.position(|(read, expected)| read != expected);
    assert_eq!(
        (read.len(), differs),
        (expected.len(), None),
        "length, first differing line"
    );
}

#[test]
#[ignore = "long"]
fn a_full_disk_refuses_produce_serves_reads_and_recovers_without_restart() {
    let small = is_root().then(|| SmallFileSystem::mount(64)).flatten();
    let Some(small) = small else {
        return skip("the full disk", "mounting a small file system needs root");
    };
    let space = small.path().join("ballast");
    fs::write(&space, vec![1_u8; 30 << 20]).unwrap();
    let mut broker = start_on(&small);

    let (acknowledged, error) = fill(&broker);
    assert_eq!(error["reason"], "NO_SPACE", "{error}");
    assert_read(&broker, acknowledged);
    let create = ["topic", "create", "more", "--partitions", "100", "--json"];
    let error = broker.strand(&create).exits(6).json_error();
    assert_eq!(error["reason"], "NO_SPACE", "{error}");
    assert!(
        error["error"]
            .to_string()
            .contains("the new partitions need"),
        "{error}"
    );
    assert!(broker.is_running());
    assert_eq!(get(broker.http(), "/healthz").unwrap().status, 200);

    fs::remove_file(&space).unwrap();
    let more = eventually("produce, once there is space", || {
        let lines = lines(acknowledged, 10);
        let ran = broker.strand_in(&["produce", TOPIC, "--json", "--timeout", "3s"], &lines);
        (ran.code == 0).then_some(10)
    });
    assert_read(&broker, acknowledged + more);
    broker.kill();
    broker.restart();
    assert_read(&broker, acknowledged + more);
}

#[test]
#[ignore = "long"]
fn a_broker_starts_serves_reads_and_deletes_on_a_disk_that_is_full_to_the_last_byte() {
    let small = is_root().then(|| SmallFileSystem::mount(64)).flatten();
    let Some(small) = small else {
        return skip(
            "the start on a full disk",
            "mounting a small file system needs root",
        );
    };
    fs::write(small.path().join("other"), vec![1_u8; 30 << 20]).unwrap();
    let mut broker = start_on(&small);
    let (acknowledged, _) = fill(&broker);
    let mut rest = Ballast::fill(small.path());
    broker.kill();
    rest.top_up();
    broker.restart();
    assert_read(&broker, acknowledged);
    rest.top_up();
    broker.terminate();
    rest.top_up();
    broker.restart();
    rest.top_up();
    broker.strand(&["topic", "delete", TOPIC, "--yes"]).ok();
    eventually("a new topic takes records", || {
        let ran = broker.strand_in(&["produce", "next", "--timeout", "3s"], &lines(0, 10));
        (ran.code == 0).then_some(())
    });
}
