//! What an anonymous client may do in a closed cluster, with and without rules.

mod cases;
mod limits;
mod lists;
mod quotas;
mod requests;
mod special;
mod waiting;

use std::collections::BTreeMap;

use broker::{AccessChange, CreateTopic};
use kafka_wire::ErrorCode;
use model::TopicName;
use model::access::{
    AccessRule, Grantee, Operation, PatternType, Permission, Resource, ResourceType,
};

use crate::stage::Stage;
use crate::users::change;
use cases::{Case, cases};
use requests::Names;

const TOPIC: &str = "topic-a";
const GROUP: &str = "group-a";

/// As long as the names that exist.
const MISSING: Names = Names {
    topic: "topic-b",
    id: [9; 16],
    group: "group-b",
};

/// A closed cluster with a topic, a transactional id, and a group that has committed an offset of it.
async fn closed() -> Stage {
    let stage = Stage::open().await;
    let names = existing(&stage).await;
    commit(&stage, &names).await;
    stage
        .client()
        .await
        .ask(&names.init_transactions(), 5)
        .await;
    change(&stage, AccessChange::SetClosed(true)).await;
    stage
}

async fn commit(stage: &Stage, names: &Names) {
    let committed = stage.client().await.ask(&names.offset_commit(), 9).await;
    assert_eq!(committed.topics[0].partitions[0].error_code, 0);
}

async fn existing(stage: &Stage) -> Names {
    Names {
        topic: TOPIC,
        id: create(stage, TOPIC).await,
        group: GROUP,
    }
}

/// Creates a topic unless it exists, and returns its id.
async fn create(stage: &Stage, topic: &str) -> [u8; 16] {
    let name = TopicName::new(topic).unwrap();
    if stage.broker.id_of_topic(&name).is_none() {
        let wanted = CreateTopic {
            name: name.clone(),
            partitions: Some(1),
            replication_factor: None,
            placement: None,
            configs: BTreeMap::new(),
            validate_only: false,
        };
        stage.broker.create_topic(wanted).await.unwrap();
    }
    *stage.broker.id_of_topic(&name).unwrap().as_bytes()
}

fn rule(operation: Operation, resource: Resource<'_>) -> AccessRule {
    AccessRule {
        grantee: Grantee::Anonymous,
        resource_type: resource.kind,
        pattern: PatternType::Literal,
        name: resource.name.to_owned(),
        host: None,
        operation,
        permission: Permission::Allow,
    }
}

async fn update_rules(stage: &Stage, add: Vec<AccessRule>, remove: Vec<AccessRule>) {
    if !add.is_empty() || !remove.is_empty() {
        change(stage, AccessChange::UpdateRules { add, remove }).await;
    }
}

async fn allow(stage: &Stage, operation: Operation, resource: Resource<'_>) {
    update_rules(stage, vec![rule(operation, resource)], Vec::new()).await;
}

fn rules_of(case: &Case) -> Vec<AccessRule> {
    let rules = case.needs.iter().map(|&(operation, kind)| match kind {
        ResourceType::Cluster => rule(operation, Resource::CLUSTER),
        ResourceType::Topic => rule(operation, Resource::topic(TOPIC)),
        kind => rule(operation, Resource { kind, name: GROUP }),
    });
    rules.collect()
}

/// Whether a response, in its `Debug` form, refuses a right on this type of resource.
fn is_refused(case: &Case, response: &str, kind: ResourceType) -> bool {
    if let Some(sign) = case.sign_of_refusal {
        return response.contains(sign);
    }
    let has = |code: ErrorCode| {
        let field = format!(" error_code: {}", i16::from(code));
        response.contains(&format!("{field},")) || response.contains(&format!("{field} "))
    };
    match kind {
        ResourceType::Topic => {
            has(ErrorCode::TopicAuthorizationFailed) || has(ErrorCode::UnknownTopicId)
        }
        ResourceType::Group => has(ErrorCode::GroupAuthorizationFailed),
        ResourceType::TransactionalId => has(ErrorCode::TransactionalIdAuthorizationFailed),
        _ => has(ErrorCode::ClusterAuthorizationFailed),
    }
}

#[tokio::test]
async fn without_rules_every_request_is_refused_alike_for_existing_and_missing_names() {
    let stage = closed().await;
    let names = existing(&stage).await;
    for case in cases() {
        let Some(&(_, kind)) = case.needs.first() else {
            continue;
        };
        for version in case.versions() {
            let hidden = case.ask(&stage, &names, version).await;
            assert!(is_refused(&case, &hidden, kind), "v{version}: {hidden}");
            let renamed = hidden
                .replace(names.topic, MISSING.topic)
                .replace(names.group, MISSING.group)
                .replace(&format!("{:?}", names.id), &format!("{:?}", MISSING.id));
            let mut missing = case.ask(&stage, &MISSING, version).await;
            // As in Kafka, a client that knows a topic's id learns that it may not read or write it.
            if matches!(
                case.needs[0],
                (Operation::Read | Operation::Write, ResourceType::Topic)
            ) {
                missing = missing.replace(" error_code: 100,", " error_code: 29,");
            }
            assert_eq!(renamed, missing, "v{version}");
        }
    }
    let topics = stage.broker.describe_topics(None).topics;
    let ids: Vec<_> = topics
        .iter()
        .map(|topic| *topic.id.unwrap().as_bytes())
        .collect();
    assert_eq!(ids, [names.id], "no topic was created or deleted");
}

#[tokio::test]
async fn the_listed_rights_suffice_for_each_request() {
    let stage = closed().await;
    for case in cases() {
        update_rules(&stage, rules_of(&case), Vec::new()).await;
        for version in case.versions() {
            let response = case.ask(&stage, &existing(&stage).await, version).await;
            let mut kinds = ResourceType::ALL.iter();
            assert!(
                !kinds.any(|kind| is_refused(&case, &response, *kind)),
                "v{version}: {response}"
            );
        }
        update_rules(&stage, Vec::new(), rules_of(&case)).await;
    }
}

#[tokio::test]
async fn each_listed_right_is_needed() {
    let stage = closed().await;
    let names = existing(&stage).await;
    for case in cases() {
        for (missing, &(_, kind)) in case.needs.iter().enumerate() {
            let mut others = rules_of(&case);
            others.remove(missing);
            update_rules(&stage, others.clone(), Vec::new()).await;
            for version in case.versions() {
                let response = case.ask(&stage, &names, version).await;
                assert!(
                    is_refused(&case, &response, kind),
                    "v{version} without {kind}: {response}"
                );
            }
            update_rules(&stage, Vec::new(), others).await;
        }
    }
}

#[tokio::test]
async fn no_other_operation_replaces_a_listed_right() {
    let stage = closed().await;
    let names = existing(&stage).await;
    for case in cases() {
        for (missing, &(needed, kind)) in case.needs.iter().enumerate() {
            let mut rules = rules_of(&case);
            let replaced = rules.remove(missing);
            let others = Operation::ALL
                .iter()
                .filter(|other| !implies(**other, needed));
            rules.extend(others.map(|&operation| AccessRule {
                operation,
                ..replaced.clone()
            }));
            update_rules(&stage, rules.clone(), Vec::new()).await;
            let response = case.ask(&stage, &names, *case.versions().end()).await;
            assert!(
                is_refused(&case, &response, kind),
                "without {replaced}: {response}"
            );
            update_rules(&stage, Vec::new(), rules).await;
        }
    }
}

fn implies(allowed: Operation, needed: Operation) -> bool {
    match allowed {
        _ if allowed == needed => true,
        Operation::All => true,
        Operation::Read | Operation::Write | Operation::Delete | Operation::Alter => {
            needed == Operation::Describe
        }
        Operation::AlterConfigs => needed == Operation::DescribeConfigs,
        _ => false,
    }
}

/// In debug builds, a handler that responds without a check panics, which closes the connection.
#[tokio::test]
async fn requests_with_empty_lists_or_invalid_names_are_answered() {
    let stage = closed().await;
    let invalid = Names {
        topic: "a/b",
        id: [0; 16],
        group: "",
    };
    for case in cases().iter().filter(|case| !case.needs.is_empty()) {
        for version in case.versions() {
            case.ask(&stage, &invalid, version).await;
            case.ask_nothing(&stage, version).await;
        }
    }
}
