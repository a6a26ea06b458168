//! Another broker's messages.

use broker_fixture::start;
use bytes::Bytes;
use queue_service::{AmqpMessage, ImportPosition, ImportProgress, QueueError, SourcePosition};
use segment_log::disk::SimulatedDisk;

use super::TestQueue;

/// Messages of these sizes, from offset 0. A size is also the checksum.
async fn import(into: &TestQueue, sizes: &[usize]) -> ImportProgress {
    let message = |(size, offset): (&usize, u64)| {
        let message = AmqpMessage {
            exchange: Bytes::new(),
            routing_key: Bytes::new(),
            properties: Bytes::from_static(&[0, 0]),
            body: vec![b'x'; *size].into(),
        };
        let checksum = *size as u32;
        (message, Some(SourcePosition { offset, checksum }))
    };
    into.queues
        .import_messages(
            &into.queue,
            sizes.iter().zip(0..).map(message).collect(),
            "old",
        )
        .await
}

#[tokio::test]
async fn no_message_overtakes_one_for_which_the_disk_is_too_full() {
    for kind in ["classic", "stream"] {
        let disk = SimulatedDisk::new(1);
        let node = start(disk.mount()).await;
        let queue = TestQueue::declare(&node.queues, "q", &[("x-queue-type", kind.into())]).await;
        if let Some((topic, _)) = queue.queue.topic() {
            node.set(topic.as_str(), "max.message.bytes", "16777216")
                .await;
        }
        disk.set_capacity(16 << 20);
        let ImportProgress { stored, outcome } = import(&queue, &[1, 16_000_000, 1, 1]).await;
        assert!(
            matches!(outcome, Err(QueueError::NoSpace { .. })),
            "{kind}: {outcome:?}"
        );
        // It is stored after whatever the import has left on its way.
        queue.publish(&["last".to_owned()]).await;
        assert_eq!((stored, queue.counts().await.ready), (1, 2), "{kind}");
        node.stop().await;
    }
}

#[tokio::test]
async fn a_stream_knows_its_position_also_when_a_later_message_is_refused() {
    let node = start(SimulatedDisk::new(1).mount()).await;
    let stream = TestQueue::declare(&node.queues, "s", &[("x-queue-type", "stream".into())]).await;
    node.set(
        stream.queue.topic().unwrap().0.as_str(),
        "max.message.bytes",
        "10000",
    )
    .await;
    let ImportProgress { stored, outcome } =
        import(&stream, &[3_000, 3_000, 3_000, 3_000, 2, 20_000, 1]).await;
    assert!(matches!(
        (stored, outcome),
        (5, Err(QueueError::TooLarge { .. }))
    ));
    let found = node
        .queues
        .find_import_position(&stream.queue, "old", None)
        .await;
    let last = SourcePosition {
        offset: 4,
        checksum: 2,
    };
    assert_eq!(found, Ok(ImportPosition::Found(last)));
    node.stop().await;
}
