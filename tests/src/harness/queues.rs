//! Blocking calls on one queue, through the Rust client.

use std::ops::Range;
use std::time::Duration;

use strandline_client::{
    CallError, Client, ClientSettings, LeasedMessage, MessageCounts, NewQueue, OutgoingMessage,
    QueueMessage, QueueOptions, TakeOptions, WorkQueue,
};
use tokio::runtime::Runtime;

use super::running::TIMEOUT;
use super::wait::eventually;

/// The topic whose partitions hold the messages of lists.
pub const QUEUE_LOGS: &str = "__strandline_queues";

/// A client of one queue. Methods without a `Result` fail the test on any error.
#[derive(Debug)]
pub struct QueueCalls {
    /// For other calls.
    pub client: Client,
    /// For other calls on the queue.
    pub queue: WorkQueue,
    /// Runs them.
    pub runtime: Runtime,
}

impl QueueCalls {
    /// Connects to one broker. The queue need not exist.
    pub fn connect(address: &str, queue: &str) -> Self {
        let runtime = Runtime::new().expect("a runtime starts");
        let entered = runtime.enter();
        let client = Client::connect_with(address, ClientSettings::default()).expect("an address");
        drop(entered);
        Self {
            queue: client.queue(queue),
            client,
            runtime,
        }
    }

    /// Creates the queue as a list.
    pub fn create(&self, options: QueueOptions) -> Result<(), CallError> {
        let queue = NewQueue {
            name: self.queue.name().to_owned(),
            options,
            ..NewQueue::default()
        };
        let created = self
            .runtime
            .block_on(self.client.admin().create_queue(queue));
        created.map(drop)
    }

    /// Sends messages, and returns the first error.
    pub fn send(&self, values: &[String], priority: u8) -> Result<(), CallError> {
        let message = |value: &String| OutgoingMessage {
            priority,
            ..OutgoingMessage::new(value.clone())
        };
        let sending = self.queue.send(values.iter().map(message).collect());
        let mut outcomes = self.runtime.block_on(sending)?.into_iter();
        Ok(outcomes.try_for_each(|outcome| outcome)?)
    }

    /// Waits for `count` messages, and leases them.
    #[track_caller]
    pub fn take(&self, count: usize, lease: Duration) -> Vec<LeasedMessage> {
        let mut taken = Vec::new();
        while taken.len() < count {
            let options = TakeOptions {
                count: (count - taken.len()) as u32,
                lease: Some(lease),
                wait: TIMEOUT,
                ..TakeOptions::default()
            };
            let more = self.runtime.block_on(self.queue.take(options));
            let more = more.expect("messages are taken");
            assert!(!more.is_empty(), "{} of {count} arrived", taken.len());
            taken.extend(more);
        }
        taken
    }

    /// Acknowledges messages whose leases must still hold.
    #[track_caller]
    pub fn acknowledge(&self, taken: &[LeasedMessage]) {
        let leases: Vec<_> = taken.iter().map(|one| one.lease.clone()).collect();
        let outcomes = self.runtime.block_on(self.queue.acknowledge(&leases));
        for outcome in outcomes.expect("the broker answers") {
            outcome.expect("the lease holds");
        }
    }

    /// Takes and acknowledges `count` messages, and returns their values.
    #[track_caller]
    pub fn consume(&self, count: usize) -> Vec<String> {
        let taken = self.take(count, 2 * TIMEOUT);
        self.acknowledge(&taken);
        values_of(&taken)
    }

    /// The queue's counts, as soon as its leaders answer.
    #[track_caller]
    pub fn counts(&self) -> MessageCounts {
        let admin = self.client.admin();
        eventually("the queue is described", || {
            let described = self
                .runtime
                .block_on(admin.describe_queue(self.queue.name()));
            described.ok()?.counts
        })
    }

    /// Waits until no message is ready, delayed or held.
    #[track_caller]
    pub fn await_empty(&self) -> MessageCounts {
        eventually("the queue is empty", || {
            Some(self.counts()).filter(|counts| counts.ready + counts.delayed + counts.held == 0)
        })
    }
}

/// The numbers as text.
pub fn numbered(numbers: Range<u32>) -> Vec<String> {
    numbers.map(|number| number.to_string()).collect()
}

/// The messages' values as text.
pub fn values_of(taken: &[LeasedMessage]) -> Vec<String> {
    let values = taken.iter().map(|one| one.message.value.as_deref());
    let text =
        |value: Option<&[u8]>| String::from_utf8_lossy(value.unwrap_or_default()).into_owned();
    values.map(text).collect()
}

/// The partition that holds a message: of [`QUEUE_LOGS`], or of a window's topic.
#[track_caller]
pub fn partition_of(message: &QueueMessage) -> usize {
    let (partition, _) = message.id.split_once('-').expect("an id of two parts");
    partition.parse().expect("a partition's number")
}
