//! The counters and histograms of the hot paths. Each is looked up once, and not on every use.

use metrics::{Counter, Histogram, counter, histogram};
use model::access::QuotaKey;

/// The metrics of produces, fetches and background work.
pub(crate) struct BrokerMeters {
    pub(crate) produced_bytes: Counter,
    pub(crate) produced_records: Counter,
    pub(crate) produced_batches: Counter,
    pub(crate) produce_refused: Counter,
    pub(crate) fetched_bytes: Counter,
    pub(crate) fetches: Counter,
    pub(crate) fetch_refused: Counter,
    pub(crate) scrubbed_bytes: Counter,
    pub(crate) damage_found: Counter,
    pub(crate) log_start_moves: Counter,
    pub(crate) leader_changes: Counter,
    /// Replicas that have started with the records left after a power cut, because an operator accepted the loss.
    pub(crate) accepted_losses: Counter,
    /// From the submission of a batch to its result.
    pub(crate) produce_seconds: Histogram,
    /// From proposal to result: write, sync and replication.
    pub(crate) commit_seconds: Histogram,
    /// The last read of a fetch plus the wait for memory; excludes the long poll.
    pub(crate) fetch_seconds: Histogram,
    pub(crate) fetched_records: Counter,
}

impl BrokerMeters {
    /// Registers the metrics with the currently installed recorder.
    pub(crate) fn new() -> Self {
        Self {
            produced_bytes: counter!("strandline_produced_bytes_total"),
            produced_records: counter!("strandline_produced_records_total"),
            produced_batches: counter!("strandline_produced_batches_total"),
            produce_refused: counter!("strandline_produce_refused_total"),
            fetched_bytes: counter!("strandline_fetched_bytes_total"),
            fetches: counter!("strandline_fetches_total"),
            fetch_refused: counter!("strandline_fetch_refused_total"),
            scrubbed_bytes: counter!("strandline_scrubbed_bytes_total"),
            damage_found: counter!("strandline_damaged_segments_total"),
            log_start_moves: counter!("strandline_log_start_moves_total"),
            leader_changes: counter!("strandline_leader_changes_total"),
            accepted_losses: counter!("strandline_accepted_losses_total"),
            produce_seconds: histogram!("strandline_produce_seconds"),
            commit_seconds: histogram!("strandline_commit_seconds"),
            fetch_seconds: histogram!("strandline_fetch_seconds"),
            fetched_records: counter!("strandline_fetched_records_total"),
        }
    }
}

/// Counts refusals, logins and throttling.
pub(crate) struct SecurityMeters {
    pub(crate) refused: Counter,
    /// Requests that an open cluster has served although the rules do not allow them.
    pub(crate) would_refuse: Counter,
    pub(crate) logins_ok: Counter,
    pub(crate) logins_failed: Counter,
    pub(crate) logins_busy: Counter,
    throttled: [Counter; 4],
}

impl SecurityMeters {
    /// Registers the metrics with the currently installed recorder.
    pub(crate) fn new() -> Self {
        let throttled =
            |key: QuotaKey| counter!("strandline_throttled_total", "quota" => key.as_str());
        Self {
            refused: counter!("strandline_access_refused_total"),
            would_refuse: counter!("strandline_access_would_refuse_total"),
            logins_ok: counter!("strandline_logins_total", "outcome" => "ok"),
            logins_failed: counter!("strandline_logins_total", "outcome" => "failed"),
            logins_busy: counter!("strandline_logins_total", "outcome" => "busy"),
            throttled: [
                throttled(QuotaKey::ProduceBytes),
                throttled(QuotaKey::FetchBytes),
                throttled(QuotaKey::RequestTime),
                throttled(QuotaKey::TopicChanges),
            ],
        }
    }

    /// Counts the charges that have left a client over this quota.
    pub(crate) fn throttled(&self, key: QuotaKey) -> &Counter {
        let [produce, fetch, time, changes] = &self.throttled;
        match key {
            QuotaKey::ProduceBytes => produce,
            QuotaKey::FetchBytes => fetch,
            QuotaKey::RequestTime => time,
            QuotaKey::TopicChanges => changes,
        }
    }
}
