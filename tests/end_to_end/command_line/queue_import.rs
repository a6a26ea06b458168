//! `strand queue import`, from another Strandline. `tests/amqp/test_moving.py` imports from RabbitMQ.

use std::ops::Range;
use std::thread::{self, JoinHandle};

use serde_json::{Value, json};
use strandline_tests::harness::{
    Broker, QueueCalls, Ran, TIMEOUT, eventually, numbered, run, words,
};

use super::queues::{assert_fails, column, counts, describe};

fn import(old: &Broker, rest: &str) -> String {
    format!("queue import --from amqp://{} {rest}", old.amqp())
}

fn in_background(broker: &Broker, line: &str) -> JoinHandle<Ran> {
    let command = broker.command(&words(line));
    thread::spawn(move || run(command, b"", 3 * TIMEOUT))
}

/// The old and the new broker, each with these queues.
fn with_queues(queues: &[&str]) -> [Broker; 2] {
    [(); 2].map(|()| {
        let broker = Broker::start();
        for queue in queues {
            broker.typed(&format!("queue create {queue}")).ok();
        }
        broker
    })
}

fn lines(numbers: Range<u32>) -> String {
    numbers.map(|number| format!("{number}\n")).collect()
}

#[test]
fn messages_keep_their_envelope_and_priority_and_are_not_routed_again() {
    let [old, new] = with_queues(&["mail --max-priority 9", "copy"]);
    old.typed("queue create brief --auto-delete").ok();
    new.typed("queue create brief").ok();
    new.typed("queue create only-here").ok();
    old.typed("exchange bind amq.fanout --queue mail").ok();
    new.typed("exchange bind amq.fanout --queue copy").ok();
    old.typed("exchange publish amq.fanout --key a.b -H tier=2 usual")
        .ok();
    old.typed("exchange publish amq.fanout --priority 9 urgent")
        .ok();
    old.typed("queue send brief stays").ok();

    assert_eq!(
        column(&new, &import(&old, "--all --dry-run"), "source_messages"),
        json!([1, 0, 2, null])
    );
    assert_eq!(counts(&old, "mail")[0], 2);
    assert_eq!(
        column(&new, &import(&old, "--all"), "state"),
        json!(["skipped", "done", "done", "skipped"])
    );
    assert_eq!(
        [
            counts(&old, "mail"),
            counts(&new, "copy"),
            counts(&old, "brief")
        ],
        [[0; 4], [0; 4], [1, 0, 0, 0]]
    );
    let [urgent, usual] = [(); 2].map(|()| new.json("queue receive mail --ack"));
    assert_eq!([&urgent["value"], &usual["value"]], ["urgent", "usual"]);
    assert_eq!(
        [&usual["amqp"]["exchange"], &usual["amqp"]["routing_key"]],
        ["amq.fanout", "a.b"]
    );
    assert_fails(&new, &import(&old, "only-here"), 3, "UNKNOWN_QUEUE");
    assert_fails(&new, &import(&old, "brief"), 4, "UNSUPPORTED_BY_QUEUE");
}

#[test]
fn a_full_queue_pauses_its_import_and_drops_nothing() {
    for limit in ["--max-length 7", "--max-bytes 40"] {
        let [old, new] = with_queues(&["other"]);
        old.typed("queue create jobs").ok();
        new.typed(&format!("queue create jobs {limit}")).ok();
        old.typed("queue send other passes").ok();
        QueueCalls::connect(old.grpc(), "jobs")
            .send(&numbered(0..50), 0)
            .unwrap();
        let running = in_background(&new, &import(&old, "--all"));
        eventually("both queues have messages", || {
            (counts(&new, "other")[0] == 1 && counts(&new, "jobs")[0] > 0).then_some(())
        });
        assert_eq!(
            QueueCalls::connect(new.grpc(), "jobs").consume(50),
            numbered(0..50)
        );
        running.join().unwrap().ok();
        assert_eq!(describe(&old, "jobs")["counts"]["redelivered_total"], 0);
    }
}

#[test]
fn a_stream_goes_on_where_it_left_off_also_behind_other_records_and_after_a_refusal() {
    let [old, new] = with_queues(&["log --argument x-queue-type=stream"]);
    let large = "x".repeat(20_000) + "\n";
    old.piped("produce log", lines(0..2_500).as_bytes()).ok();
    assert_eq!(column(&new, &import(&old, "log"), "moved"), json!([2_500]));
    new.piped("produce log", lines(2_500..7_000).as_bytes())
        .ok();
    old.piped(
        "produce log",
        format!("7000\n{large}7001\n7002\n").as_bytes(),
    )
    .ok();

    new.typed("topic alter log --config max.message.bytes=10000")
        .ok();
    let refused = new.typed(&import(&old, "log --json"));
    assert_eq!(refused.json()["state"], "failed", "{refused}");
    new.typed("topic alter log --config max.message.bytes=100000")
        .ok();
    new.typed(&import(&old, "log")).ok();
    let all = new
        .typed("consume log --from-beginning --until-end")
        .ok()
        .text();
    assert!(
        all == lines(0..7_001) + &large + &lines(7_001..7_003),
        "{} lines",
        all.lines().count()
    );
}

#[test]
fn following_serves_more_queues_than_connections_and_lists_its_work_when_the_source_ends() {
    let [mut old, new] = with_queues(&[]);
    let queues: Vec<_> = (0..20)
        .map(|number| json!({"name": format!("q{number}")}))
        .collect();
    let bound = |queue: &Value| json!({"source": "amq.fanout", "destination": queue["name"], "destination_type": "queue"});
    let file = json!({"queues": queues, "bindings": queues.iter().map(bound).collect::<Vec<_>>()})
        .to_string();
    for broker in [&old, &new] {
        broker.piped("exchange import -", file.as_bytes()).ok();
    }
    let running = in_background(&new, &import(&old, "--all --follow --json"));
    for round in 1..=2 {
        old.typed("exchange publish amq.fanout m").ok();
        eventually("every queue has the message", || {
            let counts = column(&new, "queue list", "counts");
            counts
                .as_array()?
                .iter()
                .all(|it| it["ready"] == round)
                .then_some(())
        });
    }
    old.kill();
    let ended = running.join().unwrap().exits(5);
    assert_eq!(ended.text().matches(r#""moved":2"#).count(), 20);
}

#[test]
fn a_wrong_source_is_refused_without_showing_its_password() {
    let broker = Broker::start();
    broker.typed("queue create mail").ok();
    for (source, code, words) in [
        (broker.amqp().to_owned(), 2, "this vhost of this cluster"),
        (
            format!("{}/none --vhost /", broker.amqp()),
            4,
            "vhost none not found",
        ),
        (broker.http().to_owned(), 5, "unavailable"),
        ("127.0.0.1:port".to_owned(), 2, "its port"),
    ] {
        let ran = broker
            .typed(&format!(
                "queue import --all --from amqp://app:hidden@{source}"
            ))
            .exits(code);
        assert!(
            ran.stderr.contains(words) && !ran.stderr.contains("hidden"),
            "{ran}"
        );
    }
}

#[test]
fn a_message_that_can_never_fit_returns_no_other_to_the_source() {
    let [old, new] = with_queues(&[]);
    old.typed("queue create jobs --backoff 0ms").ok();
    new.typed("queue create jobs --max-bytes 5").ok();
    old.piped("queue send jobs", b"too large\na\nb\n").ok();
    let refused = new.typed(&import(&old, "jobs")).exits(6);
    assert!(
        refused
            .stderr
            .contains("jobs still has 3 messages at the source"),
        "{refused}"
    );
    assert_eq!(describe(&old, "jobs")["counts"]["delivered_total"], 1);
}
