//! Finds the transactions that hold readers back.

use std::time::Duration;

use grpc_api::access::GrpcCaller;
use grpc_api::transaction::{description, may_describe_id};
use rpc::{v1, wire_offset, wire_partition, wire_producer};
use transaction_service::hanging_transactions;

use super::MonitorService;

/// A transaction that is open for longer is a finding.
const OPEN_MAX: Duration = Duration::from_secs(5 * 60);

/// Shorter than another broker waits for the sample.
const CONFIRM_WAIT_MAX: Duration = Duration::from_millis(400);

const HANGING_MAX: usize = 100;

impl MonitorService {
    /// The visible transactions that have been open for too long, oldest first, by the local replicas of the coordinators.
    pub(super) fn old_transactions(
        &self,
        caller: &GrpcCaller,
    ) -> Vec<v1::DescribeTransactionResponse> {
        let (now, mut old) = (self.clock.now(), Vec::new());
        self.broker.visit_coordinators(&mut |coordinator| {
            let open = coordinator.open_transactions();
            let overdue = open.filter(|(_, record)| record.since.plus(OPEN_MAX) < now);
            old.extend(overdue.map(|(id, record)| (id.clone(), record.clone())));
        });
        old.retain(|(id, _)| may_describe_id(caller, id));
        old.sort_by_key(|(_, record)| record.since);
        old.iter()
            .map(|(id, record)| description(&self.broker, caller, id, record, now))
            .collect()
    }

    pub(super) fn may_describe_all_transactions(&self, caller: &GrpcCaller) -> bool {
        let mut may = true;
        self.broker.visit_coordinators(&mut |coordinator| {
            may &= coordinator
                .open_transactions()
                .all(|(id, _)| may_describe_id(caller, id));
        });
        may
    }

    /// Those in the partitions led here that are confirmed to hang.
    pub(super) async fn hanging_transactions(&self) -> Vec<v1::HangingTransactionSample> {
        let found = hanging_transactions(&self.broker, CONFIRM_WAIT_MAX).await;
        let found = found.iter().flatten().take(HANGING_MAX);
        let samples = found.map(|it| v1::HangingTransactionSample {
            topic: it.partition.topic.to_string(),
            partition: wire_partition(it.partition.partition),
            producer_id: wire_producer(it.producer.id),
            first_offset: wire_offset(it.first_offset),
        });
        samples.collect()
    }
}
