//! Returns the memory of partitions that have hibernated to the operating system: the allocator would keep it.
//!
//! Allocations wait meanwhile, so it is done only after most partitions have hibernated, not while they come and go.

use std::sync::Arc;
use std::time::Duration;

use replication::process::blocking;
use replication::unmap_free_heap;

use crate::Broker;

const INTERVAL: Duration = Duration::from_secs(2);

/// Fewer Raft instances than this are not worth it: they take about 150 KiB each.
const FREED_MIN: usize = 128;

/// Runs until the broker stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut peak = 0;
    loop {
        tokio::select! {
            () = tokio::time::sleep(INTERVAL) => {}
            () = broker.wait_for_shutdown() => return,
        }
        let open = broker.partitions.open().into_iter();
        let awake = open.filter(|(_, local)| !local.group.hibernates()).count();
        peak = awake.max(peak);
        if awake <= peak / 4 && peak - awake >= FREED_MIN {
            peak = awake;
            // Fails only during runtime shutdown.
            let _ = blocking(unmap_free_heap).await;
        }
    }
}
