//! Creates, describes, purges and deletes queues.

use std::time::Duration;

use model::Timestamp;
use rpc::v1;
use rpc::v1::queue_window::Start;

use super::Admin;
use super::queue_description::{QueueDescription, QueueOptions};
use crate::amqp::{AmqpTable, table_field};
use crate::call_error::CallError;
use crate::queue::WorkQueue;
use crate::unary::Queues;
use crate::wire;

/// A queue to create. The broker validates the fields.
#[derive(Clone, Debug, Default)]
pub struct NewQueue {
    /// 1 to 255 bytes.
    pub name: String,
    /// Makes the queue a window over this topic. With `None` it is a list of the messages sent to it.
    pub topic: Option<String>,
    /// A window's first records.
    pub start: QueueStart,
    /// Its settings.
    pub options: QueueOptions,
    /// Arguments as in AMQP's `queue.declare`. None may repeat what the other fields set.
    pub arguments: AmqpTable,
    /// Uses AMQP's defaults: no limit of attempts, no backoff, and dead messages are dropped.
    pub amqp_defaults: bool,
    /// Declares it as not durable, for AMQP clients that do so. It survives a restart all the same.
    pub is_transient: bool,
    /// Deletes it when its last consumer leaves.
    pub is_auto_delete: bool,
}

/// Where a window starts in each partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum QueueStart {
    /// At the log start.
    #[default]
    Earliest,
    /// At the log end.
    Latest,
    /// At the first record of this time or later.
    Since(Timestamp),
    /// The same, this long before now.
    Ago(Duration),
}

/// A queue that exists as requested.
#[derive(Clone, Debug)]
pub struct CreatedQueue {
    /// The queue, without counts.
    pub queue: QueueDescription,
    /// False if it existed already.
    pub is_new: bool,
}

impl Admin {
    /// Returns a handle for a queue's messages, without checking that the queue exists.
    pub fn queue(&self, name: &str) -> WorkQueue {
        WorkQueue::new(self.client.clone(), &self.vhost, name)
    }

    /// Creates a queue, unless it exists with these settings. Other settings fail with `DECLARED_DIFFERENTLY`.
    pub async fn create_queue(&self, queue: NewQueue) -> Result<CreatedQueue, CallError> {
        let request = queue.request(self.vhost.clone());
        let answer = self.idempotent(request, Queues::create_queue).await?;
        let queue = QueueDescription::read(answer.queue, Vec::new());
        Ok(CreatedQueue {
            queue: self.client.checked(queue)?,
            is_new: answer.created,
        })
    }

    /// Returns a queue with its settings, counts and partitions.
    pub async fn describe_queue(&self, name: &str) -> Result<QueueDescription, CallError> {
        let request = v1::DescribeQueueRequest {
            vhost: self.vhost.clone(),
            queue: name.to_owned(),
        };
        let answer = self.idempotent(request, Queues::describe_queue).await?;
        (self.client).checked(QueueDescription::read(answer.queue, answer.partitions))
    }

    /// Lists the queues whose names start with `prefix`, sorted by name.
    pub async fn list_queues(&self, prefix: &str) -> Result<Vec<QueueDescription>, CallError> {
        let page = |page_token| async move {
            let request = v1::ListQueuesRequest {
                vhost: self.vhost.clone(),
                prefix: prefix.to_owned(),
                page_size: 0,
                page_token,
            };
            let page = self.idempotent(request, Queues::list_queues).await?;
            Ok((page.queues, page.next_page_token))
        };
        let queues = self.client.all_pages(page).await?;
        let read = |info| QueueDescription::read(Some(info), Vec::new());
        self.client.checked(queues.into_iter().map(read).collect())
    }

    /// Drops a queue's ready and delayed messages, and returns their number.
    pub async fn purge_queue(&self, name: &str) -> Result<u64, CallError> {
        let request = v1::PurgeQueueRequest {
            vhost: self.vhost.clone(),
            queue: name.to_owned(),
        };
        let answer = self.at_most_once(request, Queues::purge_queue).await?;
        self.checked(wire::count("messages", answer.messages))
    }

    /// Deletes a queue, and returns the number of its messages, including held ones and dead letters. With `if_unused` a
    /// consumer, and with `if_empty` any such message, makes it fail with `STILL_IN_USE`.
    pub async fn delete_queue(
        &self,
        name: &str,
        if_unused: bool,
        if_empty: bool,
    ) -> Result<u64, CallError> {
        let request = v1::DeleteQueueRequest {
            vhost: self.vhost.clone(),
            queue: name.to_owned(),
            if_unused,
            if_empty,
        };
        let answer = self.at_most_once(request, Queues::delete_queue).await?;
        self.checked(wire::count("messages", answer.messages))
    }
}

impl NewQueue {
    pub(crate) fn request(self, vhost: String) -> v1::CreateQueueRequest {
        let start = match self.start {
            QueueStart::Earliest => None,
            QueueStart::Latest => Some(Start::Latest(true)),
            QueueStart::Since(time) => Some(Start::SinceMs(time.as_millis())),
            QueueStart::Ago(age) => Some(Start::AgoMs(wire::millis_field(age))),
        };
        v1::CreateQueueRequest {
            vhost,
            name: self.name,
            window: self.topic.map(|topic| v1::QueueWindow { topic, start }),
            options: Some(self.options.field()),
            arguments: table_field(self.arguments),
            amqp_defaults: self.amqp_defaults,
            transient: self.is_transient,
            auto_delete: self.is_auto_delete,
        }
    }
}
