//! A shutdown that begins while a group is being opened.

use std::path::PathBuf;
use std::sync::mpsc;

use futures_util::FutureExt;
use replication::OpenGroupError;
use segment_log::LogSettings;
use segment_log::disk::SimulatedDisk;
use tokio::time::timeout;

use crate::harness::{PATIENCE, Process, TOPIC, until};

/// Occupies the core of the process's first group until the result is dropped. A new group cannot finish opening
/// meanwhile, because its Raft instance starts on that core.
fn block_first_core(process: &Process) -> mpsc::Sender<()> {
    let (release, released) = mpsc::channel();
    let core = process.replication.cores().handle(0);
    core.spawn(async move { released.recv() });
    release
}

#[tokio::test]
async fn a_group_that_finishes_opening_during_a_shutdown_is_stopped() {
    let process = Process::start(SimulatedDisk::new(1).mount());
    let settings = LogSettings::default();
    let release = block_first_core(&process);
    let mut opening = Box::pin(process.open(&settings));
    assert!(opening.as_mut().now_or_never().is_none());
    let stopped = timeout(PATIENCE, process.replication.shutdown()).await;
    stopped.expect("the shutdown does not wait for the group");
    drop(release);
    let opened = timeout(PATIENCE, opening).await.expect("the open ends");
    assert!(matches!(opened, Err(OpenGroupError::Stopped { .. })));
    // The tasks of a group that was not stopped would keep its log open.
    let path = PathBuf::from(format!("partitions/{TOPIC}/0"));
    until(|| process.directory.open_log(&path, settings.clone()).is_ok()).await;
    process.stop().await;
}
