//! What batches cost the coordinator, its fencing, and the limit on open transactions.

use broker::Destination;
use broker_fixture::{name, partition};
use futures_util::{StreamExt, stream};
use model::{Acks, ProducerIdAndEpoch, TransactionNumber, TransactionOutcome, TransactionalId};
use transaction_service::{EndOrigin, TransactionAction, coordinate};

use super::*;

/// Leaves the stream open, so that no batch may wait for a later one.
async fn streamed(stage: &Stage, batches: Vec<v1::ProduceBatch>) -> Vec<v1::ProduceResult> {
    let count = batches.len();
    let requests = stream::iter(batches).map(|batch| v1::ProduceStreamRequest {
        batch: Some(batch),
        acks: 0,
    });
    let opened = stage
        .producer()
        .produce_stream(requests.chain(stream::pending()))
        .await;
    let results = opened
        .unwrap()
        .into_inner()
        .flat_map(|it| stream::iter(it.unwrap().results));
    let all = tokio::time::timeout(broker_fixture::PATIENCE, results.take(count).collect());
    all.await.unwrap()
}

#[tokio::test]
async fn batches_that_arrive_together_share_a_round_and_keep_their_order() {
    const PARTITIONS: i32 = 24;
    let stage = Stage::open().await;
    stage.create("t", PARTITIONS, &[]).await;
    stage
        .produce(
            (0..PARTITIONS)
                .map(|at| plain("t", at, &["ready"]))
                .collect(),
        )
        .await;
    let mut payer = Payer::start(&stage.channel, "payer").await;
    for is_streamed in [false, true] {
        let other = Payer::start(&stage.channel, &format!("other-{is_streamed}")).await;
        let mut batches = Vec::from_iter((0..PARTITIONS).map(|at| v1::ProduceBatch {
            partition: Some(at),
            ..transactional(&payer.producer, "t", "paid")
        }));
        batches.insert(1, plain("t", 0, &["plain"]));
        batches.insert(3, plain("not a name", 0, &["refused"]));
        batches.insert(5, transactional(&other.producer, "t", "other"));
        let expected = Vec::from_iter((0..batches.len() as i64).map(|at| (at, at == 3)));
        let results = match is_streamed {
            true => streamed(&stage, batches).await,
            false => stage.produce(batches).await,
        };
        assert_eq!(
            Vec::from_iter(results.iter().map(|it| (it.batch, it.error.is_some()))),
            expected
        );
        // A transaction's number counts its coordinator's rounds.
        let before = payer.describe().await.info.unwrap().number;
        payer.finish(true).await;
        payer.send("t", "next").await;
        let rounds = payer.describe().await.info.unwrap().number - before;
        assert!(rounds < PARTITIONS.into(), "{rounds}");
        payer.finish(true).await;
    }
}

#[tokio::test]
async fn an_operators_abort_fences_a_producer_that_has_just_aborted_and_kept_its_epoch() {
    let stage = Stage::open().await;
    let payer = Payer::start(&stage.channel, "payer").await;
    payer.send("t", "aborted").await;
    let number = payer.describe().await.info.unwrap().number;
    let producer = ProducerIdAndEpoch {
        id: ProducerId::new(payer.producer.producer_id as u64),
        epoch: 0,
    };
    let origin = EndOrigin::Connection {
        since: TransactionNumber(0),
        added: Some(TransactionNumber(number as u64)),
    };
    let abort = TransactionAction::End(producer, TransactionOutcome::Abort, origin);
    coordinate(
        &stage.broker,
        &TransactionalId::new("payer").unwrap(),
        abort,
    )
    .await
    .unwrap();
    let request = v1::AbortTransactionRequest {
        transactional_id: "payer".to_owned(),
        number: Some(number),
    };
    payer.api().abort_transaction(request).await.unwrap();
    assert_eq!(
        reason_in(payer.send("u", "next").await.error),
        "PRODUCER_FENCED"
    );
}

#[tokio::test]
async fn a_partition_refuses_a_transaction_beyond_its_limit_until_another_has_ended() {
    const OPEN_MAX: u64 = 5_000;
    let stage = Stage::open().await;
    stage.create("t", 1, &[]).await;
    let mut last = Payer::start(&stage.channel, "last").await;
    let refused = Payer::start(&stage.channel, "refused").await;
    // All but one skip the coordinator, which is quicker.
    let (mut session, mut results) = stage.broker.produce_session();
    let submitting = async move {
        for number in 1..OPEN_MAX {
            let mut open = batch(&["open"], Codec::None);
            open.set_transactional_producer(ProducerStamp {
                id: ProducerId::new(1_000_000 + number),
                epoch: 0,
                base_sequence: 0,
            });
            let to = Destination {
                topic: &name("t"),
                id: None,
                partition: partition(0),
                offset: None,
                transaction: Some(&Ok(broker::TransactionTerms {
                    number: Some(TransactionNumber(1)),
                    has_own_epoch: false,
                })),
            };
            session.submit_to(to, open, Acks::Quorum, 0_u64).await;
        }
    };
    let draining = async { while results.next_up_to(1_000, &mut Vec::new()).await {} };
    tokio::join!(submitting, draining);
    assert_eq!(last.send("t", "last").await.error, None);
    assert_eq!(
        reason_in(refused.send("t", "more").await.error),
        "TOO_MANY_TRANSACTIONS"
    );
    last.finish(true).await;
    assert_eq!(refused.send("t", "more").await.error, None);
}
