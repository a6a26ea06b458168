//! The rights that each API needs.

use std::fmt::Debug;
use std::ops::RangeInclusive;
use std::pin::Pin;

use kafka_wire::messages::api_versions::ApiVersionsRequest;
use kafka_wire::messages::describe_client_quotas::DescribeClientQuotasRequest;
use kafka_wire::messages::describe_cluster::DescribeClusterRequest;
use kafka_wire::messages::init_producer_id::InitProducerIdRequest;
use kafka_wire::messages::list_config_resources::ListConfigResourcesRequest;
use kafka_wire::messages::list_groups::ListGroupsRequest;
use kafka_wire::messages::list_transactions::ListTransactionsRequest;
use kafka_wire::messages::sasl_authenticate::SaslAuthenticateRequest;
use kafka_wire::messages::sasl_handshake::SaslHandshakeRequest;
use kafka_wire::{Api, ApiRequest};
use model::access::Operation::{
    Alter, AlterConfigs, Create, Delete, Describe, DescribeConfigs, Read, Write,
};
use model::access::ResourceType::{Cluster, Group, Topic, TransactionalId};
use model::access::{Operation, ResourceType};

use super::requests::{BROKER_CONFIGS, GROUP_CONFIGS, Names, TOPIC_CONFIGS};
use crate::stage::{Client, Stage, produce_request};

type Right = (Operation, ResourceType);

/// Resolves to the response's `Debug` form.
type Asking = Pin<Box<dyn Future<Output = String>>>;

/// Sends the request for these names, or the API's default request.
type Ask = Box<dyn Fn(Client, Option<&Names>, i16) -> Asking>;

pub(super) struct Case {
    api: Api,
    ask: Ask,
    since: i16,
    /// In the order in which they are checked.
    pub(super) needs: Vec<Right>,
    /// What a refusal contains, if not the code of the right's resource type.
    pub(super) sign_of_refusal: Option<&'static str>,
}

/// One case for each API, and further forms of requests that need other rights.
pub(super) fn cases() -> Vec<Case> {
    let further = [
        case(
            Names::transactional_produce,
            &[(Write, TransactionalId), (Write, Topic)],
        ),
        case(Names::metadata_by_id, &[(Describe, Topic)]).since(10),
        case(Names::delete_topics_by_id, &[(Delete, Topic)]).since(6),
        case(Names::init_transactions, &[(Write, TransactionalId)]),
        case(
            |names| names.find_coordinator(1),
            &[(Describe, TransactionalId)],
        )
        .since(1),
        case(
            |names| names.describe_configs(BROKER_CONFIGS),
            &[(DescribeConfigs, Cluster)],
        ),
        case(
            |names| names.alter_configs(BROKER_CONFIGS),
            &[(AlterConfigs, Cluster)],
        ),
        case(
            |names| names.change_configs(BROKER_CONFIGS),
            &[(AlterConfigs, Cluster)],
        ),
        case(
            |names| names.describe_configs(GROUP_CONFIGS),
            &[(DescribeConfigs, Group)],
        ),
        case(
            |names| names.alter_configs(GROUP_CONFIGS),
            &[(AlterConfigs, Group)],
        ),
        case(
            Names::set_dead_letter_topic,
            &[(AlterConfigs, Group), (Write, Topic)],
        ),
        case(Names::create_topics, &[(Create, Cluster)]).sign(" error_code: 29,"),
    ];
    Api::ALL
        .iter()
        .copied()
        .map(of_api)
        .chain(further)
        .collect()
}

/// Has no wildcard, so a new API does not compile without a case.
#[rustfmt::skip]
fn of_api(api: Api) -> Case {
    let case = match api {
        Api::ApiVersions => case(|_| ApiVersionsRequest::default(), &[]),
        Api::SaslHandshake => case(|_| SaslHandshakeRequest::default(), &[]),
        Api::SaslAuthenticate => case(|_| SaslAuthenticateRequest::default(), &[]),
        Api::DescribeCluster => case(|_| DescribeClusterRequest::default(), &[]),
        Api::Produce => case(Names::produce, &[(Write, Topic)]),
        Api::InitProducerId => case(|_| InitProducerIdRequest::default(), &[(Write, Topic)]).sign(" error_code: 31,"),
        Api::AddPartitionsToTxn => case(Names::add_partitions, &[(Write, TransactionalId), (Write, Topic)]),
        Api::AddOffsetsToTxn => case(Names::add_offsets, &[(Write, TransactionalId), (Read, Group)]),
        Api::TxnOffsetCommit => case(Names::txn_offset_commit, &[(Write, TransactionalId), (Read, Group), (Read, Topic)]),
        Api::EndTxn => case(Names::end_txn, &[(Write, TransactionalId)]),
        Api::WriteTxnMarkers => case(Names::write_markers, &[(Alter, Cluster)]),
        Api::DescribeProducers => case(Names::describe_producers, &[(Read, Topic)]),
        Api::DescribeTransactions => case(Names::describe_transactions, &[(Describe, TransactionalId)]),
        Api::ListTransactions => case(|_| ListTransactionsRequest::default(), &[(Describe, TransactionalId)]).sign(" transaction_states: []"),
        Api::Fetch => case(Names::fetch, &[(Read, Topic)]),
        Api::ListOffsets => case(Names::list_offsets, &[(Describe, Topic)]),
        Api::OffsetForLeaderEpoch => case(Names::offset_for_leader_epoch, &[(Describe, Topic)]),
        Api::Metadata => case(Names::metadata, &[(Describe, Topic)]),
        Api::DescribeTopicPartitions => case(Names::describe_topic_partitions, &[(Describe, Topic)]),
        Api::CreateTopics => case(Names::create_topics, &[(Create, Topic)]),
        Api::CreatePartitions => case(Names::create_partitions, &[(Alter, Topic)]),
        Api::DeleteTopics => case(Names::delete_topics, &[(Delete, Topic)]),
        Api::DeleteRecords => case(Names::delete_records, &[(Delete, Topic)]),
        Api::DescribeConfigs => case(|names| names.describe_configs(TOPIC_CONFIGS), &[(DescribeConfigs, Topic)]),
        Api::AlterConfigs => case(|names| names.alter_configs(TOPIC_CONFIGS), &[(AlterConfigs, Topic)]),
        Api::IncrementalAlterConfigs => case(|names| names.change_configs(TOPIC_CONFIGS), &[(AlterConfigs, Topic)]),
        Api::FindCoordinator => case(|names| names.find_coordinator(0), &[(Describe, Group)]),
        Api::JoinGroup => case(Names::join_group, &[(Read, Group)]),
        Api::Heartbeat => case(Names::heartbeat, &[(Read, Group)]),
        Api::LeaveGroup => case(Names::leave_group, &[(Read, Group)]),
        Api::SyncGroup => case(Names::sync_group, &[(Read, Group)]),
        Api::ConsumerGroupHeartbeat => case(Names::consumer_group_heartbeat, &[(Read, Group), (Describe, Topic)]),
        Api::OffsetCommit => case(Names::offset_commit, &[(Read, Group), (Read, Topic)]),
        Api::OffsetFetch => case(Names::offset_fetch, &[(Describe, Group), (Describe, Topic)]),
        Api::OffsetDelete => case(Names::offset_delete, &[(Delete, Group), (Read, Topic)]),
        Api::DescribeGroups => case(Names::describe_groups, &[(Describe, Group)]),
        Api::ConsumerGroupDescribe => case(Names::consumer_group_describe, &[(Describe, Group)]),
        Api::ListGroups => case(|_| ListGroupsRequest::default(), &[(Describe, Group)]).sign(" groups: []"),
        Api::DeleteGroups => case(Names::delete_groups, &[(Delete, Group)]),
        Api::ShareGroupHeartbeat => case(Names::share_heartbeat, &[(Read, Group), (Describe, Topic)]),
        Api::ShareGroupDescribe => case(Names::share_describe, &[(Describe, Group)]),
        Api::ShareFetch => case(Names::share_fetch, &[(Read, Group), (Read, Topic)]),
        Api::ShareAcknowledge => case(Names::share_acknowledge, &[(Read, Group), (Read, Topic)]),
        Api::DescribeShareGroupOffsets => case(Names::describe_share_offsets, &[(Describe, Group), (Describe, Topic)]),
        Api::AlterShareGroupOffsets => case(Names::alter_share_offsets, &[(Read, Group), (Read, Topic)]),
        Api::DeleteShareGroupOffsets => case(Names::delete_share_offsets, &[(Delete, Group), (Read, Topic)]),
        Api::ListConfigResources => case(|_| ListConfigResourcesRequest::default(), &[(DescribeConfigs, Cluster)]),
        Api::DescribeLogDirs => case(Names::describe_log_dirs, &[(Describe, Cluster)]).sign(" results: []"),
        Api::AlterReplicaLogDirs => case(Names::alter_replica_log_dirs, &[(Alter, Cluster)]),
        Api::ElectLeaders => case(Names::elect_leaders, &[(Alter, Cluster)]),
        Api::AlterPartitionReassignments => case(Names::alter_reassignments, &[(Alter, Cluster)]),
        Api::ListPartitionReassignments => case(Names::list_reassignments, &[(Describe, Cluster)]),
        Api::DescribeAcls => case(Names::describe_acls, &[(Describe, Cluster)]),
        Api::CreateAcls => case(Names::create_acls, &[(Alter, Cluster)]),
        Api::DeleteAcls => case(Names::delete_acls, &[(Alter, Cluster)]),
        Api::DescribeClientQuotas => case(|_| DescribeClientQuotasRequest::default(), &[(DescribeConfigs, Cluster)]),
        Api::AlterClientQuotas => case(Names::alter_client_quotas, &[(AlterConfigs, Cluster)]),
        Api::DescribeUserScramCredentials => case(Names::describe_credentials, &[(Describe, Cluster)]),
        Api::AlterUserScramCredentials => case(Names::alter_credentials, &[(Alter, Cluster)]),
    };
    assert_eq!(case.api, api);
    case
}

fn case<R>(request: fn(&Names) -> R, needs: &[Right]) -> Case
where
    R: ApiRequest + Default + 'static,
    R::Response: Debug,
{
    let ask = move |mut client: Client, names: Option<&Names>, version: i16| -> Asking {
        let request = names.map(request).unwrap_or_default();
        Box::pin(async move { format!("{:?}", client.ask(&request, version).await) })
    };
    Case {
        api: R::API,
        ask: Box::new(ask),
        since: *R::API.versions().start(),
        needs: needs.to_vec(),
        sign_of_refusal: None,
    }
}

impl Case {
    fn since(self, since: i16) -> Self {
        Self { since, ..self }
    }

    fn sign(mut self, sign: &'static str) -> Self {
        self.sign_of_refusal = Some(sign);
        self
    }

    pub(super) fn versions(&self) -> RangeInclusive<i16> {
        self.since..=*self.api.versions().end()
    }

    /// Sends the request on a new connection, and returns the response's `Debug` form.
    pub(super) async fn ask(&self, stage: &Stage, names: &Names, version: i16) -> String {
        (self.ask)(stage.client().await, Some(names), version).await
    }

    /// Sends a request of this API that names nothing, and waits for the response.
    pub(super) async fn ask_nothing(&self, stage: &Stage, version: i16) {
        let mut client = stage.client().await;
        if self.api == Api::Produce {
            // The default has `acks=0`, which gets no response.
            let mut request = produce_request("", -1, Vec::new());
            request.topic_data.clear();
            client.ask(&request, version).await;
        } else {
            (self.ask)(client, None, version).await;
        }
    }
}
