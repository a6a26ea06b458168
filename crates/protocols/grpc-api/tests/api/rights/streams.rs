//! Streams that are open while their caller's rights change.

use broker::AccessChange;
use model::access::FindingKind;
use model::access::Operation::{Read, Write};
use model::access::ResourceType::Topic;
use rpc::v1;
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Status, Streaming};

use super::calls::subscription;
use super::{Client, FOUND, app, change, closed_stage, open_stage, rule, set_rules};
use crate::stage::{plain, reason, reason_in, values};

pub(super) struct Writer {
    requests: mpsc::UnboundedSender<v1::ProduceStreamRequest>,
    responses: Streaming<v1::ProduceStreamResponse>,
}

impl Writer {
    pub(super) async fn open(client: &Client) -> Self {
        let (requests, queue) = mpsc::unbounded_channel();
        let request = client.request(UnboundedReceiverStream::new(queue));
        let responses = client.producer().produce_stream(request).await;
        Self {
            requests,
            responses: responses.unwrap().into_inner(),
        }
    }

    /// Writes one record to [`FOUND`]. Returns the reason of its error; empty if it was written.
    pub(super) async fn write(&mut self, value: &str) -> Result<String, Status> {
        let batch = Some(plain(FOUND, 0, &[value]));
        // If the stream has ended, its status follows.
        let _ = self
            .requests
            .send(v1::ProduceStreamRequest { batch, acks: 0 });
        let mut response = self.responses.message().await?.unwrap();
        Ok(reason_in(response.results.remove(0).error))
    }
}

pub(super) async fn subscribe(
    client: &Client,
    topics: &[&str],
) -> Streaming<v1::SubscribeResponse> {
    let request = client.request(tokio_stream::once(subscription(topics)));
    let messages = client.consumer().subscribe(request).await;
    messages.unwrap().into_inner()
}

/// The only result of the next message that is no heartbeat.
pub(super) async fn next(
    messages: &mut Streaming<v1::SubscribeResponse>,
) -> Result<v1::FetchResult, Status> {
    loop {
        let mut results = messages.message().await?.unwrap().results;
        if let Some(result) = results.pop() {
            assert!(results.is_empty(), "{results:?}");
            return Ok(result);
        }
    }
}

#[tokio::test]
async fn a_produce_stream_follows_the_rules_and_ends_with_its_user() {
    let stage = closed_stage(&[]).await;
    let mut writer = Writer::open(&Client::app(&stage)).await;
    for expected in ["", "NOT_ALLOWED", ""] {
        let rules = expected.is_empty().then(|| rule(Write, Topic, FOUND));
        set_rules(&stage, rules.as_slice()).await;
        assert_eq!(writer.write("v").await.unwrap(), expected);
    }
    change(&stage, AccessChange::DeleteUser(app())).await;
    assert_eq!(reason(writer.write("v").await), "NOT_PROVEN");
}

#[tokio::test]
async fn a_subscription_drops_a_revoked_topic_and_ends_with_its_user() {
    let stage = closed_stage(&["kept"]).await;
    let rules = [rule(Read, Topic, "kept"), rule(Read, Topic, FOUND)];
    set_rules(&stage, &rules).await;
    let admin = Client::admin(&stage);
    let mut messages = subscribe(&Client::app(&stage), &[FOUND, "never", "kept"]).await;
    let refused = next(&mut messages).await.unwrap();
    assert_eq!(refused.topic, "never");
    assert_eq!(reason_in(refused.error), "NOT_ALLOWED");
    assert_eq!(
        values(&next(&mut messages).await.unwrap().records),
        ["first"]
    );

    set_rules(&stage, &rules[..1]).await;
    admin.produce(vec![plain(FOUND, 0, &["secret"])]).await;
    let revoked = next(&mut messages).await.unwrap();
    assert_eq!((revoked.records.len(), revoked.next_offset), (0, 1));
    assert_eq!(reason_in(revoked.error), "NOT_ALLOWED");
    admin.produce(vec![plain("kept", 0, &["still"])]).await;
    assert_eq!(
        values(&next(&mut messages).await.unwrap().records),
        ["still"]
    );

    change(&stage, AccessChange::DeleteUser(app())).await;
    admin.produce(vec![plain("kept", 0, &["secret"])]).await;
    assert_eq!(reason(next(&mut messages).await), "NOT_PROVEN");
}

#[tokio::test]
async fn closing_the_cluster_ends_anonymous_streams() {
    let stage = open_stage(&[]).await;
    let anonymous = Client::with(&stage, None);
    let mut messages = subscribe(&anonymous, &[FOUND]).await;
    next(&mut messages).await.unwrap();
    let mut writer = Writer::open(&anonymous).await;
    assert_eq!(writer.write("open").await.unwrap(), "");
    next(&mut messages).await.unwrap();

    change(&stage, AccessChange::SetClosed(true)).await;
    assert_eq!(reason(writer.write("closed").await), "NOT_PROVEN");
    Client::admin(&stage)
        .produce(vec![plain(FOUND, 0, &["secret"])])
        .await;
    assert_eq!(reason(next(&mut messages).await), "NOT_PROVEN");
}

#[tokio::test]
async fn an_open_cluster_reports_a_subscription_that_has_lost_its_right() {
    let stage = open_stage(&[]).await;
    set_rules(&stage, &[rule(Read, Topic, FOUND)]).await;
    let mut messages = subscribe(&Client::app(&stage), &[FOUND]).await;
    next(&mut messages).await.unwrap();
    let is_reported = || {
        stage
            .broker
            .findings()
            .findings
            .iter()
            .any(|it| it.kind == FindingKind::NotAllowed)
    };
    assert!(!is_reported());
    set_rules(&stage, &[]).await;
    Client::admin(&stage)
        .produce(vec![plain(FOUND, 0, &["more"])])
        .await;
    assert_eq!(
        values(&next(&mut messages).await.unwrap().records),
        ["more"]
    );
    assert!(is_reported());
}
