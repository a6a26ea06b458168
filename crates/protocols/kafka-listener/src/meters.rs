//! Listener metrics. The latency histogram of each API is registered on first use.

use std::sync::OnceLock;
use std::time::Duration;

use kafka_wire::Api;
use metrics::{Counter, Gauge, Histogram, counter, gauge, histogram};

/// Upper bound of Kafka's API keys.
const API_KEYS: usize = 128;

pub(crate) struct KafkaMeters {
    seconds: [OnceLock<Histogram>; API_KEYS],
    /// Connections closed because of a client error.
    pub(crate) dropped: Counter,
    /// Connections closed so that the client asks another broker.
    pub(crate) sent_away: Counter,
    connections: Gauge,
}

impl Default for KafkaMeters {
    fn default() -> Self {
        let meters = Self {
            seconds: [const { OnceLock::new() }; API_KEYS],
            dropped: counter!("strandline_kafka_connections_dropped_total"),
            sent_away: counter!("strandline_kafka_connections_sent_away_total"),
            connections: gauge!("strandline_kafka_open_connections"),
        };
        // Register one series now, so that the metric exists before the first client connects.
        meters.seconds(Api::ApiVersions);
        meters
    }
}

impl KafkaMeters {
    /// Records the time from a request's last byte to its response's last byte.
    pub(crate) fn answered(&self, api: Api, took: Duration) {
        if let Some(seconds) = self.seconds(api) {
            seconds.record(took);
        }
    }

    fn seconds(&self, api: Api) -> Option<&Histogram> {
        let looked_up = || histogram!("strandline_kafka_request_seconds", "request" => api.name());
        let seconds = self.seconds.get(api as usize)?;
        Some(seconds.get_or_init(looked_up))
    }

    /// Counts a connection until the guard is dropped.
    pub(crate) fn open(&self) -> OpenConnection {
        self.connections.increment(1);
        OpenConnection(self.connections.clone())
    }
}

pub(crate) struct OpenConnection(Gauge);

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.0.decrement(1);
    }
}
