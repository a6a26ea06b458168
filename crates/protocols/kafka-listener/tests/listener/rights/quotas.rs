//! The quotas that handlers charge. The rates are so low that no debt is paid during a test. A throttled connection is
//! not read, so each request uses a new one.

use broker::AccessChange;
use kafka_wire::ErrorCode;
use model::access::{QuotaChange, QuotaEntity, QuotaKey, QuotaName, QuotaRate};

use super::{MISSING, change, existing};
use crate::stage::Stage;

const EXCEEDED: i16 = ErrorCode::ThrottlingQuotaExceeded as i16;

async fn limited(key: QuotaKey) -> Stage {
    let stage = Stage::open().await;
    let entity = QuotaEntity {
        user: Some(QuotaName::Default),
        client_id: None,
    };
    let rate = QuotaRate::new(0.001);
    change(
        &stage,
        AccessChange::UpdateQuotas(vec![QuotaChange { entity, key, rate }]),
    )
    .await;
    stage
}

#[tokio::test]
async fn a_batch_over_quota_is_written_and_throttled() {
    let stage = limited(QuotaKey::ProduceBytes).await;
    let request = existing(&stage).await.produce();
    let response = stage.client().await.ask(&request, 12).await;
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    assert!(response.throttle_time_ms > 0);
}

#[tokio::test]
async fn a_fetch_gets_its_records_and_the_next_one_nothing_while_in_debt() {
    let stage = limited(QuotaKey::FetchBytes).await;
    let names = existing(&stage).await;
    stage.client().await.ask(&names.produce(), 12).await;
    let first = stage.client().await.ask(&names.fetch(), 12).await;
    let records = first.responses[0].partitions[0].records.as_ref().unwrap();
    assert!(!records.0.concat().is_empty() && first.throttle_time_ms > 0);
    let second = stage.client().await.ask(&names.fetch(), 12).await;
    assert!(second.responses.is_empty() && second.throttle_time_ms > 0);
}

#[tokio::test]
async fn topic_changes_over_quota_are_refused() {
    let stage = limited(QuotaKey::TopicChanges).await;
    let names = existing(&stage).await;
    let mut create = MISSING.create_topics();
    create.topics[0].num_partitions = 3;
    assert_eq!(
        stage.client().await.ask(&create, 7).await.topics[0].error_code,
        0
    );

    let refused = stage.client().await.ask(&create, 6).await;
    assert_eq!(refused.topics[0].error_code, EXCEEDED);
    assert!(refused.throttle_time_ms > 0);
    let refused = stage
        .client()
        .await
        .ask(&names.create_partitions(), 3)
        .await;
    assert_eq!(refused.results[0].error_code, EXCEEDED);
    let refused = stage.client().await.ask(&names.delete_topics(), 5).await;
    assert_eq!(refused.responses[0].error_code, EXCEEDED);
}
