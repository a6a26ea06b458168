//! Deletes queues that have lost their connection or their topic.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::ReplicaId;
use queues::QueueNumber;
use tokio::time::{Instant, timeout};
use topology::{ConnectionOwner, Topology};

use crate::{QueueService, stream_limits};

const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// Queues per change of the topology.
const DELETIONS_MAX: usize = 1_000;

/// Watches the topology's leader and deletes orphaned queues, until shutdown. Each broker deletes the queues of its own
/// closed connections, and the topology's leader deletes the rest.
pub(crate) async fn run_topology(service: Arc<QueueService>) {
    tokio::select! {
        biased;
        () = service.broker.wait_for_shutdown() => {}
        () = service.watch_topology_leader() => {}
        () = service.watch_majority() => {}
        () = sweep(&service) => {}
    }
}

async fn sweep(service: &Arc<QueueService>) {
    let group = service.topology_opened().await;
    while service.refresh_topology().await.is_err() {}
    service.topology(|known| {
        for policy in known.untyped_policies() {
            let vhost = &*policy.vhost;
            let policy = &*policy.name;
            tracing::warn!(
                vhost,
                policy,
                "a policy with keys for one queue type also matches the other; set it again"
            );
        }
    });
    let mut unreachable = BTreeMap::new();
    let unreachable_max = service.broker.settings().queue_session_timeout;
    // The versions of the metadata and the topology at which the check of windows and streams last found nothing to do.
    let mut checked_versions = None;
    loop {
        let owners: Vec<_> = service.topology(|known| known.owners().collect());
        let leads = group.serves();
        note_unreachable(service, &owners, leads, &mut unreachable);
        let mut orphans = Vec::new();
        for owner in owners {
            let is_lost = |since: &Instant| since.elapsed() >= unreachable_max;
            let has_ended = match service.owns(owner) {
                true => !service.connections.is_open(owner.connection),
                false => {
                    has_restarted(service, owner)
                        || unreachable.get(&owner.replica).is_some_and(is_lost)
                }
            };
            if has_ended {
                orphans.extend(service.topology(|known| known.owned_by(owner)));
            }
        }
        let metadata_version = *service.broker.watch_metadata().borrow();
        let versions = Some((metadata_version, service.topology(Topology::version)));
        let checks_topics = leads && checked_versions != versions;
        if checks_topics {
            orphans.extend(without_topic(service));
        }
        for some in orphans.chunks(DELETIONS_MAX) {
            if let Err(error) = service.delete_unused_queues(some.to_vec()).await {
                tracing::debug!(%error, "orphaned queues not deleted, retrying");
                break;
            }
        }
        if checks_topics {
            match stream_limits::raise_defaults(service).await {
                Ok(0) if orphans.is_empty() => checked_versions = versions,
                Ok(_) => {}
                Err(error) => {
                    tracing::debug!(%error, "the size limit of a stream is not raised, retrying");
                }
            }
        }
        let orphaned = service.connections.orphaned.notified();
        let _ = timeout(SWEEP_INTERVAL, orphaned).await;
    }
}

/// Tracks since when each owner's broker has been unreachable or out of the cluster. Only the topology's leader does
/// so.
fn note_unreachable(
    service: &QueueService,
    owners: &[ConnectionOwner],
    leads: bool,
    since: &mut BTreeMap<ReplicaId, Instant>,
) {
    let before = std::mem::take(since);
    for owner in owners.iter().filter(|_| leads) {
        let home = service.broker.broker_of(owner.replica);
        if !home.is_some_and(|home| service.broker.is_reachable(home)) {
            let first = before.get(&owner.replica).copied();
            since.insert(owner.replica, first.unwrap_or_else(Instant::now));
        }
    }
}

/// Whether the owner's broker has restarted since the connection opened. True only on the topology's leader and on that
/// broker itself, which are the two that act on it.
fn has_restarted(service: &QueueService, owner: ConnectionOwner) -> bool {
    let leads = service.topology_group().is_some_and(|group| group.serves());
    (leads || owner.replica == service.broker.replica())
        && service.broker.state(|state| {
            let home = state.broker_of_replica(owner.replica);
            home.is_some_and(|home| home.start_counter > owner.start)
        })
}

/// The windows and streams whose topic is deleted. Metadata that lags only delays this: an unknown topic does not count
/// as deleted.
fn without_topic(service: &QueueService) -> Vec<QueueNumber> {
    let on_topics: Vec<_> = service.topology(|known| {
        let queues = known.topic_queues();
        queues
            .filter_map(|queue| queue.topic().map(|(_, id)| (queue.number, id)))
            .collect()
    });
    service.broker.state(|state| {
        let orphans = on_topics.iter().filter(|(_, id)| state.was_deleted(*id));
        orphans.map(|(number, _)| *number).collect()
    })
}
