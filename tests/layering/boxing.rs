//! The body of an `async fn` is compiled again in each crate that awaits it, unless it is `#[boxed]`.

use crate::words::product_sources;

/// The public functions that stay unboxed, by file below `crates/`.
const UNBOXED: &[(&str, &[&str])] = &[
    // A batch or a message passes through these, and boxing would allocate for each.
    ("broker/src/arrival.rs", &["grow"]),
    ("broker/src/broker.rs", &["wait_for_shutdown"]),
    ("broker/src/fetch/covering.rs", &["reserve_fetched"]),
    (
        "broker/src/fetch/wait.rs",
        &["fetch", "fetch_to_send", "fetch_followed"],
    ),
    ("broker/src/partitions/lookup.rs", &["locate"]),
    (
        "broker/src/produce/session.rs",
        &[
            "submit",
            "submit_to",
            "own_slot",
            "next_ready",
            "next_up_to",
            "await_next",
        ],
    ),
    (
        "broker/src/produce/auto_create.rs",
        &["partitions_for_producer"],
    ),
    ("broker/src/security/header.rs", &["caller"]),
    (
        "grpc-api/src/access/caller.rs",
        &["check", "throttle", "partitions_or_create"],
    ),
    ("queue-service/src/connections.rs", &["next"]),
    ("queue-service/src/logs/losses.rs", &["next"]),
    (
        "queue-service/src/publish.rs",
        &["route", "publish", "wait"],
    ),
    ("queue-service/src/settle.rs", &["wait"]),
    ("queue-service/src/stream.rs", &["next"]),
    ("queue-service/src/subscription.rs", &["next"]),
    ("replication/src/byte_budget.rs", &["take"]),
    (
        "replication/src/log_group/commands.rs",
        &["propose_command"],
    ),
    (
        "replication/src/log_group.rs",
        &["admit", "propose", "propose_at"],
    ),
    (
        "tls/src/socket.rs",
        &["readable", "has_more", "writable", "flushed"],
    ),
    // Methods of a type that is generic over its state machine.
    ("broker/src/services/state_group.rs", &["wait"]),
    (
        "replication/src/state_group.rs",
        &[
            "propose",
            "propose_here",
            "catch_up",
            "await_applied_at",
            "confirm",
            "stops_serving",
        ],
    ),
    // Not `Send`, or generic over an argument.
    ("peers/src/forming/run.rs", &["form"]),
    ("server/src/process.rs", &["serve"]),
    // Only tests compile these.
    ("peers/src/conformance.rs", &["test_all"]),
    ("replication/src/process/simulated.rs", &["device_delay"]),
];

#[test]
fn a_public_async_fn_is_boxed_unless_a_batch_passes_through_it() {
    let mut wrong = Vec::new();
    for (path, text) in product_sources() {
        // Released signatures. A program compiles only the calls that it makes.
        if path.starts_with("crates/clients/strandline-client") {
            continue;
        }
        let listed = UNBOXED.iter().find(|(file, _)| path.ends_with(file));
        let listed = listed.map_or(&[][..], |(_, names)| names);
        for (before, line) in text.lines().zip(text.lines().skip(1)) {
            let Some(signature) = line.trim().strip_prefix("pub async fn ") else {
                continue;
            };
            let name = signature.split('(').next().unwrap();
            let is_generic = name.contains('<');
            if before.trim() != "#[boxed]" && !is_generic && !listed.contains(&name) {
                wrong.push(format!("{}: {name}", path.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "add #[boxed] to {wrong:#?}");
}
