//! What clients make the listener log.

use amqp_wire::{AmqpMethod, FieldValue};
use broker_fixture::Warnings;
use model::TopicName;

use crate::methods::{declare_as, declare_typed, publish};
use crate::stage::{Stage, eventually};

/// The listener's warnings on this thread, until the second value is dropped.
fn watch() -> (Warnings, impl Sized) {
    let warnings = Warnings::of("amqp_listener");
    // With only one subscriber, a call site that another test's thread reaches first would stay disabled.
    let second = tracing::Dispatch::new(Warnings::of("amqp_listener"));
    let guard = tracing::subscriber::set_default(warnings.clone());
    (warnings, (guard, second))
}

#[tokio::test]
async fn faults_are_logged_once_each_and_a_clients_text_forges_no_line() {
    let (warnings, _watching) = watch();
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    for _ in 0..3 {
        client.refused(publish("ordres\u{202e}", "", false)).await;
        client
            .call(declare_as("q", &[], &[("x-ttl\n", FieldValue::I32(1))]))
            .await;
    }
    let mut forger = stage.connect().await;
    forger.log_in("PLAIN", "\0guest\0guest").await;
    forger.tune(2047, "v\nERROR forged").await;
    forger.refusal().await;
    drop(forger);
    eventually(async || {
        warnings
            .lines
            .lock()
            .iter()
            .any(|line| line.contains("forged"))
    })
    .await;
    let lines = warnings.lines.lock();
    let expected = [
        r"no exchange 'ordres\u{202e}'",
        r"x-ttl\n",
        r"v\nERROR forged",
    ];
    assert_eq!(lines.len(), expected.len(), "{lines:?}");
    for (line, text) in lines.iter().zip(expected) {
        assert!(line.contains(text), "{line}");
    }
}

#[tokio::test]
async fn only_the_publisher_learns_why_a_record_fails_its_schema() {
    let (warnings, _watching) = watch();
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(declare_typed("s", "stream")).await;
    let topic = TopicName::new("s").unwrap();
    let set = [("schema.validation.value".to_owned(), "id".to_owned())].into();
    let updated = stage.broker.update_topic(&topic, set, [].into(), false);
    updated.await.unwrap();
    let reason = "names no schema";
    client.put("s", &["unframed"]).await;
    assert!(client.refusal().await.text.contains(reason));
    client.call(AmqpMethod::TxSelect).await;
    client.put("s", &["unframed"]).await;
    let refusal = client.refused(AmqpMethod::TxCommit).await;
    assert!(refusal.text.contains(reason), "{refusal:?}");
    let lines = warnings.lines.lock();
    assert_eq!(lines.len(), 3, "{lines:?}");
    assert!(!lines.concat().contains(reason), "{lines:?}");
}
