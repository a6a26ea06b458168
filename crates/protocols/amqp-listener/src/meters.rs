//! Listener metrics. The error counter of each reply code is registered on first use.

use amqp_wire::ReplyCode;
use metrics::{Counter, Gauge, counter, gauge};

pub(crate) struct AmqpMeters {
    pub(crate) connections: Gauge,
    pub(crate) channels: Gauge,
    pub(crate) consumers: Gauge,
    pub(crate) published: Counter,
    pub(crate) unroutable: Counter,
    /// Publishes that were not stored.
    pub(crate) refused: Counter,
    pub(crate) delivered: Counter,
}

impl Default for AmqpMeters {
    fn default() -> Self {
        // Register one series now, so that the metric exists before the first error.
        errors(ReplyCode::InternalError).increment(0);
        Self {
            connections: gauge!("strandline_amqp_open_connections"),
            channels: gauge!("strandline_amqp_open_channels"),
            consumers: gauge!("strandline_amqp_consumers"),
            published: counter!("strandline_amqp_published_total"),
            unroutable: counter!("strandline_amqp_unroutable_total"),
            refused: counter!("strandline_amqp_publish_refused_total"),
            delivered: counter!("strandline_amqp_delivered_total"),
        }
    }
}

/// Counts the channels and connections that the broker has closed with `code`.
pub(crate) fn errors(code: ReplyCode) -> Counter {
    counter!("strandline_amqp_errors_total", "code" => code.number().to_string())
}

/// Adds one to a gauge until it is dropped.
pub(crate) struct CountedInGauge(Gauge);

impl CountedInGauge {
    pub(crate) fn new(gauge: &Gauge) -> Self {
        gauge.increment(1);
        Self(gauge.clone())
    }
}

impl Drop for CountedInGauge {
    fn drop(&mut self) {
        self.0.decrement(1);
    }
}
