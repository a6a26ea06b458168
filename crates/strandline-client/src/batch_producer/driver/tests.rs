//! Brokers that are silent, unreachable or without a leader.

use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::time::timeout;

use super::*;
use crate::batch_producer::{BatchProducer, OutgoingBatch};

#[tokio::test]
async fn unsent_batches_are_retried_with_acks_none() {
    let client = Client::connect("127.0.0.1:1").unwrap();
    let settings = BatchProducerSettings {
        acks: Acks::None,
        delivery_timeout: Duration::from_millis(300),
        ..BatchProducerSettings::default()
    };
    let producer = BatchProducer::open(&client, settings);
    let batch = OutgoingBatch::of_values(0, &[""]);
    let began = Instant::now();
    let first = producer.send(batch.clone()).await.unwrap();
    let second = producer.send(batch).await.unwrap();
    for delivery in [first, second] {
        let ended = delivery.await;
        assert!(
            matches!(ended, Err(ProduceError::NotSent { .. })),
            "{ended:?}"
        );
    }
    assert!(began.elapsed() >= Duration::from_millis(300));
    producer.close().await.unwrap();
}

#[tokio::test]
async fn batches_that_no_broker_reads_time_out_with_acks_none() {
    unread_batches_end_as_not_sent(Acks::None).await;
}

#[tokio::test]
async fn batches_that_no_broker_reads_are_not_kept_after_their_timeout() {
    unread_batches_end_as_not_sent(Acks::Quorum).await;
}

#[tokio::test]
async fn a_broken_stream_does_not_leave_the_broker_that_another_call_has_moved_to() {
    let failing = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let sound = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addresses = [&failing, &sound].map(|it| it.local_addr().unwrap().to_string());
    let client = Client::connect_to_any(&addresses, Default::default()).unwrap();
    let settings = BatchProducerSettings {
        idempotent: false,
        ..BatchProducerSettings::default()
    };
    let producer = BatchProducer::open(&client, settings);
    let batch = OutgoingBatch::of_values(0, &["the value"]);
    let delivery = producer.send(batch).await.unwrap();
    let socket = receive_the_value(&failing).await;
    client.fail_over_from(&addresses[0]);
    drop(socket);
    let error = delivery.await.unwrap_err().to_string();
    assert!(error.contains(&addresses[0]), "{error}");
    assert_eq!(client.address(), addresses[1]);
}

#[tokio::test]
async fn an_overdue_batch_does_not_end_a_stream_that_is_still_connecting() {
    for acks in [Acks::Quorum, Acks::None] {
        let broker = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addresses = [
            broker.local_addr().unwrap().to_string(),
            "127.0.0.1:1".to_owned(),
        ];
        let client = Client::connect_to_any(&addresses, Default::default()).unwrap();
        let settings = BatchProducerSettings {
            acks,
            idempotent: false,
            ..BatchProducerSettings::default()
        };
        let producer = BatchProducer::open(&client, settings);
        let batch = OutgoingBatch::of_values(0, &["the value"]);
        let overdue = Instant::now() - BACKOFF_MAX;
        let _delivery = producer.send_by(batch, overdue).await.unwrap();
        timeout(Duration::from_secs(20), receive_the_value(&broker))
            .await
            .unwrap();
    }
}

#[tokio::test]
#[cfg(target_os = "linux")]
async fn a_batch_whose_stream_never_connects_is_not_sent() {
    // Linux drops the packets of connections beyond the backlog.
    let silent = tokio::net::TcpSocket::new_v4().unwrap();
    silent.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let silent = silent.listen(0).unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let _backlog = tokio::net::TcpStream::connect(&address).await.unwrap();
    let settings = BatchProducerSettings {
        idempotent: false,
        ..BatchProducerSettings::default()
    };
    let addresses = [address, "127.0.0.1:1".to_owned()];
    let client = Client::connect_to_any(&addresses, Default::default()).unwrap();
    let producer = BatchProducer::open(&client, settings);
    let delivery = producer.send_by(OutgoingBatch::of_values(0, &[""]), Instant::now());
    let ended = delivery.await.unwrap().await;
    assert!(
        matches!(ended, Err(ProduceError::NotSent { .. })),
        "{ended:?}"
    );
    assert_eq!(client.address(), addresses[1]);
}

async fn receive_the_value(broker: &TcpListener) -> tokio::net::TcpStream {
    let (mut socket, _) = broker.accept().await.unwrap();
    let mut received = Vec::new();
    while !String::from_utf8_lossy(&received).contains("the value") {
        assert_ne!(socket.read_buf(&mut received).await.unwrap(), 0);
    }
    socket
}

async fn unread_batches_end_as_not_sent(acks: Acks) {
    // Accepts the connection but reads nothing, like a broker that applies backpressure.
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = Client::connect(&silent.local_addr().unwrap().to_string()).unwrap();
    let settings = BatchProducerSettings {
        acks,
        idempotent: false,
        delivery_timeout: Duration::from_millis(300),
        ..BatchProducerSettings::default()
    };
    let producer = BatchProducer::open(&client, settings);
    let batch = OutgoingBatch::of_values(0, &[&"x".repeat(1 << 20)]);
    let mut last = None;
    for _ in 0..20 {
        last = Some(producer.send(batch.clone()).await.unwrap());
    }
    let ended = timeout(Duration::from_secs(3), last.unwrap()).await;
    let ended = ended.expect("it ends in time");
    assert!(
        matches!(ended, Err(ProduceError::NotSent { .. })),
        "{ended:?}"
    );
}
