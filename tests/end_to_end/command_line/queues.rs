//! `strand queue`: definitions, messages, leases, dead letters and rights.

use serde_json::{Value, json};
use strandline_tests::harness::{Broker, SecuredBroker, eventually};

use super::assert_has_fields;

/// One field of each line of JSON that the command prints, as an array.
#[track_caller]
pub(super) fn column(broker: &Broker, line: &str, field: &str) -> Value {
    let lines = broker.typed(&format!("{line} --json")).ok().json_lines();
    lines.iter().map(|line| line[field].clone()).collect()
}

#[track_caller]
pub(super) fn assert_fails(broker: &Broker, line: &str, code: i32, reason: &str) {
    let failed = broker.typed(&format!("{line} --json")).exits(code);
    assert_eq!(failed.json_error()["reason"], reason, "{failed}");
}

#[track_caller]
pub(super) fn describe(broker: &Broker, queue: &str) -> Value {
    broker.json(&format!("queue describe {queue}"))
}

/// Ready, delayed, held and dead messages.
#[track_caller]
pub(super) fn counts(broker: &Broker, queue: &str) -> [u64; 4] {
    let counts = &describe(broker, queue)["counts"];
    ["ready", "delayed", "held", "dead"].map(|name| counts[name].as_u64().unwrap())
}

#[track_caller]
fn take_lease(broker: &Broker, queue_and_options: &str) -> String {
    let line = format!("queue receive {queue_and_options} --wait 30s --json");
    broker.typed(&line).ok().json()["lease"]
        .as_str()
        .unwrap()
        .to_owned()
}

#[test]
fn settings_are_stored_as_typed_and_compared_when_created_again() {
    let broker = Broker::start();
    assert_eq!(broker.typed("queue list").ok().text(), "no queues\n");
    let create = "queue create jobs --lease 2min --attempts 7 --backoff 250ms --max-backoff 1h --ttl 1d \
        --max-priority 9 --max-length 10_000 --max-bytes 1MiB --overflow reject --max-held 3 \
        --dead-letter-exchange amq.direct --dead-letter-routing-key dead --argument team=mail --argument tier=2";
    assert_eq!(broker.typed(create).ok().text(), "jobs created\n");
    assert_eq!(broker.typed(create).ok().text(), "jobs exists already\n");
    let queue = describe(&broker, "jobs");
    let settings = json!({
        "lease_ms": 120_000, "attempts": 7, "backoff_ms": 250, "max_backoff_ms": 3_600_000, "ttl_ms": 86_400_000,
        "max_priority": 9, "max_length": 10_000, "max_bytes": 1_048_576, "overflow": "reject", "max_held": 3,
        "dead_letters": "forward", "dead_letter_exchange": "amq.direct", "dead_letter_routing_key": "dead",
    });
    assert_eq!(queue["settings"], settings);
    assert_eq!(queue["arguments"]["team"], "mail");
    assert_eq!(queue["arguments"]["tier"], 2);
    let text = broker.typed("queue describe jobs").ok().text();
    assert!(
        text.contains("250ms") && text.contains("team=mail"),
        "{text}"
    );
    assert_fails(
        &broker,
        "queue create jobs --ttl 1s",
        4,
        "DECLARED_DIFFERENTLY",
    );
    broker.typed("queue create mail").ok();
    assert_eq!(
        column(&broker, "queue list", "name"),
        json!(["jobs", "mail"])
    );
    assert_eq!(
        column(&broker, "queue list --prefix m", "name"),
        json!(["mail"])
    );
}

#[test]
fn bad_names_and_options_have_their_exit_codes() {
    let broker = Broker::start();
    assert_fails(&broker, "queue describe missing", 3, "UNKNOWN_QUEUE");
    assert_fails(&broker, "queue send missing hello", 3, "UNKNOWN_QUEUE");
    assert_fails(&broker, "queue receive missing", 3, "UNKNOWN_QUEUE");
    assert_fails(
        &broker,
        "queue create q --vhost missing",
        3,
        "UNKNOWN_VHOST",
    );
    assert_fails(
        &broker,
        "queue create q --topic missing",
        3,
        "UNKNOWN_TOPIC",
    );
    assert_fails(&broker, "queue create amq.q", 4, "RESERVED_NAME");
    assert_fails(
        &broker,
        "queue create q --argument x-message-ttl=soon",
        4,
        "INVALID_AMQP_ARGUMENT",
    );
    for line in [
        "queue create q --lease 1M",
        "queue create q --start latest",
        "queue create q --topic t --ttl 1s",
        "queue receive q --count 0",
        "queue release q 1 --uncounted --delay 1s",
        "queue dead-letters q --delete",
        "queue dead-letters q 0-1",
        "queue redrive q",
        "queue work q",
    ] {
        broker.typed(line).exits(2);
    }
    // A stream would be a topic of its name.
    broker.piped("produce orders", b"a\n").ok();
    assert_fails(
        &broker,
        "queue create orders --argument x-queue-type=stream",
        4,
        "NAME_IN_USE",
    );
    assert_eq!(column(&broker, "queue list", "name"), json!([]));
}

#[test]
fn what_is_sent_is_received_by_priority_and_acknowledged_through_a_pipe() {
    let broker = Broker::start();
    broker.typed("queue create mail --max-priority 5").ok();
    let sent = broker.piped("queue send mail", b"a\n\n\xff").ok();
    assert_eq!(sent.text(), "3 messages sent to mail\n");
    broker
        .typed("queue send mail urgent --priority 5 --key k -H from=shop")
        .ok();
    let received = broker.typed("queue receive mail --json").ok();
    let first = received.json();
    assert_has_fields(
        &first,
        &["id", "lease", "lease_left_ms", "redelivered", "timestamp"],
    );
    assert_eq!(
        json!([first["value"], first["key"], first["attempt"]]),
        json!(["urgent", "k", 1])
    );
    assert_eq!(first["headers"], json!([{"key": "from", "value": "shop"}]));
    broker.piped("queue ack mail", &received.stdout).ok();
    assert_eq!(
        broker.typed("queue receive mail -n 9 --ack").ok().stdout,
        b"a\n\n\xff\n"
    );

    broker
        .strand(&["queue", "send", "mail", "two\nlines", "one"])
        .ok();
    let lines = broker.typed("queue receive mail --count 9").ok().text();
    let bodies: Vec<_> = lines
        .lines()
        .map(|line| line.split_once('\t').unwrap().1)
        .collect();
    assert_eq!(bodies, [r"two\nlines", "one"]);
    assert_eq!(counts(&broker, "mail"), [0, 0, 2, 0]);
    let acknowledged = broker.piped("queue ack mail", lines.as_bytes()).ok();
    assert_eq!(acknowledged.text(), "2 messages acknowledged\n");
    assert_eq!(counts(&broker, "mail"), [0; 4]);
    assert_eq!(
        broker.typed("queue receive mail --wait 50ms").ok().text(),
        ""
    );
}

#[test]
fn more_lines_than_fit_one_request_keep_their_order() {
    let broker = Broker::start();
    broker.typed("queue create q").ok();
    let lines: String = (0..12_000).map(|number| format!("{number}\n")).collect();
    broker.piped("queue send q", lines.as_bytes()).ok();
    assert_eq!(
        broker.typed("queue receive q -n 20000 --ack").ok().text(),
        lines
    );
}

#[test]
fn a_full_queue_names_the_first_message_that_it_refused() {
    let broker = Broker::start();
    broker
        .typed("queue create q --max-length 2 --overflow reject")
        .ok();
    broker.typed("queue send q a").ok();
    let error = broker
        .typed("queue send q b c d --json")
        .exits(6)
        .json_error();
    assert_eq!(error["reason"], "QUEUE_FULL");
    assert_eq!(error["metadata"]["message_number"], "2");
    assert_eq!(error["metadata"]["confirmed"], "1");
}

#[test]
fn a_lease_settles_once_and_only_while_it_lasts() {
    let broker = Broker::start();
    broker.typed("queue create q --backoff 0").ok();
    broker.typed("queue create other").ok();
    broker.typed("queue send q a").ok();
    let expired = take_lease(&broker, "q --lease 1h");
    let extended = broker.typed(&format!("queue extend q {expired} --lease 100ms"));
    assert_eq!(extended.ok().text(), "1 lease extended\n");
    let lease = take_lease(&broker, "q --lease 1h");
    for action in ["ack", "release", "reject", "extend"] {
        assert_fails(
            &broker,
            &format!("queue {action} q {expired}"),
            4,
            "LEASE_EXPIRED",
        );
    }
    assert_fails(
        &broker,
        &format!("queue ack other {lease}"),
        3,
        "UNKNOWN_LEASE",
    );
    let mixed = broker
        .typed(&format!("queue ack q nonsense {lease}"))
        .exits(4);
    assert_eq!(mixed.text(), "1 message acknowledged\n");
    assert!(mixed.stderr.contains("nonsense"), "{mixed}");
    assert_fails(&broker, &format!("queue ack q {lease}"), 3, "UNKNOWN_LEASE");
}

#[test]
fn a_release_uses_up_an_attempt_unless_it_is_uncounted() {
    let broker = Broker::start();
    broker.typed("queue create q --backoff 0").ok();
    broker.typed("queue send q a").ok();
    for (options, attempt) in [("--uncounted", 1), ("", 1), ("--delay 1h", 2)] {
        let received = broker.typed("queue receive q --wait 30s --json").ok();
        assert_eq!(received.json()["attempt"], attempt);
        broker
            .piped(&format!("queue release q {options}"), &received.stdout)
            .ok();
    }
    assert_eq!(counts(&broker, "q"), [0, 1, 0, 0]);
}

#[test]
fn dead_letters_are_listed_with_reasons_and_redriven_or_deleted() {
    let broker = Broker::start();
    broker.typed("queue create q --attempts 1").ok();
    broker.typed("queue send q a b").ok();
    for action in ["reject", "release"] {
        let lease = take_lease(&broker, "q");
        broker.typed(&format!("queue {action} q {lease}")).ok();
    }
    broker.typed("queue send q c --ttl 1ms").ok();
    eventually("the expiry", || {
        (counts(&broker, "q") == [0, 0, 0, 3]).then_some(())
    });
    let reasons = column(&broker, "queue dead-letters q", "reason");
    assert_eq!(reasons, json!(["rejected", "delivery_limit", "expired"]));
    let some = broker.typed("queue dead-letters q --max 2").ok();
    assert_eq!(some.text().lines().count(), 3, "{some}");
    assert!(some.stderr.contains("--max"), "{some}");

    let ids = column(&broker, "queue dead-letters q", "id");
    let delete = format!("queue dead-letters q --delete {}", ids[0].as_str().unwrap());
    assert_eq!(broker.typed(&delete).ok().text(), "1 dead letter deleted\n");
    assert_fails(&broker, &delete, 3, "UNKNOWN_DEAD_LETTER");
    broker
        .typed(&format!("queue redrive q {}", ids[2].as_str().unwrap()))
        .ok();
    assert_eq!(
        broker.typed("queue receive q -n 9 --ack").ok().text(),
        "c\n"
    );
    assert_eq!(
        column(&broker, "queue redrive q --all", "messages"),
        json!([1])
    );
    let lease = take_lease(&broker, "q");
    broker.typed(&format!("queue reject q {lease}")).ok();
    assert_eq!(
        column(&broker, "queue dead-letters q --delete --all", "messages"),
        json!([1])
    );
    assert_eq!(
        broker.typed("queue dead-letters q").ok().text(),
        "no dead letters\n"
    );
}

#[test]
fn a_purge_spares_held_messages_and_a_deletion_can_be_conditional() {
    let broker = Broker::start();
    broker.typed("queue create q").ok();
    broker.typed("queue send q a b").ok();
    broker.typed("queue send q later --delay 1h").ok();
    take_lease(&broker, "q --lease 1h");
    assert_eq!(counts(&broker, "q"), [1, 1, 1, 0]);
    assert_fails(&broker, "queue delete q --if-empty", 4, "STILL_IN_USE");
    assert_eq!(
        broker.typed("queue purge q").ok().text(),
        "2 messages dropped from q\n"
    );
    assert_eq!(counts(&broker, "q"), [0, 0, 1, 0]);
    broker.typed("queue delete q --yes").ok();
    assert_fails(&broker, "queue delete q", 3, "UNKNOWN_QUEUE");
}

#[test]
fn a_window_hands_out_a_topic_from_its_start_and_leaves_the_topic() {
    let broker = Broker::start();
    broker.piped("produce uploads", b"old\n").ok();
    broker
        .typed("queue create all --topic uploads --start -1h")
        .ok();
    broker
        .typed("queue create new --topic uploads --start latest")
        .ok();
    broker.typed("queue send new fresh").ok();
    assert_eq!(
        broker.typed("queue receive new -n 9 --ack").ok().text(),
        "fresh\n"
    );
    let all = describe(&broker, "all");
    assert_eq!(
        json!([all["kind"], all["topic"], all["counts"]["ready"]]),
        json!(["window", "uploads", 2])
    );
    assert_eq!(all["partitions"][0]["start"], 0);
    assert_fails(
        &broker,
        "queue send all x --delay 1s",
        4,
        "UNSUPPORTED_BY_QUEUE",
    );
    broker.typed("queue delete all").ok();
    broker.typed("topic describe uploads").ok();
}

#[test]
fn the_remedy_of_a_refusal_names_the_queue_or_exchange_and_works() {
    let secured = SecuredBroker::with(&[]);
    secured.add_user("app");
    secured.admin("exchange vhost create eu");
    secured.admin("queue create mail --vhost eu");
    secured.admin("queue create jobs.a");
    secured.admin("security close --yes");
    for (line, right) in [
        (
            "queue receive mail --vhost eu",
            "read --queue mail --vhost eu",
        ),
        (
            "exchange publish amq.direct hello --drop-unrouted",
            "write --exchange amq.direct",
        ),
    ] {
        let refused = secured
            .strand_as("app", &format!("{line} --json"), b"")
            .exits(4);
        let remedy = format!("security allow app {right}");
        assert_eq!(
            refused.json_error()["metadata"]["remedy"],
            format!("strand {remedy}")
        );
        assert!(
            refused.json_error()["error"]
                .as_str()
                .unwrap()
                .contains(&remedy)
        );
        secured.admin(&remedy);
        secured.strand_as("app", line, b"").ok();
        secured.admin(&format!("security check app {right}"));
    }
    secured.admin("security allow app describe --queue jobs.*");
    secured.strand_as("app", "queue describe jobs.a", b"").ok();
    secured.admin("security revoke app describe --queue jobs.*");
    secured
        .strand_as("app", "queue describe jobs.a", b"")
        .exits(4);
}
