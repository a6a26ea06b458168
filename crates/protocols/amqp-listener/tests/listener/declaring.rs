//! Queues, exchanges and bindings.

use amqp_wire::{AmqpMethod, FieldTable, FieldValue};

use crate::methods::{
    Flag, bind, bind_exchange, cancel, consume, declare, declare_as, declare_exchange,
    declare_typed, delete, delete_exchange, get, passive, publish, purge, unbind, unbind_exchange,
};
use crate::stage::Stage;

#[tokio::test]
async fn a_redeclaration_must_be_equivalent() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(declare_as("q", &[], &[])).await;
    client.call(declare_as("q", &[], &[])).await;
    let refusal = client.refused(declare("q")).await;
    assert_eq!(
        refusal.text,
        "PRECONDITION_FAILED - inequivalent arg 'durable' for queue 'q' in vhost '/': received 'true' but current is \
         'false'"
    );
    assert_eq!((refusal.ids, refusal.closes_connection), ((50, 10), false));
    client.call(declare("d")).await;
    client.call(declare_exchange("x", "direct", &[])).await;
    for method in [
        declare_as("q", &[Flag::AutoDelete], &[]),
        declare_as("q", &[], &[("x-max-length", FieldValue::I32(1))]),
        declare_typed("d", "quorum"),
        declare_exchange("x", "topic", &[]),
        declare_exchange("y", "unheard-of", &[]),
    ] {
        assert_eq!(client.refused(method).await.code, 406);
    }
}

#[tokio::test]
async fn an_exclusive_queue_is_locked_for_other_connections_except_to_publish() {
    let stage = Stage::open().await;
    let (mut owner, mut other) = (stage.client().await, stage.client().await);
    owner.call(declare_as("q", &[Flag::Exclusive], &[])).await;
    for method in [
        declare_as("q", &[Flag::Exclusive], &[]),
        passive("q"),
        consume("q", "c"),
        get("q", true),
        purge("q"),
        delete("q", false, false),
        bind("q", "amq.direct", "k"),
        unbind("q", "amq.direct", "k"),
    ] {
        assert_eq!(other.refused(method).await.code, 405);
    }
    other.put("q", &["a"]).await;
    other.close().await;
    owner.open_channel(2).await;
    assert_eq!(owner.depth("q").await, 1);
}

#[tokio::test]
async fn reserved_names_and_the_default_exchange_are_refused() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    for method in [
        declare("amq.mine"),
        declare_exchange("amq.mine", "direct", &[]),
        declare_exchange("", "direct", &[]),
        delete_exchange("", false),
        delete_exchange("amq.direct", false),
        bind("q", "", "k"),
        bind_exchange("", "amq.direct"),
    ] {
        assert_eq!(client.refused(method).await.code, 403);
    }
    client
        .call(declare_exchange("amq.direct", "direct", &[Flag::Durable]))
        .await;
}

#[tokio::test]
async fn using_what_is_missing_is_not_found() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    for method in [
        passive("m"),
        consume("m", "c"),
        get("m", true),
        purge("m"),
        bind("m", "amq.direct", "k"),
    ] {
        let text = client.refused(method).await.text;
        assert_eq!(text, "NOT_FOUND - no queue 'm' in vhost '/'");
    }
    for method in [
        declare_exchange("m", "", &[Flag::Passive]),
        bind("q", "m", "k"),
        bind_exchange("m", "amq.direct"),
    ] {
        let text = client.refused(method).await.text;
        assert_eq!(text, "NOT_FOUND - no exchange 'm' in vhost '/'");
    }
}

#[tokio::test]
async fn removing_what_is_missing_succeeds() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    let answer = client.call(delete("m", false, false)).await;
    assert_eq!(answer, AmqpMethod::QueueDeleteOk { message_count: 0 });
    for method in [
        delete_exchange("m", false),
        unbind("q", "amq.direct", "k"),
        unbind("m", "m", "k"),
        unbind_exchange("m", "amq.direct"),
    ] {
        client.call(method).await;
    }
}

#[tokio::test]
async fn conditional_deletions_check_and_others_count() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client.call(declare_exchange("x", "direct", &[])).await;
    client.call(bind("q", "x", "k")).await;
    assert_eq!(client.refused(delete_exchange("x", true)).await.code, 406);
    client.call(consume("q", "c")).await;
    client.open_channel(2).await;
    assert_eq!(client.refused(delete("q", true, false)).await.code, 406);
    client.channel = 1;
    client.call(cancel("c", false)).await;
    client.put("q", &["a", "b"]).await;
    assert_eq!(client.refused(delete("q", false, true)).await.code, 406);
    assert_eq!(
        client.call(purge("q")).await,
        AmqpMethod::QueuePurgeOk { message_count: 2 }
    );
    client.put("q", &["c"]).await;
    let answer = client.call(delete("q", true, false)).await;
    assert_eq!(answer, AmqpMethod::QueueDeleteOk { message_count: 1 });
}

#[tokio::test]
async fn an_empty_name_is_generated_and_then_means_the_last_queue() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    assert_eq!(client.refused(purge("")).await.code, 404);
    let AmqpMethod::QueueDeclareOk { queue, .. } = client.call(declare("")).await else {
        panic!("expected queue.declare-ok");
    };
    assert!(queue.starts_with("amq.gen-"), "{queue}");
    client.call(bind("", "amq.direct", "")).await;
    client.send(publish("amq.direct", &queue, true)).await;
    assert!(client.get("", true).await.is_some());
}

#[tokio::test]
async fn line_ends_are_removed_from_names() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(declare("q\r\n1")).await;
    client.call(declare_exchange("x\n1", "fanout", &[])).await;
    client.call(bind("q1", "x1", "")).await;
    client.send(publish("x\r1", "", true)).await;
    assert_eq!(client.depth("q\n1").await, 1);
}

#[tokio::test]
async fn methods_without_an_answer_still_take_effect_in_order() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let silent = AmqpMethod::QueueDeclare {
        queue: "q".into(),
        passive: false,
        durable: true,
        exclusive: false,
        auto_delete: false,
        no_wait: true,
        arguments: FieldTable::default(),
    };
    client.send(silent).await;
    client.put("q", &["a"]).await;
    assert_eq!(client.get("q", true).await.unwrap().body, "a");
}

#[tokio::test]
async fn an_auto_delete_queue_goes_with_its_last_consumer() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(declare_as("q", &[Flag::AutoDelete], &[])).await;
    client.call(consume("q", "a")).await;
    client.call(consume("q", "b")).await;
    client.call(cancel("a", false)).await;
    assert_eq!(client.depth("q").await, 0);
    client.reopen().await;
    assert_eq!(client.refused(passive("q")).await.code, 404);
}

#[tokio::test]
async fn an_owner_is_told_of_an_exclusive_queue_that_it_has_not_ended_itself() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let flags = [Flag::Exclusive, Flag::AutoDelete];
    for name in ["deleted", "consumed", "lost"] {
        client.call(declare_as(name, &flags, &[])).await;
    }
    let lost = stage
        .queues
        .topology(|known| known.queue("/", "lost").unwrap().number);
    let deletion = queue_service::TopologyChange::DeleteQueues(vec![lost]);
    client.call(delete("deleted", false, false)).await;
    client.call(consume("consumed", "c")).await;
    client.call(cancel("c", false)).await;
    stage.queues.change_topology(deletion).await.unwrap();
    let refusal = client.refusal().await;
    assert!(
        refusal.code == 320 && refusal.text.contains("queue 'lost'"),
        "{refusal:?}"
    );
}
