//! Commits publishes and acknowledgements together. A failure may cause work to be repeated, but never loses it.

use std::collections::BTreeMap;
use std::sync::Arc;

use boxed::boxed;
use model::SpacePriority;
use queues::{DeadLetterPolicy, QueueOperation, QueueOverflow, Settlement};
use topology::{Publication, QueueDefinition};

use crate::logs::{QueueLink, QueueLogId};
use crate::publish::{Queues, check};
use crate::settle::runs_by_partition;
use crate::{LeaseSettlement, PublishHandle, QueueError, QueueService};

type TransactionOperations = Vec<(Arc<QueueDefinition>, QueueOperation)>;

/// A transaction's round in one of the logs that hold its leases.
struct SettlingLog<'a> {
    link: Arc<QueueLink>,
    /// The messages that share the round with the settlements.
    own: Vec<(Queues, &'a Publication)>,
    operations: TransactionOperations,
    /// The link's count of ended sessions before the leases were checked.
    ended_sessions: u64,
}

impl QueueService {
    /// Writes messages and settlements: atomically within one queue log; otherwise the messages first.
    ///
    /// # Errors
    /// If a lease has ended before the call, nothing is stored.
    #[boxed]
    pub async fn commit_queue_transaction(
        self: &Arc<Self>,
        publications: &[Publication],
        settles: Vec<LeaseSettlement>,
    ) -> Result<(), QueueError> {
        let mut enqueues = BTreeMap::<QueueLogId, Vec<(Queues, &Publication)>>::new();
        for publication in publications {
            check(publication)?;
            for (log, queues) in self.lists_by_log(publication)? {
                enqueues.entry(log).or_default().push((queues, publication));
            }
        }
        let mut settling = Vec::new();
        let by_log = self.settles_by_log(&settles)?;
        let is_single_log = by_log.len() == 1;
        for (log, operations) in by_log {
            // Messages may share a round with the settlements only if that is the last round, and if no queue can
            // refuse one of the messages.
            let joins = match enqueues
                .get(&log)
                .filter(|own| is_single_log && !may_be_full(own))
            {
                Some(own) => !self.has_deleted_target(own).await?,
                None => false,
            };
            let own = if joins { enqueues.remove(&log) } else { None };
            let link = self.queue_link(&log);
            // Read before the leases are checked, so that the end of their session cannot pass unnoticed.
            let ended_sessions = link.ended_sessions();
            settling.push(SettlingLog {
                link,
                own: own.unwrap_or_default(),
                operations,
                ended_sessions,
            });
        }
        if !publications.is_empty() {
            self.check_held(&settles).await?;
        }
        let mut published = PublishHandle::default();
        for publication in publications {
            self.write_to_topics(SpacePriority::Producing, publication, &mut published)
                .await;
        }
        for (log, own) in enqueues {
            let link = self.queue_link(&log);
            for write in link.transact(&own, Vec::new(), None).await? {
                published.push(write);
            }
        }
        published.wait().await?;
        let mut settlements = PublishHandle::default();
        let mut joined = Vec::new();
        for SettlingLog {
            link,
            own,
            operations,
            ended_sessions,
        } in settling
        {
            let writes = link.transact(&own, operations, Some(ended_sessions));
            let mut writes = writes.await?.into_iter();
            joined.extend(own.into_iter().zip(writes.by_ref()));
            writes.for_each(|write| settlements.push(write));
        }
        let mut missed = Vec::new();
        for ((queues, publication), write) in joined {
            write.wait().await;
            match write.stored() {
                Err(QueueError::Deleted { .. }) => missed.push(Publication {
                    queues: self.successors(&queues)?,
                    is_transient: false,
                    ..publication.clone()
                }),
                stored => stored?,
            }
        }
        // The settlements have already applied in the same round, so failing now would lose the work. Publish the
        // missed messages to the lists that replaced their targets.
        self.publish(&missed).await.wait().await?;
        settlements.wait().await
    }

    /// The lists that have taken the names of deleted ones.
    fn successors(&self, queues: &Queues) -> Result<Queues, QueueError> {
        self.topology(|known| {
            let mut successors = Vec::new();
            for old in queues.iter().filter(|old| known.was_deleted(old.number)) {
                match known.queue(&old.path().vhost, &old.path().name) {
                    Ok(new) if new.topic().is_none() => successors.push(new.clone()),
                    Err(_) if old.delays_for.is_none() => {}
                    // Writing to a topic needs a right that nothing has checked.
                    _ => {
                        let reason = format!(
                            "{} was replaced during the commit and lacks the transaction's messages; the \
                             acknowledgements have applied",
                            old.path()
                        );
                        return Err(QueueError::Refused { reason });
                    }
                }
            }
            Ok(successors)
        })
    }

    /// Whether a target queue is deleted. This includes a queue that has deleted itself but is kept for its dead
    /// letters, which only its log knows.
    async fn has_deleted_target(
        self: &Arc<Self>,
        enqueues: &[(Queues, &Publication)],
    ) -> Result<bool, QueueError> {
        let targets = enqueues.iter().flat_map(|(queues, _)| queues);
        let targets: BTreeMap<_, _> = targets.map(|queue| (queue.number, queue)).collect();
        for queue in targets.values() {
            let settings = &queue.settings;
            if settings.dead_letters == DeadLetterPolicy::Forward
                && (settings.is_auto_delete || settings.unused_after.is_some())
            {
                let nothing = QueueOperation::Redrive(Some(Vec::new()));
                match self.operate_everywhere(queue, nothing).await {
                    Err(QueueError::Deleted { .. }) => return Ok(true),
                    other => other?,
                };
            }
        }
        Ok(self.topology(|known| targets.keys().any(|number| known.was_deleted(*number))))
    }

    fn settles_by_log(
        &self,
        settles: &[LeaseSettlement],
    ) -> Result<BTreeMap<QueueLogId, TransactionOperations>, QueueError> {
        let mut logs = BTreeMap::<_, TransactionOperations>::new();
        for LeaseSettlement { queue, leases, how } in settles {
            for (partition, runs) in runs_by_partition(leases) {
                let operations = logs.entry(self.log_of(queue, partition)?).or_default();
                operations.push((queue.clone(), QueueOperation::Settle(runs, *how)));
            }
        }
        Ok(logs)
    }

    /// Fails if a lease has ended, unless its queue was deleted. The check extends the leases, which changes nothing
    /// for a lease that lasts as long as its session.
    async fn check_held(self: &Arc<Self>, settles: &[LeaseSettlement]) -> Result<(), QueueError> {
        let mut extensions = Vec::new();
        for LeaseSettlement { queue, leases, .. } in settles {
            extensions.push(self.settle(queue, leases, Settlement::Extend(queue.lease)));
        }
        for extension in extensions {
            match extension.wait().await {
                Ok(faults) if !faults.is_empty() => return Err(leases_ended()),
                Ok(_) | Err(QueueError::Deleted { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

fn may_be_full(enqueues: &[(Queues, &Publication)]) -> bool {
    let mut queues = enqueues.iter().flat_map(|(queues, _)| queues);
    queues.any(|queue| queue.settings.overflow != QueueOverflow::DropHead)
}

pub(crate) fn leases_ended() -> QueueError {
    let reason =
        "the transaction settles a message whose lease has ended; another consumer may have it";
    QueueError::refused(reason)
}
