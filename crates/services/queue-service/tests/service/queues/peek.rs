//! Looking at messages.

use broker_fixture::{TransactionalProducer, batch, numbered, start};
use model::TransactionOutcome::{Abort, Commit};
use queue_service::{LeaseTerm, LivingState, Settlement};
use segment_log::disk::SimulatedDisk;

use super::{TestQueue, bodies, text};

impl TestQueue {
    /// The bodies on all pages, which must be the same for any size of page.
    pub(crate) async fn peek(&self, state: LivingState) -> Vec<String> {
        let mut readings = Vec::new();
        for (count, bytes_max) in [(1, 1 << 20), (3, 1 << 20), (1_000, 1), (1_000, 1 << 20)] {
            let mut all = Vec::new();
            let mut from = None;
            loop {
                let page = self
                    .queues
                    .peek_messages(&self.queue, state, from, count, bytes_max);
                let (page, next) = page.await.expect("peeked");
                assert!(
                    page.len() <= bytes_max.min(count as usize)
                        && (next.is_none() || !page.is_empty())
                );
                all.extend(page.iter().flat_map(|it| &it.record).map(text));
                from = next;
                if from.is_none() {
                    break readings.push(all);
                }
            }
        }
        readings.dedup();
        assert_eq!(readings.len(), 1, "{readings:?}");
        readings.remove(0)
    }
}

#[tokio::test]
async fn looking_at_a_list_delivers_nothing() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let queue = TestQueue::declare(&node.queues, "q", &[]).await;
    assert!(queue.peek(LivingState::Ready).await.is_empty());
    let sent = numbered("m", 8);
    queue.publish(&sent).await;
    let held = queue.take(3, LeaseTerm::Session).await;
    queue.settle(&held[1..2], Settlement::Accept).await;
    assert_eq!(queue.peek(LivingState::Ready).await, sent[3..]);
    assert_eq!(queue.peek(LivingState::Held).await, ["m0", "m2"]);
    assert_eq!(queue.counts().await.delivered_total, 3);
    let rest = queue.take(5, LeaseTerm::Session).await;
    assert_eq!(bodies(&rest), sent[3..]);
    assert!(rest.iter().all(|it| !it.is_redelivered && it.failures == 0));
    node.stop().await;
}

#[tokio::test]
async fn windows_and_streams_show_only_committed_records() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let stream = TestQueue::declare(&node.queues, "s", &[("x-queue-type", "stream".into())]).await;
    let topic = stream.queue.topic().unwrap().0.as_str();
    let window =
        TestQueue::declare(&node.queues, "q", &[("x-strandline-topic", topic.into())]).await;
    node.produce(topic, batch(&["a", "b"])).await.unwrap();
    let brokers = [&node.broker];
    let mut producer = TransactionalProducer::start(&brokers, "payer").await;
    for (values, outcome) in [(&["aborted"; 5_000][..], Abort), (&["c"], Commit)] {
        producer.send(&brokers, topic, values).await;
        producer.end(&brokers, outcome).await;
    }
    producer.send(&brokers, topic, &["open"]).await;
    let held = window.take(2, LeaseTerm::Session).await;
    window.settle(&held[..1], Settlement::Requeue).await;
    assert_eq!(window.peek(LivingState::Ready).await, ["a", "c"]);
    assert_eq!(window.peek(LivingState::Held).await, ["b"]);
    assert_eq!(stream.peek(LivingState::Ready).await, ["a", "b", "c"]);
    assert!(stream.peek(LivingState::Held).await.is_empty());
    node.stop().await;
}
