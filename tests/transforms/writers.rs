//! Neither a filter nor an erasure deletes what another writer has written to a destination.

use strandline_client::{
    Client, OutgoingRecord, Producer, ProducerSettings, TopicName, TransactionSettings,
};
use strandline_tests::harness::{Broker, eventually};

use crate::transforms::stage::{Stage, broker};

/// `in` and `out` are compacted, and a filter has copied ann's first value.
fn filtering() -> Broker {
    let broker = broker();
    broker.ok("topic create in --partitions 1 --config cleanup.policy=compact");
    broker.feed("produce in --key-separator =", "ann=1").ok();
    broker.create("t --from in --to out", "select(.)").ok();
    broker.drained("t");
    broker
}

/// Filters ann out, and returns the last value of `out`.
fn last_after_filtering(broker: &Broker) -> Option<String> {
    broker
        .feed("produce in --key-separator =", "ann=false")
        .ok();
    broker.drained("t");
    broker.values("out").pop()
}

fn assert_spared(broker: &Broker) {
    assert_eq!(last_after_filtering(broker).unwrap(), "own");
    assert!(broker.log().contains("destination has another writer"));
    // The transform would pass the source's tombstone on, like any other record of the key.
    broker.ok("transform pause t");
    let refused = broker.typed("topic erase in --key ann --wait").exits(4);
    let reason = "topic `out`: it has records of another writer";
    assert!(refused.stderr.contains(reason), "{refused}");
    assert_eq!(broker.values("out").pop().unwrap(), "own");
}

#[test]
fn a_producers_value_is_spared_and_an_erasures_tombstone_is_no_other_writer() {
    let broker = filtering();
    broker.ok("topic erase in --key ann --wait");
    broker.feed("produce in --key-separator =", "ann=2").ok();
    assert_eq!(last_after_filtering(&broker).unwrap(), "NULL");

    broker.feed("produce out --key-separator =", "ann=own").ok();
    assert_spared(&broker);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transactional_producers_value_is_spared() {
    let broker = filtering();
    let client = Client::connect(broker.grpc()).unwrap();
    let settings = TransactionSettings::new("app");
    let producer = Producer::open_transactional(&client, ProducerSettings::default(), settings);
    let record = OutgoingRecord::new(TopicName::new("out").unwrap());
    let mut transaction = producer.transaction().await.unwrap();
    let sent = transaction.send(record.key("ann").value("own")).await;
    sent.unwrap().await.unwrap();
    transaction.commit().await.unwrap();
    eventually("the commit's marker", || {
        (broker.values("out") == ["1", "own"]).then_some(())
    });
    assert_spared(&broker);
}
