//! Ends and extends leases, with a result for each.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::PartitionIndex;
use model::access::Operation;
use queue_service::{
    LeaseFault, MessageId, MessageLease, QueueDefinition, Settlement, SettlementFault,
    SettlementHandle,
};
use rpc::{InvalidField, Reason, v1};

use super::{QueueRpcService, fields};
use crate::access::GrpcCaller;

/// The leases of one partition that go to the broker, each with its position in the request.
type PartitionLeases = BTreeMap<MessageId, (usize, MessageLease)>;

/// A settlement that has been submitted.
pub(super) struct PendingSettlement {
    queue: Arc<QueueDefinition>,
    results: Vec<v1::LeaseResult>,
    /// One per partition, since each can fail alone.
    handles: Vec<(PartitionLeases, SettlementHandle)>,
}

impl QueueRpcService {
    pub(super) async fn accept_messages(
        &self,
        caller: &GrpcCaller,
        request: v1::AcknowledgeRequest,
    ) -> Result<v1::AcknowledgeResponse, v1::Error> {
        let queue = self
            .find(caller, Operation::Read, &request.vhost, &request.queue)
            .await?;
        let pending = self.settle(&queue, request.leases, Settlement::Accept)?;
        let results = pending.results().await;
        Ok(v1::AcknowledgeResponse { results })
    }

    pub(super) async fn return_messages(
        &self,
        caller: &GrpcCaller,
        request: v1::ReleaseRequest,
    ) -> Result<v1::ReleaseResponse, v1::Error> {
        let queue = self
            .find(caller, Operation::Read, &request.vhost, &request.queue)
            .await?;
        let how = release("delay_ms", request.delay_ms, request.uncounted)?;
        let pending = self.settle(&queue, request.leases, how)?;
        let results = pending.results().await;
        Ok(v1::ReleaseResponse { results })
    }

    pub(super) async fn reject_messages(
        &self,
        caller: &GrpcCaller,
        request: v1::RejectRequest,
    ) -> Result<v1::RejectResponse, v1::Error> {
        let queue = self
            .find(caller, Operation::Read, &request.vhost, &request.queue)
            .await?;
        let pending = self.settle(&queue, request.leases, Settlement::Reject)?;
        let results = pending.results().await;
        Ok(v1::RejectResponse { results })
    }

    pub(super) async fn extend_leases(
        &self,
        caller: &GrpcCaller,
        request: v1::ExtendLeaseRequest,
    ) -> Result<v1::ExtendLeaseResponse, v1::Error> {
        let queue = self
            .find(caller, Operation::Read, &request.vhost, &request.queue)
            .await?;
        let how = Settlement::Extend(fields::lease_or_default(request.lease_ms, &queue)?);
        let pending = self.settle(&queue, request.leases, how)?;
        let results = pending.results().await;
        Ok(v1::ExtendLeaseResponse { results })
    }

    /// Submits a settlement, after those of earlier calls.
    pub(super) fn settle(
        &self,
        queue: &Arc<QueueDefinition>,
        leases: Vec<String>,
        how: Settlement,
    ) -> Result<PendingSettlement, InvalidField> {
        fields::check_entries("leases", &leases)?;
        let result = |lease| v1::LeaseResult { lease, error: None };
        let mut results: Vec<_> = leases.into_iter().map(result).collect();
        let submit = |leases: PartitionLeases| {
            let ordered: Vec<_> = leases.values().map(|(_, lease)| *lease).collect();
            (leases, self.queues.settle(queue, &ordered, how))
        };
        let partitions = by_partition(queue, &mut results).into_values();
        Ok(PendingSettlement {
            queue: Arc::clone(queue),
            handles: partitions.map(submit).collect(),
            results,
        })
    }
}

pub(super) fn release(
    field: &str,
    delay_ms: Option<i64>,
    is_uncounted: bool,
) -> Result<Settlement, InvalidField> {
    match (delay_ms, is_uncounted) {
        (None, true) => Ok(Settlement::Requeue),
        (None, false) => Ok(Settlement::Fail(None)),
        (Some(delay), false) => Ok(Settlement::Fail(Some(fields::duration(field, delay)?))),
        (Some(delay), true) => Err(InvalidField::new(
            field,
            delay,
            "none in an uncounted release",
        )),
    }
}

/// Selects at most one lease per message, because the broker reports faults by message, and gives the others their error.
fn by_partition(
    queue: &QueueDefinition,
    results: &mut [v1::LeaseResult],
) -> BTreeMap<PartitionIndex, PartitionLeases> {
    let mut valid = Vec::new();
    for (at, result) in results.iter_mut().enumerate() {
        match fields::parse_lease_id(&result.lease) {
            // No run of messages can hold the highest id.
            Some((_, lease)) if lease.message.0 == u64::MAX => {
                result.error = Some(not_held(queue, LeaseFault::Unknown));
            }
            Some((number, lease)) if number == queue.number => valid.push((at, lease)),
            Some(_) => result.error = Some(foreign(queue)),
            None => {
                let (text, expected) = (result.lease.escape_debug(), "the `lease` of a message");
                result.error = Some(InvalidField::new("lease", text, expected).into());
            }
        }
    }
    // Serials grow, so only a message's highest can still hold.
    valid.sort_by_key(|(_, lease)| std::cmp::Reverse(fields::serial(lease)));
    let mut partitions = BTreeMap::<_, PartitionLeases>::new();
    for (at, lease) in valid {
        let leases = partitions.entry(lease.partition).or_default();
        let (chosen_at, chosen) = *leases.entry(lease.message).or_insert((at, lease));
        if chosen_at != at {
            results[at].error = Some(match chosen == lease {
                true => InvalidField::new("lease", "repeated", "each lease once").into(),
                false => not_held(queue, LeaseFault::Ended),
            });
        }
    }
    partitions
}

impl PendingSettlement {
    pub(super) async fn results(mut self) -> Vec<v1::LeaseResult> {
        for (leases, handle) in self.handles {
            let faults = match handle.wait().await.map_err(rpc_errors::queue) {
                Ok(faults) => faults,
                Err(error) => {
                    for (at, _) in leases.values() {
                        self.results[*at].error = Some(error.clone());
                    }
                    continue;
                }
            };
            for SettlementFault {
                messages: run,
                fault,
                ..
            } in faults
            {
                let from_first = leases.range(run.first..);
                let in_run =
                    from_first.take_while(|(id, _)| id.0 - run.first.0 < u64::from(run.count));
                for (_, (at, _)) in in_run {
                    self.results[*at].error = Some(not_held(&self.queue, fault));
                }
            }
        }
        self.results
    }
}

fn not_held(queue: &QueueDefinition, fault: LeaseFault) -> v1::Error {
    let (reason, message) = match fault {
        LeaseFault::Ended => (
            Reason::LeaseExpired,
            "the lease has ended, and another worker may get its message; extend leases in time, or ask for longer ones",
        ),
        LeaseFault::Unknown => (
            Reason::UnknownLease,
            "the lease's message is not in the queue: it was acknowledged or dropped, or never existed",
        ),
    };
    v1::Error::new(reason, message).with("queue", &queue.path().name)
}

fn foreign(queue: &QueueDefinition) -> v1::Error {
    let path = queue.path();
    let message = format!("the lease is not of {path}, but of another or a deleted queue");
    v1::Error::new(Reason::UnknownLease, message).with("queue", &path.name)
}
