//! Lists this broker's consumers. The listeners supply who each consumer is, and the logs' leaders how many messages it
//! holds.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use boxed::boxed;
use futures_util::future::join_all;
use model::{PartitionIndex, Timestamp};
use parking_lot::Mutex;
use queues::{ConsumerLoad, ConsumerNumber, QueueNumber, QueueSessionId};
use tokio::time::timeout;
use topology::QueueDefinition;

use crate::QueueService;

/// How long to wait for a leader to report consumers' loads. After that the loads count as unknown.
const LOAD_WAIT_MAX: Duration = Duration::from_millis(500);

/// The most pairs of consumer and partition that one call asks about. The loads of further consumers are unknown.
const ATTACHMENTS_MAX: usize = 20_000;

/// What an operator sees of a consumer.
#[derive(Clone, Debug)]
pub struct ConsumerDetails {
    /// The AMQP channel. `None` over gRPC.
    pub channel: Option<ConsumerChannel>,
    /// The consumer tag, or the client id.
    pub name: String,
    /// The name of the logged-in user.
    pub user: String,
    /// The client's address.
    pub host: Option<std::net::IpAddr>,
    /// How many unacknowledged messages the consumer may hold.
    pub prefetch: Option<u32>,
    /// False if messages are acknowledged automatically as they are sent.
    pub acknowledges: bool,
    /// When the consumer started.
    pub since: Timestamp,
}

/// The AMQP channel of a consumer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConsumerChannel {
    /// The connection's number.
    pub connection: u64,
    /// The channel's number within the connection.
    pub channel: u16,
}

/// A queue's consumers at this broker.
#[derive(Clone, Debug)]
pub struct LocalConsumers {
    /// The oldest consumers, each with its load if that is known.
    pub oldest: Vec<(ConsumerDetails, Option<ConsumerLoad>)>,
    /// How many consumers the queue has here.
    pub total: usize,
}

/// A consumer's session and number in each log of its queue.
pub type ConsumerAttachments = Arc<Mutex<Vec<(PartitionIndex, (QueueSessionId, ConsumerNumber))>>>;

/// How to learn what a consumer holds.
#[derive(Clone)]
pub enum HeldMessages {
    /// The consumer has leases, which the leaders of its logs count.
    Leased(ConsumerAttachments),
    /// A stream has no leases. The consumer and each unacknowledged delivery hold one reference to this value, so its
    /// reference count gives the number.
    Referenced(Weak<dyn Any + Send + Sync>),
}

#[derive(Default)]
pub(crate) struct ConsumerRegistry {
    all: Mutex<BTreeMap<(QueueNumber, u64), (ConsumerDetails, HeldMessages)>>,
    last: AtomicU64,
}

/// Keeps a consumer listed until it is dropped.
pub struct ListedConsumer {
    service: Arc<QueueService>,
    key: (QueueNumber, u64),
}

impl QueueService {
    /// Adds a consumer to those that [`Self::local_consumers`] returns.
    pub fn list_consumer(
        self: &Arc<Self>,
        queue: QueueNumber,
        details: ConsumerDetails,
        held: HeldMessages,
    ) -> ListedConsumer {
        let registry = &self.consumers;
        let key = (queue, registry.last.fetch_add(1, Ordering::Relaxed));
        registry.all.lock().insert(key, (details, held));
        ListedConsumer {
            service: self.clone(),
            key,
        }
    }

    /// Returns the `most` oldest consumers of a queue at this broker, and counts all of them.
    #[boxed]
    pub async fn local_consumers(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        most: usize,
    ) -> LocalConsumers {
        let mut found = Vec::new();
        let mut by_partition = BTreeMap::<_, Vec<_>>::new();
        let (listed, total): (Vec<_>, _) = {
            let all = self.consumers.all.lock();
            let own = all.range((queue.number, 0)..=(queue.number, u64::MAX));
            (
                own.clone().take(most).map(|(_, it)| it.clone()).collect(),
                own.count(),
            )
        };
        let mut asked = 0;
        for (details, held) in listed {
            let mut load = ConsumerLoad::default();
            match held {
                HeldMessages::Referenced(shared) => {
                    load.held = shared.strong_count().saturating_sub(1) as u32;
                    load.is_active = true;
                }
                HeldMessages::Leased(_) if asked >= ATTACHMENTS_MAX => {
                    found.push((details, None));
                    continue;
                }
                HeldMessages::Leased(attachments) => {
                    for (partition, key) in attachments.lock().iter() {
                        asked += 1;
                        by_partition
                            .entry(*partition)
                            .or_default()
                            .push((found.len(), *key));
                    }
                }
            }
            found.push((details, Some(load)));
        }
        let mut calls = Vec::new();
        for (partition, consumers) in &by_partition {
            let keys = consumers.iter().map(|(_, key)| *key).collect();
            calls.push(timeout(LOAD_WAIT_MAX, async {
                self.loads_in(&self.log_of(queue, *partition)?, queue.number, keys)
                    .await
            }));
        }
        for (answer, consumers) in join_all(calls).await.into_iter().zip(by_partition.values()) {
            let mut loads = answer.into_iter().flatten().flatten();
            for (index, _) in consumers {
                let (_, sum) = &mut found[*index];
                *sum = sum
                    .zip(loads.next().flatten())
                    .map(|(sum, part)| ConsumerLoad {
                        held: sum.held.saturating_add(part.held),
                        is_active: sum.is_active || part.is_active,
                    });
            }
        }
        LocalConsumers {
            oldest: found,
            total,
        }
    }
}

impl ListedConsumer {
    /// Changes the prefetch that operators see. The consumer's actual limit does not change.
    pub fn show_prefetch(&self, prefetch: Option<u32>) {
        let mut all = self.service.consumers.all.lock();
        if let Some((details, _)) = all.get_mut(&self.key) {
            details.prefetch = prefetch;
        }
    }
}

impl Drop for ListedConsumer {
    fn drop(&mut self) {
        self.service.consumers.all.lock().remove(&self.key);
    }
}
