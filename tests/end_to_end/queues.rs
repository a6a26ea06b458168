//! Queues of one broker: old segments, a full disk, a clock that jumps.

mod examples;

use std::fs;
use std::time::{Duration, Instant, SystemTime};

use strandline_client::{CallError, QueueOptions, Reason, Timestamp};
use strandline_tests::harness::{
    Broker, Cluster, JumpingClock, Plan, QUEUE_LOGS, QueueCalls, SmallFileSystem, TIMEOUT,
    eventually, get, is_root, numbered, segment_files, skip, values_of,
};

const QUEUE: &str = "jobs";
const FLAGS: [&str; 2] = ["--retention-check-interval", "100ms"];

/// Creates a queue with two priorities, in logs with segments of this size.
fn create(broker: &Broker, segment_bytes: u32) -> QueueCalls {
    let jobs = QueueCalls::connect(broker.grpc(), QUEUE);
    let options = QueueOptions {
        priority_max: Some(1),
        ..QueueOptions::default()
    };
    jobs.create(options).unwrap();
    let config = format!("segment.bytes={segment_bytes}");
    broker
        .strand(&["topic", "alter", QUEUE_LOGS, "--config", &config])
        .ok();
    jobs
}

fn kill_and_restart(broker: &mut Broker) -> QueueCalls {
    broker.kill();
    broker.restart();
    QueueCalls::connect(broker.grpc(), QUEUE)
}

#[test]
fn dropped_messages_are_logged_and_shown_by_reason_also_after_a_crash() {
    let mut broker = Broker::start();
    for line in [
        "queue create jobs --max-length 2 --ttl 1s --dead-letters discard",
        "queue send jobs 1 2 3 4 5",
    ] {
        broker.typed(line).ok();
    }
    let describe = |broker: &Broker| broker.strand(&["queue", "describe", QUEUE]).ok().text();
    eventually("the drops are shown and logged", || {
        let is_shown = describe(&broker).contains("\ndropped: 2 expired, 3 overflow\n");
        let is_line = |line: &str| {
            line.contains("a queue has dropped messages") && line.contains("3 overflow")
        };
        (is_shown && broker.log().lines().any(is_line)).then_some(())
    });
    kill_and_restart(&mut broker);
    let described = broker.json(&format!("queue describe {QUEUE}"));
    assert_eq!(
        described["dropped"],
        serde_json::json!({"expired": 2, "overflow": 3})
    );
    for (path, expected) in [
        ("/queue?name=jobs", "3 overflow, 2 expired"),
        (
            "/metrics",
            "strandline_queues_dropped_total{reason=\"expired\"} 2\n",
        ),
        (
            "/metrics/partitions",
            "queue=\"jobs\",reason=\"overflow\"} 3\n",
        ),
    ] {
        let page = get(broker.http(), path).unwrap().body;
        assert!(page.contains(expected), "{page}");
    }
}

#[test]
#[ignore = "long"]
fn old_segments_are_freed_while_a_few_old_messages_live_on() {
    let mut broker = Broker::with(&FLAGS);
    let jobs = create(&broker, 65_536);
    jobs.send(&numbered(0..1), 0).unwrap();
    let held = jobs.take(1, 10 * TIMEOUT);
    // The urgent messages overtake one old message in every fourth segment.
    let urgent = vec!["x".repeat(10_000); 5];
    for round in 0..40 {
        if round % 8 == 0 {
            jobs.send(&numbered(1 + round / 8..2 + round / 8), 0)
                .unwrap();
        }
        jobs.send(&urgent, 1).unwrap();
        assert!(jobs.consume(urgent.len()) == urgent, "round {round}");
    }
    eventually("most of the 2 MB of urgent messages are freed", || {
        let files = segment_files(broker.data());
        let stored = files.iter().filter_map(|file| fs::read(file).ok());
        let bytes: usize = stored
            .map(|file| file.iter().filter(|byte| **byte == b'x').count())
            .sum();
        (bytes < 250_000).then_some(())
    });

    let jobs = kill_and_restart(&mut broker);
    let counts = jobs.counts();
    assert_eq!((counts.ready, counts.held), (5, 1));
    assert_eq!(jobs.consume(5), numbered(1..6));
    let lease = [held[0].lease.clone()];
    let released = jobs.queue.release(&lease, Some(Duration::ZERO));
    jobs.runtime.block_on(released).unwrap().remove(0).unwrap();
    let again = jobs.take(1, TIMEOUT);
    assert_eq!((&again[0].message, again[0].attempt), (&held[0].message, 2));
}

#[test]
fn a_full_disk_refuses_messages_takes_acknowledgements_and_recovers() {
    let Some(small) = is_root().then(|| SmallFileSystem::mount(64)).flatten() else {
        return skip(
            "queues on a full disk",
            "mounting a small file system needs root",
        );
    };
    let mut broker = Broker::start_as(Plan {
        flags: FLAGS.map(str::to_owned).into(),
        data: Some(small.path().join("data")),
        ..Plan::default()
    });
    let jobs = create(&broker, 1 << 20);
    let ballast = small.path().join("ballast");
    fs::write(&ballast, vec![1_u8; 30 << 20]).unwrap();
    let value = |number: usize| format!("{number}{}", " ".repeat(200_000));
    let refusal = |number| Some((number, jobs.send(&[value(number)], 0).err()?));
    let (confirmed, error) = (0..400).find_map(refusal).expect("the disk fills");
    let is_full = matches!(&error, CallError::Refused(refusal) if refusal.is(Reason::NoSpace));
    assert!(is_full && confirmed >= 20, "after {confirmed}: {error}");

    // The first message stays held, so these are acknowledged before anything can be freed.
    let first = jobs.take(1, 10 * TIMEOUT);
    assert!(jobs.consume(2) == [value(1), value(2)]);
    jobs.acknowledge(&first);
    let rest: Vec<_> = (3..confirmed).map(value).collect();
    assert!(jobs.consume(rest.len()) == rest);
    assert_eq!(jobs.await_empty().acknowledged_total, confirmed as u64);

    // The consumed messages' space is enough: the ballast stays.
    let more = [value(confirmed + 1)];
    eventually("a message is confirmed again", || jobs.send(&more, 0).ok());
    let jobs = kill_and_restart(&mut broker);
    assert_eq!(jobs.counts().ready, 1);
    assert!(jobs.consume(1) == more);
}

#[test]
fn a_wall_clock_that_jumps_neither_ends_nor_prolongs_a_lease() {
    const HOUR: i64 = 3_600;
    let mut cluster = Cluster::plan(1, &[]);
    let clock = JumpingClock::install(&mut cluster, 0);
    cluster.restart(0);
    let jobs = QueueCalls::connect(&cluster.grpc(0), QUEUE);
    let options = QueueOptions {
        backoff: Some(Duration::from_millis(1)),
        ..QueueOptions::default()
    };
    jobs.create(options).unwrap();
    jobs.send(&numbered(0..1), 0).unwrap();
    let held = jobs.take(1, 10 * TIMEOUT);

    clock.set(HOUR);
    jobs.send(&numbered(1..2), 0).unwrap();
    let (began, lease) = (Instant::now(), Duration::from_millis(500));
    let brief = jobs.take(1, lease);
    assert_eq!(values_of(&brief), ["1"]);
    let now = Timestamp::from_system_time(SystemTime::now());
    let ahead = (brief[0].message.timestamp.as_millis() - now.as_millis()) / 1_000;
    assert!(ahead > HOUR / 2, "the broker's clock is {ahead} s ahead");

    clock.set(-HOUR);
    assert_eq!(jobs.consume(1), ["1"]);
    assert!(began.elapsed() >= lease * 9 / 10);
    jobs.acknowledge(&held);
}
