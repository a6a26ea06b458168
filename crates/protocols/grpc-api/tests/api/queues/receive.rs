//! The stream Receive.

use broker_fixture::eventually;
use rpc::v1;
use rpc::v1::receive_request::Request;
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Status, Streaming};

use super::leases::{leases, reasons, without_backoff};
use super::{of_q, texts, window};
use crate::stage::{Stage, reason};

struct Worker {
    requests: mpsc::UnboundedSender<v1::ReceiveRequest>,
    responses: Streaming<v1::ReceiveResponse>,
    messages: Vec<v1::LeasedMessage>,
    results: Vec<v1::LeaseResult>,
}

impl Worker {
    async fn open(stage: &Stage, first: Request) -> Result<Self, Status> {
        let (requests, sent) = mpsc::unbounded_channel();
        let request = Some(first);
        requests.send(v1::ReceiveRequest { request }).unwrap();
        let opened = stage
            .queues()
            .receive(UnboundedReceiverStream::new(sent))
            .await;
        Ok(Self {
            requests,
            responses: opened?.into_inner(),
            messages: Vec::new(),
            results: Vec::new(),
        })
    }

    async fn start(stage: &Stage, max_held: i32) -> Self {
        let start = Request::Start(of_q!(ReceiveStart, max_held: max_held));
        Self::open(stage, start).await.unwrap()
    }

    fn send(&self, request: Request) {
        let request = Some(request);
        self.requests.send(v1::ReceiveRequest { request }).unwrap();
    }

    fn settle(&self, action: v1::LeaseAction, messages: &[v1::LeasedMessage]) {
        self.send(Request::Settle(v1::ReceiveSettle {
            leases: leases(messages),
            action: action.into(),
            duration_ms: None,
        }));
    }

    /// Reads until it has this many messages in all, or the stream ends.
    async fn read(&mut self, messages: usize) -> Result<(), Status> {
        while self.messages.len() < messages
            && let Some(response) = self.responses.message().await?
        {
            self.messages.extend(response.messages);
            self.results.extend(response.results);
        }
        Ok(())
    }
}

#[tokio::test]
async fn a_stream_holds_no_more_than_its_limit_and_settles_in_order() {
    let stage = Stage::with_queue(without_backoff(5)).await;
    stage.send_values(&["a", "b", "c", "d"]).await;
    let mut worker = Worker::start(&stage, 2).await;
    worker.read(2).await.unwrap();
    let counts = stage.counts().await;
    assert_eq!((counts.held, counts.ready, counts.consumers), (2, 2, 1));
    worker.settle(v1::LeaseAction::Extend, &worker.messages[..1]);
    worker.settle(v1::LeaseAction::Acknowledge, &worker.messages[..1]);
    worker.read(3).await.unwrap();
    worker.settle(v1::LeaseAction::Reject, &worker.messages[..1]);
    worker.send(Request::Stop(v1::ReceiveStop {}));
    worker.read(usize::MAX).await.unwrap();
    assert_eq!(texts(&worker.messages), ["a", "b", "c"]);
    assert_eq!(reasons(worker.results), ["", "", "UNKNOWN_LEASE"]);
    assert_eq!(stage.counts().await.consumers, 0);
}

#[tokio::test]
async fn leases_outlive_their_stream_and_no_other_message_stays_held() {
    let stage = Stage::with_queue(Default::default()).await;
    let large = "x".repeat(300_000);
    stage.send_values(&[large.as_str(); 40]).await;
    let mut worker = Worker::start(&stage, 40).await;
    worker.send(Request::Stop(v1::ReceiveStop {}));
    worker.read(usize::MAX).await.unwrap();
    let (seen, counts) = (worker.messages.len() as i64, stage.counts().await);
    assert_eq!(
        (counts.held, counts.ready, counts.delayed),
        (seen, 40 - seen, 0)
    );

    stage.send_values(&["last"]).await;
    let mut worker = Worker::start(&stage, 1).await;
    worker.read(1).await.unwrap();
    assert_eq!(
        (worker.messages[0].attempt, worker.messages[0].redelivered),
        (1, false)
    );
    let held = leases(&worker.messages);
    drop(worker);
    while stage.counts().await.consumers > 0 {}
    let answer = stage
        .queues()
        .acknowledge(of_q!(AcknowledgeRequest, leases: held))
        .await;
    assert_eq!(reasons(answer.unwrap().into_inner().results), [""]);
}

#[tokio::test]
async fn a_stream_ends_with_the_reason() {
    let stage = Stage::with_queue(Default::default()).await;
    let no_start = Worker::open(&stage, Request::Stop(v1::ReceiveStop {})).await;
    assert_eq!(reason(no_start), "INVALID_FIELD");

    let mut restarted = Worker::start(&stage, 1).await;
    restarted.send(Request::Start(of_q!(ReceiveStart)));
    assert_eq!(reason(restarted.read(1).await), "INVALID_FIELD");

    let mut orphaned = Worker::start(&stage, 1).await;
    stage
        .queues()
        .delete_queue(of_q!(DeleteQueueRequest))
        .await
        .unwrap();
    assert_eq!(reason(orphaned.read(1).await), "UNKNOWN_QUEUE");

    stage
        .create_queue(super::list("q", Default::default()))
        .await
        .unwrap();
    let mut stopped = Worker::start(&stage, 1).await;
    stage.stop.stop();
    assert_eq!(reason(stopped.read(1).await), "SHUTTING_DOWN");
}

#[tokio::test]
async fn the_consumers_of_windows_share_a_limit_on_their_partitions() {
    let stage = Stage::open_with(|_| {}, |api| api.decoded_bytes_max = 32 << 10).await;
    stage.create("t", 5, &[]).await;
    stage.create_queue(window("q", "t")).await.unwrap();
    let start = || Request::Start(of_q!(ReceiveStart, max_held: 1));
    let first = Worker::start(&stage, 1).await;
    let refused = Worker::open(&stage, start()).await.err().unwrap();
    let refusal = v1::Error::from_status(&refused);
    assert_eq!(refusal.reason, "OVERLOADED");
    assert!(refusal.message.contains("the 8 that"), "{refusal:?}");
    drop(first);
    eventually("another is admitted", async || {
        Worker::open(&stage, start()).await.is_ok()
    })
    .await;
}
