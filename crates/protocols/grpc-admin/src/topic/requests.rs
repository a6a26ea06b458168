//! Validates topic requests.

use broker::CreateTopic;
use grpc_api::access::GrpcCaller;
use model::access::{Operation, Resource};
use model::{Offset, PartitionIndex, TopicName};
use rpc::{InvalidField, v1};

pub(crate) struct Deletion {
    pub(super) topic: TopicName,
    pub(super) partition: PartitionIndex,
    /// `None` deletes all committed records.
    pub(super) before: Option<Offset>,
}

/// Validates a topic's name and checks the caller's right on it.
pub(crate) async fn allowed_name(
    caller: &GrpcCaller,
    operation: Operation,
    topic: &str,
) -> Result<TopicName, v1::Error> {
    let name = TopicName::new(topic)?;
    caller.check(operation, Resource::topic(topic)).await?;
    Ok(name)
}

pub(crate) fn count(field: &str, value: i32) -> Result<u32, InvalidField> {
    u32::try_from(value).map_err(|_| InvalidField::new(field, value, "1 or more"))
}

/// Upper limits are checked later, against the cluster metadata.
pub(crate) fn create(request: v1::CreateTopicRequest) -> Result<CreateTopic, v1::Error> {
    let name = TopicName::new(&request.name)?;
    let partitions = request.partitions.map(|number| count("partitions", number));
    let replicas = request.replication_factor.map(|number| {
        u16::try_from(number).map_err(|_| {
            InvalidField::new("replication_factor", number, "1 to the number of brokers")
        })
    });
    Ok(CreateTopic {
        name,
        partitions: partitions.transpose()?,
        replication_factor: replicas.transpose()?,
        placement: None,
        configs: request.configs.into_iter().collect(),
        validate_only: request.validate_only,
    })
}

pub(crate) fn delete_records(
    request: &v1::DeleteRecordsRequest,
) -> Result<Vec<Deletion>, v1::Error> {
    if request.partitions.is_empty() {
        return Err(InvalidField::missing("partitions", "at least one partition").into());
    }
    let one = |(index, wanted): (usize, &v1::DeleteRecordsPartition)| {
        let within = |error: InvalidField| error.within(format_args!("partitions[{index}]"));
        let before = wanted
            .before_offset
            .map(|offset| rpc::offset("before_offset", offset));
        Ok(Deletion {
            topic: TopicName::new(&wanted.topic)?,
            partition: rpc::partition("partition", wanted.partition).map_err(within)?,
            before: before.transpose().map_err(within)?,
        })
    };
    request.partitions.iter().enumerate().map(one).collect()
}
