//! Sends one copy of a dead letter, which may have to wait for memory.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use model::batch::Record;
use model::{Offset, SpacePriority};
use queues::{DeadLetterPolicy, DeathReason, QueueOverflow};
use replication::process::spawn;
use tokio::sync::{Semaphore, oneshot};
use tokio::task::unconstrained;
use tokio::time::{Instant, timeout_at};
use topology::{Publication, QueueDefinition};

use crate::{PublishHandle, QueueError, QueueService};

/// Resolves once a target has stored or refused its copy of a letter.
pub(super) type PendingCopy = BoxFuture<'static, Result<(), QueueError>>;

/// The result of [`send`].
pub(super) struct CopyAttempt {
    pub(super) copy: PendingCopy,
    /// Whether the copy was queued for writing in time.
    pub(super) is_queued: bool,
}

/// A copy that is queued for writing.
struct QueuedCopy {
    service: Arc<QueueService>,
    publishing: PublishHandle,
    /// `Some` only if the target dead-letters the messages that it refuses.
    copy: Option<Publication>,
}

/// Resolves once the copy has memory and is queued for writing.
pub(super) fn queuing(
    service: Arc<QueueService>,
    copy: Publication,
) -> BoxFuture<'static, PendingCopy> {
    let queuing = async move {
        let publishing = service
            .publish_as(SpacePriority::Forwarding, std::slice::from_ref(&copy))
            .await;
        let rejects =
            |it: &Arc<QueueDefinition>| it.settings.overflow == QueueOverflow::RejectAndDeadLetter;
        QueuedCopy {
            service,
            publishing,
            copy: copy.queues.iter().any(rejects).then_some(copy),
        }
    };
    // Without `unconstrained`, tokio's cooperative yielding would look to the caller like a wait for memory.
    unconstrained(queuing)
        .map(|queued| stored(queued).boxed())
        .boxed()
}

/// Waits for a copy's outcome.
async fn stored(queued: QueuedCopy) -> Result<(), QueueError> {
    let QueuedCopy {
        service,
        publishing,
        copy,
    } = queued;
    let stored = publishing.wait().await;
    if let (Err(QueueError::QueueFull { .. }), Some(copy)) = (&stored, copy)
        && keeps_refused(&service, copy).await
    {
        return Ok(());
    }
    stored
}

/// Whether the full target queue has dead-lettered the copy that it just refused, and will not drop that dead letter.
/// The copy then counts as stored, because each retry would add another dead letter.
async fn keeps_refused(service: &QueueService, copy: Publication) -> bool {
    let [queue] = &copy.queues[..] else {
        return false;
    };
    let now = service.broker.clock().now();
    let record = Record {
        offset: Offset::new(0),
        timestamp: now,
        key: copy.key,
        value: copy.value,
        headers: copy.headers,
    };
    let keeps = match queue.settings.dead_letters {
        DeadLetterPolicy::Discard => false,
        DeadLetterPolicy::Keep => true,
        DeadLetterPolicy::Forward => {
            service.keeps_unroutable_letters(queue)
                || service
                    .topology(|it| it.route_dead(queue, &record, DeathReason::Overflow, now))
                    .is_ok()
        }
    };
    // The log may have applied newer settings than those used above. Only a current topology can rule that out.
    let revision = || service.topology(|it| Some(it.queue_by_number(queue.number)?.revision));
    keeps && service.confirm_topology().await.is_ok() && revision() == Some(queue.revision)
}

/// Waits until the copy is queued for writing, or until `until`. A late copy takes a slot of `parked` and keeps waiting
/// until it is dropped. If no slot is free, the copy fails.
pub(super) async fn send(
    mut queuing: BoxFuture<'static, PendingCopy>,
    until: Instant,
    parked: &Arc<Semaphore>,
) -> CopyAttempt {
    if let Ok(copy) = timeout_at(until, &mut queuing).await {
        return CopyAttempt {
            copy,
            is_queued: true,
        };
    }
    let Ok(slot) = parked.clone().try_acquire_owned() else {
        let refused = QueueError::unavailable("a target has no memory left");
        return CopyAttempt {
            copy: ready(Err(refused)).boxed(),
            is_queued: false,
        };
    };
    let (mut sender, queued) = oneshot::channel::<PendingCopy>();
    // Wait in a task: memory that is granted to a future stays reserved but unused until the future is polled.
    spawn(async move {
        tokio::select! {
            biased;
            () = sender.closed() => {}
            copy = queuing => drop(sender.send(copy)),
        }
        drop(slot);
    });
    let late = async move { queued.await.map_err(QueueError::unavailable)?.await };
    CopyAttempt {
        copy: late.boxed(),
        is_queued: false,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_parked_copy_holds_its_slot_until_it_gets_memory_or_is_dropped() {
        let slots = Arc::new(Semaphore::new(1));
        let park = async || {
            let (grant, memory) = oneshot::channel::<()>();
            let queuing = memory.map(|_| ready(Ok(())).boxed()).boxed();
            (grant, send(queuing, Instant::now(), &slots).await.copy)
        };
        let is_freed = async || {
            timeout(Duration::from_secs(1), slots.acquire())
                .await
                .is_ok()
        };
        let (grant, copy) = park().await;
        let (second_grant, without_slot) = park().await;
        assert!(without_slot.await.is_err());
        drop(second_grant);
        grant.send(()).unwrap();
        assert!(is_freed().await);
        copy.await.unwrap();
        let (grant, copy) = park().await;
        drop(copy);
        assert!(is_freed().await && grant.is_closed());
    }
}
