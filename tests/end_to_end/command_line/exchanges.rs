//! `strand exchange`: exchanges, bindings, routes, vhosts and policies.

use serde_json::json;
use strandline_tests::harness::Broker;

use super::queues::{assert_fails, column, counts, describe};

fn broker_after(lines: &[&str]) -> Broker {
    let broker = Broker::start();
    for line in lines {
        broker.typed(line).ok();
    }
    broker
}

#[test]
fn exchanges_and_bindings_are_created_shown_and_removed() {
    let broker = broker_after(&["queue create mail"]);
    let create = "exchange create events --type Topic --alternate amq.fanout --transient";
    assert_eq!(broker.typed(create).ok().text(), "events created\n");
    assert_eq!(broker.typed(create).ok().text(), "events exists already\n");
    assert_fails(&broker, "exchange create events", 4, "DECLARED_DIFFERENTLY");
    assert_fails(&broker, "exchange create amq.mine", 4, "RESERVED_NAME");
    assert_fails(&broker, "exchange create x --type x-random", 2, "USAGE");
    let listed = broker.typed("exchange list").ok().text();
    assert!(
        listed.contains("(default)") && listed.contains("alternate-exchange=amq.fanout"),
        "{listed}"
    );

    let binding = "events --queue mail --key user.* --argument n=1";
    for is_new in [true, false] {
        assert_eq!(
            column(&broker, &format!("exchange bind {binding}"), "created"),
            json!([is_new])
        );
    }
    broker
        .typed("exchange bind amq.topic --exchange events --key #")
        .ok();
    assert_fails(
        &broker,
        "exchange bind events --queue missing",
        3,
        "UNKNOWN_QUEUE",
    );
    assert_fails(&broker, "exchange bind events", 2, "USAGE");
    let expected = json!({
        "name": "events", "type": "topic", "durable": false, "auto_delete": false, "internal": false,
        "arguments": {"alternate-exchange": "amq.fanout"},
        "bindings": [{"source": "events", "destination": "mail", "destination_type": "queue",
            "routing_key": "user.*", "arguments": {"n": 1}}],
    });
    assert_eq!(broker.json("exchange describe events"), expected);
    for (filter, sources) in [
        ("", json!(["amq.topic", "events"])),
        ("events", json!(["events"])),
        ("--exchange events", json!(["amq.topic"])),
    ] {
        assert_eq!(
            column(&broker, &format!("exchange bindings {filter}"), "source"),
            sources
        );
    }

    assert_fails(
        &broker,
        "exchange delete events --if-unused",
        4,
        "STILL_IN_USE",
    );
    assert_fails(
        &broker,
        "exchange unbind events --queue mail",
        3,
        "UNKNOWN_BINDING",
    );
    broker.typed(&format!("exchange unbind {binding}")).ok();
    broker.typed("exchange delete events --if-unused").ok();
    assert_fails(&broker, "exchange describe events", 3, "UNKNOWN_EXCHANGE");
    assert_eq!(
        broker.typed("exchange bindings").ok().text(),
        "no bindings\n"
    );
}

#[test]
fn a_published_message_reaches_the_bound_queues_with_its_properties() {
    let broker = broker_after(&[
        "queue create a",
        "queue create b",
        "exchange bind amq.topic --queue a --key user.*",
        "exchange bind amq.topic --queue b --key *.created",
    ]);
    let publish = "exchange publish amq.topic -k user.created -H n=7 --content-type text/plain --ttl 1h --json";
    let published = broker.piped(publish, b"one\ntwo\n").ok().json();
    assert_eq!(published["queues"], json!({"a": 2, "b": 2}));
    let received = broker.json("queue receive b");
    assert_eq!(received["value"], "one");
    let envelope = json!({"exchange": "amq.topic", "routing_key": "user.created", "headers": {"n": 7},
        "content_type": "text/plain", "expiration": "3600000", "delivery_mode": 2});
    assert_eq!(received["amqp"], envelope);

    broker
        .typed("exchange publish '' later --key a --delay 1h")
        .ok();
    assert_eq!(counts(&broker, "a"), [2, 1, 0, 0]);
    let dropped = broker
        .typed("exchange publish amq.topic lost --drop-unrouted")
        .ok();
    assert!(dropped.stderr.contains("1 message dropped"), "{dropped}");
    assert_fails(&broker, "exchange publish amq.topic lost", 3, "NO_ROUTE");
    assert_fails(
        &broker,
        "exchange publish missing hello",
        3,
        "UNKNOWN_EXCHANGE",
    );
}

#[test]
fn a_route_shows_each_hop_or_says_why_it_ends() {
    let broker = broker_after(&[
        "queue create pdfs",
        "exchange create in --alternate amq.fanout",
        "exchange bind in --exchange amq.headers --key job",
        "exchange bind amq.headers --queue pdfs --argument format=pdf",
        "exchange create loop --type fanout",
        "exchange create back --type fanout",
        "exchange bind loop --exchange back",
        "exchange bind back --exchange loop",
    ]);
    let route = broker.json("exchange route in -k job -H format=pdf");
    assert_eq!(route["queues"], json!(["pdfs"]));
    let hops = route["hops"].as_array().unwrap();
    let path: Vec<_> = hops
        .iter()
        .map(|hop| hop["destination"].as_str().unwrap())
        .collect();
    assert_eq!(path, ["amq.headers", "pdfs"]);
    for (message, sentence) in [
        ("in -k job -H format=pdf", "would reach 1 queue: pdfs"),
        (
            "in -k job",
            "headers exchange amq.headers has 1 binding, but none matches its headers",
        ),
        ("in -k other", "the exchange amq.fanout has no bindings"),
        ("'' -k other", "there is no queue 'other'"),
        ("loop", "only route it to each other"),
    ] {
        let text = broker
            .typed(&format!("exchange route {message}"))
            .ok()
            .text();
        assert!(text.contains(sentence), "{text}");
    }
    assert_fails(&broker, "exchange route missing", 3, "UNKNOWN_EXCHANGE");
    assert_eq!(counts(&broker, "pdfs"), [0; 4]);
}

#[test]
fn a_vhost_keeps_its_queues_apart_and_takes_them_with_it() {
    let broker = broker_after(&[
        "exchange vhost create shop",
        "queue create q",
        "queue --vhost shop create q",
        "exchange publish '' hello --key q --vhost shop",
    ]);
    assert_eq!(broker.typed("exchange vhost list").ok().text(), "/\nshop\n");
    assert_eq!(counts(&broker, "q"), [0; 4]);
    assert_eq!(counts(&broker, "q --vhost shop"), [1, 0, 0, 0]);
    assert_fails(&broker, "exchange vhost delete /", 4, "RESERVED_NAME");
    broker.typed("exchange vhost delete shop").ok();
    assert_fails(&broker, "queue list --vhost shop", 3, "UNKNOWN_VHOST");
}

#[test]
fn a_policy_changes_the_matching_queues_until_it_is_deleted() {
    let broker = broker_after(&[
        "queue create tmp.a",
        "queue create kept",
        r"exchange policy set short ^tmp\. message-ttl=60000 --apply-to queues --priority -1",
    ]);
    let policies = broker.json("exchange policy list");
    let expected = json!({"name": "short", "pattern": r"^tmp\.", "apply_to": "queues", "priority": -1,
        "definition": {"message-ttl": 60_000}});
    assert_eq!(policies, expected);
    assert_eq!(describe(&broker, "tmp.a")["settings"]["ttl_ms"], 60_000);
    assert!(describe(&broker, "kept")["policy"].is_null());
    assert_fails(
        &broker,
        "exchange policy set bad ( max-length=1",
        4,
        "INVALID_AMQP_ARGUMENT",
    );
    broker.typed("exchange policy delete short").ok();
    assert!(describe(&broker, "tmp.a")["settings"]["ttl_ms"].is_null());
    assert_fails(&broker, "exchange policy delete short", 3, "UNKNOWN_POLICY");
}
