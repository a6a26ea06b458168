//! Callers ask what they may do.

use model::access::Operation::{self, Alter, Create, Describe, Read, Write};
use model::access::ResourceType::{self, Cluster, Group, Topic};
use rpc::v1;

use super::{Client, FOUND, closed_stage, open_stage, rule, set_rules};
use crate::stage::reason;

fn query(operation: Operation, kind: ResourceType, name: Option<&str>) -> v1::AccessQuery {
    v1::AccessQuery {
        operation: operation.code().into(),
        resource_type: kind.code().into(),
        name: name.map(str::to_owned),
    }
}

async fn allowed(
    client: &Client,
    queries: Vec<v1::AccessQuery>,
) -> Result<Vec<bool>, tonic::Status> {
    let request = client.request(v1::CheckOwnAccessRequest { queries });
    let answer = client.security().check_own_access(request).await?;
    Ok(answer.into_inner().allowed)
}

#[tokio::test]
async fn the_verdicts_follow_the_rules_and_leave_no_finding() {
    let stage = closed_stage(&[]).await;
    let rules = [rule(Read, Topic, FOUND), rule(Create, Cluster, "")];
    let (queries, expected): (Vec<_>, Vec<_>) = [
        (query(Read, Topic, Some(FOUND)), true),
        (query(Read, Topic, Some("other")), false),
        (query(Read, Topic, Some("")), false),
        (query(Describe, Topic, None), true),
        (query(Write, Topic, None), false),
        (query(Read, Group, None), false),
        (query(Alter, Cluster, None), false),
        (query(Create, Cluster, Some("")), true),
        (query(Create, Topic, None), true),
        (query(Create, Topic, Some("new")), true),
        (query(Create, Topic, Some("/queues/new")), false),
    ]
    .into_iter()
    .unzip();
    let app = Client::app(&stage);
    let findings = stage.broker.findings().findings.len();
    assert_eq!(allowed(&app, queries.clone()).await.unwrap(), [false; 11]);
    set_rules(&stage, &rules).await;
    assert_eq!(allowed(&app, queries).await.unwrap(), expected);
    assert_eq!(stage.broker.findings().findings.len(), findings);
}

#[tokio::test]
async fn an_open_cluster_allows_everything_but_invalid_or_too_many_queries() {
    let stage = open_stage(&[]).await;
    let anonymous = Client::with(&stage, None);
    let many = |count| vec![query(Alter, Cluster, None); count];
    assert_eq!(
        allowed(&anonymous, many(1_000)).await.unwrap(),
        [true; 1_000]
    );
    for invalid in [many(1_001), vec![v1::AccessQuery::default()]] {
        assert_eq!(reason(allowed(&anonymous, invalid).await), "INVALID_FIELD");
    }
}
