//! Quotas make calls and streams wait. Each debt here takes minutes to pay, so only its removal ends a wait.

use std::pin::pin;
use std::time::Duration;

use broker::AccessChange;
use model::access::{QuotaChange, QuotaEntity, QuotaKey, QuotaName, QuotaRate};
use rpc::v1;
use tokio::time::timeout;
use tonic::Request;

use super::streams::{Writer, next, subscribe};
use super::{Client, FOUND, change, open_stage};
use crate::stage::{Stage, plain, reason, values};

/// How long a call must stay unanswered to count as throttled.
const THROTTLED: Duration = Duration::from_millis(200);

fn large() -> String {
    "v".repeat(100_000)
}

fn user() -> QuotaEntity {
    QuotaEntity {
        user: Some(QuotaName::Named("app".to_owned())),
        client_id: None,
    }
}

async fn set_quota(stage: &Stage, entity: QuotaEntity, key: QuotaKey, rate: Option<f64>) {
    let rate = rate.and_then(QuotaRate::new);
    let quota = QuotaChange { entity, key, rate };
    change(stage, AccessChange::UpdateQuotas(vec![quota])).await;
}

fn impatient<T>(mut request: Request<T>) -> Request<T> {
    request.set_timeout(THROTTLED);
    request
}

#[tokio::test]
async fn a_produce_stream_over_its_quota_is_not_read_until_the_quota_goes() {
    let stage = open_stage(&[]).await;
    set_quota(&stage, user(), QuotaKey::ProduceBytes, Some(1.0)).await;
    let mut writer = Writer::open(&Client::app(&stage)).await;
    assert_eq!(writer.write(&large()).await.unwrap(), "");
    let mut second = pin!(writer.write("second"));
    assert!(timeout(THROTTLED, &mut second).await.is_err());
    set_quota(&stage, user(), QuotaKey::ProduceBytes, None).await;
    assert_eq!(second.await.unwrap(), "");
}

#[tokio::test]
async fn a_subscription_over_its_quota_delivers_nothing_and_ends_at_shutdown() {
    let stage = open_stage(&[]).await;
    let admin = Client::admin(&stage);
    set_quota(&stage, user(), QuotaKey::FetchBytes, Some(0.1)).await;
    let mut messages = subscribe(&Client::app(&stage), &[FOUND]).await;
    assert_eq!(next(&mut messages).await.unwrap().next_offset, 1);
    admin.produce(vec![plain(FOUND, 0, &["later"])]).await;
    assert!(timeout(THROTTLED, next(&mut messages)).await.is_err());
    stage.stop.stop();
    assert_eq!(reason(next(&mut messages).await), "SHUTTING_DOWN");
}

#[tokio::test]
async fn a_call_in_debt_is_not_served_and_other_client_ids_are() {
    let stage = open_stage(&[]).await;
    let greedy = QuotaEntity {
        user: None,
        client_id: Some(QuotaName::Named("greedy".to_owned())),
    };
    set_quota(&stage, greedy, QuotaKey::ProduceBytes, Some(1.0)).await;
    let app = Client::app(&stage);
    let produce = |client_id: &str, value: &str| {
        let batches = vec![plain(FOUND, 0, &[value])];
        let mut request = app.request(v1::ProduceRequest { batches, acks: 0 });
        request
            .metadata_mut()
            .insert("strandline-client-id", client_id.parse().unwrap());
        request
    };
    let mut api = app.producer();
    api.produce(produce("greedy", &large())).await.unwrap();
    let late = api.produce(impatient(produce("greedy", "late"))).await;
    assert_eq!(reason(late), "OVERLOADED");
    api.produce(produce("modest", "other")).await.unwrap();
    let stored = stage.fetch(FOUND, 2, v1::RecordFormat::Plain).await;
    assert_eq!(values(&stored.records), ["other"]);
    stage.stop.stop();
    assert_eq!(
        reason(api.produce(produce("greedy", "late")).await),
        "SHUTTING_DOWN"
    );
}

#[tokio::test]
async fn created_partitions_are_charged_and_dry_runs_are_not() {
    let stage = open_stage(&[]).await;
    set_quota(&stage, user(), QuotaKey::TopicChanges, Some(0.0001)).await;
    let app = Client::app(&stage);
    let create = |name: &str, validate_only| {
        app.request(v1::CreateTopicRequest {
            name: name.to_owned(),
            partitions: Some(3),
            validate_only,
            ..Default::default()
        })
    };
    let mut api = app.topics();
    api.create_topic(create("one", true)).await.unwrap();
    api.create_topic(create("one", false)).await.unwrap();
    let second = api.create_topic(impatient(create("two", false))).await;
    assert_eq!(reason(second), "OVERLOADED");
}
