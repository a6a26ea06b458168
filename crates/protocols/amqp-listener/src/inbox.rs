//! The commands that a connection has read and a channel has yet to execute.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use amqp_wire::AmqpMethod;
use broker::RequestMemory;
use parking_lot::Mutex;
use queue_service::{AmqpMessage, DirectReplyMemory};
use tokio::sync::Notify;

use crate::fault::AmqpFault;
use crate::memory::{AmqpMemory, AmqpMemoryShare, STEP_BYTES};

/// A connection reads nothing while its inboxes together hold more than this.
const BACKLOG_BYTES_MAX: usize = 512 << 10;

pub(crate) enum ChannelCommand {
    /// A method without content.
    Method(AmqpMethod),
    Publish(PublishCommand),
    /// A direct reply from another channel.
    Reply(AmqpMessage, DirectReplyMemory),
    /// Closes the channel with an error that was found while reading.
    Fail(AmqpFault),
    Close,
}

/// A `basic.publish` with its content.
pub(crate) struct PublishCommand {
    pub(crate) message: AmqpMessage,
    pub(crate) is_mandatory: bool,
    /// The memory in which a large message arrived.
    pub(crate) memory: Option<Box<RequestMemory>>,
}

/// The size of all inboxes of a connection.
pub(crate) struct InboxBacklog {
    memory: AmqpMemory,
    bytes: AtomicUsize,
    shrunk: Notify,
}

pub(crate) struct ChannelInbox {
    batch: Mutex<Option<CommandBatch>>,
    filled: Notify,
    backlog: Arc<InboxBacklog>,
}

/// Commands in their order. They count towards the backlog until this is dropped.
pub(crate) struct CommandBatch {
    pub(crate) commands: Vec<ChannelCommand>,
    bytes: usize,
    memory: AmqpMemoryShare,
    backlog: Arc<InboxBacklog>,
}

/// The size of a message's parts.
pub(crate) fn message_bytes(message: &AmqpMessage) -> usize {
    let names = message.exchange.len() + message.routing_key.len();
    names + message.properties.len() + message.body.len()
}

impl ChannelCommand {
    /// The memory that it takes, without a method's names.
    fn bytes(&self) -> usize {
        let outside = match self {
            Self::Publish(PublishCommand { message, .. }) | Self::Reply(message, _) => {
                message_bytes(message)
            }
            Self::Method(
                AmqpMethod::ExchangeDeclare { arguments, .. }
                | AmqpMethod::ExchangeBind { arguments, .. }
                | AmqpMethod::ExchangeUnbind { arguments, .. }
                | AmqpMethod::QueueDeclare { arguments, .. }
                | AmqpMethod::QueueBind { arguments, .. }
                | AmqpMethod::QueueUnbind { arguments, .. }
                | AmqpMethod::BasicConsume { arguments, .. },
            ) => arguments.as_bytes().len(),
            Self::Method(_) | Self::Fail(_) | Self::Close => 0,
        };
        size_of::<Self>() + outside
    }
}

impl InboxBacklog {
    pub(crate) fn new(memory: &AmqpMemory) -> Self {
        Self {
            memory: memory.clone(),
            bytes: AtomicUsize::new(0),
            shrunk: Notify::new(),
        }
    }

    /// By how many bytes the inboxes exceed their limit, which is lower while the memory for what is in flight is used up.
    pub(crate) fn excess(&self) -> usize {
        let bytes_max = match self.memory.is_used_up() {
            true => STEP_BYTES,
            false => BACKLOG_BYTES_MAX,
        };
        self.bytes.load(Relaxed).saturating_sub(bytes_max)
    }

    /// Waits until the inboxes are within their limit. Cancel safe.
    pub(crate) async fn room(&self) {
        while self.excess() > 0 {
            self.shrunk.notified().await;
        }
    }
}

impl ChannelInbox {
    pub(crate) fn new(backlog: Arc<InboxBacklog>) -> Self {
        Self {
            batch: Mutex::new(None),
            filled: Notify::new(),
            backlog,
        }
    }

    pub(crate) fn push(&self, command: ChannelCommand) {
        let bytes = command.bytes();
        self.backlog.bytes.fetch_add(bytes, Relaxed);
        let mut batch = self.batch.lock();
        let batch = batch.get_or_insert_with(|| {
            self.filled.notify_one();
            CommandBatch {
                commands: Vec::new(),
                bytes: 0,
                memory: self.backlog.memory.share(0),
                backlog: self.backlog.clone(),
            }
        });
        batch.commands.push(command);
        batch.bytes += bytes;
        batch.memory.follow(batch.bytes);
    }

    /// Waits for a command and takes all. Cancel safe.
    pub(crate) async fn take(&self) -> CommandBatch {
        loop {
            let batch = self.batch.lock().take();
            match batch {
                Some(batch) => return batch,
                None => self.filled.notified().await,
            }
        }
    }
}

impl Drop for CommandBatch {
    fn drop(&mut self) {
        if self.backlog.bytes.fetch_sub(self.bytes, Relaxed) > STEP_BYTES {
            self.backlog.shrunk.notify_one();
        }
    }
}
