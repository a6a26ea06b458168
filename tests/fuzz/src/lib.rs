//! What each fuzz target does with one input: run by libFuzzer, and by the smoke test on a stable compiler.

pub mod amqp_frames;
pub mod amqp_tables;
pub mod batch_records;
pub mod batch_split;
pub mod codec_decompress;
pub mod control_decode;
pub mod jms_selectors;
pub mod journal_replay;
pub mod kafka_messages;
pub mod log_directory;
pub mod login_messages;
pub mod metadata_decode;
pub mod queue_commands;
pub mod queue_snapshot;
pub mod replication_decode;
pub mod replication_entries;
pub mod rpc_frames;
pub mod rpc_records;
pub mod rpc_requests;
pub mod schema_values;
pub mod segment_dump;
pub mod segment_name;
pub mod small_files;
pub mod topology_changes;

/// Takes one input.
pub type Target = fn(&[u8]);

/// Every target by name.
pub const TARGETS: [(&str, Target); 26] = [
    ("amqp_frames", amqp_frames::run),
    ("amqp_tables", amqp_tables::run),
    ("batch_records", batch_records::run),
    ("batch_split", batch_split::run),
    ("codec_decompress", codec_decompress::run),
    ("control_decode", control_decode::run),
    ("avro_values", schema_values::avro),
    ("protobuf_values", schema_values::protobuf),
    ("json_values", schema_values::json_schema),
    ("jms_selectors", jms_selectors::run),
    ("journal_replay", journal_replay::run),
    ("kafka_messages", kafka_messages::run),
    ("log_directory", log_directory::run),
    ("login_messages", login_messages::run),
    ("metadata_decode", metadata_decode::run),
    ("queue_commands", queue_commands::run),
    ("queue_snapshot", queue_snapshot::run),
    ("replication_decode", replication_decode::run),
    ("replication_entries", replication_entries::run),
    ("rpc_frames", rpc_frames::run),
    ("rpc_records", rpc_records::run),
    ("rpc_requests", rpc_requests::run),
    ("segment_dump", segment_dump::run),
    ("segment_name", segment_name::run),
    ("small_files", small_files::run),
    ("topology_changes", topology_changes::run),
];
