//! One call of every method, with the rights that it needs.

use std::fmt::Debug;

use Target::{Cluster, Exchange, Group, Id, Queue, Subject, Topic, Transform};
use futures_util::future::LocalBoxFuture;
use model::access::Operation::{
    self, Alter, AlterConfigs, Create, Delete, Describe, DescribeConfigs, Read, Write,
};
use model::access::{AccessRule, ResourceType};
use rpc::v1;
use rpc::v1::cluster_client::ClusterClient;
use rpc::v1::consumer_client::ConsumerClient;
use rpc::v1::exchange_client::ExchangeClient;
use rpc::v1::group_client::GroupClient;
use rpc::v1::monitor_client::MonitorClient;
use rpc::v1::producer_client::ProducerClient;
use rpc::v1::queue_client::QueueClient;
use rpc::v1::schema_client::SchemaClient;
use rpc::v1::security_client::SecurityClient;
use rpc::v1::topic_client::TopicClient;
use rpc::v1::transaction_client::TransactionClient;
use rpc::v1::transform_client::TransformClient;
use tonic::{Response, Status, Streaming};

use super::{Client, FOUND, rule};
use crate::exchanges::{binding, exchange, published};
use crate::queues::entry;
use crate::stage::{from, plain};
use crate::transactions::commit;

#[derive(Clone, Copy)]
pub(super) enum Target {
    Cluster,
    Topic,
    Group,
    Id,
    Queue,
    Exchange,
    Subject,
    Transform,
}

impl Target {
    /// Allows an operation on the one of this kind that is named [`FOUND`].
    pub(super) fn rule(self, operation: Operation) -> AccessRule {
        match self {
            Cluster => rule(operation, ResourceType::Cluster, FOUND),
            Topic => rule(operation, ResourceType::Topic, FOUND),
            Group => rule(operation, ResourceType::Group, FOUND),
            Subject => rule(
                operation,
                ResourceType::Topic,
                &format!("/subjects/{FOUND}"),
            ),
            Transform => rule(
                operation,
                ResourceType::Topic,
                &format!("/transforms/{FOUND}"),
            ),
            Id => rule(operation, ResourceType::TransactionalId, FOUND),
            Queue => rule(operation, ResourceType::Topic, &format!("/queues/{FOUND}")),
            Exchange => rule(
                operation,
                ResourceType::Topic,
                &format!("/exchanges/{FOUND}"),
            ),
        }
    }
}

pub(super) struct Call {
    /// The method's name in snake case.
    pub(super) method: &'static str,
    /// Empty if being admitted suffices.
    pub(super) needs: &'static [(Operation, Target)],
    /// Calls with one name for all of them. Returns the first response or the error, pretty-printed.
    pub(super) run: fn(Client, &'static str) -> LocalBoxFuture<'static, String>,
}

fn printed(answer: Result<impl Debug, Status>) -> String {
    match answer {
        Ok(message) => format!("{message:#?}"),
        Err(status) => format!("{:#?}", v1::Error::from_status(&status)),
    }
}

async fn first<T: Debug>(answer: Result<Response<Streaming<T>>, Status>) -> String {
    printed(match answer {
        Ok(messages) => messages.into_inner().message().await,
        Err(status) => Err(status),
    })
}

macro_rules! unary {
    ($api:ident, $name:ident: $(
        $method:ident [$($operation:ident $kind:ident),*] $request:ident { $($field:ident: $value:expr),* };
    )*) => {
        vec![$(Call {
            method: stringify!($method),
            needs: &[$(($operation, $kind)),*],
            run: |client, $name| {
                Box::pin(async move {
                    let _ = $name;
                    #[allow(clippy::needless_update, reason = "some requests have no other fields")]
                    let request = v1::$request { $($field: $value,)* ..Default::default() };
                    let mut api = $api::new(client.routes.clone());
                    printed(api.$method(client.request(request)).await.map(Response::into_inner))
                })
            },
        }),*]
    };
}

/// Lists come after the calls that create what they show, and before those that delete it.
pub(super) fn all() -> Vec<Call> {
    let services = [
        records(),
        streams(),
        cluster(),
        security(),
        monitor(),
        transactions(),
        schemas(),
        transforms(),
        groups(),
        topics(),
        queues(),
        exchanges(),
        vhosts(),
    ];
    services.into_iter().flatten().collect()
}

fn records() -> Vec<Call> {
    let mut calls = unary! { ProducerClient, name:
        init_producer [Write Topic] InitProducerRequest {};
        produce [Write Topic] ProduceRequest { batches: vec![plain(name, 0, &["v"])] };
    };
    calls.extend(unary! { ConsumerClient, name:
        fetch [Read Topic] FetchRequest { partitions: vec![from(name, 0, 0)] };
        list_offsets [Describe Topic] ListOffsetsRequest {
            queries: vec![v1::OffsetQuery {
                topic: name.into(),
                partition: 0,
                position: Some(v1::offset_query::Position::Latest(v1::Latest {})),
            }]
        };
    });
    calls
}

fn streams() -> Vec<Call> {
    let produce = Call {
        method: "produce_stream",
        needs: &[(Write, Topic)],
        run: |client, name| {
            Box::pin(async move {
                let batch = Some(plain(name, 0, &["v"]));
                let requests = tokio_stream::once(v1::ProduceStreamRequest { batch, acks: 0 });
                first(
                    client
                        .producer()
                        .produce_stream(client.request(requests))
                        .await,
                )
                .await
            })
        },
    };
    let subscribe = Call {
        method: "subscribe",
        needs: &[(Read, Topic)],
        run: |client, name| {
            Box::pin(async move {
                let requests = tokio_stream::once(subscription(&[name]));
                first(client.consumer().subscribe(client.request(requests)).await).await
            })
        },
    };
    let receive = Call {
        method: "receive",
        needs: &[(Read, Queue)],
        run: |client, name| {
            Box::pin(async move {
                let request = Some(v1::receive_request::Request::Start(v1::ReceiveStart {
                    queue: name.into(),
                    ..Default::default()
                }));
                let requests = client.request(tokio_stream::once(v1::ReceiveRequest { request }));
                first(
                    QueueClient::new(client.routes.clone())
                        .receive(requests)
                        .await,
                )
                .await
            })
        },
    };
    vec![produce, subscribe, receive]
}

/// The first request of a subscription to each topic's partition 0, with ample credit.
pub(super) fn subscription(topics: &[&str]) -> v1::SubscribeRequest {
    let start = v1::SubscribeStart {
        partitions: topics.iter().map(|topic| from(topic, 0, 0)).collect(),
        credit_bytes: 1 << 30,
        ..Default::default()
    };
    v1::SubscribeRequest {
        request: Some(v1::subscribe_request::Request::Start(start)),
        leave: Vec::new(),
    }
}

fn partition(topic: &str) -> Vec<v1::TopicPartitions> {
    vec![v1::TopicPartitions {
        topic: topic.into(),
        partitions: vec![0],
    }]
}

fn groups() -> Vec<Call> {
    unary! { GroupClient, name:
        list_groups [Describe Group] ListGroupsRequest {};
        describe_group [Describe Group] DescribeGroupRequest { group: name.into() };
        fetch_offsets [Describe Group, Describe Topic] FetchOffsetsRequest {
            group: name.into(), partitions: partition(name)
        };
        commit_offsets [Read Group, Read Topic] CommitOffsetsRequest {
            group: name.into(), offsets: vec![v1::CommitOffset { topic: name.into(), ..Default::default() }]
        };
        reset_offsets [Read Group, Read Topic] ResetOffsetsRequest {
            group: name.into(), partitions: partition(name), to: Some(v1::reset_offsets_request::To::Offset(0))
        };
        join_group [Read Group, Describe Topic] JoinGroupRequest {
            group: name.into(), member: "m".into(), topics: vec![name.into()]
        };
        heartbeat [Read Group, Describe Topic] HeartbeatRequest {
            group: name.into(), member: "m".into(), holds: partition(name)
        };
        leave_group [Read Group] LeaveGroupRequest { group: name.into(), member: "m".into() };
        delete_group [Delete Group] DeleteGroupRequest { group: name.into() };
    }
}

fn transactions() -> Vec<Call> {
    fn producer(id: &str) -> Option<v1::TransactionalProducer> {
        Some(v1::TransactionalProducer {
            transactional_id: id.into(),
            producer_id: 777,
            epoch: 0,
        })
    }
    unary! { TransactionClient, name:
        init_transactions [Write Id] InitTransactionsRequest { transactional_id: name.into() };
        add_partitions [Write Id, Write Topic] AddPartitionsRequest { producer: producer(name), partitions: partition(name) };
        add_offsets [Write Id, Read Group, Read Topic] AddOffsetsRequest { producer: producer(name), commit: commit(name, name, 1) };
        end_transaction [Write Id] EndTransactionRequest { producer: producer(name), commit: Some(false) };
        list_transactions [Describe Id] ListTransactionsRequest { all: true };
        describe_transaction [Describe Id] DescribeTransactionRequest { transactional_id: name.into() };
        abort_transaction [Write Id] AbortTransactionRequest { transactional_id: name.into() };
        abort_hanging_transaction [Alter Cluster] AbortHangingTransactionRequest { topic: name.into() };
    }
}

fn topics() -> Vec<Call> {
    unary! { TopicClient, name:
        list_topics [Describe Topic] ListTopicsRequest {};
        create_topic [Create Topic] CreateTopicRequest { name: name.into() };
        get_topic [Describe Topic] GetTopicRequest { name: name.into() };
        update_topic [AlterConfigs Topic] UpdateTopicRequest { name: name.into() };
        create_partitions [Alter Topic] CreatePartitionsRequest { name: name.into(), total: 2 };
        delete_records [Delete Topic] DeleteRecordsRequest {
            partitions: vec![v1::DeleteRecordsPartition { topic: name.into(), ..Default::default() }]
        };
        apply_retention [Delete Topic] ApplyRetentionRequest { name: name.into() };
        compact_topic [Delete Topic] CompactTopicRequest { name: name.into() };
        erase_key [Delete Topic] EraseKeyRequest { name: name.into() };
        describe_compaction [Describe Topic] DescribeCompactionRequest { name: name.into() };
        accept_loss [Alter Cluster] AcceptLossRequest { name: name.into() };
        delete_topic [Delete Topic] DeleteTopicRequest { name: name.into() };
    }
}

fn cluster() -> Vec<Call> {
    unary! { ClusterClient, name:
        describe_cluster [] DescribeClusterRequest {};
        describe_versions [] DescribeVersionsRequest {};
        list_brokers [] ListBrokersRequest {};
        describe_partitions [Describe Topic] DescribePartitionsRequest { topics: vec![name.into()] };
        list_moves [Describe Cluster] ListMovesRequest {};
        transfer_leadership [Alter Cluster] TransferLeadershipRequest { topic: name.into() };
        reassign_partitions [Alter Cluster] ReassignPartitionsRequest {
            reassignments: vec![v1::Reassignment { topic: name.into(), partition: 0, replicas: vec![0] }]
        };
        rebalance [Alter Cluster] RebalanceRequest {};
        drain [Alter Cluster] DrainRequest { broker: 9 };
        undrain [Alter Cluster] UndrainRequest { broker: 9 };
        decommission [Alter Cluster] DecommissionRequest { broker: 9 };
    }
}

fn security() -> Vec<Call> {
    unary! { SecurityClient, name:
        who_am_i [] WhoAmIRequest {};
        check_own_access [] CheckOwnAccessRequest {};
        create_session [] CreateSessionRequest {};
        delete_session [] DeleteSessionRequest {};
        get_report [Describe Cluster] GetReportRequest {};
        check_access [Describe Cluster] CheckAccessRequest {};
        list_users [Describe Cluster] ListUsersRequest {};
        list_tokens [Describe Cluster] ListTokensRequest {};
        list_rules [Describe Cluster] ListRulesRequest {};
        set_closed [Alter Cluster] SetClosedRequest { closed: true };
        create_user [Alter Cluster] CreateUserRequest { name: name.into() };
        update_user [Alter Cluster] UpdateUserRequest { name: name.into() };
        update_amqp_user [Alter Cluster] UpdateAmqpUserRequest { name: name.into() };
        create_certificate [Alter Cluster] CreateCertificateRequest { user: name.into() };
        create_token [Alter Cluster] CreateTokenRequest { user: name.into() };
        delete_token [Alter Cluster] DeleteTokenRequest {};
        delete_user [Alter Cluster] DeleteUserRequest { name: name.into() };
        update_rules [Alter Cluster] UpdateRulesRequest {};
        list_quotas [DescribeConfigs Cluster] ListQuotasRequest {};
        update_quotas [AlterConfigs Cluster] UpdateQuotasRequest {};
    }
}

fn monitor() -> Vec<Call> {
    unary! { MonitorClient, name:
        list_findings [] ListFindingsRequest {};
        list_topic_summaries [Describe Topic] ListTopicSummariesRequest {};
        get_topic_summary [Describe Topic] GetTopicSummaryRequest { topic: name.into() };
        list_group_summaries [Describe Group] ListGroupSummariesRequest {};
        get_group_history [Describe Group] GetGroupHistoryRequest { group: name.into() };
        get_cluster_summary [Describe Cluster] GetClusterSummaryRequest {};
        preview_drain [Describe Cluster] PreviewDrainRequest {};
        preview_decommission [Describe Cluster] PreviewDecommissionRequest {};
        preview_partitions [Alter Topic] PreviewPartitionsRequest { name: name.into(), total: 2 };
        get_broker_sample [Describe Cluster] GetBrokerSampleRequest { topic: name.into() };
        get_group_sample [Describe Cluster] GetGroupSampleRequest {};
        get_queue_sample [Describe Cluster] GetQueueSampleRequest {};
    }
}

fn queues() -> Vec<Call> {
    unary! { QueueClient, name:
        create_queue [Create Queue] CreateQueueRequest { name: name.into() };
        list_queues [Describe Queue] ListQueuesRequest {};
        describe_queue [Describe Queue] DescribeQueueRequest { queue: name.into() };
        send [Write Queue] SendRequest { queue: name.into(), messages: vec![entry("v")] };
        import_messages [Alter Cluster, Write Queue] ImportMessagesRequest { queue: name.into() };
        find_import_position [Alter Cluster, Write Queue] FindImportPositionRequest { queue: name.into() };
        take [Read Queue] TakeRequest { queue: name.into() };
        acknowledge [Read Queue] AcknowledgeRequest { queue: name.into() };
        release [Read Queue] ReleaseRequest { queue: name.into() };
        reject [Read Queue] RejectRequest { queue: name.into() };
        extend_lease [Read Queue] ExtendLeaseRequest { queue: name.into() };
        peek_messages [Read Queue] PeekMessagesRequest { queue: name.into() };
        list_dead_letters [Read Queue] ListDeadLettersRequest { queue: name.into() };
        redrive [Read Queue] RedriveRequest { queue: name.into(), all: true };
        delete_dead_letters [Read Queue] DeleteDeadLettersRequest { queue: name.into(), all: true };
        purge_queue [Read Queue] PurgeQueueRequest { queue: name.into() };
    }
}

/// Binds the queue of [`queues`], and deletes it at the end.
fn exchanges() -> Vec<Call> {
    let mut calls = unary! { ExchangeClient, name:
        create_exchange [Create Exchange] CreateExchangeRequest { exchange: exchange(name, "").exchange };
        bind [Read Exchange, Write Queue] BindRequest { binding: binding(name, name, "") };
        list_exchanges [Describe Exchange] ListExchangesRequest {};
        list_bindings [Describe Exchange, Describe Queue] ListBindingsRequest {};
        describe_exchange [Describe Exchange] DescribeExchangeRequest { exchange: name.into() };
        explain_route [Describe Exchange] ExplainRouteRequest { exchange: name.into() };
        publish [Write Exchange] PublishRequest { exchange: name.into(), messages: vec![published("")] };
        unbind [Read Exchange, Write Queue] UnbindRequest { binding: binding(name, name, "") };
        delete_exchange [Delete Exchange] DeleteExchangeRequest { exchange: name.into() };
    };
    calls.extend(unary! { MonitorClient, name:
        list_queue_summaries [Describe Queue] ListQueueSummariesRequest {};
        get_queue_activity [Describe Queue] GetQueueActivityRequest { queue: name.into() };
    });
    calls.extend(unary! { QueueClient, name:
        delete_queue [Delete Queue] DeleteQueueRequest { queue: name.into() };
    });
    calls
}

fn vhosts() -> Vec<Call> {
    unary! { ExchangeClient, name:
        create_vhost [Alter Cluster] CreateVhostRequest { name: name.into() };
        configure_vhost [Alter Cluster] ConfigureVhostRequest { vhost: name.into() };
        list_vhosts [Describe Cluster] ListVhostsRequest {};
        set_policy [Alter Cluster] SetPolicyRequest { vhost: name.into() };
        list_policies [Describe Cluster] ListPoliciesRequest { vhost: name.into() };
        check_definitions [Describe Cluster] CheckDefinitionsRequest {};
        delete_policy [Alter Cluster] DeletePolicyRequest { name: name.into() };
        delete_vhost [Alter Cluster] DeleteVhostRequest { name: name.into() };
        list_connections [Describe Cluster] ListConnectionsRequest {};
        close_connection [Alter Cluster] CloseConnectionRequest {};
    }
}

fn schemas() -> Vec<Call> {
    unary! { SchemaClient, name:
        add_schema [Write Subject] AddSchemaRequest {
            schema: Some(v1::SchemaVersion { subject: name.into(), schema: "\"int\"".into(), ..Default::default() })
        };
        list_subjects [Read Subject] ListSubjectsRequest {};
        get_schema [Read Subject] GetSchemaRequest { subject: name.into() };
        encode_values [Read Subject] EncodeValuesRequest { id: 1, values: vec!["7".into()] };
        decode_records [Read Subject] DecodeRecordsRequest {
            records: vec![v1::Record { value: Some("\0\0\0\0\x01\x0e".into()), ..Default::default() }]
        };
        set_compatibility [Alter Subject] SetCompatibilityRequest { subject: name.into(), compatibility: "FULL".into() };
        delete_schema [Alter Subject] DeleteSchemaRequest { subject: name.into() };
    }
}

/// The transform is a cycle, which is found once its rights are checked.
fn transforms() -> Vec<Call> {
    unary! { TransformClient, name:
        put_transform [Create Transform, Read Topic, Write Topic] PutTransformRequest {
            spec: Some(v1::TransformSpec {
                name: name.into(), source: name.into(), topics: vec![name.into()], program: ".".into(), on_error: "pause".into(),
                ..Default::default()
            })
        };
        list_transforms [Describe Transform] ListTransformsRequest { name: name.into() };
        control_transform [Alter Transform] ControlTransformRequest { name: name.into(), action: v1::TransformAction::Pause.into() };
    }
}
