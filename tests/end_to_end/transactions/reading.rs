//! Consume, transform, produce: each input has one result, through aborts and rebalances.

use futures_util::FutureExt;
use rpc::v1::LeaveGroupRequest;
use strandline_client::{Consumer, ConsumerSettings, Offset, Subscription, TopicPartition};
use strandline_tests::harness::{Api, TIMEOUT};
use tokio::time::timeout;

use super::*;

pub(super) fn join(client: &Client) -> Consumer {
    let topics = Subscription::to([TopicName::new("in").unwrap()]);
    // Automatic commits would be due all the time.
    let settings = ConsumerSettings {
        commit_interval: Some(Duration::from_millis(1)),
        ..ConsumerSettings::default()
    };
    Consumer::join(client, "copiers", topics, settings)
}

/// Writes one input to each partition.
pub(super) fn feed(broker: &Broker, values: [&str; 2]) {
    for (partition, value) in ["0", "1"].into_iter().zip(values) {
        broker
            .strand_in(
                &["produce", "in", "--partition", partition],
                value.as_bytes(),
            )
            .ok();
    }
}

pub(super) async fn copied<'a>(
    producer: &'a Producer,
    consumer: &'a mut Consumer,
    count: usize,
) -> Transaction<'a> {
    let mut transaction = producer.transaction().await.unwrap().reading(consumer);
    for _ in 0..count {
        let input = timeout(TIMEOUT, transaction.next())
            .await
            .unwrap()
            .unwrap()
            .unwrap();
        transaction
            .send(record(0, "").value(input.value.unwrap()))
            .await
            .unwrap();
    }
    transaction
}

async fn offsets(client: &Client) -> Vec<Option<u64>> {
    let group = client.admin().describe_group("copiers").await.unwrap();
    group
        .partitions
        .iter()
        .map(|it| it.committed.map(Offset::get))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abort_rewinds_the_consumer_and_a_revoked_partition_waits_for_the_commit() {
    let (broker, client) = start();
    let (producer, mut first) = (producer(&client), join(&client));
    feed(&broker, ["a", "b"]);
    copied(&producer, &mut first, 2)
        .await
        .abort()
        .await
        .unwrap();
    drop(copied(&producer, &mut first, 1).await);
    let mut transaction = copied(&producer, &mut first, 2).await;
    assert_eq!(offsets(&client).await, [None; 2]);

    let mut second = join(&client);
    eventually("a partition is revoked", || {
        let group = broker.json("group describe copiers");
        (group["members"].as_array()?.len() == 2).then_some(())
    });
    assert!(transaction.next().now_or_never().is_none());
    transaction.commit().await.unwrap();
    eventually("each has a partition", || {
        assert!(first.next().now_or_never().is_none() && second.next().now_or_never().is_none());
        (first.assignment().len() == 1 && second.is_settled()).then_some(())
    });
    feed(&broker, ["c", "d"]);
    for consumer in [&mut first, &mut second] {
        copied(&producer, consumer, 1).await.commit().await.unwrap();
    }
    assert_eq!(committed(&broker), ["a", "b", "c", "d"]);
    assert_eq!(offsets(&client).await, [Some(2); 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_was_removed_commits_nothing_even_after_it_has_joined_again() {
    let (broker, client) = start();
    let (producer, mut consumer) = (producer(&client), join(&client));
    feed(&broker, ["a", "b"]);
    for reads_on in [false, true] {
        let mut transaction = copied(&producer, &mut consumer, 2).await;
        let member = client
            .admin()
            .describe_group("copiers")
            .await
            .unwrap()
            .members
            .remove(0)
            .member;
        let leave = LeaveGroupRequest {
            group: "copiers".to_owned(),
            member,
        };
        Api::connect(broker.grpc())
            .await
            .unwrap()
            .group
            .leave_group(leave)
            .await
            .unwrap();
        if reads_on {
            timeout(TIMEOUT, transaction.next()).await.unwrap().unwrap();
        }
        let error = transaction.commit().await.unwrap_err();
        assert!(
            error.is_transient() && error.certainly_not_committed(),
            "{error:?}"
        );
        // It may still read under its old membership.
        eventually("it has joined again", || {
            let group = broker.json("group describe copiers");
            (group["members"].as_array()?.len() == 1).then_some(())
        });
    }
    copied(&producer, &mut consumer, 2)
        .await
        .commit()
        .await
        .unwrap();
    assert_eq!(committed(&broker), ["a", "b"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_consumer_without_a_group_is_rewound_too_and_its_offsets_are_added_by_hand() {
    let (broker, client) = start();
    feed(&broker, ["a", "b"]);
    let input = TopicPartition {
        topic: TopicName::new("in").unwrap(),
        partition: PartitionIndex::new(0),
    };
    let mut consumer = Consumer::assign(
        &client,
        [(input.clone(), Offset::ZERO)],
        ConsumerSettings::default(),
    );
    let producer = producer(&client);
    drop(copied(&producer, &mut consumer, 1).await);
    let mut transaction = copied(&producer, &mut consumer, 1).await;
    transaction.add_offsets("copiers", [(input, Offset::new(1))]);
    transaction.commit().await.unwrap();
    assert_eq!(committed(&broker), ["a"]);
    assert_eq!(offsets(&client).await, [Some(1), None]);
}
