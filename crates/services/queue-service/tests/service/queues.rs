//! Work queues on one broker, and what the tests of queues share.

mod dead_letters;
mod import;
mod lists;
mod outages;
mod peek;
mod removal;
mod space;
mod steps;
mod topics;
mod transactions;
mod transient;

use std::sync::Arc;
use std::time::Duration;

use broker_fixture::{PATIENCE, eventually};
use bytes::Bytes;
use model::PartitionIndex;
use queue_service::{
    AmqpMessage, ConsumerTerms, FieldTable, FieldValue, LeaseTerm, PublishHandle, QueueCounts,
    QueueDeclaration, QueueDefinition, QueueDelivery, QueuePath, QueueService, QueueStorage,
    QueueSubscription, Settlement, TakeMessages, TopologyPolicy,
};
use tokio::time::timeout;

/// A queue, as a client of one broker uses it.
#[derive(Clone)]
pub(crate) struct TestQueue {
    pub(crate) queues: Arc<QueueService>,
    pub(crate) queue: Arc<QueueDefinition>,
}

impl TestQueue {
    pub(crate) async fn declare(
        queues: &Arc<QueueService>,
        name: &str,
        arguments: &[(&str, FieldValue)],
    ) -> Self {
        let add =
            |table: FieldTable, (key, value): &(&str, FieldValue)| table.with(key, value.clone());
        let declaration = QueueDeclaration {
            path: QueuePath::new("/", name),
            is_durable: true,
            is_auto_delete: false,
            owner: None,
            arguments: arguments.iter().fold(FieldTable::default(), add),
            share_group: None,
        };
        Self::of(queues, declaration).await
    }

    /// A list that refuses messages beyond this length.
    pub(crate) async fn limited(queues: &Arc<QueueService>, name: &str, length: i64) -> Self {
        let limit = [
            ("x-max-length", number(length)),
            ("x-overflow", "reject-publish".into()),
        ];
        Self::declare(queues, name, &limit).await
    }

    pub(crate) async fn of(queues: &Arc<QueueService>, declaration: QueueDeclaration) -> Self {
        let queue = queues
            .declare_queue(declaration)
            .await
            .expect("declared")
            .queue;
        let queues = queues.clone();
        Self { queues, queue }
    }

    /// The same queue at another broker.
    pub(crate) async fn at(&self, queues: &Arc<QueueService>) -> Self {
        let queue = queues.find_queue(self.queue.path()).await.expect("found");
        let queues = queues.clone();
        Self { queues, queue }
    }

    /// The partition of a list's log.
    pub(crate) fn log(&self) -> PartitionIndex {
        match self.queue.storage {
            QueueStorage::List { log } => log,
            _ => panic!("not a list"),
        }
    }

    pub(crate) async fn send(&self, body: &str) -> PublishHandle {
        let message = AmqpMessage {
            exchange: Bytes::new(),
            routing_key: Bytes::copy_from_slice(self.queue.path().name.as_bytes()),
            properties: Bytes::from_static(&[0, 0]),
            body: Bytes::copy_from_slice(body.as_bytes()),
        };
        let routed = self.queues.route("/", &message).await.expect("routed");
        assert_eq!(routed.len(), 1);
        self.queues.publish(&routed).await
    }

    /// Publishes without waiting in between; all must be confirmed.
    pub(crate) async fn publish(&self, bodies: &[String]) {
        let mut publishes = Vec::new();
        for body in bodies {
            publishes.push(self.send(body).await);
        }
        for publish in publishes {
            publish.wait().await.expect("confirmed");
        }
    }

    pub(crate) async fn subscribe(&self, limit: u32) -> QueueSubscription {
        self.subscribe_with(limit, LeaseTerm::Session).await
    }

    pub(crate) async fn subscribe_with(&self, limit: u32, lease: LeaseTerm) -> QueueSubscription {
        let terms = ConsumerTerms {
            limit,
            priority: 0,
            is_exclusive: false,
            is_pulling: false,
            lease,
        };
        let subscribed = self.queues.subscribe_queue(&self.queue, terms).await;
        subscribed.expect("subscribed")
    }

    /// Waits for at least one message.
    pub(crate) async fn take(&self, count: u32, lease: LeaseTerm) -> Vec<QueueDelivery> {
        let wanted = TakeMessages {
            count,
            bytes_max: usize::MAX,
            lease,
            wait: PATIENCE,
        };
        let taken = self.queues.take_messages(&self.queue, wanted).await;
        let deliveries = taken.expect("taken").deliveries;
        assert!(!deliveries.is_empty(), "no message came");
        deliveries
    }

    /// All leases must still be held.
    pub(crate) async fn settle(&self, deliveries: &[QueueDelivery], how: Settlement) {
        let leases: Vec<_> = deliveries.iter().map(|delivery| delivery.lease).collect();
        let faults = self.queues.settle(&self.queue, &leases, how).wait().await;
        assert_eq!(faults.expect("settled"), []);
    }

    /// Receives and accepts this many messages, and returns their bodies.
    pub(crate) async fn consume(&self, count: usize) -> Vec<String> {
        let mut subscription = self.subscribe(count.min(500) as u32).await;
        let mut all = Vec::new();
        while all.len() < count {
            let deliveries = receive(&mut subscription, count - all.len()).await;
            self.settle(&deliveries, Settlement::Accept).await;
            all.extend(bodies(&deliveries));
        }
        subscription.cancel().await.expect("cancelled");
        all
    }

    pub(crate) async fn counts(&self) -> QueueCounts {
        let status = self.queues.queue_status(&self.queue).await;
        status.expect("counted").total
    }

    /// Waits until this many messages are ready, held and dead.
    pub(crate) async fn reaches(&self, ready: u64, held: u64, dead: u64) {
        let expected = (ready, held, dead);
        let what = format!("ready, held and dead are {expected:?}");
        eventually(&what, async || {
            let counts = self.counts().await;
            (counts.ready, counts.held, counts.dead) == expected
        })
        .await;
    }
}

/// Waits for one to `most` messages.
pub(crate) async fn receive(
    subscription: &mut QueueSubscription,
    most: usize,
) -> Vec<QueueDelivery> {
    let received = timeout(PATIENCE, subscription.next(most as u32, 1 << 20)).await;
    received.expect("a message comes").expect("received")
}

pub(crate) fn bodies(deliveries: &[QueueDelivery]) -> Vec<String> {
    let records = deliveries.iter().map(|delivery| &delivery.record);
    records.map(text).collect()
}

fn text(record: &model::batch::Record) -> String {
    String::from_utf8(record.value.as_deref().expect("a body").to_vec()).expect("text")
}

/// The policy `p` for the queue `q`.
fn policy(definition: FieldTable) -> TopologyPolicy {
    TopologyPolicy {
        vhost: "/".into(),
        name: "p".into(),
        pattern: "^q$".into(),
        apply_to: "queues".into(),
        priority: 0,
        definition,
    }
}

fn number(value: i64) -> FieldValue {
    value.into()
}

const SHORT_LEASE: LeaseTerm = LeaseTerm::Timed(Duration::from_millis(500));
