//! A client over its quota gets its response at once, and then the broker reads nothing for a while (KIP-219).

use std::time::{Duration, Instant};

use broker::AccessChange;
use kafka_wire::messages::metadata::MetadataRequest;
use kafka_wire::messages::produce::ProduceRequest;
use model::access::{QuotaChange, QuotaEntity, QuotaKey, QuotaName, QuotaRate};

use crate::fetching::fetch;
use crate::stage::{Stage, batch, produce_request};
use crate::users::change;

pub(crate) async fn limit(stage: &Stage, key: QuotaKey, rate: f64) {
    let quota = QuotaChange {
        entity: QuotaEntity {
            user: None,
            client_id: Some(QuotaName::Default),
        },
        key,
        rate: QuotaRate::new(rate),
    };
    change(stage, AccessChange::UpdateQuotas(vec![quota])).await;
}

fn request(acks: i16, bytes: usize) -> ProduceRequest {
    produce_request("t", acks, vec![batch(&[&"x".repeat(bytes)]).to_bytes()])
}

#[tokio::test]
async fn the_next_request_waits_for_the_throttle_time_which_is_not_idleness() {
    const IDLE_MAX: Duration = Duration::from_secs(1);
    let stage = Stage::open_with(|settings| settings.idle_max = IDLE_MAX).await;
    stage.client_of("t", 1).await;
    limit(&stage, QuotaKey::ProduceBytes, 10_000.0).await;
    let (mut client, large) = (stage.client().await, request(-1, 15_000));
    // The first requests may fit a burst allowance.
    let (sent, throttle_time) = loop {
        let sent = Instant::now();
        let millis = client.ask(&large, 9).await.throttle_time_ms;
        let throttle_time = Duration::from_millis(millis.try_into().unwrap());
        if throttle_time > IDLE_MAX {
            break (sent, throttle_time);
        }
    };
    client.ask(&MetadataRequest::default(), 12).await;
    assert!(sent.elapsed() >= throttle_time);
}

#[tokio::test]
async fn a_throttled_connection_does_not_delay_a_shutdown() {
    let stage = Stage::open().await;
    let mut acknowledged = stage.client_of("t", 1).await;
    let mut silent = stage.client().await;
    // A connection's first batch would wait for the debt.
    silent.ask(&request(-1, 1), 9).await;
    limit(&stage, QuotaKey::ProduceBytes, 1.0).await;
    // The throttle time is longer than a test waits for a response or for the end of the connection.
    assert_eq!(
        acknowledged
            .ask(&request(-1, 1_000), 9)
            .await
            .throttle_time_ms,
        30_000
    );
    silent.send(&request(0, 1_000), 9).await;
    silent.send(&MetadataRequest::default(), 12).await;
    // Responds once the batch with `acks=0` is written.
    let mut reader = stage.client().await;
    assert_eq!(fetch(&mut reader, 2, 1 << 20).await.len(), 1);
    stage.stop.send_replace(true);
    assert_eq!(acknowledged.next().await, None);
    assert_eq!(silent.next().await, None);
}

#[tokio::test]
async fn time_spent_on_requests_throttles_any_api() {
    let stage = Stage::open().await;
    limit(&stage, QuotaKey::RequestTime, 1e-9).await;
    let mut client = stage.client().await;
    client.ask(&MetadataRequest::default(), 12).await;
    let second = client.ask(&MetadataRequest::default(), 12).await;
    assert!(second.throttle_time_ms > 0, "{second:?}");
}

#[tokio::test]
async fn a_new_connection_waits_for_the_debt_of_the_previous_one() {
    let stage = Stage::open().await;
    stage.client_of("t", 1).await;
    limit(&stage, QuotaKey::ProduceBytes, 10_000.0).await;
    let sent = Instant::now();
    let first = stage.client().await.ask(&request(-1, 20_000), 9).await;
    let second = stage.client().await.ask(&request(-1, 1), 9).await;
    assert!(first.throttle_time_ms > 0 && sent.elapsed() >= Duration::from_secs(1));
    assert_eq!(second.responses[0].partition_responses[0].base_offset, 1);
}
