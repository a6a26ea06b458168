use std::sync::Arc;

use broker::{AccessChange, Broker, Caller, ChangeError, ProduceBatchError};
use model::access::{Operation, QuotaChange, QuotaEntity, QuotaKey, QuotaName, QuotaRate};

use super::rights::{closed_with_app, produce_as};
use super::{add_rule, allow, certified, change, put_user};

const EACH_USER: QuotaEntity = QuotaEntity {
    user: Some(QuotaName::Default),
    client_id: None,
};

const EACH_CLIENT_ID: QuotaEntity = QuotaEntity {
    user: None,
    client_id: Some(QuotaName::Default),
};

async fn set(broker: &Arc<Broker>, entity: QuotaEntity, key: QuotaKey, rate: Option<f64>) {
    let rate = rate.and_then(QuotaRate::new);
    let quotas = vec![QuotaChange { entity, key, rate }];
    change(broker, AccessChange::UpdateQuotas(quotas)).await;
}

#[tokio::test]
async fn the_entity_that_matches_decides_who_shares_a_quota_and_changes_apply_at_once() {
    let (node, app) = closed_with_app().await;
    let broker = &node.broker;
    let key = QuotaKey::ProduceBytes;
    put_user(broker, "other", None).await;
    let [again, other] = ["app", "other"].map(|name| broker.caller(&certified(name)));
    let is_throttled = |caller: &Caller, id: &str| !caller.charge(id, key, 0).is_zero();
    assert!(!app.has_quotas());

    set(broker, EACH_USER, key, Some(1.0)).await;
    assert!(!app.charge("a", key, 1000).is_zero());
    assert!(is_throttled(&again, "b") && !is_throttled(&other, "a"));
    assert!(app.charge("a", QuotaKey::FetchBytes, 1000).is_zero());
    assert!(broker.admin_caller().charge("a", key, 1000).is_zero());
    set(broker, EACH_USER, key, None).await;
    assert!(!is_throttled(&app, "a"));

    set(broker, EACH_CLIENT_ID, key, Some(1.0)).await;
    assert!(!app.charge("a", key, 1000).is_zero());
    assert!(is_throttled(&other, "a") && !is_throttled(&app, "b"));
    set(broker, EACH_CLIENT_ID, key, Some(2.0)).await;
    assert!(!is_throttled(&other, "a"));
    node.stop().await;
}

#[tokio::test]
async fn a_producer_over_its_quota_of_topic_changes_creates_no_more_topics() {
    let (node, app) = closed_with_app().await;
    add_rule(&node.broker, allow("User:app", Operation::All, "*")).await;
    set(&node.broker, EACH_USER, QuotaKey::TopicChanges, Some(0.001)).await;
    produce_as(&node, &app, "first").await.unwrap();
    let refused = produce_as(&node, &app, "second").await.unwrap_err();
    let ProduceBatchError::NotCreated { reason } = refused else {
        panic!("{refused:?}");
    };
    assert!(matches!(reason, ChangeError::OverQuota { .. }), "{reason}");
    produce_as(&node, &app, "first").await.unwrap();
    node.stop().await;
}
