//! Acknowledges, rejects and requeues messages, and extends their leases, from any broker.

use std::collections::BTreeMap;
use std::sync::Arc;

use boxed::boxed;
use model::{Offset, PartitionIndex};
use queues::{
    LeaseClaim, LeaseFault, LeaseRun, MessageId, MessageRun, OperationReply, OwnerTag,
    QueueOperation, Settlement,
};
use topology::{QueueDefinition, QueueStorage};

use crate::freshness::REFRESH_WAIT_MAX;
use crate::logs::{PendingReply, push_run, split_settlement};
use crate::operate::{metadata_lags, refused};
use crate::{QueueError, QueueService};

/// A lease on one message of a queue.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MessageLease {
    pub partition: PartitionIndex,
    pub message: MessageId,
    pub claim: LeaseClaim,
}

/// Leases of one queue that end in the same way.
#[derive(Clone)]
pub struct LeaseSettlement {
    /// The queue.
    pub queue: Arc<QueueDefinition>,
    /// The leases.
    pub leases: Vec<MessageLease>,
    /// How the leases end.
    pub how: Settlement,
}

/// Consecutive messages whose leases a settlement named, but which were not held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SettlementFault {
    /// The messages' partition.
    pub partition: PartitionIndex,
    /// The messages.
    pub messages: MessageRun,
    /// Why the leases were not held.
    pub fault: LeaseFault,
}

type DeferredOperations = Vec<(PartitionIndex, QueueOperation)>;

/// A handle on a [`Settlement`] in flight. Dropping the handle does not cancel it.
pub struct SettlementHandle {
    queue: Arc<QueueDefinition>,
    pending: Vec<(PartitionIndex, PendingReply)>,
    /// Operations in partitions that the local metadata lacks. Only `wait` sends them.
    deferred: Option<(Arc<QueueService>, DeferredOperations)>,
    faults: Vec<SettlementFault>,
    error: Option<QueueError>,
    lingers: bool,
}

impl SettlementHandle {
    /// Waits until the settlement is committed, and returns the leases that were not held.
    pub async fn wait(mut self) -> Result<Vec<SettlementFault>, QueueError> {
        if let Some((service, deferred)) = self.deferred.take() {
            let is_current = service.broker.catch_up_metadata(REFRESH_WAIT_MAX).await;
            for (partition, what) in deferred {
                if service.has_partition(&self.queue, partition) {
                    self.submit(&service, partition, what);
                } else if is_current {
                    self.note_absent(partition, what);
                } else {
                    self.error = Some(metadata_lags(&self.queue));
                }
            }
        }
        for (partition, pending) in self.pending {
            pending.wait().await;
            match pending.reply()? {
                OperationReply::Settled(faults) => {
                    let faults = faults.into_iter();
                    (self.faults).extend(faults.map(|(messages, fault)| SettlementFault {
                        partition,
                        messages,
                        fault,
                    }));
                }
                OperationReply::Refused(refusal) => return Err(refused(&self.queue, refusal)),
                _ => {}
            }
        }
        self.error.map_or(Ok(self.faults), Err)
    }

    fn new(queue: &Arc<QueueDefinition>) -> Self {
        Self {
            queue: queue.clone(),
            pending: Vec::new(),
            deferred: None,
            faults: Vec::new(),
            error: None,
            lingers: false,
        }
    }

    fn submit(
        &mut self,
        service: &Arc<QueueService>,
        partition: PartitionIndex,
        mut what: QueueOperation,
    ) {
        if !service.has_partition(&self.queue, partition) {
            let may_be_new = |id| !service.broker.state(|state| state.was_deleted(id));
            if matches!(self.queue.storage, QueueStorage::Window { id, .. } if may_be_new(id)) {
                let new = || (service.clone(), Vec::new());
                let (_, deferred) = self.deferred.get_or_insert_with(new);
                deferred.push((partition, what));
            } else {
                self.note_absent(partition, what);
            }
            return;
        }
        match service.log_of(&self.queue, partition) {
            Ok(log) => {
                let link = service.queue_link(&log);
                // Each part has its own reply, so that all faults are reported.
                while let Some(part) = split_settlement(&mut what) {
                    self.pending
                        .push((partition, link.submit(&self.queue, part)));
                }
                let last = match self.lingers {
                    true => link.submit_lingering(&self.queue, what),
                    false => link.submit(&self.queue, what),
                };
                self.pending.push((partition, last));
            }
            Err(error) => self.error = Some(error),
        }
    }

    /// Reports the leases of a partition that the queue does not have.
    fn note_absent(&mut self, partition: PartitionIndex, what: QueueOperation) {
        if let QueueOperation::Settle(runs, _) = what {
            let unknown = |run: LeaseRun| SettlementFault {
                partition,
                messages: run.messages,
                fault: LeaseFault::Unknown,
            };
            self.faults.extend(runs.into_iter().map(unknown));
        }
    }
}

impl QueueService {
    /// Ends or extends leases, ordered after this broker's earlier operations on the queue.
    pub fn settle(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        leases: &[MessageLease],
        how: Settlement,
    ) -> SettlementHandle {
        let mut settling = SettlementHandle::new(queue);
        for (partition, runs) in runs_by_partition(leases) {
            settling.submit(self, partition, QueueOperation::Settle(runs, how));
        }
        settling
    }

    /// Acknowledges a message when no delivery is waiting for that. The acknowledgement shares the round of the log's
    /// next operation, if that comes within a millisecond.
    pub fn accept_lingering(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        lease: MessageLease,
    ) -> SettlementHandle {
        let mut settling = SettlementHandle {
            lingers: true,
            ..SettlementHandle::new(queue)
        };
        let messages = MessageRun::one(lease.message);
        let claim = lease.claim;
        let accept = QueueOperation::Settle(vec![LeaseRun { messages, claim }], Settlement::Accept);
        settling.submit(self, lease.partition, accept);
        settling
    }

    /// Like [`QueueService::settle`], for runs in one partition.
    pub fn settle_runs(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        partition: PartitionIndex,
        runs: Vec<LeaseRun>,
        how: Settlement,
    ) -> SettlementHandle {
        let mut settling = SettlementHandle::new(queue);
        settling.submit(self, partition, QueueOperation::Settle(runs, how));
        settling
    }

    /// Ends all leases that an owner holds in one partition, each as a failed delivery.
    pub(crate) fn release_owner(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        partition: PartitionIndex,
        owner: OwnerTag,
    ) -> SettlementHandle {
        let mut settling = SettlementHandle::new(queue);
        settling.submit(self, partition, QueueOperation::ReleaseOwner(owner));
        settling
    }

    /// Restarts one partition of a window at an offset, and ends its leases.
    #[boxed]
    pub async fn reset_window(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        partition: PartitionIndex,
        to: Offset,
    ) -> Result<(), QueueError> {
        let mut settling = SettlementHandle::new(queue);
        settling.submit(self, partition, QueueOperation::ResetWindow(Some(to)));
        settling.wait().await.map(drop)
    }
}

/// Joins consecutive leases with the same claim.
pub(crate) fn runs_by_partition(
    leases: &[MessageLease],
) -> BTreeMap<PartitionIndex, Vec<LeaseRun>> {
    let mut partitions = BTreeMap::<_, Vec<LeaseRun>>::new();
    for lease in leases {
        let runs = partitions.entry(lease.partition).or_default();
        let messages = MessageRun::one(lease.message);
        let claim = lease.claim;
        push_run(runs, LeaseRun { messages, claim });
    }
    partitions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leases_join_only_within_a_partition_and_a_serial() {
        let leases = [(0, 5, 1), (1, 6, 1), (0, 6, 1), (0, 7, 2), (0, 9, 2)];
        let leases = leases.map(|(partition, message, serial)| MessageLease {
            partition: PartitionIndex::new(partition),
            message: MessageId(message),
            claim: LeaseClaim::Serial(serial),
        });
        let shape = |runs: Vec<LeaseRun>| -> Vec<_> {
            let runs = runs.iter().map(|run| run.messages);
            runs.map(|run| (run.first.0, run.count)).collect()
        };
        let found: Vec<_> = runs_by_partition(&leases)
            .into_values()
            .map(shape)
            .collect();
        assert_eq!(found, [vec![(5, 2), (7, 1), (9, 1)], vec![(6, 1)]]);
    }
}
