//! What clients make the listener log.

use amqp_wire::FieldValue;
use broker_fixture::Warnings;

use crate::methods::{declare_as, publish};
use crate::stage::{Stage, eventually};

#[tokio::test]
async fn faults_are_logged_once_each_and_a_clients_text_forges_no_line() {
    let warnings = Warnings::of("amqp_listener");
    // With only one subscriber, a call site that another test's thread reaches first would stay disabled.
    let _second = tracing::Dispatch::new(Warnings::of("amqp_listener"));
    let _guard = tracing::subscriber::set_default(warnings.clone());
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
