//! Programs that use the Rust client, while brokers die.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use strandline_client::{
    Client, ClientSettings, Consumer, ConsumerSettings, OutgoingRecord, Producer, ProducerSettings,
    Subscription, TopicName,
};
use strandline_tests::harness::{Cluster, TIMEOUT};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

const KEYS: u64 = 16;

fn orders() -> TopicName {
    TopicName::new("orders").unwrap()
}

/// Sends numbered records until it is to stop; returns how many the cluster has acknowledged: all.
async fn produce(client: Client, stop: Arc<AtomicBool>) -> u64 {
    let producer = Producer::open(&client, ProducerSettings::default());
    let mut deliveries = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let number = deliveries.len() as u64;
        let record = OutgoingRecord::new(orders()).key((number % KEYS).to_string());
        let delivery = producer.send(record.value(number.to_string())).await;
        deliveries.push(delivery.expect("it is open"));
        sleep(Duration::from_millis(1)).await;
    }
    producer.close().await.expect("all are acknowledged");
    let count = deliveries.len() as u64;
    for delivery in deliveries {
        delivery.await.expect("no record fails");
    }
    count
}

/// Forwards the numbers it reads until the receiver is dropped.
async fn consume(client: Client, numbers: mpsc::Sender<u64>) {
    let orders = Subscription::to([orders()]);
    let mut consumer = Consumer::join(&client, "billing", orders, ConsumerSettings::default());
    while !numbers.is_closed() {
        let record = consumer.next().await.expect("it hears of no trouble");
        let value = record.and_then(|record| record.value).expect("a number");
        let number = String::from_utf8_lossy(&value).parse().expect("a number");
        if numbers.send(number).await.is_err() {
            return;
        }
    }
}

#[test]
#[ignore = "long"]
fn a_producer_and_the_consumers_of_a_group_do_not_notice_that_every_broker_dies_in_turn() {
    let mut cluster = Cluster::start(3);
    cluster.typed("topic create orders --partitions 4").ok();
    let addresses: Vec<_> = cluster.ids().iter().map(|id| cluster.grpc(*id)).collect();
    let runtime = Runtime::new().unwrap();
    let entered = runtime.enter();
    let client = Client::connect_to_any(&addresses, ClientSettings::default()).unwrap();
    drop(entered);
    let stop = Arc::new(AtomicBool::new(false));
    let produced = runtime.spawn(produce(client.clone(), stop.clone()));
    let (numbers, mut read) = mpsc::channel(1_000_000);
    for _ in 0..2 {
        runtime.spawn(consume(client.clone(), numbers.clone()));
    }
    drop(numbers);
    for id in cluster.ids() {
        cluster.kill(id);
        for partition in 0..4 {
            cluster.await_leader("orders", partition);
        }
        cluster.restart(id);
        cluster.await_all_ready();
    }
    stop.store(true, Ordering::Relaxed);
    let mut last: BTreeMap<u64, u64> = BTreeMap::new();
    runtime.block_on(async {
        let count = timeout(TIMEOUT, produced).await.expect("in time").unwrap();
        for _ in 0..count {
            let number = timeout(TIMEOUT, read.recv()).await.expect("in time");
            let number = number.expect("consumers go on");
            let before = last.insert(number % KEYS, number);
            let expected = before.map_or(number % KEYS, |before| before + KEYS);
            assert_eq!(number, expected, "every record of a key once, in order");
        }
    });
}
