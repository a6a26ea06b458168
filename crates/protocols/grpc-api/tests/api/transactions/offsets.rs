//! Offsets that are pending, and searches past aborted records.

use rpc::v1::group_client::GroupClient;

use super::*;

/// The offsets of `g` in `in`, and whether each is pending.
async fn fetch(
    stage: &Stage,
    partitions: &[i32],
    require_stable: bool,
) -> Vec<(Option<i64>, bool)> {
    let request = v1::FetchOffsetsRequest {
        group: "g".to_owned(),
        partitions: vec![v1::TopicPartitions {
            topic: "in".to_owned(),
            partitions: partitions.to_vec(),
        }],
        require_stable,
    };
    let found = GroupClient::new(stage.channel.clone())
        .fetch_offsets(request)
        .await;
    let offsets = found.unwrap().into_inner().offsets;
    offsets
        .iter()
        .map(|it| (it.offset, it.is_pending))
        .collect()
}

#[tokio::test]
async fn a_stable_fetch_marks_an_offset_while_a_transaction_has_a_newer_one() {
    let stage = Stage::open().await;
    stage.create("in", 2, &[]).await;
    let mut payer = Payer::start(&stage.channel, "payer").await;
    payer.add_offset("g", "in", 5).await.unwrap();
    let (named, all) = tokio::join!(fetch(&stage, &[1, 0], true), fetch(&stage, &[], true));
    assert_eq!(named, [(None, false), (None, true)]);
    assert_eq!(all, [(None, true)]);
    for commit in [true, false] {
        let waiting = eventually_some("the offset is stable", async || {
            Some(fetch(&stage, &[1, 0], true).await).filter(|found| !found[1].1)
        });
        let (found, ()) = tokio::join!(waiting, payer.finish(commit));
        assert_eq!(found, [(None, false), (Some(5), false)]);
        payer.add_offset("g", "in", 9).await.unwrap();
    }
    assert_eq!(
        reason(payer.add_offset("g", "missing", 1).await),
        "UNKNOWN_PARTITION"
    );
}

#[tokio::test]
async fn a_plain_fetch_and_a_reset_ignore_pending_offsets() {
    let stage = Stage::open().await;
    stage.create("in", 1, &[]).await;
    let mut groups = GroupClient::new(stage.channel.clone());
    groups
        .commit_offsets(commit("g", "in", 3).unwrap())
        .await
        .unwrap();
    let payer = Payer::start(&stage.channel, "payer").await;
    payer.add_offset("g", "in", 5).await.unwrap();
    assert_eq!(fetch(&stage, &[0], false).await, [(Some(3), false)]);
    for dry_run in [true, false] {
        let request = v1::ResetOffsetsRequest {
            group: "g".to_owned(),
            partitions: Vec::new(),
            to: Some(v1::reset_offsets_request::To::Offset(0)),
            dry_run,
        };
        let result = groups
            .reset_offsets(request)
            .await
            .unwrap()
            .into_inner()
            .results
            .remove(0);
        assert_eq!((result.before, result.error), (Some(3), None));
    }
}

#[tokio::test]
async fn a_search_through_a_long_aborted_run_is_bounded_and_resumed() {
    const BATCHES: i64 = 32;
    let stage = Stage::open().await;
    let mut payer = Payer::start(&stage.channel, "payer").await;
    let large = "x".repeat(1_000_000);
    for _ in 0..BATCHES {
        assert_eq!(payer.send("t", &large).await.error, None);
        payer.finish(false).await;
    }
    stage.produce(vec![plain("t", 0, &["later"])]).await;
    let search = async |offset, isolation: v1::IsolationLevel| {
        let request = v1::ListOffsetsRequest {
            queries: vec![v1::OffsetQuery {
                topic: "t".to_owned(),
                partition: 0,
                position: Some(v1::offset_query::Position::RecordFrom(offset)),
            }],
            isolation: isolation.into(),
        };
        let found = stage.consumer().list_offsets(request).await;
        found.unwrap().into_inner().results.remove(0)
    };
    let committed = v1::IsolationLevel::ReadCommitted;
    assert_eq!(reason_in(search(0, committed).await.error), "NOT_READY");
    for offset in [0, 0, 1] {
        assert_eq!(search(offset, committed).await.offset, Some(2 * BATCHES));
    }
    assert_eq!(
        search(1, v1::IsolationLevel::ReadUncommitted).await.offset,
        Some(2)
    );
}

#[tokio::test]
async fn a_fetch_gives_each_partition_once_and_no_more_than_a_cluster_has() {
    let stage = Stage::open().await;
    for require_stable in [false, true] {
        assert_eq!(fetch(&stage, &[1, 0, 1, 1], require_stable).await.len(), 2);
    }
    let request = v1::FetchOffsetsRequest {
        group: "g".to_owned(),
        partitions: vec![v1::TopicPartitions {
            topic: "in".to_owned(),
            partitions: (0..=200_000).collect(),
        }],
        require_stable: false,
    };
    let mut groups = GroupClient::new(stage.channel.clone());
    let refused = groups.fetch_offsets(request).await.err();
    assert_eq!(
        refused.map(|it| it.code()),
        Some(tonic::Code::InvalidArgument)
    );
}
