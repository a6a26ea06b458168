//! Adds partitions to topics.

use kafka_wire::ErrorCode;
use kafka_wire::messages::create_partitions::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopic,
    CreatePartitionsTopicResult,
};
use model::access::Operation;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::rights::{self, KafkaRefusal, TopicChangeQuota};
use crate::{failure, numbers};

/// First version with `ThrottlingQuotaExceeded`.
const STRICT_QUOTA_SINCE: i16 = 3;

impl KafkaHandler for CreatePartitionsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> CreatePartitionsResponse {
        rights::allow_empty(call, &self.topics);
        let mut results = Vec::new();
        for wanted in self.topics {
            let grown = grow(&wanted, self.validate_only, call).await;
            let (error_code, error_message) = call.error_fields(grown.err());
            results.push(CreatePartitionsTopicResult {
                name: wanted.name,
                error_code,
                error_message,
            });
        }
        CreatePartitionsResponse {
            results,
            ..CreatePartitionsResponse::default()
        }
    }
}

async fn grow(
    wanted: &CreatePartitionsTopic,
    validate_only: bool,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    let name = rights::topic(call, Operation::Alter, &wanted.name)?;
    let by_hand = wanted.assignments.as_ref().map(|all| {
        let placed = all.iter().map(|one| numbers::replicas(&one.broker_ids));
        placed.collect::<Option<Vec<_>>>()
    });
    let placement = match by_hand {
        Some(None) => return Err(ErrorCode::InvalidReplicaAssignment.into()),
        placed => placed.flatten(),
    };
    let total = numbers::non_negative(wanted.count);
    let placement = placement.as_deref();
    let added = call
        .broker
        .partition_count(&name)
        .and_then(|have| total.checked_sub(have));
    if let Some((placed, added @ 1..)) = placement.zip(added)
        && placed.len() != added as usize
    {
        let reason = format!(
            "{added} partitions are added, and {} are assigned",
            placed.len()
        );
        return Err(KafkaRefusal::new(
            ErrorCode::InvalidReplicaAssignment,
            reason,
        ));
    }
    if validate_only {
        return Ok(call.broker.check_partitions(&name, total, placement)?);
    }
    let quota = TopicChangeQuota::new(call, STRICT_QUOTA_SINCE);
    quota.admit()?;
    let grown = call.broker.create_partitions(&name, total, placement).await;
    let code = failure::of_change(&grown);
    rights::audit(
        call,
        code,
        format_args!("extended topic `{name}` to {total} partitions"),
    );
    grown?;
    quota.charge(added.unwrap_or(0).into());
    Ok(())
}
