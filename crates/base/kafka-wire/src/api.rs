//! The supported APIs and their versions.

use std::ops::RangeInclusive;

use crate::messages;
use crate::wire::{Form, Wire};

/// A request and its response type.
pub trait ApiRequest: Wire {
    /// The request's API.
    const API: Api;
    /// The response type.
    type Response: Wire;

    /// Sets the response's `throttle_time_ms` (KIP-219). A few responses have none.
    fn set_throttle_time(response: &mut Self::Response, milliseconds: i32);
}

/// An operation that is generic over the request type.
pub trait Visitor {
    /// The operation's result.
    type Output;

    /// Runs the operation for one request type.
    fn visit<R: ApiRequest>(self) -> Self::Output;
}

macro_rules! set_throttle_time {
    (SaslHandshake) => {
        fn set_throttle_time(_: &mut Self::Response, _: i32) {}
    };
    (SaslAuthenticate) => {
        fn set_throttle_time(_: &mut Self::Response, _: i32) {}
    };
    (WriteTxnMarkers) => {
        fn set_throttle_time(_: &mut Self::Response, _: i32) {}
    };
    ($Name:ident) => {
        fn set_throttle_time(response: &mut Self::Response, milliseconds: i32) {
            response.throttle_time_ms = milliseconds;
        }
    };
}

macro_rules! apis {
    ($($Name:ident = $key:literal, $module:ident::{$ApiRequest:ident, $Response:ident}, $versions:expr, flexible from $flexible:expr;)*) => {
        /// A Kafka API. The discriminant is its API key.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[allow(missing_docs, reason = "its module says what it is for")]
        pub enum Api {
            $($Name = $key,)*
        }

        impl Api {
            /// Every API, sorted by key.
            pub const ALL: &[Self] = &[$(Self::$Name,)*];

            /// The API with this key, if supported.
            pub const fn of_key(key: i16) -> Option<Self> {
                match key {
                    $($key => Some(Self::$Name),)*
                    _ => None,
                }
            }

            /// The supported versions.
            pub const fn versions(self) -> RangeInclusive<i16> {
                match self {
                    $(Self::$Name => $versions,)*
                }
            }

            /// The API's name.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$Name => stringify!($Name),)*
                }
            }

            /// The encoding of a version.
            pub const fn form(self, version: i16) -> Form {
                let flexible_from = match self {
                    $(Self::$Name => $flexible,)*
                };
                Form {
                    version,
                    is_flexible: version >= flexible_from,
                }
            }

            /// Calls `visitor` with this API's request type.
            pub fn visit<V: Visitor>(self, visitor: V) -> V::Output {
                match self {
                    $(Self::$Name => visitor.visit::<messages::$module::$ApiRequest>(),)*
                }
            }
        }

        $(impl ApiRequest for messages::$module::$ApiRequest {
            const API: Api = Api::$Name;
            type Response = messages::$module::$Response;

            set_throttle_time!($Name);
        })*
    };
}

apis! {
    Produce = 0, produce::{ProduceRequest, ProduceResponse}, 3..=13, flexible from 9;
    Fetch = 1, fetch::{FetchRequest, FetchResponse}, 4..=17, flexible from 12;
    ListOffsets = 2, list_offsets::{ListOffsetsRequest, ListOffsetsResponse}, 1..=10, flexible from 6;
    Metadata = 3, metadata::{MetadataRequest, MetadataResponse}, 0..=13, flexible from 9;
    OffsetCommit = 8, offset_commit::{OffsetCommitRequest, OffsetCommitResponse}, 2..=10, flexible from 8;
    OffsetFetch = 9, offset_fetch::{OffsetFetchRequest, OffsetFetchResponse}, 1..=10, flexible from 6;
    FindCoordinator = 10, find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse}, 0..=6, flexible from 3;
    JoinGroup = 11, join_group::{JoinGroupRequest, JoinGroupResponse}, 0..=9, flexible from 6;
    Heartbeat = 12, heartbeat::{HeartbeatRequest, HeartbeatResponse}, 0..=4, flexible from 4;
    LeaveGroup = 13, leave_group::{LeaveGroupRequest, LeaveGroupResponse}, 0..=5, flexible from 4;
    SyncGroup = 14, sync_group::{SyncGroupRequest, SyncGroupResponse}, 0..=5, flexible from 4;
    DescribeGroups = 15, describe_groups::{DescribeGroupsRequest, DescribeGroupsResponse}, 0..=6, flexible from 5;
    ListGroups = 16, list_groups::{ListGroupsRequest, ListGroupsResponse}, 0..=5, flexible from 3;
    SaslHandshake = 17, sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse}, 0..=1, flexible from i16::MAX;
    ApiVersions = 18, api_versions::{ApiVersionsRequest, ApiVersionsResponse}, 0..=4, flexible from 3;
    CreateTopics = 19, create_topics::{CreateTopicsRequest, CreateTopicsResponse}, 2..=7, flexible from 5;
    DeleteTopics = 20, delete_topics::{DeleteTopicsRequest, DeleteTopicsResponse}, 1..=6, flexible from 4;
    DeleteRecords = 21, delete_records::{DeleteRecordsRequest, DeleteRecordsResponse}, 0..=2, flexible from 2;
    InitProducerId = 22, init_producer_id::{InitProducerIdRequest, InitProducerIdResponse}, 0..=5, flexible from 2;
    OffsetForLeaderEpoch = 23, offset_for_leader_epoch::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse}, 2..=4, flexible from 4;
    AddPartitionsToTxn = 24, add_partitions_to_txn::{AddPartitionsToTxnRequest, AddPartitionsToTxnResponse}, 0..=3, flexible from 3;
    AddOffsetsToTxn = 25, add_offsets_to_txn::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse}, 0..=4, flexible from 3;
    EndTxn = 26, end_txn::{EndTxnRequest, EndTxnResponse}, 0..=5, flexible from 3;
    WriteTxnMarkers = 27, write_txn_markers::{WriteTxnMarkersRequest, WriteTxnMarkersResponse}, 1..=1, flexible from 1;
    TxnOffsetCommit = 28, txn_offset_commit::{TxnOffsetCommitRequest, TxnOffsetCommitResponse}, 0..=5, flexible from 3;
    DescribeAcls = 29, describe_acls::{DescribeAclsRequest, DescribeAclsResponse}, 0..=3, flexible from 2;
    CreateAcls = 30, create_acls::{CreateAclsRequest, CreateAclsResponse}, 0..=3, flexible from 2;
    DeleteAcls = 31, delete_acls::{DeleteAclsRequest, DeleteAclsResponse}, 0..=3, flexible from 2;
    DescribeConfigs = 32, describe_configs::{DescribeConfigsRequest, DescribeConfigsResponse}, 1..=4, flexible from 4;
    AlterConfigs = 33, alter_configs::{AlterConfigsRequest, AlterConfigsResponse}, 0..=2, flexible from 2;
    AlterReplicaLogDirs = 34, alter_replica_log_dirs::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse}, 1..=2, flexible from 2;
    DescribeLogDirs = 35, describe_log_dirs::{DescribeLogDirsRequest, DescribeLogDirsResponse}, 1..=4, flexible from 2;
    SaslAuthenticate = 36, sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse}, 0..=2, flexible from 2;
    CreatePartitions = 37, create_partitions::{CreatePartitionsRequest, CreatePartitionsResponse}, 0..=3, flexible from 2;
    DeleteGroups = 42, delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse}, 0..=2, flexible from 2;
    ElectLeaders = 43, elect_leaders::{ElectLeadersRequest, ElectLeadersResponse}, 0..=2, flexible from 2;
    IncrementalAlterConfigs = 44, incremental_alter_configs::{IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse}, 0..=1, flexible from 1;
    AlterPartitionReassignments = 45, alter_partition_reassignments::{AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse}, 0..=0, flexible from 0;
    ListPartitionReassignments = 46, list_partition_reassignments::{ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse}, 0..=0, flexible from 0;
    OffsetDelete = 47, offset_delete::{OffsetDeleteRequest, OffsetDeleteResponse}, 0..=0, flexible from i16::MAX;
    DescribeClientQuotas = 48, describe_client_quotas::{DescribeClientQuotasRequest, DescribeClientQuotasResponse}, 0..=1, flexible from 1;
    AlterClientQuotas = 49, alter_client_quotas::{AlterClientQuotasRequest, AlterClientQuotasResponse}, 0..=1, flexible from 1;
    DescribeUserScramCredentials = 50, describe_user_scram_credentials::{DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse}, 0..=0, flexible from 0;
    AlterUserScramCredentials = 51, alter_user_scram_credentials::{AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse}, 0..=0, flexible from 0;
    DescribeCluster = 60, describe_cluster::{DescribeClusterRequest, DescribeClusterResponse}, 0..=2, flexible from 0;
    DescribeProducers = 61, describe_producers::{DescribeProducersRequest, DescribeProducersResponse}, 0..=0, flexible from 0;
    DescribeTransactions = 65, describe_transactions::{DescribeTransactionsRequest, DescribeTransactionsResponse}, 0..=0, flexible from 0;
    ListTransactions = 66, list_transactions::{ListTransactionsRequest, ListTransactionsResponse}, 0..=2, flexible from 0;
    ConsumerGroupHeartbeat = 68, consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse}, 0..=1, flexible from 0;
    ConsumerGroupDescribe = 69, consumer_group_describe::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse}, 0..=1, flexible from 0;
    ListConfigResources = 74, list_config_resources::{ListConfigResourcesRequest, ListConfigResourcesResponse}, 0..=1, flexible from 0;
    DescribeTopicPartitions = 75, describe_topic_partitions::{DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse}, 0..=0, flexible from 0;
    ShareGroupHeartbeat = 76, share_group_heartbeat::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse}, 1..=1, flexible from 0;
    ShareGroupDescribe = 77, share_group_describe::{ShareGroupDescribeRequest, ShareGroupDescribeResponse}, 1..=1, flexible from 0;
    ShareFetch = 78, share_fetch::{ShareFetchRequest, ShareFetchResponse}, 1..=2, flexible from 0;
    ShareAcknowledge = 79, share_acknowledge::{ShareAcknowledgeRequest, ShareAcknowledgeResponse}, 1..=2, flexible from 0;
    DescribeShareGroupOffsets = 90, describe_share_group_offsets::{DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse}, 0..=1, flexible from 0;
    AlterShareGroupOffsets = 91, alter_share_group_offsets::{AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse}, 0..=0, flexible from 0;
    DeleteShareGroupOffsets = 92, delete_share_group_offsets::{DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse}, 0..=0, flexible from 0;
}
