//! Settings of the Kafka listener and their defaults.

use std::sync::Arc;
use std::time::Duration;

use tls::BrokerTls;
use tokio::sync::Mutex;

use crate::memory::KafkaMemory;

/// The slowest tolerated transfer rate.
const BYTES_PER_SECOND_MIN: usize = 64 << 10;

/// Under memory pressure, a client may stall for [`KafkaListenerSettings::stall_max`] divided by this.
const SILENCE_PART: u32 = 6;

/// The bytes transferred in `time` at the slowest tolerated rate.
pub(crate) fn bytes_due_in(time: Duration) -> usize {
    (BYTES_PER_SECOND_MIN as f64 * time.as_secs_f64()) as usize
}

/// Settings of the Kafka listener.
#[derive(Clone, Debug)]
pub struct KafkaListenerSettings {
    /// The largest request that a client may send, in bytes.
    pub request_bytes_max: usize,
    /// The memory budgets shared by all connections.
    pub memory: KafkaMemory,
    /// `connections.max.idle.ms`: how long a client may be idle or leave a response unread. Default 10 min.
    pub idle_max: Duration,
    /// Timeout for receiving a request, plus one second per 64 KiB. Default 30 s.
    pub stall_max: Duration,
    /// The log directory reported to admin tools.
    pub data_directory: String,
    /// Secures the connections that the listener opens: forwarded requests and the address probe. Default: no TLS.
    pub tls: BrokerTls,
    /// Held from reading a list config until its changed value is stored.
    pub list_edits: Arc<Mutex<()>>,
}

impl KafkaListenerSettings {
    /// The defaults, with a request size limit and a total memory budget in bytes.
    pub fn new(request_bytes_max: usize, memory_max: usize) -> Self {
        Self {
            request_bytes_max,
            memory: KafkaMemory::new(request_bytes_max, memory_max),
            idle_max: Duration::from_secs(10 * 60),
            stall_max: Duration::from_secs(30),
            data_directory: String::new(),
            tls: BrokerTls::default(),
            list_edits: Arc::default(),
        }
    }

    /// The timeout for receiving `bytes` bytes.
    pub(crate) fn time_for(&self, bytes: usize) -> Duration {
        self.stall_max + Duration::from_secs((bytes / BYTES_PER_SECOND_MIN) as u64)
    }

    /// How long a client may stall while others wait for memory.
    pub(crate) fn silence_max(&self) -> Duration {
        self.stall_max / SILENCE_PART
    }
}
