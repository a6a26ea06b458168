//! Where a consumer goes on after aborts, unknown outcomes, and records read outside of a transaction.

use futures_util::FutureExt;
use rpc::v1;
use rpc::v1::transaction_client::TransactionClient;
use strandline_client::{Consumer, ConsumerSettings, Offset, Subscription, TopicPartition};
use strandline_tests::harness::TIMEOUT;
use tokio::runtime::Builder;
use tokio::time::{sleep, timeout};

use super::reading::{copied, feed, join};
use super::*;

fn input(partition: u32) -> TopicPartition {
    TopicPartition {
        topic: TopicName::new("in").unwrap(),
        partition: PartitionIndex::new(partition),
    }
}

/// With five inputs in partition 0.
fn start_fed() -> (Broker, Client) {
    let (broker, client) = start();
    broker
        .piped("produce in --partition=0", b"a\nb\nc\nd\ne")
        .ok();
    (broker, client)
}

fn assign(client: &Client) -> Consumer {
    Consumer::assign(
        client,
        [(input(0), Offset::ZERO)],
        ConsumerSettings::default(),
    )
}

/// The next values, joined.
async fn read(consumer: &mut Consumer, count: usize) -> String {
    let mut values = Vec::new();
    for _ in 0..count {
        let next = timeout(TIMEOUT, consumer.next()).await.unwrap();
        values.extend(next.unwrap().unwrap().value.unwrap());
    }
    String::from_utf8(values).unwrap()
}

/// Cancels a commit once it has taken effect. On a runtime of one thread, no response arrives between a look and the next poll.
async fn commit_and_cancel(broker: &Broker, transaction: Transaction<'_>) {
    let address = broker.grpc();
    let look = || {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let admin = Client::connect(address).unwrap().admin();
            admin.describe_transaction(ID).await.unwrap().listing.state
        })
    };
    let is_decided =
        || std::thread::scope(|it| it.spawn(look).join().unwrap()).starts_with("commit");
    let mut committing = Box::pin(transaction.commit());
    while !is_decided() {
        assert!(committing.as_mut().now_or_never().is_none());
        sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
async fn after_a_cancelled_commit_a_consumer_without_a_group_fails_until_it_seeks() {
    let (broker, client) = start_fed();
    let (producer, mut consumer) = (producer(&client), assign(&client));
    commit_and_cancel(&broker, copied(&producer, &mut consumer, 2).await).await;
    for _ in 0..2 {
        let mut transaction = producer.transaction().await.unwrap().reading(&mut consumer);
        let error = transaction.next().await.unwrap_err();
        assert!(
            !error.is_transient() && error.to_string().contains("seek"),
            "{error}"
        );
    }
    consumer.seek(&input(0), Offset::new(2));
    copied(&producer, &mut consumer, 1)
        .await
        .commit()
        .await
        .unwrap();
    assert_eq!(committed(&broker), ["a", "b", "c"]);
}

#[tokio::test]
async fn after_a_cancelled_commit_a_member_goes_on_at_the_offsets_of_its_group() {
    let (broker, client) = start_fed();
    let (producer, mut consumer) = (producer(&client), join(&client));
    commit_and_cancel(&broker, copied(&producer, &mut consumer, 2).await).await;
    copied(&producer, &mut consumer, 1)
        .await
        .commit()
        .await
        .unwrap();
    assert_eq!(committed(&broker), ["a", "b", "c"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_offset_that_stays_pending_is_no_error_and_holds_back_only_its_partition() {
    let (broker, client) = start();
    feed(&broker, ["a\nb", "c"]);
    let mut api = TransactionClient::connect(format!("http://{}", broker.grpc()))
        .await
        .unwrap();
    let init = v1::InitTransactionsRequest {
        transactional_id: ID.to_owned(),
        timeout_ms: 3_600_000,
        current: None,
    };
    let producer = api
        .init_transactions(init)
        .await
        .unwrap()
        .into_inner()
        .producer;
    let commit = Some(v1::CommitOffsetsRequest {
        group: "g".to_owned(),
        offsets: vec![v1::CommitOffset {
            topic: "in".to_owned(),
            offset: 1,
            ..Default::default()
        }],
        ..Default::default()
    });
    api.add_offsets(v1::AddOffsetsRequest {
        producer: producer.clone(),
        commit,
    })
    .await
    .unwrap();
    // Less than the broker waits for pending offsets.
    let settings = ConsumerSettings {
        retry_for: Duration::from_millis(1_900),
        ..ConsumerSettings::default()
    };
    let mut consumer = Consumer::join(&client, "g", Subscription::to([input(0).topic]), settings);
    assert_eq!(read(&mut consumer, 1).await, "c");
    assert_eq!(consumer.assignment(), [input(1)].into());
    api.end_transaction(v1::EndTransactionRequest {
        producer,
        commit: Some(true),
    })
    .await
    .unwrap();
    assert_eq!(read(&mut consumer, 1).await, "b");
}

#[tokio::test(flavor = "multi_thread")]
async fn records_read_between_transactions_belong_to_the_next() {
    let (_broker, client) = start_fed();
    let producer = producer(&client);
    for mut consumer in [assign(&client), join(&client)] {
        for expected in ["a", "abc", "ab"] {
            assert_eq!(read(&mut consumer, expected.len()).await, expected);
            drop(copied(&producer, &mut consumer, 0).await);
        }
        read(&mut consumer, 2).await;
        consumer.commit().await.unwrap();
        drop(copied(&producer, &mut consumer, 1).await);
        assert_eq!(read(&mut consumer, 1).await, "c");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn several_records_read_before_the_first_transaction_fail_commits_until_they_are_committed() {
    let (broker, client) = start_fed();
    let (producer, mut consumer) = (producer(&client), join(&client));
    read(&mut consumer, 2).await;
    for _ in 0..2 {
        let outcome = copied(&producer, &mut consumer, 1).await.commit().await;
        assert!(
            matches!(outcome, Err(TransactionFailure::ReadOutside)),
            "{outcome:?}"
        );
    }
    consumer.commit().await.unwrap();
    copied(&producer, &mut consumer, 1)
        .await
        .commit()
        .await
        .unwrap();
    assert_eq!(committed(&broker), ["c"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_can_seek_and_pause_right_after_an_abort() {
    let (broker, client) = start_fed();
    let (producer, mut consumer) = (producer(&client), join(&client));
    copied(&producer, &mut consumer, 2)
        .await
        .abort()
        .await
        .unwrap();
    assert_eq!(consumer.position(&input(0)), Some(Offset::ZERO));
    consumer.seek(&input(0), Offset::new(3));
    consumer.pause(&input(0));
    feed(&broker, ["f", "other"]);
    assert_eq!(read(&mut consumer, 1).await, "other");
    consumer.resume(&input(0));
    assert_eq!(read(&mut consumer, 1).await, "d");
}
