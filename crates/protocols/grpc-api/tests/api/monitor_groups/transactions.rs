//! Transactions in lag and findings.

use broker::Destination;
use broker_fixture::{compact, name, partition, set_compacted};
use model::batch::{Codec, ProducerStamp};
use model::{Acks, ProducerId, TransactionNumber};
use rpc::v1::HealthFindingKind as Kind;
use rpc::v1::transaction_client::TransactionClient;

use super::*;
use crate::stage::batch;
use crate::transactions::{Payer, committed};

impl LagStage {
    async fn join(&self) {
        let join = v1::JoinGroupRequest {
            group: "g".to_owned(),
            topics: vec!["orders".to_owned()],
            session_timeout_ms: 600_000,
            ..Default::default()
        };
        self.groups().join_group(join).await.unwrap();
    }

    /// Waits until the findings are of these kinds, and returns them.
    async fn findings(&self, kinds: &[Kind]) -> Vec<v1::HealthFinding> {
        broker_fixture::eventually_some(&format!("the findings are {kinds:?}"), async || {
            let listed = self
                .monitor()
                .list_findings(v1::ListFindingsRequest {})
                .await;
            let found = listed.unwrap().into_inner().findings;
            (Vec::from_iter(found.iter().map(v1::HealthFinding::kind)) == kinds).then_some(found)
        })
        .await
    }

    /// The lag of `g` as it is described and as it is sampled, 40 s later.
    async fn later_lags(&self) -> [Option<i64>; 2] {
        self.clock.advance(Duration::from_secs(40));
        let as_of = async || self.history("g").await.unwrap().as_of_ms;
        eventually(self.clock.now().as_millis(), as_of).await;
        let request = v1::DescribeGroupRequest {
            group: "g".to_owned(),
        };
        let described = self
            .groups()
            .describe_group(request)
            .await
            .unwrap()
            .into_inner();
        [
            described.partitions[0].lag,
            self.history("g")
                .await
                .unwrap()
                .summary
                .unwrap()
                .lag_records,
        ]
    }
}

#[tokio::test]
async fn a_group_before_only_markers_and_uncommitted_records_has_no_lag_and_is_not_stuck() {
    let stage = LagStage::open().await;
    let mut payer = Payer::start(&stage.channel, "payer").await;
    payer.send("orders", "read").await;
    payer.finish(true).await;
    stage.commit("g", 6).await;
    stage.join().await;
    assert_eq!(stage.later_lags().await, [Some(0); 2]);
    for _ in 0..3 {
        payer.send("orders", "aborted").await;
        payer.finish(false).await;
        assert_eq!(stage.later_lags().await, [Some(0); 2]);
    }
    payer.send("orders", "unread").await;
    assert_eq!(stage.later_lags().await, [Some(0); 2]);
    assert_eq!(stage.progress("g").await, v1::GroupProgress::KeepsUp);
    stage.findings(&[]).await;
    payer.finish(true).await;
    assert_eq!(stage.later_lags().await, [Some(2); 2]);
}

#[tokio::test]
async fn a_group_before_only_compacted_offsets_has_no_lag_and_is_not_stuck() {
    let stage = LagStage::open().await;
    let mut payer = Payer::start(&stage.channel, "payer").await;
    for _ in 0..3 {
        payer.send("orders", "aborted").await;
        payer.finish(false).await;
    }
    stage.commit("g", 5).await;
    stage.join().await;
    set_compacted(&stage.stage.broker, "orders").await;
    compact(&stage.stage.broker, "orders", 1).await;
    for _ in 0..4 {
        assert_eq!(stage.later_lags().await, [Some(0); 2]);
    }
    assert_eq!(stage.progress("g").await, v1::GroupProgress::KeepsUp);
    stage.findings(&[]).await;
}

#[tokio::test]
async fn a_group_that_reads_past_an_open_transaction_has_lag() {
    let stage = LagStage::open().await;
    let payer = Payer::start(&stage.channel, "payer").await;
    payer.send("orders", "open").await;
    stage
        .stage
        .produce(vec![plain("orders", 0, &["f", "g"])])
        .await;
    for (offset, lag) in [(5, 0), (6, 2)] {
        stage.commit("g", offset).await;
        assert_eq!(stage.later_lags().await, [Some(lag); 2]);
    }
}

#[tokio::test]
async fn a_member_without_a_commit_lags_only_once_a_record_follows_the_markers() {
    let stage = LagStage::open().await;
    let mut payer = Payer::start(&stage.channel, "payer").await;
    stage.join().await;
    assert_eq!(stage.later_lags().await[1], None);
    for (commit, lag) in [(false, None), (true, Some(2))] {
        payer.send("orders", "new").await;
        payer.finish(commit).await;
        assert_eq!(stage.later_lags().await[1], lag);
    }
}

#[tokio::test]
async fn a_transaction_that_stays_open_is_a_finding_until_it_ends() {
    let stage = LagStage::open().await;
    let mut payer = Payer::start(&stage.channel, "payer").await;
    payer.send("orders", "open").await;
    stage.findings(&[]).await;
    stage.clock.advance(Duration::from_secs(600));
    let found = stage.findings(&[Kind::TransactionOpen]).await.remove(0);
    assert_eq!(found.command, "strand transaction describe payer");
    for part in ["in partition 0 of `orders`", "timeout of "] {
        assert!(found.detail.contains(part), "{}", found.detail);
    }
    let request = v1::GetTopicSummaryRequest {
        topic: "orders".to_owned(),
    };
    let summary = stage
        .monitor()
        .get_topic_summary(request)
        .await
        .unwrap()
        .into_inner();
    assert_eq!(
        (
            summary.replicas[0].last_stable,
            summary.replicas[0].high_watermark
        ),
        (Some(5), 6)
    );
    payer.finish(true).await;
    stage.findings(&[]).await;
}

#[tokio::test]
async fn only_a_transaction_that_no_coordinator_knows_hangs_and_can_be_aborted_in_its_partition() {
    let stage = LagStage::open().await;
    let mut payer = Payer::start(&stage.channel, "payer").await;
    // As if its coordinator had lost it.
    let mut lost = batch(&["lost"], Codec::None);
    lost.set_transactional_producer(ProducerStamp {
        id: ProducerId::new(777),
        epoch: 3,
        base_sequence: 0,
    });
    let to = Destination {
        topic: &name("orders"),
        id: None,
        partition: partition(0),
        offset: None,
        transaction: Some(&Ok(broker::TransactionTerms {
            number: Some(TransactionNumber(1)),
            has_own_epoch: false,
        })),
    };
    let (mut session, mut results) = stage.stage.broker.produce_session();
    session.submit_to(to, lost, Acks::Quorum, 0_u64).await;
    results.await_next(1).await;
    payer.send("orders", "sound").await;
    let found = stage.findings(&[Kind::TransactionHanging]).await.remove(0);
    for part in [
        "offset 5",
        "abort --topic=orders --partition=0 --producer-id=777`",
    ] {
        assert!(found.is_urgent && found.detail.contains(part), "{found:?}");
    }
    let abort = async |producer_id| {
        let request = v1::AbortHangingTransactionRequest {
            topic: "orders".to_owned(),
            partition: 0,
            producer_id,
        };
        TransactionClient::new(stage.channel.clone())
            .abort_hanging_transaction(request)
            .await
    };
    assert_eq!(
        reason(abort(payer.producer.producer_id).await),
        "INVALID_TRANSACTION_STATE"
    );
    abort(777).await.unwrap();
    stage.findings(&[]).await;
    payer.finish(true).await;
    assert_eq!(committed(&stage.stage, "orders").await[5..], ["sound"]);
}
