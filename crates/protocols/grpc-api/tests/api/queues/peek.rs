//! Looking at a queue.

use std::collections::BTreeSet;

use rpc::v1::monitor_client::MonitorClient;
use rpc::v1::{self, MessageState};

use super::{entry, of_q};
use crate::stage::Stage;

/// The messages on all pages.
async fn peek(stage: &Stage, state: MessageState, page_size: i32) -> Vec<v1::PeekedMessage> {
    let (mut request, mut all) = (
        of_q!(PeekMessagesRequest, state: state.into(), page_size: page_size),
        Vec::new(),
    );
    loop {
        let page = stage
            .queues()
            .peek_messages(request.clone())
            .await
            .unwrap()
            .into_inner();
        all.extend(page.messages);
        if page.next_page_token.is_empty() {
            return all;
        }
        request.page_token = page.next_page_token;
    }
}

#[tokio::test]
async fn pages_of_any_size_have_the_messages_in_delivery_order() {
    let stage = Stage::with_queue(v1::QueueOptions {
        max_priority: Some(255),
        ..Default::default()
    })
    .await;
    let messages = [
        (0, 0),
        (255, 0),
        (3, 0),
        (1, 600_000),
        (255, 0),
        (0, 0),
        (9, 600_000),
        (3, 0),
    ];
    stage
        .send(
            messages
                .map(|(priority, delay_ms)| v1::SendEntry {
                    priority,
                    delay_ms,
                    ..entry("v")
                })
                .into(),
        )
        .await;
    let whole = peek(&stage, MessageState::Ready, 0).await;
    for size in 1..=6 {
        assert_eq!(peek(&stage, MessageState::Ready, size).await, whole);
    }
    assert_eq!(
        whole.iter().map(|it| it.priority).collect::<Vec<_>>(),
        [255, 255, 3, 3, 0, 0]
    );
    let taken = stage.take(9).await;
    assert!(
        taken
            .iter()
            .map(|it| &it.message)
            .eq(whole.iter().map(|it| &it.message))
    );
    for (state, expected) in [(MessageState::Delayed, 2), (MessageState::Held, 6)] {
        assert_eq!(
            peek(&stage, state, 1)
                .await
                .iter()
                .filter_map(|it| it.until_ms)
                .count(),
            expected
        );
    }
    for request in [
        of_q!(PeekMessagesRequest, state: 9),
        of_q!(PeekMessagesRequest, page_token: "after:256:0-0".into()),
    ] {
        assert_eq!(
            stage
                .queues()
                .peek_messages(request)
                .await
                .unwrap_err()
                .code(),
            tonic::Code::InvalidArgument
        );
    }
}

#[tokio::test]
async fn the_position_of_a_queue_by_age_is_the_same_in_every_sample() {
    let stage = Stage::with_queue(v1::QueueOptions::default()).await;
    stage.send_values(&["v"]).await;
    let (mut monitor, mut times) = (MonitorClient::new(stage.channel.clone()), BTreeSet::new());
    for _ in 0..100 {
        let sample = monitor
            .get_queue_sample(v1::GetQueueSampleRequest::default())
            .await;
        times.insert(sample.unwrap().get_ref().queues[0].oldest_ms.unwrap());
    }
    assert_eq!(times.len(), 1);
}
