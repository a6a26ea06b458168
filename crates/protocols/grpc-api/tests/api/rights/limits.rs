//! What refused, forwarded and concurrent calls cost.

use std::time::Duration;

use broker::AccessChange;
use futures_util::future::join_all;
use model::access::Operation::Write;
use model::access::ResourceType::Topic;
use model::access::{QuotaChange, QuotaEntity, QuotaKey, QuotaName, QuotaRate};
use rpc::v1;

use super::streams::{next, subscribe};
use super::{Client, FOUND, change, closed_stage, open_stage, rule, set_rules};
use crate::stage::{Stage, from, plain, reason_in, values};

async fn limit_users(stage: &Stage, key: QuotaKey, rate: f64) {
    let entity = QuotaEntity {
        user: Some(QuotaName::Default),
        client_id: None,
    };
    let rate = QuotaRate::new(rate);
    let quotas = vec![QuotaChange { entity, key, rate }];
    change(stage, AccessChange::UpdateQuotas(quotas)).await;
}

async fn fetch(client: &Client, partitions: Vec<v1::FetchPartition>) -> Vec<v1::FetchResult> {
    let request = client.request(v1::FetchRequest {
        partitions,
        ..Default::default()
    });
    let response = client.consumer().fetch(request).await.unwrap();
    response.into_inner().results
}

/// How many of these refusals name their remedy.
fn explained(errors: impl Iterator<Item = Option<v1::Error>>) -> usize {
    let mut count = 0;
    for error in errors {
        let error = error.unwrap();
        assert_eq!(error.reason, "NOT_ALLOWED");
        count += usize::from(error.metadata.contains_key("remedy"));
    }
    count
}

#[tokio::test]
async fn only_the_first_refusals_of_a_call_are_explained() {
    let stage = closed_stage(&[]).await;
    let app = Client::app(&stage);
    let topics = (0..300).map(|number| from(&format!("t{number}"), 0, 0));
    let partitions = (0..300).map(|number| from(FOUND, number, 0));
    for asked in [Vec::from_iter(topics), Vec::from_iter(partitions)] {
        let results = fetch(&app, asked).await.into_iter();
        assert_eq!(explained(results.map(|result| result.error)), 100);
    }
    let results = app.produce(vec![plain(FOUND, 0, &["v"]); 300]).await;
    assert_eq!(explained(results.into_iter().map(|one| one.error)), 100);
}

/// Produces twice; the second call fails if the first has left a debt.
async fn produce_twice(client: &Client, topic: &str, is_forwarded: bool) -> String {
    let mut error = None;
    for _ in 0..2 {
        let batches = vec![plain(topic, 0, &[&"v".repeat(1_000)])];
        let mut request = client.request(v1::ProduceRequest { batches, acks: 0 });
        request.set_timeout(Duration::from_secs(20));
        if is_forwarded {
            let headers = request.metadata_mut();
            headers.insert("strandline-forwarded", "1".parse().unwrap());
        }
        let response = client.producer().produce(request).await.unwrap();
        error = response.into_inner().results.remove(0).error;
    }
    reason_in(error)
}

#[tokio::test]
async fn refused_batches_are_not_charged() {
    let stage = closed_stage(&[]).await;
    set_rules(&stage, &[rule(Write, Topic, FOUND)]).await;
    limit_users(&stage, QuotaKey::ProduceBytes, 1.0).await;
    let app = Client::app(&stage);
    assert_eq!(produce_twice(&app, "other", false).await, "NOT_ALLOWED");
}

#[tokio::test]
async fn a_call_forwarded_without_the_cluster_key_is_not_charged_again() {
    let stage = open_stage(&[]).await;
    limit_users(&stage, QuotaKey::ProduceBytes, 1.0).await;
    let forwarder = Client::with(&stage, None);
    assert_eq!(produce_twice(&forwarder, FOUND, true).await, "");
}

#[tokio::test]
async fn a_read_returns_no_more_than_ten_seconds_of_its_quota() {
    let stage = open_stage(&[]).await;
    let large = plain(FOUND, 0, &[&"v".repeat(100_000)]);
    Client::admin(&stage).produce(vec![large]).await;
    limit_users(&stage, QuotaKey::FetchBytes, 1_000.0).await;
    let app = Client::app(&stage);
    let fetched = fetch(&app, vec![from(FOUND, 0, 0)]).await;
    assert_eq!(values(&fetched[0].records), ["first"]);
    let mut messages = subscribe(&app, &[FOUND]).await;
    assert_eq!(next(&mut messages).await.unwrap().next_offset, 1);
}

#[tokio::test]
async fn concurrent_topic_changes_do_not_escape_their_quota() {
    let stage = open_stage(&[]).await;
    limit_users(&stage, QuotaKey::TopicChanges, 0.0001).await;
    let app = Client::app(&stage);
    let create = |number: u32| {
        let mut request = app.request(v1::CreateTopicRequest {
            name: format!("t{number}"),
            ..Default::default()
        });
        request.set_timeout(Duration::from_secs(2));
        let mut api = app.topics();
        async move { api.create_topic(request).await.is_ok() }
    };
    let outcomes = join_all((0..5).map(create)).await;
    assert!(outcomes.into_iter().filter(|is_ok| *is_ok).count() <= 1);
}
