//! Consumers, prefetch, acknowledgements and redelivery.

use std::time::Duration;

use amqp_wire::{AmqpMethod, BasicProperties, FieldValue};
use broker_fixture::TransactionalProducer;
use model::access::QuotaKey;
use model::{Offset, PartitionIndex, TransactionOutcome};
use queue_service::{QueuePath, TopologyChange, TopologyPolicy};

use crate::methods::{
    Flag, ack, cancel, consume, consume_as, declare, declare_as, declare_limited, declare_typed,
    delete, get, nack, publish, purge, reject, table, text,
};
use crate::stage::Stage;

#[tokio::test]
async fn a_tag_is_acknowledged_once_and_zero_with_multiple_means_all() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    let text = client.refused(ack(7, false)).await.text;
    assert_eq!(text, "PRECONDITION_FAILED - unknown delivery tag 7");
    client.put("q", &["a", "b", "c", "d"]).await;
    for tag in 1..=4 {
        assert_eq!(
            client.get("q", false).await.unwrap().delivery(),
            (tag, false)
        );
    }
    client.send(ack(2, true)).await;
    assert_eq!(client.refused(ack(1, false)).await.code, 406);
    for (tag, body) in [(1, "c"), (2, "d")] {
        let got = client.get("q", false).await.unwrap();
        assert_eq!((got.delivery(), got.body), ((tag, true), body.into()));
    }
    client.send(ack(0, true)).await;
    client.reopen().await;
    let counts = stage.counts("q").await;
    assert_eq!(
        (counts.ready, counts.held, counts.accepted_total),
        (0, 0, 4)
    );
}

#[tokio::test]
async fn consumer_tags_are_generated_and_unique_and_any_may_be_cancelled() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    let AmqpMethod::BasicConsumeOk { consumer_tag } = client.call(consume("q", "")).await else {
        panic!("expected basic.consume-ok");
    };
    assert!(consumer_tag.starts_with("amq.ctag-"), "{consumer_tag}");
    client.call(cancel("unknown", false)).await;
    assert_eq!(client.refused(consume("q", &consumer_tag)).await.code, 530);
}

#[tokio::test]
async fn an_exclusive_consumer_is_the_only_one() {
    let stage = Stage::open().await;
    let (mut first, mut second) = (stage.client_of_q().await, stage.client().await);
    first.call(consume_as("q", "c", false, true, &[])).await;
    assert_eq!(second.refused(consume("q", "c")).await.code, 403);
    first.call(cancel("c", false)).await;
    second.call(consume("q", "c")).await;
    let exclusive = consume_as("q", "c", false, true, &[]);
    assert_eq!(first.refused(exclusive).await.code, 403);
}

#[tokio::test]
async fn a_deleted_queue_cancels_the_consumers_that_can_be_told() {
    let stage = Stage::open().await;
    let mut told = stage.client_of_q().await;
    let mut untold = stage.connect().await;
    untold.capabilities.clear();
    let mut untold = untold.opened_as("guest", "guest").await;
    told.call(consume("q", "c")).await;
    untold.call(consume("q", "c")).await;
    untold.call(delete("q", false, false)).await;
    assert_eq!(told.next().await.method, cancel("c", true));
    untold.round_trip().await;
    told.call(declare("q")).await;
    told.call(consume("q", "c")).await;
}

#[tokio::test]
async fn workers_take_turns_and_with_prefetch_one_a_busy_one_gets_nothing() {
    let stage = Stage::open().await;
    let (mut first, mut second) = (stage.client_of_q().await, stage.client().await);
    for worker in [&mut first, &mut second] {
        worker.set_prefetch(1).await;
        worker.call(consume("q", "c")).await;
    }
    stage.client().await.put("q", &["a", "b", "c", "d"]).await;
    let mut bodies = [first.next().await.body, second.next().await.body];
    bodies.sort();
    assert_eq!(bodies, ["a", "b"]);
    for (tag, body) in [(1, "c"), (2, "d")] {
        second.send(ack(tag, false)).await;
        assert_eq!(second.next().await.body, body);
    }
    first.round_trip().await;
}

#[tokio::test]
async fn a_consumer_of_higher_priority_comes_first() {
    let stage = Stage::open().await;
    let (mut low, mut high) = (stage.client_of_q().await, stage.client().await);
    low.call(consume("q", "c")).await;
    let with = |priority| consume_as("q", "c", false, false, &[("x-priority", priority)]);
    assert_eq!(high.refused(with(text("high"))).await.code, 406);
    high.set_prefetch(2).await;
    high.call(with(FieldValue::I32(1))).await;
    low.put("q", &["a", "b", "c"]).await;
    assert_eq!(low.next().await.body, "c");
}

#[tokio::test]
async fn without_a_prefetch_limit_everything_arrives_in_order() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    let bodies: Vec<_> = (0..20_000).map(|number| number.to_string()).collect();
    let bodies: Vec<_> = bodies.iter().map(String::as_str).collect();
    client.put("q", &bodies).await;
    for no_ack in [false, true] {
        client.call(consume_as("q", "c", no_ack, false, &[])).await;
        for (tag, body) in (1..).zip(&bodies) {
            let got = client.next().await;
            // The second consumer gets what the first did not acknowledge.
            assert_eq!(got.delivery(), (tag, no_ack));
            assert_eq!(got.body, *body);
        }
        client.reopen().await;
    }
    let counts = stage.counts("q").await;
    assert_eq!((counts.ready, counts.held), (0, 0));
}

#[tokio::test]
async fn without_a_chosen_limit_only_reject_and_a_lost_connection_count_as_failed_deliveries() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(declare_typed("q", "quorum")).await;
    client.put("q", &["a"]).await;
    client.get("q", false).await.unwrap();
    let recover = AmqpMethod::BasicRecoverAsync { requeue: true };
    for (method, count, acquired) in [
        (nack(1, true), None, 1),
        (recover, None, 2),
        (reject(3, true), Some(1), 3),
    ] {
        client.send(method).await;
        let got = client.get("q", false).await.unwrap();
        assert!(got.delivery().1);
        assert_eq!(got.header("x-delivery-count"), count.map(FieldValue::I64));
        let acquired = Some(FieldValue::I64(acquired));
        assert_eq!(got.header("x-acquired-count"), acquired);
    }
    client.reopen().await;
    client.get("q", false).await.unwrap();
    drop(client);
    stage.wait_for_counts("q", 1, 0).await;
    let got = stage.client().await.get("q", true).await.unwrap();
    assert_eq!(got.header("x-delivery-count"), Some(FieldValue::I64(2)));
}

#[tokio::test]
async fn a_rejected_message_goes_to_the_dead_letter_exchange() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    let target = [
        ("x-dead-letter-exchange", text("")),
        ("x-dead-letter-routing-key", text("q")),
    ];
    client
        .call(declare_as("work", &[Flag::Durable], &target))
        .await;
    client.call(consume("q", "c")).await;
    client.put("work", &["a"]).await;
    client.get("work", false).await.unwrap();
    client.send(reject(1, false)).await;
    let dead = client.next().await;
    assert_eq!(dead.header("x-first-death-reason"), Some(text("rejected")));
}

#[tokio::test]
async fn an_aborted_task_returns_its_deliveries() {
    let mut stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client.put("q", &["a"]).await;
    client.call(consume("q", "c")).await;
    client.next().await.delivery();
    stage.accepting.abort_all();
    stage.wait_for_counts("q", 1, 0).await;
    assert_eq!(stage.counts("q").await.consumers, 0);
}

#[tokio::test]
async fn a_delivery_that_times_out_closes_its_channel() {
    let limit = Duration::from_millis(200);
    let stage = Stage::open_with(|settings| settings.consumer_timeout = limit).await;
    let mut client = stage.client_of_q().await;
    client.put("q", &["a"]).await;
    client.call(consume("q", "c")).await;
    client.next().await.delivery();
    let refusal = client.refusal().await;
    assert_eq!((refusal.code, refusal.closes_connection), (406, false));
    assert_eq!(client.depth("q").await, 1);
}

#[tokio::test]
async fn the_timeout_of_a_redeclaration_applies_to_its_connection() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    let short = [("x-consumer-timeout", FieldValue::I32(100))];
    client.call(declare_as("q", &[Flag::Durable], &short)).await;
    client.put("q", &["a"]).await;
    client.get("q", false).await.unwrap();
    assert!(client.refusal().await.text.contains("after 100 ms"));
    let invalid = [("x-consumer-timeout", text("soon"))];
    let refusal = client.refused(declare_as("q", &[Flag::Durable], &invalid));
    assert_eq!(refusal.await.code, 406);
}

#[tokio::test]
async fn every_return_by_the_client_counts_against_a_chosen_limit_but_a_shutdown_does_not() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(declare_limited("q", 2)).await;
    client.put("q", &["poison", "sound"]).await;
    let recover = AmqpMethod::BasicRecoverAsync { requeue: true };
    for method in [Some(nack(1, true)), Some(recover), None] {
        assert_eq!(client.get("q", false).await.unwrap().body, "poison");
        match method {
            Some(method) => client.send(method).await,
            None => client.reopen().await,
        }
    }
    assert_eq!(client.get("q", false).await.unwrap().body, "sound");
    stage.stop.send_replace(true);
    assert_eq!(client.refusal().await.code, 320);
    stage.stop.send_replace(false);
    let again = stage.client().await.get("q", true).await.unwrap();
    assert_eq!(again.header("x-delivery-count"), None);
}

#[tokio::test]
async fn a_consumers_arguments_and_flags_are_used_or_refused() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client.call(declare_typed("s", "stream")).await;
    for (queue, key, value) in [
        ("q", "x-consumer-timeout", text("1000")),
        ("q", "x-consumer-timeout", FieldValue::I32(-1)),
        ("q", "x-stream-offset", text("first")),
        ("s", "x-stream-filter", FieldValue::I32(1)),
        ("s", "x-stream-match-unfiltered", text("true")),
    ] {
        let refusal = client.refused(consume_as(queue, "c", false, false, &[(key, value)]));
        assert!(refusal.await.text.contains(key), "{key}");
    }
    client.set_prefetch(1).await;
    let refusal = client.refused(consume_as("s", "c", false, true, &[])).await;
    assert!(refusal.text.contains("exclusive"), "{refusal:?}");
    assert_eq!(client.refused(delete("s", true, false)).await.code, 540);
}

#[tokio::test]
async fn a_stream_of_any_name_is_filtered() {
    let stage = Stage::open().await;
    let (mut client, name) = (stage.client().await, "app:größe/1 2");
    client.call(declare_typed(name, "stream")).await;
    client.call(declare(name)).await;
    for value in ["a", "", "b", "c"] {
        let headers = table(&[("x-stream-filter-value", text(value))]);
        let properties = BasicProperties {
            headers: Some(headers).filter(|_| !value.is_empty()),
            ..BasicProperties::default()
        };
        (client.send_message(publish("", name, true), properties, value.as_bytes())).await;
    }
    let several = FieldValue::Array(vec![text("a"), text("c")]);
    for (filter, unfiltered, bodies) in [(text("b"), true, ["", "b"]), (several, false, ["a", "c"])]
    {
        client.reopen().await;
        client.set_prefetch(9).await;
        let arguments = [
            ("x-stream-offset", text("first")),
            ("x-stream-filter", filter),
            ("x-stream-match-unfiltered", unfiltered.into()),
        ];
        client
            .call(consume_as(name, "c", false, false, &arguments))
            .await;
        assert_eq!([client.next().await.body, client.next().await.body], bodies);
    }
}

#[tokio::test]
async fn a_stream_is_read_from_an_offset_within_the_prefetch_limit() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(declare_typed("s", "stream")).await;
    client.put("s", &["a", "b", "c"]).await;
    for (start, first) in [(text("first"), 0), (FieldValue::I32(1), 1), (text("5m"), 0)] {
        client.reopen().await;
        client.set_prefetch(1).await;
        client
            .call(consume_as(
                "s",
                "c",
                false,
                false,
                &[("x-stream-offset", start)],
            ))
            .await;
        for (tag, offset) in (1..).zip(first..3) {
            let got = client.next().await;
            assert_eq!(got.header("x-stream-offset"), Some(FieldValue::I64(offset)));
            client.round_trip().await;
            client.send(ack(tag, false)).await;
        }
    }
}

#[tokio::test]
async fn a_stream_waits_at_an_open_transaction_and_delivers_only_what_is_committed() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(declare_typed("s", "stream")).await;
    client.put("s", &["before"]).await;
    let brokers = [&stage.broker];
    let mut producer = TransactionalProducer::start(&brokers, "payer").await;
    producer.send(&brokers, "s", &["aborted"; 3]).await;
    client.put("s", &["between"]).await;
    client.set_prefetch(9).await;
    let first = [("x-stream-offset", text("first"))];
    client
        .call(consume_as("s", "c", false, false, &first))
        .await;
    assert_eq!(client.next().await.body, "before");
    client.round_trip().await;
    producer.end(&brokers, TransactionOutcome::Abort).await;
    producer.send(&brokers, "s", &["committed"]).await;
    producer.end(&brokers, TransactionOutcome::Commit).await;
    for (offset, body) in [(4, "between"), (6, "committed")] {
        let got = client.next().await;
        assert_eq!(got.header("x-stream-offset"), Some(FieldValue::I64(offset)));
        assert_eq!(got.body, body);
    }
}

#[tokio::test]
async fn a_stream_needs_prefetch_and_acknowledgements_and_has_no_get_or_purge() {
    let stage = Stage::open().await;
    stage
        .client()
        .await
        .call(declare_typed("s", "stream"))
        .await;
    for (prefetch, method, code) in [
        (0, consume("s", "c"), 406),
        (
            1,
            consume_as("s", "c", false, false, &[("x-stream-offset", text("soon"))]),
            406,
        ),
        (1, consume_as("s", "c", true, false, &[]), 540),
        (1, get("s", false), 540),
        (1, purge("s"), 540),
    ] {
        let mut client = stage.client().await;
        client.set_prefetch(prefetch).await;
        assert_eq!(client.refused(method).await.code, code);
    }
}

#[tokio::test]
async fn a_failed_delivery_waits_for_the_backoff_of_its_queue() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let backoff = [("x-strandline-backoff", FieldValue::I32(3_600_000))];
    client
        .call(declare_as("q", &[Flag::Durable], &backoff))
        .await;
    client.put("q", &["rejected", "lost"]).await;
    client.get("q", false).await.unwrap();
    client.get("q", false).await.unwrap();
    client.send(reject(1, true)).await;
    stage.wait_for_counts("q", 0, 1).await;
    drop(client);
    stage.wait_for_counts("q", 0, 0).await;
    assert_eq!(stage.counts("q").await.delayed, 2);
}

#[tokio::test]
async fn the_short_timeout_of_a_policy_does_not_wait_for_an_older_delivery() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client.call(declare("short")).await;
    let policy = TopologyChange::SetPolicy(TopologyPolicy {
        vhost: "/".into(),
        name: "p".into(),
        pattern: "^short".to_owned(),
        apply_to: "queues".to_owned(),
        priority: 0,
        definition: table(&[("consumer-timeout", FieldValue::I32(200))]),
    });
    stage.queues.change_topology(policy).await.unwrap();
    client.put("q", &["older"]).await;
    client.put("short", &["newer"]).await;
    client.get("q", false).await.unwrap();
    client.call(consume("short", "c")).await;
    client.next().await.delivery();
    assert!(client.refusal().await.text.contains("after 200 ms"));
    stage.wait_for_counts("short", 1, 0).await;
}

#[tokio::test]
async fn acknowledging_a_lost_lease_closes_the_channel() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(declare_typed("t", "stream")).await;
    let over = [("x-strandline-topic", text("t"))];
    client.call(declare_as("w", &[Flag::Durable], &over)).await;
    client.put("w", &["a"]).await;
    client.reopen().await;
    client.get("w", false).await.unwrap();
    let path = QueuePath::new("/", "w");
    let window = stage.queues.find_queue(&path).await.unwrap();
    let reset = stage
        .queues
        .reset_window(&window, PartitionIndex::new(0), Offset::ZERO);
    reset.await.unwrap();
    assert_eq!(client.refused(ack(1, false)).await.code, 406);
    assert_eq!(client.get("w", true).await.unwrap().body, "a");
}

#[tokio::test]
async fn a_shutdown_uses_up_no_attempt_on_a_channel_that_cannot_close_in_time() {
    let stage = Stage::open_with(|settings| settings.stall_max = Duration::from_secs(6)).await;
    let mut client = stage.client().await;
    client.call(declare_limited("q", 0)).await;
    client.put("q", &[&"x".repeat(100_000)]).await;
    stage.set_quota(QuotaKey::FetchBytes, 1_000.0).await;
    client.get("q", false).await.unwrap();
    // It waits for the quota.
    client.send(get("q", false)).await;
    client.open_channel(2).await;
    stage.stop.send_replace(true);
    assert_eq!(client.refusal().await.code, 320);
    stage.wait_for_counts("q", 1, 0).await;
}
