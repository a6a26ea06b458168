//! Request handlers, one module per Kafka API.

mod alter_configs;
mod alter_partition_reassignments;
mod alter_replica_log_dirs;
pub(crate) mod api_versions;
mod broker_configs;
mod configs;
mod consumer_group_describe;
mod consumer_group_heartbeat;
mod create_partitions;
mod create_topics;
mod delete_groups;
mod delete_records;
mod delete_topics;
mod describe_cluster;
mod describe_configs;
mod describe_groups;
mod describe_log_dirs;
mod describe_topic_partitions;
mod elect_leaders;
mod fetch;
mod find_coordinator;
mod heartbeat;
mod incremental_alter_configs;
mod init_producer_id;
mod join_group;
mod leave_group;
mod list_groups;
mod list_offsets;
mod list_partition_reassignments;
mod metadata;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod offset_for_leader_epoch;
mod operations;
pub(crate) mod produce;
mod sync_group;

use broker::{PartitionReader, ProduceSession};
use kafka_wire::{Api, ApiRequest, Wire, WireReader, WireWriter, messages};

use crate::call::KafkaRequestContext;
use crate::closed::KafkaCloseReason;
use crate::reply::KafkaReply;

pub(crate) trait KafkaHandler: ApiRequest {
    /// Handles the request. Errors are codes in the response.
    fn handle(self, call: &KafkaRequestContext) -> impl Future<Output = Self::Response> + Send;
}

/// Decodes a request. Ignores trailing bytes, as Kafka does: librdkafka sends some.
fn read<R: ApiRequest>(mut body: WireReader, version: i16) -> Result<R, KafkaCloseReason> {
    let read = R::read(&mut body, R::API.form(version));
    read.map_err(|reason| KafkaCloseReason::Malformed {
        api: R::API.name(),
        version,
        reason,
    })
}

async fn handle<R>(
    body: WireReader,
    call: &KafkaRequestContext,
) -> Result<KafkaReply, KafkaCloseReason>
where
    R: KafkaHandler + Send,
    R::Response: Send,
{
    let request = read::<R>(body, call.version)?;
    if needs_fresh_metadata(R::API) {
        call.broker.refresh_metadata().await;
    }
    let response = request.handle(call).await;
    let mut written = WireWriter::default();
    response.write(&mut written, R::API.form(call.version))?;
    Ok(KafkaReply::Ready(written))
}

/// Whether the request reads cluster metadata or bases a change on it. All brokers must agree right after a change.
const fn needs_fresh_metadata(api: Api) -> bool {
    matches!(
        api,
        Api::Metadata
            | Api::DescribeTopicPartitions
            | Api::DescribeConfigs
            | Api::ListPartitionReassignments
            | Api::CreateTopics
            | Api::DeleteTopics
            | Api::CreatePartitions
            | Api::AlterConfigs
            | Api::IncrementalAlterConfigs
            | Api::AlterPartitionReassignments
            | Api::AlterReplicaLogDirs
            | Api::DescribeLogDirs
            | Api::DescribeCluster
            | Api::ElectLeaders
            | Api::DeleteRecords
    )
}

macro_rules! handled {
    ($($Name:ident: $module:ident::$ApiRequest:ident;)*) => {
        /// Dispatches a request of a supported version.
        pub(crate) async fn answer(
            api: Api,
            body: WireReader,
            call: &KafkaRequestContext,
            session: &mut ProduceSession<produce::ProduceResponseIndex>,
            reader: &mut PartitionReader,
        ) -> Result<KafkaReply, KafkaCloseReason> {
            match api {
                Api::Produce => produce::submit(body, call, session).await,
                Api::Fetch => fetch::answer(read(body, call.version)?, call, reader).await,
                // Boxed, so that a connection's future is not as large as the largest handler's.
                $(Api::$Name => Box::pin(handle::<messages::$module::$ApiRequest>(body, call)).await,)*
            }
        }
    };
}

handled! {
    ListOffsets: list_offsets::ListOffsetsRequest;
    Metadata: metadata::MetadataRequest;
    OffsetCommit: offset_commit::OffsetCommitRequest;
    OffsetFetch: offset_fetch::OffsetFetchRequest;
    FindCoordinator: find_coordinator::FindCoordinatorRequest;
    JoinGroup: join_group::JoinGroupRequest;
    Heartbeat: heartbeat::HeartbeatRequest;
    LeaveGroup: leave_group::LeaveGroupRequest;
    SyncGroup: sync_group::SyncGroupRequest;
    DescribeGroups: describe_groups::DescribeGroupsRequest;
    ListGroups: list_groups::ListGroupsRequest;
    ApiVersions: api_versions::ApiVersionsRequest;
    CreateTopics: create_topics::CreateTopicsRequest;
    DeleteTopics: delete_topics::DeleteTopicsRequest;
    DeleteRecords: delete_records::DeleteRecordsRequest;
    InitProducerId: init_producer_id::InitProducerIdRequest;
    OffsetForLeaderEpoch: offset_for_leader_epoch::OffsetForLeaderEpochRequest;
    DescribeConfigs: describe_configs::DescribeConfigsRequest;
    AlterConfigs: alter_configs::AlterConfigsRequest;
    AlterReplicaLogDirs: alter_replica_log_dirs::AlterReplicaLogDirsRequest;
    DescribeLogDirs: describe_log_dirs::DescribeLogDirsRequest;
    CreatePartitions: create_partitions::CreatePartitionsRequest;
    DeleteGroups: delete_groups::DeleteGroupsRequest;
    ElectLeaders: elect_leaders::ElectLeadersRequest;
    IncrementalAlterConfigs: incremental_alter_configs::IncrementalAlterConfigsRequest;
    AlterPartitionReassignments: alter_partition_reassignments::AlterPartitionReassignmentsRequest;
    ListPartitionReassignments: list_partition_reassignments::ListPartitionReassignmentsRequest;
    OffsetDelete: offset_delete::OffsetDeleteRequest;
    DescribeCluster: describe_cluster::DescribeClusterRequest;
    ConsumerGroupHeartbeat: consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
    ConsumerGroupDescribe: consumer_group_describe::ConsumerGroupDescribeRequest;
    DescribeTopicPartitions: describe_topic_partitions::DescribeTopicPartitionsRequest;
}
