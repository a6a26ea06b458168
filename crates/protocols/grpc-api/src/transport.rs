//! HTTP/2 settings: windows large enough for bulk transfer, yet bounded per connection.

use std::time::Duration;

use tonic::transport::Server;

/// A stream's window: with the default 64 KiB a batch waits for window updates (measured: 17 to 100 % slower).
const STREAM_WINDOW_BYTES: u32 = 8 << 20;
/// All streams of a connection together: also the most that a connection can hold unread.
const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;
/// A batch of up to 1 MiB comes in one frame.
const FRAME_BYTES_MAX: u32 = 1 << 20;
/// Ample for a status with error details.
const HEADER_BYTES_MAX: u32 = 16 << 10;
/// Detects peers that disappear without closing the connection.
const PING_INTERVAL: Duration = Duration::from_secs(30);
const PING_TIMEOUT: Duration = Duration::from_secs(20);

/// A server with these windows, for [`crate::GuardedRoutes::finish`]. `streams_max` bounds the open calls of one connection.
pub fn tuned(server: Server, streams_max: u32) -> Server {
    server
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_frame_size(FRAME_BYTES_MAX)
        .http2_max_header_list_size(HEADER_BYTES_MAX)
        .max_concurrent_streams(streams_max)
        .http2_keepalive_interval(Some(PING_INTERVAL))
        .http2_keepalive_timeout(Some(PING_TIMEOUT))
        .tcp_nodelay(true)
}
