//! Starts the lanes whose partitions this broker leads, and deletes the groups of former transforms.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use tokio::sync::Semaphore;
use tokio::time::sleep;

use crate::definition::StoredTransform;
use crate::{TransformResult, TransformService, errors, guard, lane, unavailable};

const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(100);
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);

pub(crate) async fn run(service: Arc<TransformService>) {
    let sweeping = async {
        // Nothing runs before the catalog's first use.
        let _ = service.registry.catalog.watch().changed().await;
        loop {
            sleep(SWEEP_INTERVAL).await;
            if let Err(error) = sweep(&service).await {
                tracing::debug!(%error, "groups of former transforms not deleted, retrying");
            }
        }
    };
    tokio::select! {
        biased;
        () = service.broker.wait_for_shutdown() => {}
        () = guard::publish(&service) => {}
        () = supervise(&service) => {}
        () = errors::tend(&service) => {}
        () = sweeping => {}
    }
}

/// A lane ends by itself, between two transactions.
async fn supervise(service: &TransformService) {
    let (catalog, mut changes) = (&service.registry.catalog, service.registry.catalog.watch());
    let (mut transforms, mut lanes) = (Vec::<StoredTransform>::new(), FuturesUnordered::new());
    let mut running = BTreeMap::<(String, u32), Arc<Semaphore>>::new();
    changes.mark_changed();
    loop {
        tokio::select! {
            biased;
            Ok(()) = changes.changed() => match StoredTransform::all(&catalog.state()) {
                Ok(all) => transforms = all,
                Err(error) => tracing::error!(%error, "the definitions of transforms cannot be read"),
            },
            () = sleep(LEADER_CHECK_INTERVAL), if !transforms.is_empty() => {}
            Some(ended) = lanes.next() => drop(running.remove(&ended)),
        }
        service.status.retain(&transforms, &|name, index| {
            running.contains_key(&(name.to_owned(), index))
        });
        for transform in &transforms {
            for index in (0..transform.lanes).filter(|it| transform.runs_at(&service.broker, *it)) {
                let key = (transform.spec.name.clone(), index);
                if running.contains_key(&key) {
                    continue;
                }
                let sibling = running.iter().find(|((name, _), _)| *name == key.0);
                let share = sibling.map_or_else(
                    || Arc::new(service.memory.new_share()),
                    |(_, share)| share.clone(),
                );
                running.insert(key.clone(), share.clone());
                let lane = lane::run(service, key.0.clone(), transform.generation, index, share);
                lanes.push(lane.map(|()| key).boxed());
            }
        }
    }
}

/// The groups are listed first: one that exists has had its definition before the catalog is read.
async fn sweep(service: &TransformService) -> TransformResult<()> {
    let (broker, catalog) = (&service.broker, &service.registry.catalog);
    let groups = broker.list_all_groups().await.map_err(unavailable)?;
    catalog.catch_up().await?;
    let current = StoredTransform::all(&catalog.state())?;
    for group in groups.into_iter().map(|it| it.group) {
        let is_former = group.of_transform().is_some_and(|(name, generation)| {
            let is_its = |it: &StoredTransform| it.spec.name == name && it.generation == generation;
            !current.iter().any(is_its)
        });
        if is_former {
            let deleted = broker.delete_group_state(group).await;
            deleted.map_err(unavailable)?;
        }
    }
    service.forget_deleted_errors().await
}
