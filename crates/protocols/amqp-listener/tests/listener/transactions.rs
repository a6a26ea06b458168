//! Transactional channels.

use std::time::Duration;

use amqp_wire::AmqpMethod::{TxCommit, TxRollback, TxSelect};
use broker::ByteBudget;

use crate::methods::{ack, bind, confirm_select, consume, declare, declare_tiny, publish};
use crate::stage::Stage;

#[tokio::test]
async fn transactions_exclude_confirms_and_need_to_be_selected() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    for method in [TxCommit, TxRollback] {
        assert_eq!(client.refused(method).await.code, 406);
    }
    for (first, second) in [(TxSelect, confirm_select()), (confirm_select(), TxSelect)] {
        client.call(first).await;
        assert_eq!(client.refused(second).await.code, 406);
    }
}

#[tokio::test]
async fn publishes_and_returns_wait_for_the_commit() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client.call(TxSelect).await;
    client.put("q", &["rolled back"]).await;
    client.call(TxRollback).await;
    client.put("q", &["a", "b"]).await;
    client.send(publish("", "missing", true)).await;
    assert_eq!(client.depth("q").await, 0);
    client.send(TxCommit).await;
    assert_eq!(client.next().await.method.name(), "basic.return");
    assert_eq!(client.next().await.method.name(), "tx.commit-ok");
    assert_eq!(client.depth("q").await, 2);
}

#[tokio::test]
async fn a_rollback_keeps_deliveries_unacknowledged_and_a_close_returns_the_uncommitted() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client.put("q", &["a", "b"]).await;
    client.call(TxSelect).await;
    client.get("q", false).await.unwrap();
    client.get("q", false).await.unwrap();
    client.send(ack(2, true)).await;
    client.call(TxRollback).await;
    assert_eq!(stage.counts("q").await.held, 2);
    client.send(ack(1, false)).await;
    client.call(TxCommit).await;
    client.send(ack(2, false)).await;
    client.reopen().await;
    assert_eq!(client.get("q", true).await.unwrap().body, "b");
    assert_eq!(client.depth("q").await, 0);
}

#[tokio::test]
async fn a_commit_into_a_full_queue_fails() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(declare_tiny("q")).await;
    client.call(TxSelect).await;
    client.put("q", &["a", "b"]).await;
    let refusal = client.refused(TxCommit).await;
    assert!(
        refusal.text.contains("partial tx completion"),
        "{refusal:?}"
    );
}

#[tokio::test]
async fn an_uncommitted_acknowledgement_times_out_and_closes_the_channel() {
    let limit = Duration::from_millis(500);
    let stage = Stage::open_with(|settings| settings.consumer_timeout = limit).await;
    let mut client = stage.client_of_q().await;
    client.put("q", &["a"]).await;
    client.call(TxSelect).await;
    client.call(consume("q", "c")).await;
    client.next().await.delivery();
    client.send(ack(1, false)).await;
    assert_eq!(client.refusal().await.code, 406);
    assert_eq!(client.depth("q").await, 1);
}

#[tokio::test]
async fn a_transaction_counts_the_queues_of_its_messages() {
    let budget = ByteBudget::new(1 << 20);
    let stage = Stage::open_with(|settings| settings.uncommitted = budget.clone()).await;
    let mut client = stage.client().await;
    for queue in (0..50).map(|number| format!("q{number}")) {
        client.call(declare(&queue)).await;
        client.call(bind(&queue, "amq.fanout", "")).await;
    }
    client.call(TxSelect).await;
    client.send(publish("amq.fanout", "", false)).await;
    client.round_trip().await;
    assert!(budget.held() >= 256 + 50 * 8);
}

#[tokio::test]
async fn an_idle_transaction_gives_up_its_memory_when_that_is_short() {
    let budget = ByteBudget::new(10_000);
    let stage = Stage::open_with(|settings| {
        settings.uncommitted = budget.clone();
        settings.stall_max = Duration::from_secs(2);
    })
    .await;
    let mut client = stage.client_of_q().await;
    client.call(TxSelect).await;
    client.put("q", &[&"x".repeat(9_000)]).await;
    assert_eq!(client.refusal().await.code, 406);
    assert_eq!(budget.held(), 0);
}
