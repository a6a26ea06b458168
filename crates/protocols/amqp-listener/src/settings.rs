//! Settings of the AMQP listener and their defaults.

use std::time::Duration;

use broker::{ByteBudget, RequestMemoryPool};
use queue_service::MESSAGE_BYTES_MAX;

use crate::memory::AmqpMemory;

/// Under memory pressure, a client may stall for [`AmqpListenerSettings::stall_max`] divided by this.
const SILENCE_PART: u32 = 6;

/// Settings of the AMQP listener.
#[derive(Clone, Debug)]
pub struct AmqpListenerSettings {
    /// The `cluster_name` among the server properties.
    pub cluster_name: String,
    /// Memory for partly received messages, shared by all connections.
    pub arriving: RequestMemoryPool,
    /// Memory for uncommitted transactions, shared by all connections.
    pub uncommitted: ByteBudget,
    /// Memory for large writes that clients have yet to read, shared by all connections.
    pub unsent: ByteBudget,
    /// Memory for channels and consumers. While it is used up, new ones are refused.
    pub channels: AmqpMemory,
    /// Memory for unexecuted commands, unconfirmed publishes and unacknowledged deliveries. While it is used up, a channel
    /// that has many of them gets no more.
    pub in_flight: AmqpMemory,
    /// Memory for all frames that clients have yet to read. While it is used up, no message is delivered.
    pub output: AmqpMemory,
    /// Timeout for the handshake, for closing, and for receiving a message, which gets one more second per 64 KiB.
    /// Default 30 s.
    pub stall_max: Duration,
    /// How long a delivery may stay unacknowledged, unless its consumer, its queue or a policy has a timeout.
    pub consumer_timeout: Duration,
    /// How often an idle connection checks that its login and its vhost still exist. Default 5 s.
    pub check_interval: Duration,
}

impl AmqpListenerSettings {
    /// Default of `consumer_timeout`.
    pub const CONSUMER_TIMEOUT_DEFAULT: Duration = Duration::from_secs(30 * 60);

    /// The defaults, with a total memory budget in bytes.
    pub fn new(memory_max: usize) -> Self {
        Self {
            cluster_name: String::new(),
            arriving: RequestMemoryPool::new(MESSAGE_BYTES_MAX as usize, memory_max / 2),
            uncommitted: ByteBudget::new(memory_max as u64 / 4),
            unsent: ByteBudget::new(memory_max as u64 / 4),
            channels: AmqpMemory::new(memory_max),
            in_flight: AmqpMemory::new(memory_max),
            output: AmqpMemory::new(memory_max),
            stall_max: Duration::from_secs(30),
            consumer_timeout: Self::CONSUMER_TIMEOUT_DEFAULT,
            check_interval: Duration::from_secs(5),
        }
    }

    /// How long a client may stall while others wait for memory.
    pub(crate) fn silence_max(&self) -> Duration {
        self.stall_max / SILENCE_PART
    }
}
