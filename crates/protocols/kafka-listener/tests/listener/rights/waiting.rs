//! Connections that wait, for records or for a quota, while something changes.

use std::sync::atomic::Ordering;
use std::time::Duration;

use broker::AccessChange;
use kafka_wire::ErrorCode;
use kafka_wire::messages::fetch::FetchRequest;
use model::access::{FindingKind, Operation, QuotaKey, Resource};
use tokio::io::AsyncWriteExt;
use tokio::time::timeout;

use super::{allow, change, create};
use crate::fetch_sessions;
use crate::fetching::fetch_request;
use crate::stage::{Client, PATIENCE, Stage, batch};
use crate::throttling::limit;
use crate::users::{add_user, log_in_scram};

/// Sends a fetch for the empty topic `t`, and returns its correlation id once it waits.
async fn begin_fetch(stage: &Stage, client: &mut Client) -> i32 {
    let before = stage.activity.load(Ordering::Relaxed);
    let asked = client.send(&fetch_request(0, 1 << 20), 12).await;
    // The listener runs on this thread, and checks the right before it yields.
    let begun = async {
        while stage.activity.load(Ordering::Relaxed) == before {
            tokio::task::yield_now().await;
        }
    };
    timeout(PATIENCE, begun).await.unwrap();
    asked
}

/// Writes a record to `t` as an anonymous client.
async fn write(stage: &Stage) {
    allow(stage, Operation::Write, Resource::topic("t")).await;
    let mut client = stage.client().await;
    let written = client.produce("t", batch(&["a"]).to_bytes()).await;
    assert_eq!(written.error_code, 0);
}

#[tokio::test]
async fn a_waiting_fetch_gets_no_records_once_the_cluster_is_closed() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let asked = begin_fetch(&stage, &mut client).await;
    change(&stage, AccessChange::SetClosed(true)).await;
    write(&stage).await;
    let response = client.answer::<FetchRequest>(12, asked).await;
    assert_eq!(
        response.responses[0].partitions[0].error_code,
        i16::from(ErrorCode::TopicAuthorizationFailed)
    );
}

#[tokio::test]
async fn a_fetch_session_refuses_a_quiet_partition_while_the_right_is_lost() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    write(&stage).await;
    let opening = fetch_sessions::request((0, 0), &[(0, 1)]);
    let id = client.ask(&opening, 12).await.session_id;
    for (epoch, is_closed, code) in [
        (1, true, ErrorCode::TopicAuthorizationFailed),
        (2, false, ErrorCode::None),
    ] {
        change(&stage, AccessChange::SetClosed(is_closed)).await;
        let response = client
            .ask(&fetch_sessions::request((id, epoch), &[]), 12)
            .await;
        assert_eq!(fetch_sessions::listed(&response), [(0, code.into(), false)]);
    }
}

#[tokio::test]
async fn a_session_that_is_revoked_during_a_request_gets_no_response() {
    let stage = Stage::closed().await;
    create(&stage, "t").await;
    let app = add_user(&stage, "app").await;
    let mut client = stage.client().await;
    assert_eq!(log_in_scram(&mut client, "app", 2).await.error_code, 0);
    begin_fetch(&stage, &mut client).await;
    change(&stage, AccessChange::DeleteUser(app)).await;
    write(&stage).await;
    assert_eq!(client.next().await, None);
}

#[tokio::test]
async fn a_session_that_expires_during_a_request_gets_its_response() {
    let stage = Stage::closed_with(Some(Duration::from_secs(2))).await;
    create(&stage, "t").await;
    write(&stage).await;
    add_user(&stage, "app").await;
    let mut client = stage.client().await;
    assert_eq!(log_in_scram(&mut client, "app", 2).await.error_code, 0);
    let outlasting = FetchRequest {
        min_bytes: 100_000,
        max_wait_ms: 2_100,
        ..fetch_request(0, 1 << 20)
    };
    let response = client.ask(&outlasting, 12).await;
    assert_eq!(response.responses[0].partitions[0].error_code, 0);
}

#[tokio::test]
async fn a_throttled_connection_ends_when_its_client_closes_it() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    limit(&stage, QuotaKey::ProduceBytes, 0.001).await;
    // The pause is longer than a test waits for the end of the connection.
    client.produce("t", batch(&["a"]).to_bytes()).await;
    client.stream.shutdown().await.unwrap();
    assert_eq!(client.next().await, None);
}

#[tokio::test]
async fn an_open_cluster_reports_a_fetch_session_that_began_before_its_first_user() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    assert_eq!(
        client
            .produce("t", batch(&["a"]).to_bytes())
            .await
            .error_code,
        0
    );
    let id = client
        .ask(&fetch_sessions::request((0, 0), &[(0, 1)]), 12)
        .await
        .session_id;
    add_user(&stage, "app").await;
    let is_reported = || {
        stage
            .broker
            .findings()
            .findings
            .iter()
            .any(|it| it.kind == FindingKind::NotAllowed)
    };
    assert!(!is_reported());
    client.ask(&fetch_sessions::request((id, 1), &[]), 12).await;
    assert!(is_reported());
}

#[tokio::test]
async fn a_request_in_a_fetch_session_reports_no_more_than_a_hundred_topics() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let mut opening = fetch_sessions::request((0, 0), &[(0, 0)]);
    for number in 0..100 {
        let mut missing = opening.topics[0].clone();
        missing.topic = format!("t{number}");
        opening.topics.push(missing);
    }
    let id = client.ask(&opening, 12).await.session_id;
    add_user(&stage, "app").await;
    client.ask(&fetch_sessions::request((id, 1), &[]), 12).await;
    let findings = stage.broker.findings().findings;
    let refusals = findings
        .iter()
        .filter(|it| it.kind == FindingKind::NotAllowed);
    assert_eq!(refusals.map(|it| it.count).sum::<u64>(), 100);
}
