//! Request handlers, one module per Kafka API.

mod access;
mod acknowledgements;
mod acls;
mod alter_client_quotas;
mod alter_configs;
mod alter_partition_reassignments;
mod alter_replica_log_dirs;
mod alter_share_group_offsets;
mod alter_user_scram_credentials;
pub(crate) mod api_versions;
mod broker_configs;
mod client_quotas;
mod configs;
mod consumer_group_describe;
mod consumer_group_heartbeat;
mod create_acls;
mod create_partitions;
mod create_topics;
mod delete_acls;
mod delete_groups;
mod delete_records;
mod delete_share_group_offsets;
mod delete_topics;
mod describe_acls;
mod describe_client_quotas;
mod describe_cluster;
mod describe_configs;
mod describe_groups;
mod describe_log_dirs;
mod describe_producers;
mod describe_share_group_offsets;
mod describe_topic_partitions;
mod describe_transactions;
mod describe_user_scram_credentials;
mod elect_leaders;
mod fetch;
mod find_coordinator;
mod group_configs;
mod heartbeat;
mod incremental_alter_configs;
mod init_producer_id;
mod join_group;
mod kafka_topic_configs;
mod leave_group;
mod list_config_resources;
mod list_groups;
mod list_offsets;
mod list_partition_reassignments;
mod list_transactions;
mod metadata;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod offset_for_leader_epoch;
mod operations;
mod per_partition;
pub(crate) mod produce;
mod share_acknowledge;
mod share_fetch;
mod share_group_describe;
mod share_group_heartbeat;
mod share_member;
mod sync_group;
mod transactions;
mod txn_offset_commit;
mod write_txn_markers;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use broker::{PartitionReader, ProduceSession, with_busy_time};
use kafka_wire::{Api, ApiRequest, ErrorCode, Wire, WireReader, WireWriter, messages};
use model::access::QuotaKey;

use crate::call::KafkaRequestContext;
use crate::closed::KafkaCloseReason;
use crate::login::KafkaLogin;
use crate::reply::KafkaReply;
use crate::rights;
use crate::share_sessions::ShareSessions;
pub(crate) use transactions::ConnectionTransactions;

pub(crate) trait KafkaHandler: ApiRequest {
    /// Handles the request. Errors are codes in the response.
    fn handle(self, call: &KafkaRequestContext) -> impl Future<Output = Self::Response> + Send;

    /// For a response that lacks a leader: how long the client may keep asking here. See [`crate::patience`].
    fn patience(_response: &Self::Response, _call: &KafkaRequestContext) -> Option<Duration> {
        None
    }
}

/// What handlers keep between the requests of one connection.
pub(crate) struct KafkaHandlerState {
    pub(crate) session: ProduceSession<produce::ProduceResponseIndex>,
    pub(crate) reader: PartitionReader,
    pub(crate) fetch_session: Option<Box<fetch::FetchSession>>,
    pub(crate) transactions: ConnectionTransactions,
    pub(crate) login: KafkaLogin,
    /// As its ApiVersions request tells.
    pub(crate) is_librdkafka: bool,
    /// Those of all connections.
    pub(crate) share_sessions: Arc<ShareSessions>,
}

/// Handles a request of a supported version, and charges the time that it takes.
pub(crate) async fn answer(
    api: Api,
    body: WireReader,
    call: &KafkaRequestContext,
    state: &mut KafkaHandlerState,
) -> Result<KafkaReply, KafkaCloseReason> {
    let is_charged = call.caller.has_quotas() && !precedes_login(api);
    // A response is encoded before its own time is known, so the next request is throttled for it.
    if is_charged {
        call.throttle(QuotaKey::RequestTime, 0);
    }
    // Pinned here, so that the wrapper holds no second copy of it.
    let handling = pin!(dispatch(api, body, call, state));
    let (reply, busy) = with_busy_time(&call.caller, handling).await;
    if is_charged {
        let nanos = u64::try_from(busy.as_nanos()).unwrap_or(u64::MAX);
        (call.caller).charge(&call.client_id, QuotaKey::RequestTime, nanos);
    }
    debug_assert!(
        reply.is_err() || !rights::needs_check(api) || call.caller.was_asked(),
        "the handler of {api:?} responded without checking the caller's rights"
    );
    // A user who changes its own password ends its session, and must learn that the change is made.
    if !precedes_login(api) && api != Api::AlterUserScramCredentials {
        let session = call.caller.check_session();
        session.map_err(KafkaCloseReason::NoSession)?;
    }
    reply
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
    // A refresh asks the metadata leader: too much work for a client that may see nothing.
    if needs_fresh_metadata(R::API) && call.caller.is_admitted() {
        call.broker.refresh_metadata().await;
    }
    let response = request.handle(call).await;
    let patience = R::patience(&response, call);
    Ok(encode::<R>(response, call)?.with_patience(patience))
}

fn encode<R: ApiRequest>(
    mut response: R::Response,
    call: &KafkaRequestContext,
) -> Result<KafkaReply, KafkaCloseReason> {
    R::set_throttle_time(&mut response, call.throttle_time_ms());
    let mut written = WireWriter::default();
    response.write(&mut written, R::API.form(call.version))?;
    Ok(KafkaReply::Ready(written))
}

/// The response to a JoinGroup or SyncGroup whose body was discarded. No group may hold that much.
fn refuse_oversized(api: Api, call: &KafkaRequestContext) -> Result<KafkaReply, KafkaCloseReason> {
    use messages::join_group::{JoinGroupRequest, JoinGroupResponse};
    use messages::sync_group::{SyncGroupRequest, SyncGroupResponse};

    call.caller.nothing_to_check();
    let error_code = ErrorCode::GroupMaxSizeReached.into();
    match api {
        Api::JoinGroup => {
            let response = JoinGroupResponse {
                error_code,
                // Old versions have no null.
                protocol_name: Some(String::new()),
                ..JoinGroupResponse::default()
            };
            encode::<JoinGroupRequest>(response, call)
        }
        _ => encode::<SyncGroupRequest>(
            SyncGroupResponse {
                error_code,
                ..SyncGroupResponse::default()
            },
            call,
        ),
    }
}

/// Whether clients send this API before they are logged in. Charging it would throttle all of them as one user.
pub(crate) const fn precedes_login(api: Api) -> bool {
    matches!(
        api,
        Api::ApiVersions | Api::SaslHandshake | Api::SaslAuthenticate
    )
}

/// Whether the request reads cluster metadata or bases a change on it. All brokers must agree right after a change.
const fn needs_fresh_metadata(api: Api) -> bool {
    matches!(
        api,
        Api::Metadata
            | Api::DescribeTopicPartitions
            | Api::DescribeConfigs
            | Api::ListConfigResources
            | Api::AlterShareGroupOffsets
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
            | Api::DescribeAcls
            | Api::CreateAcls
            | Api::DeleteAcls
            | Api::DescribeClientQuotas
            | Api::AlterClientQuotas
            | Api::DescribeUserScramCredentials
            | Api::AlterUserScramCredentials
    )
}

macro_rules! handled {
    ($($Name:ident: $module:ident::$ApiRequest:ident;)*) => {
        async fn dispatch(
            api: Api,
            body: WireReader,
            call: &KafkaRequestContext,
            state: &mut KafkaHandlerState,
        ) -> Result<KafkaReply, KafkaCloseReason> {
            match api {
                Api::Produce => produce::submit(body, call, state).await,
                Api::AddPartitionsToTxn => Box::pin(state.transactions.add_partitions(read(body, call.version)?, call)).await,
                Api::AddOffsetsToTxn => Box::pin(state.transactions.add_offsets(read(body, call.version)?, call)).await,
                Api::EndTxn => Box::pin(state.transactions.end(read(body, call.version)?, call)).await,
                Api::JoinGroup | Api::SyncGroup if call.oversized.is_some() => refuse_oversized(api, call),
                Api::Fetch => fetch::answer(read(body, call.version)?, call, &mut state.reader, &mut state.fetch_session).await,
                Api::ShareFetch => Box::pin(share_fetch::answer(read(body, call.version)?, call, &state.share_sessions)).await,
                Api::ShareAcknowledge => {
                    let response = Box::pin(share_acknowledge::answer(read(body, call.version)?, call, &state.share_sessions)).await;
                    encode::<messages::share_acknowledge::ShareAcknowledgeRequest>(response, call)
                }
                Api::ApiVersions => {
                    state.is_librdkafka = api_versions::is_librdkafka(&read(body, call.version)?);
                    encode::<messages::api_versions::ApiVersionsRequest>(api_versions::supported(), call)
                }
                Api::OffsetFetch if state.is_librdkafka => Box::pin(offset_fetch::librdkafka::answer(read(body, call.version)?, call)).await,
                Api::SaslHandshake => {
                    let response = state.login.handshake(&read(body, call.version)?, call);
                    encode::<messages::sasl_handshake::SaslHandshakeRequest>(response, call)
                }
                Api::SaslAuthenticate => {
                    let response = Box::pin(state.login.authenticate(read(body, call.version)?)).await?;
                    encode::<messages::sasl_authenticate::SaslAuthenticateRequest>(response, call)
                }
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
    CreateTopics: create_topics::CreateTopicsRequest;
    DeleteTopics: delete_topics::DeleteTopicsRequest;
    DeleteRecords: delete_records::DeleteRecordsRequest;
    InitProducerId: init_producer_id::InitProducerIdRequest;
    OffsetForLeaderEpoch: offset_for_leader_epoch::OffsetForLeaderEpochRequest;
    WriteTxnMarkers: write_txn_markers::WriteTxnMarkersRequest;
    TxnOffsetCommit: txn_offset_commit::TxnOffsetCommitRequest;
    DescribeProducers: describe_producers::DescribeProducersRequest;
    DescribeTransactions: describe_transactions::DescribeTransactionsRequest;
    ListTransactions: list_transactions::ListTransactionsRequest;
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
    DescribeAcls: describe_acls::DescribeAclsRequest;
    CreateAcls: create_acls::CreateAclsRequest;
    DeleteAcls: delete_acls::DeleteAclsRequest;
    DescribeClientQuotas: describe_client_quotas::DescribeClientQuotasRequest;
    AlterClientQuotas: alter_client_quotas::AlterClientQuotasRequest;
    DescribeUserScramCredentials: describe_user_scram_credentials::DescribeUserScramCredentialsRequest;
    AlterUserScramCredentials: alter_user_scram_credentials::AlterUserScramCredentialsRequest;
    ListConfigResources: list_config_resources::ListConfigResourcesRequest;
    ShareGroupHeartbeat: share_group_heartbeat::ShareGroupHeartbeatRequest;
    ShareGroupDescribe: share_group_describe::ShareGroupDescribeRequest;
    DescribeShareGroupOffsets: describe_share_group_offsets::DescribeShareGroupOffsetsRequest;
    AlterShareGroupOffsets: alter_share_group_offsets::AlterShareGroupOffsetsRequest;
    DeleteShareGroupOffsets: delete_share_group_offsets::DeleteShareGroupOffsetsRequest;
}
