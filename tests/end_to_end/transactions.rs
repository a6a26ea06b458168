//! The client's transactions, and `strand transaction`.

mod isolation;
mod lost_responses;
mod positions;
mod reading;

use std::time::Duration;

use serde_json::json;
use strandline_client::{
    Client, OutgoingRecord, PartitionIndex, Producer, ProducerSettings, TopicName, Transaction,
    TransactionFailure, TransactionSettings,
};
use strandline_tests::harness::{Broker, Running, eventually, get};

const ID: &str = "payer";

fn start() -> (Broker, Client) {
    let broker = Broker::start();
    for topic in ["in", "out"] {
        broker
            .strand(&["topic", "create", topic, "--partitions=2"])
            .ok();
    }
    let client = Client::connect(broker.grpc()).unwrap();
    (broker, client)
}

fn producer(client: &Client) -> Producer {
    Producer::open_transactional(
        client,
        ProducerSettings::default(),
        TransactionSettings::new(ID),
    )
}

fn record(partition: u32, value: &str) -> OutgoingRecord {
    OutgoingRecord::new(TopicName::new("out").unwrap())
        .partition(PartitionIndex::new(partition))
        .value(value.to_owned())
}

/// A transaction with one acknowledged record.
async fn written<'a>(producer: &'a Producer, value: &str) -> Transaction<'a> {
    let mut transaction = producer.transaction().await.unwrap();
    transaction
        .send(record(0, value))
        .await
        .unwrap()
        .await
        .unwrap();
    transaction
}

/// The committed values, sorted, once no transaction is open.
fn committed(broker: &Broker) -> Vec<String> {
    eventually("no transaction is open", || {
        (broker.strand(&["transaction", "list"]).ok().text() == "no open transactions\n")
            .then_some(())
    });
    let read = broker.typed("consume out --from-beginning --until-end");
    let mut values = Vec::from_iter(read.ok().text().lines().map(str::to_owned));
    values.sort();
    values
}

#[tokio::test(flavor = "multi_thread")]
async fn only_committed_transactions_leave_records_and_a_failed_record_fails_the_commit() {
    let (broker, client) = start();
    let producer = producer(&client);
    producer
        .transaction()
        .await
        .unwrap()
        .commit()
        .await
        .unwrap();
    for end in [
        "commit", "abort", "commit", "drop", "commit", "fail", "commit", "commit",
    ] {
        let mut transaction = producer.transaction().await.unwrap();
        for number in 0..200 {
            transaction.send(record(number % 2, end)).await.unwrap();
        }
        match end {
            "commit" => transaction.commit().await.unwrap(),
            "abort" => transaction.abort().await.unwrap(),
            "drop" => drop(transaction),
            _ => {
                transaction
                    .send(record(1, &"x".repeat(2 << 20)))
                    .await
                    .unwrap();
                let error = transaction.commit().await.unwrap_err();
                assert!(
                    matches!(error, TransactionFailure::Record(_)) && !error.is_transient(),
                    "{error:?}"
                );
            }
        }
    }
    let last = written(&producer, "dropped").await;
    producer.send(record(0, "plain")).await.unwrap();
    drop(last);
    producer.close().await.unwrap();
    let found = client.admin().describe_transaction(ID).await.unwrap();
    assert!(found.listing.state.starts_with("abort"), "{found:?}");
    assert_eq!(
        committed(&broker),
        [&["commit"; 1000][..], &["plain"]].concat()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_producer_goes_on_after_a_timeout_but_not_after_its_successor_has_started() {
    let (broker, client) = start();
    let hasty = TransactionSettings::new(ID).timeout(Duration::from_millis(1));
    let old = Producer::open_transactional(&client, ProducerSettings::default(), hasty);
    let mut late = old.transaction().await.unwrap();
    // The timeout may pass before the record is written.
    let _ = late.send(record(0, "late")).await.unwrap().await;
    assert_eq!(committed(&broker), [""; 0]);
    let error = late.commit().await.unwrap_err();
    assert!(
        error.is_transient() && error.certainly_not_committed(),
        "{error:?}"
    );

    let mut zombie = old.transaction().await.unwrap();
    let new = producer(&client);
    let successor = written(&new, "new").await;
    zombie.send(record(0, "zombie")).await.unwrap();
    assert!(matches!(
        zombie.commit().await,
        Err(TransactionFailure::Fenced(_))
    ));
    assert!(matches!(
        old.transaction().await,
        Err(TransactionFailure::Fenced(_))
    ));
    successor.commit().await.unwrap();
    assert_eq!(committed(&broker), ["new"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_of_committed_records_waits_at_an_open_transaction_until_it_ends() {
    let (broker, client) = start();
    let producer = producer(&client);
    let plain = |value| broker.piped("produce out --partition=0", value).ok();
    plain(b"before");
    let transaction = written(&producer, "open").await;
    plain(b"after");
    let consume = ["consume", "out", "--from-beginning"];
    let bounded = broker.strand(&[&consume[..], &["--until-end"]].concat());
    assert_eq!(bounded.ok().text(), "before\n");
    let output = tempfile::NamedTempFile::new().unwrap();
    let _following = Running::spawn(broker.command(&consume).stdout(output.reopen().unwrap()));
    let prints = |text| {
        eventually(text, || {
            (std::fs::read_to_string(output.path()).unwrap() == text).then_some(())
        })
    };
    prints("before\n");
    transaction.commit().await.unwrap();
    prints("before\nopen\nafter\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_sees_an_open_transaction_and_aborts_it() {
    let (broker, client) = start();
    let producer = producer(&client);
    let transaction = written(&producer, "open").await;
    let shows = |path, line: &str| {
        get(broker.http(), path)
            .unwrap()
            .body
            .lines()
            .any(|it| it == line)
    };
    for gauge in [
        "transactions_open 1",
        "transactional_ids 1",
        "transactions_hanging 0",
    ] {
        assert!(shows("/metrics", &format!("strandline_{gauge}")));
    }
    eventually("the transaction has an age", || {
        let page = get(broker.http(), "/metrics").unwrap().body;
        let (_, rest) = page.split_once("\nstrandline_transaction_oldest_seconds ")?;
        (rest.lines().next()?.parse::<f64>().unwrap() > 0.0).then_some(())
    });
    let stable = |offset| {
        format!("strandline_partition_last_stable_offset{{topic=\"out\",partition=\"0\"}} {offset}")
    };
    assert!(shows("/metrics/partitions", &stable(0)));
    let listed = broker.json("transaction list");
    assert_eq!(
        [&listed[0]["transactional_id"], &listed[0]["state"]],
        [ID, "ongoing"]
    );
    let found = broker.json(&format!("transaction describe {ID}"));
    assert_eq!(
        found["partitions"],
        json!([{ "topic": "out", "partition": 0 }])
    );
    assert_eq!(found["timeout_ms"], 60_000);
    let text = broker.strand(&["transaction", "describe", ID]).ok().text();
    assert!(
        text.contains("payer  ongoing") && text.contains("out    0"),
        "{text}"
    );

    for wrong in [&[][..], &["--topic=out"], &[ID, "--partition=0"]] {
        broker
            .strand(&[&["transaction", "abort"], wrong].concat())
            .exits(2);
    }
    broker.strand(&["transaction", "abort", ID]).ok();
    broker.strand(&["transaction", "abort", ID]).exits(4);
    assert!(matches!(
        transaction.commit().await,
        Err(TransactionFailure::Fenced(_))
    ));
    assert_eq!(committed(&broker), [""; 0]);
    let listed = broker.json("transaction list --all");
    assert_eq!(
        [&listed[0]["state"], &listed[0]["open_ms"]],
        [&json!("aborted"), &json!(null)]
    );
    assert!(shows("/metrics/partitions", &stable(2)));
    eventually("the abort is counted", || {
        shows(
            "/metrics",
            "strandline_transactions_total{outcome=\"aborted\"} 1",
        )
        .then_some(())
    });
}
