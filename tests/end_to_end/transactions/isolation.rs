//! What readers and counts make of aborted and open transactions.

use serde_json::{Value, json};
use strandline_client::{
    Client, Consumer, ConsumerSettings, Offset, PartitionIndex, RecordOutcome, TopicName,
    TopicPartition,
};

use super::{committed, producer, start, written};

async fn first_record(client: &Client) -> (u64, RecordOutcome) {
    let partition = TopicPartition {
        topic: TopicName::new("out").unwrap(),
        partition: PartitionIndex::new(0),
    };
    let starts = [(partition, Offset::ZERO)];
    let mut consumer = Consumer::assign(client, starts, ConsumerSettings::default());
    let record = consumer.next().await.unwrap().unwrap();
    (record.offset.get(), record.outcome)
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_get_committed_records_and_on_request_the_others_with_a_mark() {
    let (broker, client) = start();
    let producer = producer(&client);
    written(&producer, "undone").await.abort().await.unwrap();
    written(&producer, "paid").await.commit().await.unwrap();
    assert_eq!(committed(&broker), ["paid"]);
    let usage = || broker.json("topic describe out --wide")["usage"].take();
    assert_eq!(usage()["records"], 1);
    assert_eq!(usage()["is_records_bound"], false);

    let _open = written(&producer, "open").await;
    broker.piped("produce out --partition=0", b"plain").ok();
    assert_eq!(usage()["is_records_bound"], true);
    assert_eq!(first_record(&client).await, (2, RecordOutcome::Committed));
    assert_eq!(
        first_record(&client.read_uncommitted()).await,
        (0, RecordOutcome::Aborted)
    );
    let consume = |flags: &str| {
        broker
            .typed(&format!("consume out --until-end {flags}"))
            .ok()
    };
    for (flags, other_group) in [("--from-beginning", ""), ("--from-beginning -g a", "b")] {
        let read = consume(flags);
        assert_eq!(read.text(), "paid\n");
        assert!(
            read.stderr.contains("open transaction at offset 4"),
            "{read}"
        );
        assert_eq!(
            consume(&format!("{flags}{other_group} --read-uncommitted")).text(),
            "[aborted] undone\npaid\n[pending] open\nplain\n"
        );
    }
    assert_eq!(consume("-p 0 --offset 5").text(), "");
    let records = consume("--from-beginning --read-uncommitted --json").json_lines();
    let marks = Value::from_iter(records.iter().map(|it| it["transaction"].clone()));
    assert_eq!(marks, json!(["aborted", null, "pending", null]));
}
