//! What can be set of the listener. Each setting stands with its default.

use std::time::Duration;

use crate::room::Room;

/// The slowest client that is waited for, in bytes per second.
const BYTES_PER_SECOND_MIN: usize = 64 << 10;

/// Where memory is short, a client may stop half-way through a request for this part of [`Settings::stall_max`].
const SILENCE_PART: u32 = 6;

/// What the slowest client moves in this time.
pub(crate) fn bytes_due_in(time: Duration) -> usize {
    (BYTES_PER_SECOND_MIN as f64 * time.as_secs_f64()) as usize
}

/// Limits and habits of the listener.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The largest request that a client may send, in bytes.
    pub request_bytes_max: usize,
    /// The memory that requests may take, all connections together.
    pub room: Room,
    /// `connections.max.idle.ms`: how long a connection may say nothing, or take nothing of a response. Default 10 min.
    pub idle_max: Duration,
    /// How long a small request may take to arrive; a large one longer, as long as a client of 64 KiB/s needs. Default 30 s.
    pub stall_max: Duration,
    /// Where the logs are, as tools are told.
    pub data_directory: String,
}

impl Settings {
    /// The defaults, for requests of this size and so much memory for all of them, in bytes.
    pub fn new(request_bytes_max: usize, memory_max: usize) -> Self {
        Self {
            request_bytes_max,
            room: Room::new(request_bytes_max, memory_max),
            idle_max: Duration::from_secs(10 * 60),
            stall_max: Duration::from_secs(30),
            data_directory: String::new(),
        }
    }

    /// How long so many bytes may be on their way.
    pub(crate) fn time_for(&self, bytes: usize) -> Duration {
        self.stall_max + Duration::from_secs((bytes / BYTES_PER_SECOND_MIN) as u64)
    }

    /// How long a client may stop half-way through a request while others wait for the memory.
    pub(crate) fn silence_max(&self) -> Duration {
        self.stall_max / SILENCE_PART
    }
}
