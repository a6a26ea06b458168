//! Erasures beside a transform that is resumed, and without a right.

use std::process::Command;
use std::time::Duration;

use strandline_client::{
    Client, OutgoingRecord, Producer, ProducerSettings, TopicName, TransactionSettings,
};
use strandline_tests::harness::{Broker, Running, SecuredBroker, TIMEOUT, eventually};

use crate::stage::{RECORD_TIME, Stage, broker};

const CREATE: &str = "topic create in --partitions 1 --config cleanup.policy=compact";

fn await_last(broker: &Broker, topic: &str, value: &str) {
    eventually(&format!("{value} ends {topic}"), || {
        broker.values(topic).pop().filter(|it| it == value)
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_that_is_copied_before_the_sources_cleaning_is_erased_too() {
    let broker = broker();
    broker.ok(CREATE);
    let produce = |line| broker.feed("produce in --key-separator =", line).ok();
    produce("eve=1");
    broker.create("t --from in --to out", ".").ok();
    broker.drained("t");
    broker.ok("transform pause t");
    produce("eve=\"hush\"");

    // An open transaction holds the source's cleaning back.
    let client = Client::connect(broker.grpc()).unwrap();
    let settings = TransactionSettings::new("app").timeout(Duration::from_secs(600));
    let producer = Producer::open_transactional(&client, ProducerSettings::default(), settings);
    let record = OutgoingRecord::new(TopicName::new("in").unwrap());
    let mut transaction = producer.transaction().await.unwrap();
    let sent = transaction.send(record.key("bob").value("2")).await;
    sent.unwrap().await.unwrap();

    let arguments = ["topic", "erase", "in", "--key", "eve", "--wait", "--yes"];
    let (mut erasure, _pipes) = Running::spawn(&mut broker.command(&arguments));
    await_last(&broker, "out", "NULL");
    broker.ok("topic compact out --wait");
    broker.ok("transform resume t");
    await_last(&broker, "out", "\"hush\"");
    transaction.commit().await.unwrap();
    assert!(erasure.wait(TIMEOUT).is_some_and(|it| it.success()));
    let mut grep = Command::new("grep");
    let found = grep.args(["-rqs", "hush"]).arg(broker.data()).status();
    assert!(!found.unwrap().success());
}

#[test]
fn an_erasure_needs_delete_on_each_topic_and_names_only_those_that_its_user_may_describe() {
    let closed = SecuredBroker::with(&[RECORD_TIME]);
    closed.add_user("app");
    closed.ok(CREATE);
    closed
        .feed("produce in --key-separator =", "eve=1\neve=text")
        .ok();
    closed.create("t --from in --to out", ".").ok();
    closed.drained("t");
    // The transform would pass the source's tombstone on.
    closed.ok("transform pause t");
    closed.admin("security allow app delete topic in");
    closed.admin("security allow app describe topic out");
    let erase = || closed.strand_as("app", "topic erase in --key eve --wait", b"");

    let refused = erase().exits(4);
    for words in ["topic `out`: ", "a topic that you may not describe"] {
        assert!(refused.stderr.contains(words), "{refused}");
    }
    assert!(!refused.stderr.contains("t.errors"), "{refused}");
    let values = || ["in", "out", "t.errors"].map(|topic| closed.values(topic).join(" "));
    assert_eq!(values(), ["NULL", "1", "text"]);

    closed.admin("security allow app delete topic out t.errors");
    erase().ok();
    assert_eq!(values(), ["NULL", "NULL", ""]);
}
