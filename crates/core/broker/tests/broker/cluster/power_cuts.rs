//! Power cuts under topics on `page-cache`.

use std::collections::BTreeMap;

use broker::{ChangeError, CreateTopic, DoubtStatus, MetadataRefusal};
use broker_fixture::{Stage, eventually, name, numbered};
use model::PartitionIndex;

async fn create_lax(stage: &Stage) {
    let configs = [("durability".to_owned(), "page-cache".to_owned())];
    let wanted = CreateTopic {
        name: name("lax"),
        partitions: Some(1),
        replication_factor: Some(3),
        placement: None,
        configs: BTreeMap::from(configs),
        validate_only: false,
    };
    stage.broker(0).create_topic(wanted).await.expect("created");
    stage.all_ready().await;
}

fn doubts(stage: &Stage, via: u32) -> Vec<(u32, DoubtStatus)> {
    let topic = stage.broker(via).topic(&name("lax")).unwrap();
    let doubts = topic.partitions[0].doubts.iter();
    doubts
        .map(|doubt| (doubt.broker.get(), doubt.state))
        .collect()
}

#[tokio::test]
async fn after_a_power_cut_of_one_its_replica_comes_back_by_itself() {
    let mut stage = Stage::of(3).await;
    create_lax(&stage).await;
    let values = numbered("v", 60);
    for some in values.chunks(3) {
        stage.produce_values("lax", some.to_vec()).await;
    }
    stage.cut_power(1).await;
    stage.start(1).await;
    stage.all_ready().await;
    assert_eq!(stage.values("lax").await, values);
    eventually("the doubt has ended on every broker", async || {
        (0..3).all(|via| doubts(&stage, via).is_empty())
    })
    .await;
    // It votes again: the partition survives the loss of another broker.
    stage.kill(2).await;
    stage.produce_values("lax", numbered("w", 3)).await;
}

#[tokio::test]
async fn after_a_power_cut_of_all_an_operator_accepts_the_loss_of_page_cache_topics_only() {
    let mut stage = Stage::of(3).await;
    create_lax(&stage).await;
    stage.create(0, "strict", 1, 3).await;
    stage.all_ready().await;
    let values = numbered("v", 60);
    for some in values.chunks(3) {
        stage.produce_values("lax", some.to_vec()).await;
        stage.produce_values("strict", some.to_vec()).await;
    }
    for broker in 0..3 {
        stage.cut_power(broker).await;
    }
    stage.start_all(&[0, 1, 2]).await;
    eventually("every broker knows all doubts", async || {
        (0..3).all(|via| doubts(&stage, via).len() == 3)
    })
    .await;
    // The synced topic stays available while the other one waits.
    assert_eq!(stage.values("strict").await, values);
    let readiness = stage.broker(2).readiness();
    let reason = readiness.not_ready[0].reason.to_string();
    let remedy = "strand topic accept-loss lax --partition 0";
    assert!(reason.contains(remedy), "{reason}");
    assert_eq!(stage.broker(0).describe_cluster().in_doubt, 1);
    assert_eq!(stage.broker(0).stats().in_doubt, 1);
    let lax = name("lax");
    let strict = name("strict");
    let refused = stage.broker(0).accept_loss(&strict, None, false);
    assert!(matches!(
        refused.await,
        Err(ChangeError::Refused(MetadataRefusal::NothingInDoubt { .. }))
    ));
    // A dry run accepts nothing.
    let partition = Some(PartitionIndex::new(0));
    for validate_only in [true, false] {
        let broker = stage.broker(1);
        let accepted = broker.accept_loss(&lax, partition, validate_only);
        let accepted = accepted.await.unwrap();
        assert_eq!(accepted[0].brokers.len(), 3);
        if validate_only {
            let open = |(_, state): &(u32, DoubtStatus)| *state == DoubtStatus::Open;
            assert!(doubts(&stage, 1).iter().all(open));
        }
    }
    stage.all_ready().await;
    let left = stage.values("lax").await;
    assert_eq!(left, values[..left.len()]);
    stage.produce_values("lax", vec!["new".to_owned()]).await;
    assert_eq!(stage.values("lax").await.len(), left.len() + 1);
    eventually("the loss is reported", async || {
        let cluster = stage.broker(0).describe_cluster();
        cluster.in_doubt == 0 && cluster.lossy == 1
    })
    .await;
    let lost = doubts(&stage, 0);
    assert!(lost.iter().any(|(_, state)| *state == DoubtStatus::Lost));
    // The next power cut needs a new acceptance.
    stage.cut_power(1).await;
    stage.start(1).await;
    stage.all_ready().await;
    assert_eq!(stage.values("lax").await.len(), left.len() + 1);
}

#[tokio::test]
async fn a_leader_that_is_back_in_doubt_is_no_leader_for_the_replica_that_remembers() {
    let mut stage = Stage::of(3).await;
    create_lax(&stage).await;
    stage.produce_values("lax", numbered("v", 3)).await;
    let leader = stage.leader("lax").await;
    let other = (leader + 1) % 3;
    let witness = (leader + 2) % 3;
    for broker in [other, leader] {
        stage.cut_power(broker).await;
    }
    stage.start_all(&[other, leader]).await;
    eventually("the partition counts as without a leader", async || {
        let broker = stage.broker(witness);
        let is_known = doubts(&stage, witness).len() == 2;
        is_known
            && broker.readiness().not_ready.len() == 1
            && broker.describe_cluster().leaderless == 1
            && broker.stats().leaderless == 1
            && broker.stats().sums().leaderless == 1
    })
    .await;
}
