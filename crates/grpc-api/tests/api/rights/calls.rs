//! One call of every method, with the rights that it needs.

use std::fmt::Debug;

use futures_util::future::LocalBoxFuture;
use model::access::Operation::{
    self, Alter, AlterConfigs, Create, Delete, Describe, DescribeConfigs, Read, Write,
};
use model::access::ResourceType::{self, Cluster, Group, Topic};
use rpc::v1;
use rpc::v1::cluster_client::ClusterClient;
use rpc::v1::consumer_client::ConsumerClient;
use rpc::v1::group_client::GroupClient;
use rpc::v1::producer_client::ProducerClient;
use rpc::v1::security_client::SecurityClient;
use rpc::v1::topic_client::TopicClient;
use tonic::{Response, Status, Streaming};

use super::Client;
use crate::stage::{from, plain};

pub(super) struct Call {
    /// The method's name in snake case.
    pub(super) method: &'static str,
    /// Empty if being admitted suffices.
    pub(super) needs: &'static [(Operation, ResourceType)],
    /// Calls with one name for both topic and group. Returns the first response or the error, pretty-printed.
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

/// Lists come before the calls that delete what they show.
pub(super) fn all() -> Vec<Call> {
    let services = [
        records(),
        streams(),
        cluster(),
        security(),
        groups(),
        topics(),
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
    vec![produce, subscribe]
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
        accept_loss [Alter Cluster] AcceptLossRequest { name: name.into() };
        delete_topic [Delete Topic] DeleteTopicRequest { name: name.into() };
    }
}

fn cluster() -> Vec<Call> {
    unary! { ClusterClient, name:
        describe_cluster [] DescribeClusterRequest {};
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
        get_report [Describe Cluster] GetReportRequest {};
        check_access [Describe Cluster] CheckAccessRequest {};
        list_users [Describe Cluster] ListUsersRequest {};
        list_tokens [Describe Cluster] ListTokensRequest {};
        list_rules [Describe Cluster] ListRulesRequest {};
        set_closed [Alter Cluster] SetClosedRequest { closed: true };
        create_user [Alter Cluster] CreateUserRequest { name: name.into() };
        update_user [Alter Cluster] UpdateUserRequest { name: name.into() };
        create_certificate [Alter Cluster] CreateCertificateRequest { user: name.into() };
        create_token [Alter Cluster] CreateTokenRequest { user: name.into() };
        delete_token [Alter Cluster] DeleteTokenRequest {};
        delete_user [Alter Cluster] DeleteUserRequest { name: name.into() };
        update_rules [Alter Cluster] UpdateRulesRequest {};
        list_quotas [DescribeConfigs Cluster] ListQuotasRequest {};
        update_quotas [AlterConfigs Cluster] UpdateQuotasRequest {};
    }
}
