//! Tests of the idempotent producer's task.

use tokio::net::TcpListener;
use tokio::time::{sleep, timeout};

use super::*;
use crate::batch_producer::window::InFlightWindow;
use crate::batch_producer::{BatchDelivery, BatchProducer, OutgoingBatch};

/// The delivery timeout.
const TIME: Duration = Duration::from_millis(800);

/// Much shorter than the timeout of a silent connection.
const SOON: Duration = Duration::from_secs(3);

const PRODUCER: ProducerId = ProducerId::new(7);

fn batch(partition: u32) -> OutgoingBatch {
    OutgoingBatch::of_values(partition, &[""])
}

#[tokio::test]
async fn batches_time_out_without_a_producer_id() {
    // Accepts the connection but never responds, like a paused broker.
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = Client::connect(&silent.local_addr().unwrap().to_string()).unwrap();
    let settings = BatchProducerSettings {
        delivery_timeout: TIME,
        ..BatchProducerSettings::default()
    };
    let producer = BatchProducer::open(&client, settings);
    let began = Instant::now();
    let first = producer.send(batch(0)).await.unwrap();
    // The second batch arrives during the producer id request.
    sleep(TIME / 2).await;
    let second = producer.send(batch(0)).await.unwrap();
    for delivery in [first, second] {
        let ended = timeout(SOON, delivery).await.expect("it ends in time");
        assert!(
            matches!(ended, Err(ProduceError::NotSent { .. })),
            "{ended:?}"
        );
    }
    let closed = timeout(SOON, producer.close()).await;
    closed.expect("nothing is left to wait for").unwrap();
    assert!(began.elapsed() < 2 * SOON);
}

#[tokio::test]
async fn closing_reports_a_failed_batch_whose_delivery_was_dropped() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = Client::connect(&silent.local_addr().unwrap().to_string()).unwrap();
    let settings = BatchProducerSettings {
        delivery_timeout: TIME,
        ..BatchProducerSettings::default()
    };
    let producer = BatchProducer::open(&client, settings);
    producer.send(batch(0)).await.unwrap();
    let closed = producer.close().await;
    assert!(
        matches!(closed, Err(ProduceError::NotSent { .. })),
        "{closed:?}"
    );
}

/// A result for the `number`th batch of a stream.
fn result(number: i64, error: Option<v1::Error>) -> v1::ProduceResult {
    v1::ProduceResult {
        batch: number,
        records: 1,
        durability: v1::Durability::Fsync.into(),
        error,
        ..v1::ProduceResult::default()
    }
}

/// A driver that is not running and has no broker.
fn driver() -> IdempotentDriver {
    let client = Client::connect("127.0.0.1:1").unwrap();
    let (_queue, batches) = mpsc::unbounded_channel();
    IdempotentDriver::new(client, BatchProducerSettings::default(), batches)
}

async fn take(driver: &mut IdempotentDriver, partition: u32) -> BatchDelivery {
    let room = InFlightWindow::new(10, 1000).acquire(1).await;
    let (in_flight, delivery) =
        InFlight::new(batch(partition), room, 10 * SOON, Default::default());
    driver.take(in_flight);
    delivery
}

/// Each partition's current connection.
fn ways(driver: &IdempotentDriver) -> Vec<Option<u64>> {
    let routes = driver.lanes.values();
    routes.map(|route| route.connection).collect()
}

#[tokio::test(start_paused = true)]
async fn a_silent_partition_does_not_block_others_for_long() {
    let mut driver = driver();
    let _stuck = take(&mut driver, 0).await;
    let sound = take(&mut driver, 1).await;
    driver.send_all(PRODUCER, Instant::now());
    assert_eq!(ways(&driver), [Some(0), Some(0)]);
    let wakes_at = driver.wakes_at(Instant::now());
    assert_eq!(
        wakes_at,
        Instant::now() + SILENCE_MAX,
        "before any deadline"
    );
    sleep_until(wakes_at).await;
    driver.expire();
    assert_eq!(ways(&driver), [None, None]);
    driver.send_all(PRODUCER, Instant::now() + BACKOFF_MAX);
    assert_eq!(ways(&driver), [Some(1), Some(2)]);
    driver.settle(2, result(0, None)).unwrap();
    sound.await.unwrap();
    // After its result, the partition shares a connection again.
    driver.settle(1, result(0, None)).unwrap();
    let _next = take(&mut driver, 0).await;
    driver.send_all(PRODUCER, Instant::now() + BACKOFF_MAX);
    assert_eq!(ways(&driver), [Some(2), Some(2)]);
}

#[tokio::test(start_paused = true)]
async fn a_message_over_the_brokers_limit_is_refused_without_failing_others() {
    let mut driver = driver();
    let large = take(&mut driver, 0).await;
    let other = take(&mut driver, 1).await;
    driver.send_all(PRODUCER, Instant::now());
    let limit = v1::Error::new(Reason::MessageTooLarge, "the limit is 1");
    driver.handle_event(ProducerEvent::Ended(0, Some(limit.into())));
    let refused = large.await.unwrap_err();
    assert!(refused.certainly_not_written(), "{refused:?}");
    driver.send_all(PRODUCER, Instant::now() + BACKOFF_MAX);
    driver.settle(1, result(0, None)).unwrap();
    other.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_leader_change_backs_off_once_for_all_in_flight_batches() {
    let mut driver = driver();
    let mut deliveries = Vec::new();
    for _ in 0..6 {
        deliveries.push(take(&mut driver, 0).await);
    }
    driver.send_all(PRODUCER, Instant::now());
    driver.settle(0, result(0, None)).unwrap();
    driver.send_all(PRODUCER, Instant::now());
    for number in 1..6 {
        let moved = v1::Error::new(Reason::NotLeader, "it has moved");
        let moved = moved.with("leader_address", "127.0.0.1:2");
        driver.settle(0, result(number, Some(moved))).unwrap();
    }
    let route = driver.lanes.values().next().unwrap();
    assert_eq!(route.leader.as_deref(), Some("127.0.0.1:2"));
    assert_eq!(route.not_before, Instant::now() + BACKOFF_MIN);
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_ends_for_its_credentials_fails_all_its_batches_at_once() {
    let mut driver = driver();
    let _sent = take(&mut driver, 0).await;
    let queued = take(&mut driver, 0).await;
    driver.send_all(PRODUCER, Instant::now());
    let revoked = v1::Error::new(Reason::NotProven, "the token is revoked");
    driver.handle_event(ProducerEvent::Ended(0, Some(revoked.into())));
    assert!(driver.is_empty());
    let error = queued.await.unwrap_err();
    assert!(matches!(error, ProduceError::Refused(_)), "{error:?}");
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_expires_before_its_first_attempt_is_certainly_not_written() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut driver = driver();
    driver.client = Client::connect(&silent.local_addr().unwrap().to_string()).unwrap();
    let sent = take(&mut driver, 0).await;
    let queued = take(&mut driver, 0).await;
    driver.send_all(PRODUCER, Instant::now());
    sleep(10 * SOON).await;
    driver.expire();
    assert!(!sent.await.unwrap_err().certainly_not_written());
    let error = queued.await.unwrap_err();
    assert!(matches!(error, ProduceError::NotSent { .. }), "{error:?}");
}
