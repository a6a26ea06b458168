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
