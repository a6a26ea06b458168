//! Converts topic, partition and broker descriptions to protobuf.

use broker::{
    At, BrokerAdminState, ConfigSource, DeleteRecordsError, DoubtDetails, DoubtStatus,
    LossAcceptance, PartitionDetails, TopicConfigDescription, TopicDetails,
};
use grpc_api::failure;
use grpc_api::numbers::{broker_id, count};
use model::{BrokerId, Offset, PartitionIndex};
use rpc::{v1, wire_offset};

/// A topic, with its configs where it has them.
pub(crate) fn topic(topic: TopicDetails) -> v1::TopicInfo {
    v1::TopicInfo {
        name: topic.name.to_string(),
        id: topic.id.map(|id| id.to_string()).unwrap_or_default(),
        replication_factor: i32::from(topic.replication_factor),
        partitions: topic.partitions.into_iter().map(partition).collect(),
        configs: topic.configs.into_iter().map(config).collect(),
    }
}

fn partition(partition: PartitionDetails) -> v1::PartitionInfo {
    let ids = |ids: Vec<BrokerId>| ids.into_iter().map(broker_id).collect();
    v1::PartitionInfo {
        partition: rpc::wire_partition(partition.partition),
        leader: partition.leader.map(broker_id),
        replicas: ids(partition.replicas),
        in_sync: ids(partition.in_sync),
        log_start: wire_offset(partition.log_start),
        high_watermark: wire_offset(partition.high_watermark),
        leader_epoch: i64::from(partition.term.as_leader_epoch()),
        bytes: count(partition.bytes),
        lacks_statistics: !partition.has_current_offsets,
        adding: ids(partition.adding),
        removing: ids(partition.removing),
        epoch: count(partition.epoch),
        error: partition.problem.as_ref().map(failure::partition),
        doubts: partition.doubts.iter().map(doubt).collect(),
    }
}

fn doubt(doubt: &DoubtDetails) -> v1::ReplicaDoubt {
    let state = match doubt.state {
        DoubtStatus::Open => v1::DoubtState::Open,
        DoubtStatus::Accepted => v1::DoubtState::Accepted,
        DoubtStatus::Lost => v1::DoubtState::Lost,
    };
    v1::ReplicaDoubt {
        broker: broker_id(doubt.broker),
        state: state.into(),
        since: count(doubt.since),
    }
}

pub(super) fn accepted_loss(loss: LossAcceptance) -> v1::AcceptedLoss {
    v1::AcceptedLoss {
        partition: rpc::wire_partition(loss.partition),
        brokers: loss.brokers.into_iter().map(broker_id).collect(),
        leader: loss.leader.map(broker_id),
    }
}

fn config(config: TopicConfigDescription) -> v1::TopicConfig {
    v1::TopicConfig {
        name: config.name.to_owned(),
        value: config.value,
        is_set: config.source == ConfigSource::Topic,
        note: config.note.unwrap_or_default(),
        default_value: config.default,
        documentation: config.documentation.to_owned(),
    }
}

pub(crate) fn broker(broker: &broker::BrokerOverview) -> v1::BrokerInfo {
    v1::BrokerInfo {
        id: broker_id(broker.id),
        grpc_address: broker.grpc_address.clone(),
        rack: broker.rack.clone().unwrap_or_default(),
        state: broker_state(broker).into(),
        leaders: count(broker.leaders),
        replicas: count(broker.replicas),
        disk_bytes: broker.disk_bytes.map(count),
        peer_address: broker.peer_address.clone(),
        needed_by: count(broker.needed_by),
        leads_alone: count(broker.leads_alone),
        must_return_for: count(broker.must_return_for),
        is_needed_by_metadata: broker.is_needed_by_metadata,
    }
}

/// If several states apply, returns the last one in the API's enum.
fn broker_state(broker: &broker::BrokerOverview) -> v1::BrokerState {
    match broker.state {
        BrokerAdminState::Decommissioned => v1::BrokerState::Decommissioned,
        _ if !broker.is_reachable => v1::BrokerState::Unreachable,
        BrokerAdminState::Decommissioning => v1::BrokerState::Decommissioning,
        BrokerAdminState::Draining { .. } => v1::BrokerState::Drained,
        BrokerAdminState::Active => v1::BrokerState::Active,
    }
}

/// A partition's new log start, or the error.
pub(super) fn log_start(
    topic: &str,
    partition: PartitionIndex,
    deleted: Result<Offset, At<DeleteRecordsError>>,
) -> v1::LogStartResult {
    let (log_start, error) = match deleted {
        Ok(log_start) => (wire_offset(log_start), None),
        Err(error) => (0, Some(failure::delete_records(&error))),
    };
    v1::LogStartResult {
        topic: topic.to_owned(),
        partition: rpc::wire_partition(partition),
        log_start,
        error,
        leader: None,
    }
}
