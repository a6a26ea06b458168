//! The Rust client's `QueueConsumer` settles by its handler's result, and never lets a handler outlive its lease.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use strandline_client::{
    CallError, Client, HandlerError, LeasedMessage, MessageCounts, NewQueue, OutgoingMessage,
    QueueConsumer, QueueConsumerSettings, QueueOptions, Reason, TakeOptions,
};
use strandline_tests::harness::{Broker, Cluster};
use tokio::sync::{Barrier, Semaphore, mpsc, oneshot};
use tokio::time::{sleep, timeout};

const PATIENCE: Duration = Duration::from_secs(60);

/// Creates the queue `jobs`, with two attempts and no backoff, and these messages.
async fn jobs(address: &str, values: &[&'static str]) -> Client {
    let client = Client::connect(address).unwrap();
    let queue = NewQueue {
        name: "jobs".to_owned(),
        options: QueueOptions {
            attempts: Some(2),
            backoff: Some(Duration::ZERO),
            ..QueueOptions::default()
        },
        ..NewQueue::default()
    };
    client.admin().create_queue(queue).await.unwrap();
    for value in values {
        let message = OutgoingMessage::new(*value);
        client.queue("jobs").send_one(message).await.unwrap();
    }
    client
}

async fn counts_when(client: &Client, holds: impl Fn(MessageCounts) -> bool) -> MessageCounts {
    let waited = timeout(PATIENCE, async {
        loop {
            let queue = client.admin().describe_queue("jobs").await.ok();
            match queue
                .and_then(|queue| queue.counts)
                .filter(|counts| holds(*counts))
            {
                Some(counts) => return counts,
                None => sleep(Duration::from_millis(20)).await,
            }
        }
    });
    waited.await.expect("the queue reaches the expected counts")
}

fn consumer(client: &Client, concurrency: u32, lease: Duration) -> QueueConsumer {
    let settings = QueueConsumerSettings {
        concurrency,
        lease: Some(lease),
        ..QueueConsumerSettings::default()
    };
    QueueConsumer::new(client.queue("jobs"), settings)
}

async fn by_value(leased: LeasedMessage) -> Result<(), HandlerError> {
    match (&leased.message.value.unwrap()[..], leased.attempt) {
        (b"fails once", 1) | (b"fails", _) => Err("no luck".into()),
        (b"panics", _) => panic!("as planned"),
        (b"rejected", _) => Err(HandlerError::Reject),
        (b"later", _) => Err(HandlerError::RetryAfter(Duration::from_secs(3_600))),
        _ => Ok(()),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_handlers_result_settles_its_message() {
    let broker = Broker::start();
    let values = ["fine", "fails once", "fails", "panics", "rejected", "later"];
    let client = jobs(broker.grpc(), &values).await;
    let settled = counts_when(&client, |counts| {
        (counts.acknowledged_total, counts.dead, counts.delayed) == (2, 3, 1)
    });
    consumer(&client, 2, PATIENCE)
        .run_until(settled, by_value)
        .await
        .unwrap();
    let dead = client.queue("jobs").dead_letters(None, 10).await.unwrap();
    let reasons: Vec<_> = dead.messages.into_iter().map(|one| one.reason).collect();
    assert_eq!(reasons, ["delivery_limit", "delivery_limit", "rejected"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn handlers_run_together_and_for_longer_than_their_lease() {
    const LEASE: Duration = Duration::from_secs(3);
    let broker = Broker::start();
    let client = jobs(broker.grpc(), &["a", "b", "c"]).await;
    let together = Arc::new(Barrier::new(3));
    let handler = move |_| {
        let together = Arc::clone(&together);
        async move {
            together.wait().await;
            sleep(2 * LEASE).await;
            Ok(())
        }
    };
    let done = counts_when(&client, |counts| counts.acknowledged_total == 3);
    consumer(&client, 3, LEASE)
        .run_until(done, handler)
        .await
        .unwrap();
    assert_eq!(counts_when(&client, |_| true).await.delivered_total, 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handler_is_cancelled_when_its_lease_cannot_be_renewed() {
    let mut broker = Broker::start();
    let client = jobs(broker.grpc(), &["endless"]).await;
    let (started, mut handlers) = mpsc::unbounded_channel();
    let handler = move |_| {
        let (alive, dropped) = oneshot::channel::<()>();
        started.send(dropped).unwrap();
        async move {
            let _alive = alive;
            pending().await
        }
    };
    let lease = Duration::from_secs(3);
    let running = tokio::spawn(consumer(&client, 1, lease).run_until(pending::<()>(), handler));
    let dropped = timeout(PATIENCE, handlers.recv()).await.unwrap().unwrap();
    broker.freeze();
    let cancelled = timeout(lease, dropped).await;
    assert!(cancelled.is_ok(), "the handler outlived its lease");
    assert!(!running.is_finished(), "the consumer goes on");
    running.abort();
    broker.kill();
}

#[tokio::test(flavor = "multi_thread")]
async fn stopping_finishes_the_running_handler_and_returns_the_rest_uncounted() {
    let broker = Broker::start();
    let client = jobs(broker.grpc(), &["running", "waiting", "waiting"]).await;
    let settings = QueueConsumerSettings {
        prefetch: 2,
        ..QueueConsumerSettings::default()
    };
    let (started, mut handlers) = mpsc::unbounded_channel();
    let gate = Arc::new(Semaphore::new(0));
    let waited_for = Arc::clone(&gate);
    let handler = move |_| {
        let gate = Arc::clone(&waited_for);
        started.send(()).unwrap();
        async move { Ok(gate.acquire().await.map(drop)?) }
    };
    let consumer = QueueConsumer::new(client.queue("jobs"), settings);
    let (stopped, ()) = tokio::join!(consumer.run_until(handlers.recv(), handler), async {
        counts_when(&client, |counts| {
            counts.delivered_total > 0 && counts.ready == 2
        })
        .await;
        gate.add_permits(1);
    });
    stopped.unwrap();
    assert_eq!(counts_when(&client, |_| true).await.acknowledged_total, 1);
    let options = TakeOptions {
        count: 3,
        ..TakeOptions::default()
    };
    let rest = client.queue("jobs").take(options).await.unwrap();
    assert_eq!(
        rest.iter().map(|one| one.attempt).collect::<Vec<_>>(),
        [1, 1]
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_handler_outlives_its_broker_and_the_consumer_ends_with_its_queue() {
    const LEASE: Duration = Duration::from_secs(12);
    let mut cluster = Cluster::start(3);
    let client = jobs(&cluster.grpc(0), &["long", "short"]).await;
    let (started, mut handlers) = mpsc::unbounded_channel();
    let handler = move |leased: LeasedMessage| {
        started.send(()).unwrap();
        async move {
            if leased.message.value.unwrap() == "long" {
                sleep(LEASE * 5 / 4).await;
            }
            Ok(())
        }
    };
    let running = tokio::spawn(consumer(&client, 1, LEASE).run_until(pending::<()>(), handler));
    timeout(PATIENCE, handlers.recv()).await.unwrap();
    cluster.kill(0);
    let counts = counts_when(&client, |counts| counts.acknowledged_total == 2).await;
    assert_eq!(counts.redelivered_total, 0);
    let deleted = client.admin().delete_queue("jobs", false, false).await;
    deleted.unwrap();
    let ended = timeout(PATIENCE, running).await.unwrap().unwrap();
    assert!(matches!(ended, Err(CallError::Refused(refusal)) if refusal.is(Reason::UnknownQueue)));
}
