//! Erasures beside a paused transform or a retry, and without a right.

use strandline_tests::harness::SecuredBroker;

use crate::transforms::stage::{RECORD_TIME, Stage, broker};

const CREATE: &str = "topic create in --partitions 1 --config cleanup.policy=compact";

#[test]
fn an_erasure_fails_while_a_paused_transform_could_still_read_the_value() {
    let broker = broker();
    broker.ok(CREATE);
    broker.create("t --from in --to out", ".").ok();
    broker.ok("transform pause t");
    broker.feed("produce in --key-separator =", "eve=1").ok();
    let erase = || broker.typed("topic erase in --key eve --wait");
    let refused = erase().exits(4);
    let reason = "topic `out`: its transform may still write the key";
    assert!(refused.stderr.contains(reason), "{refused}");

    // The source is cleaned by now.
    assert!(erase().ok().text().contains("no other topic was searched"));
    broker.ok("transform resume t");
    broker.drained("t");
    assert_eq!(broker.values("out"), ["NULL"]);
}

#[test]
fn a_retry_does_not_renew_the_error_of_a_deleted_key() {
    let broker = broker();
    broker.ok(CREATE);
    let produce = "produce in --key-separator = --null-marker NULL";
    broker.feed(produce, "eve=text\neve=NULL").ok();
    broker.create("t --from in --to out", ".").ok();
    assert_eq!(broker.drained("t")["errors"], 1);
    broker.ok("transform retry t");
    let totals = broker.drained("t");
    assert_eq!([&totals["retried"], &totals["errors"]], [1, 1]);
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
