//! Rights and quotas. The calls go to the services directly, each with the origin that the server would give it.

mod calls;
mod every_method;
mod forwarded;
mod hidden;
mod limits;
mod new_rules;
mod own_access;
mod queues;
mod quotas;
mod sessions;
mod streams;
mod transactions;

use std::net::Ipv4Addr;
use std::sync::Arc;

use broker::{AccessChange, ClientOrigin, HeaderLogins, UserChange, UserExpectation};
use grpc_api::GrpcOrigin;
use model::access::{
    AccessRule, CLUSTER_RESOURCE, ClientCertificate, Grantee, Operation, PatternType, Permission,
    ResourceType, UserName,
};
use rpc::v1;
use rpc::v1::consumer_client::ConsumerClient;
use rpc::v1::group_client::GroupClient;
use rpc::v1::producer_client::ProducerClient;
use rpc::v1::security_client::SecurityClient;
use rpc::v1::topic_client::TopicClient;
use tonic::Request;
use tonic::service::Routes;

use crate::stage::{Stage, plain};

/// A topic with one record, and a group with an offset in it.
const FOUND: &str = "found";

/// A test client and its identity.
#[derive(Clone)]
struct Client {
    routes: Routes,
    origin: GrpcOrigin,
}

impl Client {
    fn admin(stage: &Stage) -> Self {
        Self {
            routes: stage.routes.clone(),
            origin: GrpcOrigin::AdminSocket,
        }
    }

    fn app(stage: &Stage) -> Self {
        let (name, serial) = (app(), None);
        Self::with(
            stage,
            Some(ClientCertificate::User {
                expires: model::Timestamp::from_millis(i64::MAX),
                name,
                serial,
            }),
        )
    }

    fn with(stage: &Stage, certificate: Option<ClientCertificate>) -> Self {
        let origin = ClientOrigin {
            listener: "grpc",
            host: Ipv4Addr::LOCALHOST.into(),
            is_encrypted: true,
            certificate,
        };
        Self {
            routes: stage.routes.clone(),
            origin: GrpcOrigin::Network(Arc::new(HeaderLogins::new(origin))),
        }
    }

    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        request.extensions_mut().insert(self.origin.clone());
        request
    }

    fn producer(&self) -> ProducerClient<Routes> {
        ProducerClient::new(self.routes.clone())
    }

    fn consumer(&self) -> ConsumerClient<Routes> {
        ConsumerClient::new(self.routes.clone())
    }

    fn topics(&self) -> TopicClient<Routes> {
        TopicClient::new(self.routes.clone())
    }

    fn groups(&self) -> GroupClient<Routes> {
        GroupClient::new(self.routes.clone())
    }

    fn security(&self) -> SecurityClient<Routes> {
        SecurityClient::new(self.routes.clone())
    }

    async fn produce(&self, batches: Vec<v1::ProduceBatch>) -> Vec<v1::ProduceResult> {
        let request = self.request(v1::ProduceRequest { batches, acks: 0 });
        let response = self.producer().produce(request).await.unwrap();
        response.into_inner().results
    }

    /// Commits offset 1 of each topic's partition 0 in the group [`FOUND`].
    async fn commit(&self, topics: &[&str]) -> Vec<v1::CommitResult> {
        let offsets = topics.iter().map(|topic| v1::CommitOffset {
            topic: (*topic).to_owned(),
            offset: 1,
            ..Default::default()
        });
        let request = self.request(v1::CommitOffsetsRequest {
            group: FOUND.to_owned(),
            offsets: offsets.collect(),
            ..Default::default()
        });
        let response = self.groups().commit_offsets(request).await.unwrap();
        response.into_inner().results
    }
}

fn app() -> UserName {
    UserName::new("app").unwrap()
}

/// An open cluster with [`FOUND`], these other topics, and the user `app` without rules.
async fn open_stage(topics: &[&str]) -> Stage {
    let stage = Stage::open().await;
    for topic in [FOUND].iter().chain(topics) {
        stage.create(topic, 1, &[]).await;
    }
    let admin = Client::admin(&stage);
    assert_eq!(
        admin.produce(vec![plain(FOUND, 0, &["first"])]).await[0].error,
        None
    );
    assert_eq!(admin.commit(&[FOUND]).await[0].error, None);
    let user = UserChange::new(app(), UserExpectation::Missing);
    change(&stage, AccessChange::PutUser(user)).await;
    stage
}

async fn closed_stage(topics: &[&str]) -> Stage {
    let stage = open_stage(topics).await;
    change(&stage, AccessChange::SetClosed(true)).await;
    stage
}

async fn change(stage: &Stage, change: AccessChange) {
    let admin = stage.broker.admin_caller();
    stage.broker.change_access(&admin, change).await.unwrap();
}

/// Allows `app` an operation. The name is ignored for the cluster.
fn rule(operation: Operation, resource_type: ResourceType, name: &str) -> AccessRule {
    let is_cluster = resource_type == ResourceType::Cluster;
    AccessRule {
        grantee: Grantee::User(app()),
        resource_type,
        pattern: PatternType::Literal,
        name: if is_cluster { CLUSTER_RESOURCE } else { name }.to_owned(),
        host: None,
        operation,
        permission: Permission::Allow,
    }
}

/// Replaces all rules.
async fn set_rules(stage: &Stage, rules: &[AccessRule]) {
    let old = stage.broker.rules(&Default::default(), None, 1_000);
    let add: Vec<_> = rules
        .iter()
        .filter(|rule| !old.contains(rule))
        .cloned()
        .collect();
    let remove: Vec<_> = old
        .into_iter()
        .filter(|rule| !rules.contains(rule))
        .collect();
    if !add.is_empty() || !remove.is_empty() {
        change(stage, AccessChange::UpdateRules { add, remove }).await;
    }
}
