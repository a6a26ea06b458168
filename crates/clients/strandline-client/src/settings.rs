//! Connection settings.

use std::time::Duration;

use model::limits::BATCH_BYTES_LIMIT;

/// Bytes that a message may need in addition to the largest batch.
const MESSAGE_OVERHEAD_BYTES: usize = 1 << 20;

/// Shortens a setting such as `Duration::MAX` to a year, which fits an instant and a `grpc-timeout`.
pub(crate) fn capped(duration: Duration) -> Duration {
    duration.min(Duration::from_secs(365 * 24 * 60 * 60))
}

/// Settings of a [`Client`](crate::Client).
#[derive(Clone, Debug)]
pub struct ClientSettings {
    /// Timeout for opening a connection, including the TLS handshake.
    pub connect_timeout: Duration,
    /// Timeout of a single call. Streams and long polls have their own limits.
    pub request_timeout: Duration,
    /// The largest message accepted from a broker, in bytes. The broker sets the limit for requests.
    pub message_bytes_max: usize,
    /// The HTTP/2 flow-control window of one stream, in bytes.
    pub stream_window_bytes: u32,
    /// The HTTP/2 window shared by all streams of a connection, in bytes. If stalled consumers exhaust it, all other
    /// responses on the connection are blocked, including acknowledgements.
    pub connection_window_bytes: u32,
}

impl Default for ClientSettings {
    fn default() -> Self {
        Self {
            connect_timeout: Duration::from_secs(5),
            request_timeout: Duration::from_secs(30),
            message_bytes_max: BATCH_BYTES_LIMIT as usize + MESSAGE_OVERHEAD_BYTES,
            stream_window_bytes: 8 << 20,
            // HTTP/2's maximum. Stream windows and consumer credits bound the buffered data.
            connection_window_bytes: (1 << 31) - 1,
        }
    }
}
