//! The rights that each method needs. Every one is necessary, and together they suffice.

use std::collections::BTreeSet;

use amqp_wire::{
    AmqpDecodeError, AmqpFrame, AmqpMethod, BasicProperties, FieldValue, FramePayload,
};
use bytes::BytesMut;
use model::access::Operation::{self, All, Create, Delete, Describe, Read, Write};

use crate::client::Client;
use crate::methods::{
    Flag, bind, bind_exchange, consume, declare, declare_as, declare_exchange, declare_typed,
    delete, delete_exchange, get, passive, publish, purge, table, text, unbind, unbind_exchange,
};
use crate::stage::{Stage, eventually};

const Q: &str = "/queues/q";
const NEW: &str = "/queues/new";
const STREAM: &str = "/queues/s";
const WINDOW: &str = "/queues/w";
const X: &str = "/exchanges/x";
const Y: &str = "/exchanges/y";
/// The topic behind the stream and the window.
const TOPIC: &str = "s";

/// The methods that name no queue or exchange, or that only the broker sends. Answers, which end in `-ok`, are left out.
const WITHOUT_RIGHTS: &str = "connection.start connection.secure connection.tune connection.open connection.close \
    connection.blocked connection.unblocked connection.update-secret channel.open channel.flow channel.close \
    access.request basic.qos basic.cancel basic.return basic.deliver basic.get-empty basic.ack basic.reject basic.nack \
    basic.recover basic.recover-async confirm.select tx.select tx.commit tx.rollback";

type Rights = &'static [(Operation, &'static str)];

fn cases() -> Vec<(AmqpMethod, Rights)> {
    let case = |method: AmqpMethod, rights: Rights| (method, rights);
    let with =
        |name: &str, value: &str| declare_as("new", &[Flag::Durable], &[(name, text(value))]);
    let mut with_alternate = declare_exchange("z", "fanout", &[]);
    if let AmqpMethod::ExchangeDeclare { arguments, .. } = &mut with_alternate {
        *arguments = table(&[("alternate-exchange", text("y"))]);
    }
    vec![
        case(declare("q"), &[(Create, Q)]),
        case(passive("q"), &[(Describe, Q)]),
        case(
            with("x-dead-letter-exchange", "x"),
            &[(Create, NEW), (Read, NEW), (Write, X)],
        ),
        case(delete("new", false, false), &[(Delete, NEW)]),
        case(
            with("x-strandline-topic", TOPIC),
            &[(Create, NEW), (Read, TOPIC)],
        ),
        case(purge("q"), &[(Read, Q)]),
        case(get("q", true), &[(Read, Q)]),
        case(get("w", true), &[(Read, WINDOW), (Read, TOPIC)]),
        case(consume("q", "c"), &[(Read, Q)]),
        case(consume("w", "c"), &[(Read, WINDOW), (Read, TOPIC)]),
        case(publish("x", "", false), &[(Write, X)]),
        case(publish("", "q", false), &[(Write, Q)]),
        case(publish("", "s", false), &[(Write, STREAM), (Write, TOPIC)]),
        case(bind("q", "x", ""), &[(Write, Q), (Read, X)]),
        case(
            bind("s", "x", ""),
            &[(Write, STREAM), (Write, TOPIC), (Read, X)],
        ),
        case(unbind("q", "x", ""), &[(Write, Q), (Read, X)]),
        case(bind_exchange("y", "x"), &[(Write, Y), (Read, X)]),
        case(unbind_exchange("y", "x"), &[(Write, Y), (Read, X)]),
        case(declare_exchange("x", "fanout", &[]), &[(Create, X)]),
        case(
            declare_exchange("x", "", &[Flag::Passive]),
            &[(Describe, X)],
        ),
        case(
            with_alternate,
            &[(Create, "/exchanges/z"), (Read, "/exchanges/z"), (Write, Y)],
        ),
        case(delete_exchange("y", false), &[(Delete, Y)]),
        case(
            delete("s", false, false),
            &[(Delete, STREAM), (Delete, TOPIC)],
        ),
    ]
}

/// A closed cluster with the queues and exchanges of the cases, and a client that may do everything.
async fn prepared() -> (Stage, Client) {
    let stage = Stage::closed().await;
    let admin = stage.add_user("admin", &[(All, "*")]).await;
    let mut admin = stage.client_as(&admin).await;
    for method in [
        declare("q"),
        declare_typed("s", "stream"),
        declare_as(
            "w",
            &[Flag::Durable],
            &[("x-strandline-topic", text(TOPIC))],
        ),
        declare_exchange("x", "fanout", &[]),
        declare_exchange("y", "fanout", &[]),
    ] {
        admin.call(method).await;
    }
    (stage, admin)
}

#[tokio::test]
async fn each_method_needs_exactly_its_rights() {
    let (stage, _admin) = prepared().await;
    let app = stage.add_user("app", &[]).await;
    let mut client = stage.client_as(&app).await;
    for (method, rights) in cases() {
        stage.change_rights(&app, rights, &[]).await;
        for right in rights.chunks(1) {
            stage.change_rights(&app, &[], right).await;
            let refusal = client.refused(method.clone()).await;
            assert_eq!(refusal.code, 403, "{method:?} without {right:?}");
            stage.change_rights(&app, right, &[]).await;
        }
        client.send(method.clone()).await;
        if !method.has_content() {
            let answer = client.next().await;
            assert_eq!(answer.method.ids().0, method.ids().0, "{answer:?}");
        }
        client.reopen().await;
        stage.change_rights(&app, &[], rights).await;
    }
}

#[test]
fn every_method_of_the_protocol_has_a_case_or_needs_no_right() {
    let name_of = |class: u8, method: u8| {
        let mut frame = BytesMut::from(&[1, 0, 1, 0, 0, 0, 4, 0, class, 0, method, 206][..]);
        match AmqpFrame::split(&mut frame, 0) {
            Ok(Some(AmqpFrame {
                payload: FramePayload::Method(method),
                ..
            })) => Some(method.name()),
            Err(AmqpDecodeError::Method { name, .. }) => Some(name),
            _ => None,
        }
    };
    let ids = (0..=u8::MAX).flat_map(|class| (0..=u8::MAX).map(move |method| (class, method)));
    let names = ids.filter_map(|(class, method)| name_of(class, method));
    let known: BTreeSet<_> = names.filter(|name| !name.ends_with("-ok")).collect();
    let with_case = cases().into_iter().map(|(method, _)| method.name());
    let listed: BTreeSet<_> = with_case.chain(WITHOUT_RIGHTS.split_whitespace()).collect();
    assert_eq!(known, listed);
}

#[tokio::test]
async fn a_refusal_does_not_reveal_whether_the_name_exists() {
    let stage = Stage::closed().await;
    let app = stage.add_user("app", &[]).await;
    let mut client = stage.client_as(&app).await;
    for (method, _) in cases() {
        assert_eq!(client.refused(method).await.code, 403);
    }
}

#[tokio::test]
async fn further_routing_keys_need_the_right_to_their_queues() {
    let (stage, mut admin) = prepared().await;
    let app = stage.add_user("app", &[(Write, "/queues/own")]).await;
    let mut client = stage.client_as(&app).await;
    for header in ["CC", "BCC"] {
        let properties = BasicProperties {
            headers: Some(table(&[(header, FieldValue::Array(vec![text("q")]))])),
            ..BasicProperties::default()
        };
        client
            .send_message(publish("", "own", false), properties, b"")
            .await;
        assert_eq!(client.refusal().await.code, 403);
    }
    assert_eq!(admin.depth("q").await, 0);
}

#[tokio::test]
async fn a_running_consumer_gets_nothing_after_it_has_lost_its_right() {
    let (stage, mut admin) = prepared().await;
    let app = stage.add_user("app", &[(Read, Q)]).await;
    let mut client = stage.client_as(&app).await;
    client.call(consume("q", "c")).await;
    stage.change_rights(&app, &[], &[(Read, Q)]).await;
    admin.put("q", &["secret"]).await;
    assert_eq!(client.refusal().await.code, 403);
    assert_eq!(admin.get("q", true).await.unwrap().delivery(), (1, false));
}

#[tokio::test]
async fn dead_letters_through_the_default_exchange_wait_for_their_declarers_rights() {
    for has_key in [true, false] {
        let (stage, mut admin) = prepared().await;
        let own = [(All, NEW), (All, "/queues/late"), (All, X), (Read, TOPIC)];
        let app = stage.add_user("app", &own).await;
        let mut client = stage.client_as(&app).await;
        let mut arguments = vec![
            ("x-message-ttl", FieldValue::I64(0)),
            ("x-dead-letter-exchange", text("")),
            ("x-strandline-declarer", text("User:admin from ")),
        ];
        arguments.extend(has_key.then(|| ("x-dead-letter-routing-key", text("late"))));
        client
            .call(declare_as("new", &[Flag::Durable], &arguments))
            .await;
        let window = [("x-strandline-topic", text(TOPIC))];
        client
            .call(declare_as("late", &[Flag::Durable], &window))
            .await;
        client.call(bind("new", "x", "")).await;
        client
            .send_message(publish("x", "q", false), BasicProperties::default(), b"")
            .await;

        let (target, missing, remedy) = match has_key {
            true => ("late", TOPIC, "allow app write topic s"),
            false => ("q", Q, "allow app write --queue q"),
        };
        eventually(async || {
            let findings = stage.broker.findings().findings;
            findings.iter().any(|it| it.remedy.ends_with(remedy))
        })
        .await;
        assert_eq!(admin.depth(target).await, 0);
        stage.change_rights(&app, &[(Write, missing)], &[]).await;
        stage.wait_for_counts(target, 1, 0).await;
    }
}
