//! Tests of the producer against a broker that never responds.

use futures_util::FutureExt;
use model::TopicName;
use tokio::net::TcpListener;
use tokio::time::timeout;

use super::*;

const TIME: Duration = Duration::from_millis(400);
/// Well past every record's deadline.
const LATE: Duration = Duration::from_secs(5);

fn record() -> OutgoingRecord {
    OutgoingRecord::new(TopicName::new("t").unwrap()).value(vec![0; 3000])
}

#[tokio::test]
async fn records_end_in_time_and_no_more_are_taken_than_memory_holds() {
    // Accepts the connection but never responds, like a paused broker.
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = Client::connect(&silent.local_addr().unwrap().to_string()).unwrap();
    let settings = ProducerSettings {
        memory_bytes: 10_000,
        delivery_timeout: TIME,
        ..ProducerSettings::default()
    };
    let producer = Producer::open(&client, settings);
    let mut deliveries = Vec::new();
    for _ in 0..3 {
        let sent = producer.send(record()).now_or_never();
        deliveries.push(sent.expect("memory is available").unwrap());
    }
    assert!(producer.send(record()).now_or_never().is_none());
    timeout(LATE, producer.flush()).await.unwrap();
    for delivery in deliveries {
        let ended = delivery.now_or_never().expect("flushed records have ended");
        assert!(
            matches!(ended, Err(ProduceError::NotSent { .. })),
            "{ended:?}"
        );
    }
    // Their memory is released.
    let sent = producer.send(record()).now_or_never().unwrap();
    let clone = producer.clone();
    timeout(LATE, producer.close()).await.unwrap().unwrap();
    assert!(sent.unwrap().now_or_never().unwrap().is_err());
    assert_eq!(clone.send(record()).await.unwrap_err(), ProducerClosed);
    clone.flush().await;
    clone.close().await.unwrap();
}

#[tokio::test]
async fn closing_reports_a_failure_that_no_delivery_has_returned() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = Client::connect(&silent.local_addr().unwrap().to_string()).unwrap();
    for has_failed_before_the_drop in [false, true] {
        let settings = ProducerSettings {
            delivery_timeout: TIME,
            ..ProducerSettings::default()
        };
        let producer = Producer::open(&client, settings);
        let delivery = producer.send(record()).await.unwrap();
        if has_failed_before_the_drop {
            producer.flush().await;
        }
        drop(delivery);
        let closed = producer.close().await;
        assert!(
            matches!(closed, Err(ProduceError::NotSent { .. })),
            "{closed:?}"
        );
    }
}

#[tokio::test]
async fn the_longest_duration_is_a_valid_setting() {
    let directory = tempfile::tempdir().unwrap();
    let absent = directory.path().join("admin.sock");
    let settings = crate::ClientSettings {
        connect_timeout: Duration::MAX,
        request_timeout: Duration::MAX,
        ..Default::default()
    };
    let client = Client::connect_with(absent.to_str().unwrap(), settings).unwrap();
    assert!(client.admin().list_brokers().await.is_err());
    let settings = ProducerSettings {
        delivery_timeout: Duration::MAX,
        ..ProducerSettings::default()
    };
    let batches = crate::BatchProducer::open(&client, settings.for_batches());
    let batch = crate::OutgoingBatch::of_values(0, &[""]);
    batches.send(batch).await.unwrap();
    let producer = Producer::open(&client, settings);
    producer.send(record()).await.unwrap();
    let settings = crate::ConsumerSettings {
        commit_interval: Some(Duration::MAX),
        ..Default::default()
    };
    crate::Consumer::join(&client, "g", Default::default(), settings);
}
