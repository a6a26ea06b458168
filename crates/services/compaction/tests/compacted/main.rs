//! Compacted topics on brokers inside the test's process.

#![allow(clippy::unwrap_used, reason = "a test ends where it fails")]

mod alone;
mod cluster;
mod damage;

use std::path::{Path, PathBuf};
use std::time::Duration;

use broker::BrokerSettings;
use broker_fixture::{Node, eventually, keyed_records, replica_of, settings, start_with};
use replication::LogGroup;
use segment_log::disk::SimulatedDisk;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// A broker whose policy and retention run all the time.
async fn eager(disk: &SimulatedDisk) -> Node {
    let settings = BrokerSettings {
        retention_interval: Duration::from_millis(20),
        ..settings()
    };
    start_with(disk.mount(), settings).await.unwrap()
}

/// Creates the compacted topic `t`.
async fn create(node: &Node, configs: &[(&str, &str)]) -> LogGroup {
    node.create(
        "t",
        1,
        &[&[("cleanup.policy", "compact")], configs].concat(),
    )
    .await;
    replica_of(&node.broker, "t").await
}

/// Waits until a broker's replica of `t` has exactly these records.
async fn comes_to_hold(node: &Node, records: &[&str]) {
    eventually(&format!("the replica holds {records:?}"), async || {
        keyed_records(&replica_of(&node.broker, "t").await).is_ok_and(|it| it == records)
    })
    .await;
}

/// The files anywhere on a disk that contain `text`.
fn files_with(disk: &SimulatedDisk, text: &str) -> Vec<PathBuf> {
    let (mut paths, mut found) = (vec![Path::new("").to_owned()], Vec::new());
    while let Some(path) = paths.pop() {
        paths.extend(
            disk.mount()
                .list(&path)
                .into_iter()
                .flatten()
                .map(|it| path.join(it.name)),
        );
        if disk
            .bytes(&path)
            .is_some_and(|it| memchr::memmem::find(&it, text.as_bytes()).is_some())
        {
            found.push(path);
        }
    }
    found
}
