//! What clients make the listener log.

use std::fmt::Debug;
use std::sync::Arc;

use amqp_wire::FieldValue;
use parking_lot::Mutex;
use tracing::field::Field;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

use crate::methods::{declare_as, publish};
use crate::stage::{Stage, eventually};

/// The listener's warnings, with fields as a text log has them.
#[derive(Clone, Default)]
struct Warnings(Arc<Mutex<Vec<String>>>);

impl Subscriber for Warnings {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() == Level::WARN && metadata.target().starts_with("amqp_listener")
    }

    fn event(&self, event: &Event<'_>) {
        let mut line = String::new();
        event
            .record(&mut |field: &Field, value: &dyn Debug| line += &format!("{field}={value:?} "));
        self.0.lock().push(line);
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

#[tokio::test]
async fn faults_are_logged_once_each_and_a_clients_text_forges_no_line() {
    let warnings = Warnings::default();
    // With only one subscriber, a call site that another test's thread reaches first would stay disabled.
    let _second = tracing::Dispatch::new(Warnings::default());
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
    eventually(async || warnings.0.lock().iter().any(|line| line.contains("forged"))).await;
    let lines = warnings.0.lock();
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
