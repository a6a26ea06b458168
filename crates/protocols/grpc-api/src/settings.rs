//! Settings of the gRPC API and their defaults.

use std::path::PathBuf;
use std::time::Duration;

use model::limits::GRPC_MESSAGE_BYTES_DEFAULT;
use tls::BrokerTls;

/// Response bytes allowed above the message limit, so that a maximum-size batch fits with its partition's offsets.
pub(crate) const RESPONSE_EXTRA_BYTES: usize = 64 << 10;

/// What gRPC's clients accept by default. Listings may be this large, however small the limit on messages is.
const LISTING_BYTES_MAX: usize = 4 << 20;

/// Settings of the gRPC API.
#[derive(Clone, Debug)]
pub struct GrpcApiSettings {
    /// The largest message that a client may send, in bytes; responses with records may have 64 KiB more.
    pub message_bytes_max: usize,
    /// The broker version that DescribeCluster reports.
    pub version: String,
    /// Forwarded bytes in flight per stream or call before reading pauses. One batch is always allowed. Default 32 MiB.
    pub forwarded_bytes_max: usize,
    /// Forwarded bytes in flight for all streams and calls together. Default 256 MiB.
    pub all_forwarded_bytes_max: u64,
    /// The memory for the partitions of open reads, and as much for plain records that wait to be encoded. Beyond it, calls
    /// are refused. Default 512 MiB.
    pub decoded_bytes_max: u64,
    /// Interval of heartbeats on an idle subscription. Default 10 s.
    pub heartbeat_interval: Duration,
    /// Maximum concurrent compression and decompression jobs, not counting small inline ones. Default 4.
    pub codec_jobs_max: usize,
    /// Authenticates this broker when it forwards, and signs users' certificates. Default: no TLS.
    pub tls: BrokerTls,
    /// The directory whose file system `Monitor` reports. Default: none, and the disk is unknown.
    pub data_directory: Option<PathBuf>,
    /// The time between two samples of `Monitor`, and how long a fault must last to be a finding. At most the default.
    pub monitor_interval: Duration,
}

impl GrpcApiSettings {
    /// Default of `monitor_interval`, and the time between two points of an hour's history.
    pub const MONITOR_INTERVAL_DEFAULT: Duration = Duration::from_secs(10);

    /// The defaults.
    pub fn new(version: impl Into<String>) -> Self {
        Self {
            message_bytes_max: GRPC_MESSAGE_BYTES_DEFAULT as usize,
            version: version.into(),
            forwarded_bytes_max: 32 << 20,
            all_forwarded_bytes_max: 256 << 20,
            decoded_bytes_max: 512 << 20,
            heartbeat_interval: Duration::from_secs(10),
            codec_jobs_max: 4,
            tls: BrokerTls::default(),
            data_directory: None,
            monitor_interval: Self::MONITOR_INTERVAL_DEFAULT,
        }
    }

    /// The largest response of any kind.
    pub fn response_bytes_max(&self) -> usize {
        (self.message_bytes_max + RESPONSE_EXTRA_BYTES).max(LISTING_BYTES_MAX)
    }
}
