//! Transactions, in both versions of their protocol.

mod producer;

use kafka_wire::ErrorCode;
use kafka_wire::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use kafka_wire::messages::describe_producers::DescribeProducersRequest;
use kafka_wire::messages::describe_transactions::DescribeTransactionsRequest;
use kafka_wire::messages::fetch::{FetchRequest, FetchResponse};
use kafka_wire::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use kafka_wire::messages::list_transactions::ListTransactionsRequest;
use kafka_wire::messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestTopic};
use model::batch::Batch;

use crate::fetching::fetch_request;
use crate::stage::{Client, Stage, batch};
pub(crate) use producer::{Owner, Producer, first_partition};

fn committed_from(offset: i64, max_wait_ms: i32) -> FetchRequest {
    FetchRequest {
        isolation_level: 1,
        max_wait_ms,
        ..fetch_request(offset, 1 << 20)
    }
}

/// The number of batches, the last stable offset, and the first offsets of the aborted transactions.
fn seen(mut response: FetchResponse) -> (usize, i64, Vec<i64>) {
    let read = response.responses.remove(0).partitions.remove(0);
    let mut records = read.records.unwrap().0.concat().into();
    let batches = std::iter::from_fn(|| Batch::split_off(&mut records).ok());
    let aborted = read.aborted_transactions.unwrap().into_iter();
    (
        batches.count(),
        read.last_stable_offset,
        aborted.map(|it| it.first_offset).collect(),
    )
}

async fn read(client: &mut Client, from: i64) -> (usize, i64, Vec<i64>) {
    seen(client.ask(&committed_from(from, 0), 12).await)
}

async fn offset_at(client: &mut Client, timestamp: i64, isolation_level: i8) -> i64 {
    let partitions = vec![ListOffsetsPartition {
        timestamp,
        ..Default::default()
    }];
    let topics = vec![ListOffsetsTopic {
        name: "t".to_owned(),
        partitions,
    }];
    let request = ListOffsetsRequest {
        isolation_level,
        topics,
        ..Default::default()
    };
    client.ask(&request, 7).await.topics[0].partitions[0].offset
}

#[tokio::test]
async fn a_reader_of_committed_records_waits_for_the_marker_and_learns_what_is_aborted() {
    // Large batches are sent from their files.
    for (is_old, value) in [(true, "small".to_owned()), (false, "x".repeat(70_000))] {
        let stage = Stage::open().await;
        let mut client = stage.client_of("t", 1).await;
        let mut producer = Producer::start(&stage, "payer", is_old).await;
        producer.send(&value).await;
        client.produce("t", batch(&[&value]).to_bytes()).await;
        assert_eq!(read(&mut client, 0).await, (0, 0, vec![]));
        for (timestamp, isolation, expected) in [(-1, 0, 2), (-1, 1, 0), (0, 0, 0), (0, 1, -1)] {
            assert_eq!(offset_at(&mut client, timestamp, isolation).await, expected);
        }
        let waiting = client.send(&committed_from(0, 60_000), 12).await;
        assert_eq!(producer.end(false).await, 0);
        assert_eq!(
            seen(client.answer::<FetchRequest>(12, waiting).await),
            (3, 3, vec![0])
        );
        producer.send(&value).await;
        assert_eq!(producer.end(true).await, 0);
        assert_eq!(read(&mut client, 2).await, (3, 5, vec![0]));
        assert_eq!(read(&mut client, 3).await, (2, 5, vec![]));
    }
}

#[tokio::test]
async fn offsets_are_unstable_until_their_transaction_ends() {
    for is_old in [true, false] {
        let stage = Stage::open().await;
        let mut client = stage.client_of("t", 1).await;
        let mut fetch = async |require_stable| {
            let topics = Some(vec![OffsetFetchRequestTopic {
                name: "t".to_owned(),
                partition_indexes: vec![0],
            }]);
            let request = OffsetFetchRequest {
                group_id: "g".to_owned(),
                topics,
                require_stable,
                ..Default::default()
            };
            let found = &client.ask(&request, 7).await.topics[0].partitions[0];
            (found.error_code, found.committed_offset)
        };
        let mut producer = Producer::start(&stage, "payer", is_old).await;
        for (offset, commits, before) in [(7, true, -1), (9, false, 7)] {
            producer.send_offset(offset).await;
            assert_eq!(
                fetch(true).await,
                (ErrorCode::UnstableOffsetCommit as i16, -1)
            );
            assert_eq!(fetch(false).await, (0, before));
            assert_eq!(producer.end(commits).await, 0);
            assert_eq!(fetch(true).await, (0, 7));
        }
    }
}

#[tokio::test]
async fn a_consumer_without_a_generation_sends_offsets_while_its_group_has_no_members() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let mut producer = Producer::start(&stage, "payer", false).await;
    let mut send = async |member: &str, instance: Option<&str>| {
        let mut request = producer.owner.commit_offset("g", "t", 1);
        request.member_id = member.to_owned();
        request.group_instance_id = instance.map(str::to_owned);
        producer.client.ask(&request, 5).await.topics[0].partitions[0].error_code
    };
    assert_eq!(send("own-id", None).await, 0);
    assert_eq!(send("", Some("instance")).await, 0);
    let join = ConsumerGroupHeartbeatRequest {
        group_id: "g".to_owned(),
        member_id: "member".to_owned(),
        rebalance_timeout_ms: 10_000,
        subscribed_topic_names: Some(vec!["t".to_owned()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    assert_eq!(client.ask(&join, 1).await.error_code, 0);
    let unknown = ErrorCode::UnknownMemberId as i16;
    assert_eq!(send("own-id", None).await, unknown);
    assert_eq!(send("", Some("instance")).await, unknown);
    assert_eq!(send("", None).await, 0);
}

#[tokio::test]
async fn transactions_are_listed_by_a_pattern_for_the_whole_id() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    for id in ["pay", "payer", "repay"] {
        Producer::start(&stage, id, false).await;
    }
    let invalid = ErrorCode::InvalidRegularExpression as i16;
    for (pattern, code, expected) in [
        ("", 0, &["pay", "payer", "repay"][..]),
        ("pay.*", 0, &["pay", "payer"]),
        ("pay|re", 0, &["pay"]),
        ("a)(b", invalid, &[]),
    ] {
        let list = ListTransactionsRequest {
            transactional_id_pattern: Some(pattern.to_owned()),
            ..Default::default()
        };
        let listed = broker_fixture::eventually_some("all coordinators are elected", async || {
            let response = client.ask(&list, 2).await;
            (response.error_code != ErrorCode::CoordinatorLoadInProgress as i16).then_some(response)
        })
        .await;
        let states = listed.transaction_states.into_iter();
        let mut ids = Vec::from_iter(states.map(|it| it.transactional_id));
        ids.sort();
        assert_eq!(listed.error_code, code);
        assert_eq!(ids, expected);
    }
}

#[tokio::test]
async fn a_successor_or_the_timeout_fences_a_producer() {
    for is_old in [true, false] {
        let stage = Stage::open().await;
        let mut client = stage.client_of("t", 1).await;
        let mut first = Producer::start(&stage, "payer", is_old).await;
        first.send("a").await;
        let mut second = Producer::with_timeout(&stage, "payer", is_old, 1).await;
        assert_eq!(read(&mut client, 0).await, (2, 2, vec![0]));
        second.client.ask(&second.owner.add_partition("t"), 3).await;
        second.ended().await;
        for fenced in [&mut first, &mut second] {
            assert_eq!(
                fenced.produce("b").await,
                ErrorCode::InvalidProducerEpoch as i16
            );
            assert_eq!(fenced.end(true).await, ErrorCode::ProducerFenced as i16);
        }
    }
}

#[tokio::test]
async fn batches_outside_a_transaction_or_for_that_of_another_id_are_refused() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let mut producer = Producer::start(&stage, "payer", true).await;
    assert_eq!(
        producer.produce("early").await,
        ErrorCode::InvalidTxnState as i16
    );
    producer.send("a").await;
    let mut other = Producer::start(&stage, "other", false).await;
    (other.owner.id, other.sequence) = (producer.owner.id, 1);
    assert_eq!(
        other.produce("forged").await,
        ErrorCode::InvalidProducerIdMapping as i16
    );
    producer.end(true).await;
    assert_eq!(
        producer.produce("late").await,
        ErrorCode::InvalidTxnState as i16
    );
    assert_eq!(read(&mut client, 0).await, (2, 2, vec![]));
    for timeout_ms in [-1, 0, 3_600_001] {
        let refused = client.ask(&Owner::init("payer", timeout_ms), 5).await;
        assert_eq!(
            refused.error_code,
            ErrorCode::InvalidTransactionTimeout as i16
        );
    }
}

#[tokio::test]
async fn an_old_clients_delayed_commit_does_not_end_its_next_transaction() {
    let stage = Stage::open().await;
    let mut abandoned = stage.client_of("t", 1).await;
    let mut producer = Producer::start(&stage, "payer", true).await;
    producer.send("a").await;
    assert!(abandoned.is_closed_by(&producer.owner.end(true), 3).await);
    producer.client = stage.client().await;
    assert_eq!(producer.end(false).await, 0);
}

#[tokio::test]
async fn an_operator_finds_an_open_transaction_and_can_only_abort_it() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    Producer::start(&stage, "idle", false).await;
    let mut producer = Producer::start(&stage, "payer", false).await;
    producer.send("a").await;
    let list = ListTransactionsRequest {
        state_filters: vec!["Ongoing".to_owned()],
        ..Default::default()
    };
    let listed = broker_fixture::eventually_some("all coordinators are elected", async || {
        Some(client.ask(&list, 1).await).filter(|it| it.error_code == 0)
    })
    .await;
    let transactional_ids = Vec::from_iter(
        listed
            .transaction_states
            .into_iter()
            .map(|it| it.transactional_id),
    );
    assert_eq!(transactional_ids, ["payer"]);
    let described = client
        .ask(&DescribeTransactionsRequest { transactional_ids }, 0)
        .await;
    let topics = first_partition("t");
    assert_eq!(described.transaction_states[0].topics, topics);
    let described = client.ask(&DescribeProducersRequest { topics }, 0).await;
    let known = &described.topics[0].partitions[0].active_producers[0];
    assert_eq!(
        (known.producer_id, known.current_txn_start_offset),
        (producer.owner.id, 0)
    );
    for (commits, code) in [(true, ErrorCode::InvalidRequest), (false, ErrorCode::None)] {
        let written = client.ask(&producer.owner.marker("t", commits), 1).await;
        assert_eq!(
            written.markers[0].topics[0].partitions[0].error_code,
            code as i16
        );
    }
    assert_eq!(read(&mut client, 0).await, (2, 2, vec![0]));
}

#[tokio::test]
async fn an_evicted_consumer_adds_no_offsets_to_a_transaction() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let producer = Producer::start(&stage, "payer", false).await;
    for (member, generation) in [("", 3), ("evicted", 3)] {
        let mut request = producer.owner.commit_offset("g", "t", 1);
        (request.member_id, request.generation_id) = (member.to_owned(), generation);
        let code = client.ask(&request, 5).await.topics[0].partitions[0].error_code;
        assert_eq!(code, ErrorCode::UnknownMemberId as i16);
    }
}
