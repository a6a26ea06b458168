//! The help texts of the metrics that crates record through `metrics` without describing them.

/// Gives the texts to the global recorder, which keeps them by name, whatever the metric's kind.
pub(super) fn describe_all() {
    for (name, text) in TEXTS {
        metrics::describe_counter!(*name, *text);
    }
}

/// Each metric's name and text.
const TEXTS: &[(&str, &str)] = &[
    (
        "strandline_accepted_losses_total",
        "Local replicas restarted by `strand topic accept-loss`.",
    ),
    (
        "strandline_access_refused_total",
        "Checks of a right that ended in a refusal.",
    ),
    (
        "strandline_access_would_refuse_total",
        "Checks that the open cluster passed and a closed one would refuse.",
    ),
    (
        "strandline_amqp_consumers",
        "Consumers of local AMQP clients.",
    ),
    (
        "strandline_amqp_delivered_total",
        "Messages sent to AMQP clients.",
    ),
    (
        "strandline_amqp_errors_total",
        "AMQP channels and connections that the broker closed, by reply code.",
    ),
    ("strandline_amqp_open_channels", "Open AMQP channels."),
    ("strandline_amqp_open_connections", "Open AMQP connections."),
    (
        "strandline_amqp_publish_refused_total",
        "Messages from AMQP clients that were not stored.",
    ),
    (
        "strandline_amqp_published_total",
        "Messages received from AMQP clients.",
    ),
    (
        "strandline_amqp_unroutable_total",
        "Messages from AMQP clients that reached no queue.",
    ),
    (
        "strandline_append_seconds",
        "Time to write consecutive batches to a segment file.",
    ),
    (
        "strandline_calls_refused_total",
        "gRPC calls rejected at calls_max.",
    ),
    (
        "strandline_certificate_expiry_timestamp_seconds",
        "When a certificate expires, in seconds since 1970.",
    ),
    (
        "strandline_commit_seconds",
        "Time that a batch spends in Raft: writing, syncing and waiting for a quorum.",
    ),
    (
        "strandline_committed_offsets_bytes",
        "Memory of a coordinator's committed offsets.",
    ),
    (
        "strandline_committed_offsets_bytes_max",
        "Limit on the memory of each coordinator's committed offsets.",
    ),
    (
        "strandline_committed_offsets_refused_total",
        "Offsets that were not committed because of offsets_memory_max.",
    ),
    (
        "strandline_connections_evicted_total",
        "Connections closed for being idle or slow.",
    ),
    (
        "strandline_connections_refused_total",
        "Connections rejected at connections_max.",
    ),
    (
        "strandline_damaged_segments_total",
        "Segments found damaged.",
    ),
    (
        "strandline_data_writable_bytes",
        "Free space that new records and messages may take.",
    ),
    (
        "strandline_failed_syncs_total",
        "Logs stopped permanently by a failed write or sync.",
    ),
    (
        "strandline_fetch_refused_total",
        "Partitions in fetches that returned an error.",
    ),
    (
        "strandline_fetch_seconds",
        "Time of a fetch, excluding the wait for new records.",
    ),
    (
        "strandline_fetched_bytes_total",
        "Bytes served to consumers.",
    ),
    (
        "strandline_fetched_records_total",
        "Records served to consumers.",
    ),
    ("strandline_fetches_total", "Reads served to consumers."),
    ("strandline_grpc_failures_total", "Failed gRPC calls."),
    ("strandline_grpc_open_streams", "Open gRPC streams."),
    ("strandline_grpc_request_seconds", "Time of a gRPC call."),
    (
        "strandline_jwt_keys_invalid",
        "1 while the changed file of JWT keys is unusable.",
    ),
    (
        "strandline_jwt_keys_stale",
        "1 while the JWT keys cannot be fetched from their URL.",
    ),
    (
        "strandline_kafka_connections_dropped_total",
        "Kafka connections closed because the client sent invalid data or stalled.",
    ),
    (
        "strandline_kafka_connections_sent_away_total",
        "Kafka connections closed so that the client asks another broker.",
    ),
    (
        "strandline_kafka_open_connections",
        "Open Kafka connections.",
    ),
    (
        "strandline_kafka_request_seconds",
        "Time from a Kafka request's last byte to its response's last byte.",
    ),
    (
        "strandline_leader_changes_total",
        "Completed elections seen by local replicas.",
    ),
    (
        "strandline_log_start_moves_total",
        "Times that retention or DeleteRecords advanced a log's start offset.",
    ),
    ("strandline_logins_total", "Logins, by outcome."),
    (
        "strandline_produce_refused_total",
        "Batches rejected with an error.",
    ),
    (
        "strandline_produce_seconds",
        "Time from a batch's submission to its acknowledgement.",
    ),
    ("strandline_produced_batches_total", "Acknowledged batches."),
    (
        "strandline_produced_bytes_total",
        "Bytes of acknowledged batches.",
    ),
    ("strandline_produced_records_total", "Acknowledged records."),
    (
        "strandline_producers",
        "Idempotent producers that the local replicas remember, summed over them.",
    ),
    (
        "strandline_producers_forgotten_total",
        "Idempotent producers evicted at the limit per partition.",
    ),
    (
        "strandline_producers_max",
        "Limit on strandline_producers, at which new producers are refused.",
    ),
    (
        "strandline_queues_memory_bytes",
        "Memory of the waiting messages in all local replicas.",
    ),
    (
        "strandline_queues_memory_max_bytes",
        "Limit on the memory of the waiting messages.",
    ),
    (
        "strandline_scrubbed_bytes_total",
        "Bytes verified in the background.",
    ),
    (
        "strandline_sync_seconds",
        "Time to sync a segment file or the append journal.",
    ),
    (
        "strandline_throttled_total",
        "Times that a client's usage left it over a quota.",
    ),
    (
        "strandline_tls_files_invalid",
        "1 while a changed key or certificate file is unusable.",
    ),
    (
        "strandline_tls_handshakes_total",
        "Incoming TLS handshakes, by outcome.",
    ),
    (
        "strandline_transactions_hanging",
        "Transactions in locally led partitions that no coordinator knows.",
    ),
    (
        "strandline_transactions_total",
        "Transactions whose markers this broker has completed, by outcome.",
    ),
];
