use std::future::pending;
use std::time::Duration;

use model::Timestamp;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::driver::while_leased;
use super::leases::HeldLeases;
use super::{QueueConsumer, QueueConsumerSettings};
use crate::queue::{LeasedMessage, QueueMessage};
use crate::{CallError, Client};

const LEASE: Duration = Duration::from_secs(40);

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// Leases that arrived at `now` and whose first renewal was sent at once.
fn holding(names: &[&str], now: Instant) -> HeldLeases {
    let mut leases = HeldLeases::default();
    for name in names {
        let message = QueueMessage {
            id: String::new(),
            timestamp: Timestamp::from_millis(0),
            key: None,
            value: None,
            headers: Vec::new(),
            amqp: None,
        };
        let leased = LeasedMessage {
            message,
            lease: (*name).to_owned(),
            lease_duration: LEASE,
            lease_left: LEASE,
            attempt: 1,
            is_redelivered: false,
        };
        leases.add(leased, now);
    }
    assert_eq!(leases.due(now).len(), names.len());
    leases
}

#[test]
fn handlers_start_in_order_and_only_after_a_renewal() {
    let now = Instant::now();
    let mut leases = holding(&["a", "b", "c"], now);
    leases.renewed("b", now, LEASE);
    assert!(leases.start_next().is_none());
    leases.lost(&["a".to_owned()]);
    assert_eq!(leases.start_next().unwrap().0.lease, "b");
    assert!(leases.start_next().is_none());
    assert_eq!(leases.take_waiting(), ["c"]);
    assert_eq!(leases.due(now + seconds(10)), ["b"]);
}

#[test]
fn a_lease_is_counted_from_the_sending_of_its_latest_successful_renewal() {
    let now = Instant::now();
    let mut leases = holding(&["a"], now);
    leases.renewed("a", now, LEASE);
    let (_, end) = leases.start_next().unwrap();
    assert_eq!(*end.borrow(), now + seconds(36));
    leases.renewed("a", now + seconds(20), LEASE);
    leases.renewed("a", now + seconds(10), LEASE);
    assert_eq!(*end.borrow(), now + seconds(56));
}

#[test]
fn unanswered_renewals_are_repeated_until_the_lease_is_given_up() {
    let now = Instant::now();
    let mut leases = holding(&["a"], now);
    leases.renewed("a", now, LEASE);
    let (_, end) = leases.start_next().unwrap();
    let mut checks = Vec::new();
    while let Some(at) = leases.next_check() {
        checks.push(((at - now).as_secs(), leases.due(at).len()));
    }
    assert_eq!(checks, [(10, 1), (20, 1), (30, 1), (36, 0)]);
    assert!(end.has_changed().is_err(), "the handler is cancelled");
}

#[test]
fn a_failed_renewal_is_repeated_soon() {
    let now = Instant::now();
    let mut leases = holding(&["a"], now);
    leases.not_renewed("a", now);
    assert!(leases.due(now).is_empty());
    assert_eq!(leases.due(now + seconds(1)), ["a"]);
}

#[tokio::test(start_paused = true)]
async fn a_handler_does_not_resume_after_its_lease_even_if_the_driver_is_late() {
    let (_driver, end) = watch::channel(Instant::now() + seconds(5));
    assert_eq!(while_leased(sleep(seconds(4)), end.clone()).await, Some(()));
    assert_eq!(while_leased(sleep(seconds(4)), end).await, None);
}

#[tokio::test(start_paused = true)]
async fn giving_a_lease_up_cancels_its_handler() {
    let (driver, end) = watch::channel(Instant::now() + LEASE);
    let handler = tokio::spawn(while_leased(pending::<()>(), end));
    tokio::task::yield_now().await;
    drop(driver);
    assert_eq!(handler.await.unwrap(), None);
}

#[tokio::test]
async fn a_consumer_without_a_broker_gives_up_after_retry_for() {
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("admin.sock");
    let client = Client::connect(socket.to_str().unwrap()).unwrap();
    let settings = QueueConsumerSettings {
        retry_for: Duration::from_millis(100),
        ..QueueConsumerSettings::default()
    };
    let consumer = QueueConsumer::new(client.queue("jobs"), settings);
    // Spawned, so that these futures are known to be `Send`.
    let outcomes = tokio::spawn(async move {
        let ran = consumer
            .run_until(pending::<()>(), |_| async { Ok(()) })
            .await;
        (ran, client.admin().list_topics("").await.map(drop))
    });
    let (ran, listed) = outcomes.await.unwrap();
    assert!(matches!(ran, Err(CallError::Unreachable { .. })), "{ran:?}");
    assert!(
        matches!(listed, Err(CallError::Unreachable { .. })),
        "{listed:?}"
    );
}
