//! What a single broker syncs for each kind of queue and message.

use broker_fixture::{Node, PATIENCE, Stage, numbered, settings, start, start_with};
use bytes::Bytes;
use queue_service::{
    AmqpMessage, ConnectionOwner, FieldTable, LeaseTerm, Publication, QueueDeclaration, QueuePath,
};
use segment_log::disk::SimulatedDisk;

use super::TestQueue;

const TRANSIENT: &[u8] = b"\x10\0\x01";
const PERSISTENT: &[u8] = b"\x10\0\x02";

async fn declare(
    node: &Node,
    name: &str,
    is_durable: bool,
    owner: Option<ConnectionOwner>,
) -> TestQueue {
    let declaration = QueueDeclaration {
        path: QueuePath::new("/", name),
        is_durable,
        is_auto_delete: false,
        owner,
        arguments: FieldTable::default(),
        share_group: None,
    };
    TestQueue::of(&node.queues, declaration).await
}

async fn routed(queue: &TestQueue, properties: &'static [u8], body: &str) -> Vec<Publication> {
    let message = AmqpMessage {
        exchange: Bytes::new(),
        routing_key: queue.queue.path().name.to_string().into(),
        properties: Bytes::from_static(properties),
        body: body.to_owned().into(),
    };
    queue.queues.route("/", &message).await.unwrap()
}

/// A durable queue in the same log.
async fn durable_beside(node: &Node, other: &TestQueue) -> TestQueue {
    for name in numbered("durable", 100) {
        let queue = declare(node, &name, true, None).await;
        if queue.queue.storage == other.queue.storage {
            return queue;
        }
    }
    panic!("no queue shares the log");
}

/// Publishes, and returns whether the body is synced when it is confirmed.
async fn is_synced(node: &Node, disk: &SimulatedDisk, publications: &[Publication]) -> bool {
    node.queues
        .publish(publications)
        .await
        .wait()
        .await
        .unwrap();
    is_on_disk(node, disk, &publications[0])
}

fn is_on_disk(node: &Node, disk: &SimulatedDisk, publication: &Publication) -> bool {
    let body = publication.value.clone().unwrap();
    let has_body = |bytes: &[u8]| bytes.windows(body.len()).any(|it| it == body);
    let logs = node.broker.open_partitions().into_iter();
    let mut files: Vec<_> = logs
        .flat_map(|it| disk.files(it.partition.group.log().path(), "").unwrap())
        .collect();
    files.retain(|(_, bytes)| has_body(bytes));
    assert_eq!(files.len(), 1);
    has_body(&disk.durable_bytes(&files[0].0).unwrap())
}

#[tokio::test]
async fn only_exclusive_queues_and_transient_messages_of_transient_queues_go_without_a_sync() {
    let disk = SimulatedDisk::new(1);
    let node = start(disk.mount()).await;
    let connection = node.queues.open_queue_connection(Default::default());
    let exclusive = declare(&node, "exclusive", true, Some(connection.owner())).await;
    let transient = declare(&node, "transient", false, None).await;
    let durable = durable_beside(&node, &transient).await;
    let is_sole = async || {
        node.broker
            .open_partitions()
            .into_iter()
            .all(|it| !it.partition.group.runs_raft())
    };
    broker_fixture::eventually("the elections are over", is_sole).await;
    let cases = [
        (&exclusive, PERSISTENT, false),
        (&transient, TRANSIENT, false),
        (&transient, PERSISTENT, true),
        (&transient, b"\0\0", false),
        (&durable, TRANSIENT, true),
    ];
    for (case, (queue, properties, expected)) in cases.into_iter().enumerate() {
        let message = routed(queue, properties, &format!("body of case {case}")).await;
        assert_eq!(is_synced(&node, &disk, &message).await, expected, "{case}");
    }
    let mut for_both = routed(&durable, TRANSIENT, "body for both").await;
    for_both[0].queues.push(transient.queue.clone());
    assert!(is_synced(&node, &disk, &for_both).await);

    let in_transaction = routed(&transient, TRANSIENT, "body in a transaction").await;
    node.queues
        .commit_queue_transaction(&in_transaction, Vec::new())
        .await
        .unwrap();
    assert!(is_on_disk(&node, &disk, &in_transaction[0]));

    // Such a consumer's receipts outlive a power cut, so their ids must not be used again.
    let lease = LeaseTerm::Timed(PATIENCE);
    let _worker = transient.subscribe_with(100, lease).await;
    let leased = routed(&transient, TRANSIENT, "body under a timed lease").await;
    assert!(is_synced(&node, &disk, &leased).await);
    node.stop().await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_power_cut_takes_only_the_last_transient_messages_and_a_kill_takes_none() {
    let mut lost = 0;
    for seed in 0..8 {
        let disk = SimulatedDisk::new(seed);
        let node = start(disk.mount()).await;
        let transient = declare(&node, "transient", false, None).await;
        let durable = durable_beside(&node, &transient).await;
        let sent = numbered(&"m".repeat(500), 60);
        let mut publishes = Vec::new();
        for body in &sent[..30] {
            publishes.extend([durable.send(body).await, transient.send(body).await]);
            tokio::task::yield_now().await;
        }
        for publish in publishes {
            publish.wait().await.unwrap();
        }
        transient.publish(&sent[30..]).await;
        let is_kill = seed < 2;
        match is_kill {
            true => disk.kill(),
            false => disk.crash(),
        }
        node.stop().await;

        let mut again = settings();
        again.identity.start_counter = 2;
        let node = start_with(disk.mount(), again).await.unwrap();
        assert!(
            durable.at(&node.queues).await.consume(30).await == sent[..30],
            "{seed}"
        );
        let transient = transient.at(&node.queues).await;
        let kept = transient.counts().await.ready as usize;
        assert!(kept >= if is_kill { 60 } else { 29 }, "{seed}: {kept}");
        assert!(transient.consume(kept).await == sent[..kept], "{seed}");
        lost += sent.len() - kept;
        node.stop().await;
    }
    assert!(lost > 0, "no power cut met an unsynced message");
}

#[tokio::test]
async fn a_sole_replica_syncs_everything_once_a_second_broker_has_joined() {
    let mut stage = Stage::of(1).await;
    let queue = declare(stage.node(0), "transient", false, None).await;
    stage.join(1).await;
    queue.publish(&numbered("m", 1)).await;
    let logs = stage.broker(0).open_partitions().into_iter();
    let synced = logs.map(|it| it.partition.group.log().ends().durable_offset.get());
    assert_eq!(synced.sum::<u64>(), 1);
}
