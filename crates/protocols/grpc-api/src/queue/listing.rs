//! Pages through the topology without holding its lock for long.

use std::iter;
use std::sync::Arc;

use amqp_wire::FieldTable;
use boxed::boxed;
use queue_service::QueueService;
use queue_service::{QueueDefinition, Topology};
use rpc::{Reason, v1};

/// The entries copied under one lock.
pub const SCAN_STEP: usize = 1_024;

/// A page ends early once its tables have this many encoded bytes.
const PAGE_TABLE_BYTES: usize = 128 << 10;

/// Catches up with the topology, and checks that the vhost exists.
#[boxed]
pub async fn refresh_vhost(queues: &QueueService, vhost: &str) -> Result<(), v1::Error> {
    queues.refresh_topology().await.map_err(rpc_errors::queue)?;
    match queues.topology(|known| known.has_vhost(vhost)) {
        true => Ok(()),
        false => Err(unknown_vhost(vhost)),
    }
}

/// The error for a vhost that does not exist.
pub fn unknown_vhost(vhost: &str) -> v1::Error {
    v1::Error::new(Reason::UnknownVhost, format!("no vhost '{vhost}'")).with("vhost", vhost)
}

/// All entries whose names follow `after`. `step` returns the next [`SCAN_STEP`] after a name.
pub fn scan<T>(
    queues: &QueueService,
    mut after: Option<Arc<str>>,
    step: impl Fn(&Topology, Option<&str>) -> Vec<T>,
    name: fn(&T) -> &Arc<str>,
) -> impl Iterator<Item = T> {
    let steps = iter::from_fn(move || {
        let entries = queues.topology(|known| step(known, after.as_deref()));
        after = Some(Arc::clone(name(entries.last()?)));
        Some(entries)
    });
    steps.flatten()
}

/// A vhost's queues whose names follow `after`.
pub fn queues_after(
    queues: &QueueService,
    vhost: &str,
    after: Option<Arc<str>>,
) -> impl Iterator<Item = Arc<QueueDefinition>> {
    scan::<Arc<QueueDefinition>>(
        queues,
        after,
        move |known, after| {
            known
                .queues(vhost, after)
                .take(SCAN_STEP)
                .cloned()
                .collect()
        },
        |queue| &queue.path().name,
    )
}

/// The first `size` entries, or fewer if their tables are large, and whether more follow.
pub fn first_page<T>(
    entries: impl Iterator<Item = T>,
    size: usize,
    table: fn(&T) -> &FieldTable,
) -> (Vec<T>, bool) {
    let (mut page, mut bytes) = (Vec::new(), 0);
    for entry in entries {
        if page.len() == size || bytes >= PAGE_TABLE_BYTES {
            return (page, true);
        }
        bytes += table(&entry).as_bytes().len();
        page.push(entry);
    }
    (page, false)
}
