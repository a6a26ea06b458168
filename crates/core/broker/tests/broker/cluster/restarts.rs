//! Brokers that start again, alone or all at once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use broker::{At, PartitionError, ProduceBatchError};
use broker_fixture::{Stage, batch, eventually, name, numbered, partition};
use model::Offset;

#[tokio::test]
async fn a_broker_that_finds_no_peer_starts_and_reports_what_it_waits_for() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 2, 3).await;
    let values = numbered("v", 30);
    stage.produce_values("t", values.clone()).await;
    for broker in 0..3 {
        stage.kill(broker).await;
    }
    stage.start(1).await;
    eventually("it reports that there is no leader", async || {
        let readiness = stage.broker(1).readiness();
        assert!(!readiness.is_ready());
        readiness.metadata.unwrap().contains("no leader")
    })
    .await;
    stage.start_all(&[0, 2]).await;
    stage.all_ready().await;
    assert_eq!(stage.values("t").await, values);
}

#[tokio::test]
async fn all_brokers_stop_and_start_and_nothing_is_lost() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 2, 3).await;
    let mut expected = Vec::new();
    for round in 0..3 {
        let values = numbered(&format!("round {round} "), 20);
        stage.produce_values("t", values.clone()).await;
        expected.extend(values);
        for broker in 0..3 {
            match round {
                1 => stage.kill(broker).await,
                _ => stage.stop(broker).await,
            }
        }
        stage.start_all(&[2, 0, 1]).await;
        stage.all_ready().await;
        assert_eq!(stage.values("t").await, expected);
    }
}

#[tokio::test]
async fn a_partition_whose_only_disk_was_replaced_says_so_and_what_can_be_done() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 1, 1).await;
    stage.produce("t", batch(&["v"])).await;
    let holder = stage.leader("t").await;
    let other = (holder + 1) % 3;
    stage.kill(holder).await;
    let away = stage.broker(other).why_leaderless(&name("t"), partition(0));
    assert_eq!(away, None, "its broker may come back");
    stage.join(holder).await;
    eventually("the loss is reported", async || {
        let why = stage.broker(other).why_leaderless(&name("t"), partition(0));
        matches!(
            why,
            Some(At {
                error: PartitionError::Lost {
                    replaced: 1,
                    of: 1,
                    ..
                },
                ..
            })
        )
    })
    .await;
    let shown = stage.broker(holder).topic(&name("t")).unwrap();
    let problem = shown.partitions[0].problem.as_ref().unwrap().to_string();
    assert!(problem.contains("delete the topic"), "{problem}");
    // A rollout must not wait for a lost partition.
    stage.all_ready().await;
    stage.broker(other).delete_topic(&name("t")).await.unwrap();
}

#[tokio::test]
async fn no_broker_that_is_to_stop_waits_for_a_partition_that_is_lost() {
    let mut stage = Stage::of(5).await;
    stage.create(0, "t", 1, 3).await;
    let replicas = stage.replicas(0, "t", 0);
    for lost in &replicas[..2] {
        stage.kill(*lost).await;
    }
    let left = replicas[2];
    let needed = |stage: &Stage| {
        let cluster = stage.broker(left).describe_cluster();
        cluster.brokers[left as usize].needed_by
    };
    eventually("the two that are left need it", async || needed(&stage) > 0).await;
    for lost in &replicas[..2] {
        stage.join(*lost).await;
    }
    eventually("the loss is reported", async || {
        let why = stage.broker(left).why_leaderless(&name("t"), partition(0));
        matches!(
            why,
            Some(At {
                error: PartitionError::Lost {
                    replaced: 2,
                    of: 3,
                    ..
                },
                ..
            })
        )
    })
    .await;
    eventually("it is no longer needed", async || needed(&stage) == 0).await;
}

#[tokio::test]
async fn the_only_replica_of_a_partition_takes_nothing_before_its_broker_knows_what_the_cluster_has_decided()
 {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 1, 1).await;
    let holder = stage.leader("t").await;
    let [one, other] = [(holder + 1) % 3, (holder + 2) % 3];
    // Its next vote, in the metadata election after another broker stops, records that the topic is committed.
    for broker in [holder, one, other] {
        stage.stop(broker).await;
        stage.start(broker).await;
        stage.all_ready().await;
    }
    stage.kill(holder).await;
    stage.broker(one).delete_topic(&name("t")).await.unwrap();
    stage.create(one, "t", 1, 1).await;
    stage.kill(one).await;
    stage.kill(other).await;
    stage.start(holder).await;
    // It leads a deleted topic: any batch that it accepted would be lost once it learned of the deletion.
    eventually("it knows that it has not joined", async || {
        let produced = stage.node(holder).produce("t", batch(&["lost"])).await;
        assert!(produced.is_err(), "{produced:?}");
        matches!(
            produced,
            Err(At {
                error: ProduceBatchError::Partition(PartitionError::NotJoined(_)),
                ..
            })
        )
    })
    .await;
    stage.start_all(&[one, other]).await;
    stage.all_ready().await;
    stage.produce("t", batch(&["kept"])).await;
    assert_eq!(stage.values("t").await, ["kept"]);
}

#[tokio::test]
async fn a_topic_deleted_while_a_broker_was_away_leaves_no_files_on_it() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 1, 3).await;
    stage.create(0, "stays", 1, 3).await;
    stage.produce("t", batch(&["v"])).await;
    stage.stop(2).await;
    let id = stage.broker(0).delete_topic(&name("t")).await.unwrap();
    stage.start(2).await;
    stage.all_ready().await;
    let path = format!("partitions/{id}");
    broker_fixture::eventually("the files are gone", async || !stage.has_path(2, &path)).await;
    assert!(stage.has_files(2, "stays"));
}

#[tokio::test]
async fn a_rolling_restart_loses_nothing_and_keeps_serving() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 3, 3).await;
    let mut expected = Vec::new();
    for broker in 0..3 {
        stage.stop(broker).await;
        let value = format!("without {broker}");
        stage.produce("t", batch(&[&value])).await;
        expected.push(value);
        stage.start(broker).await;
        stage.all_ready().await;
    }
    assert_eq!(stage.values("t").await, expected);
}

#[tokio::test]
#[ignore = "long"]
async fn nothing_is_deleted_by_configs_that_were_changed_while_a_broker_was_away() {
    let mut stage = Stage::of(5).await;
    stage.create(0, "t", 1, 2).await;
    let replicas = stage.replicas(0, "t", 0);
    let others: Vec<u32> = (0..5).filter(|one| !replicas.contains(one)).collect();
    let set = async |stage: &Stage, value: &str| {
        let set = BTreeMap::from([("retention.ms".to_owned(), value.to_owned())]);
        let broker = stage.broker(others[0]);
        let topic = name("t");
        let updated = broker.update_topic(&topic, set, BTreeSet::new(), false);
        updated.await.unwrap();
    };
    set(&stage, "1").await;
    // Their next votes record what is committed.
    for broker in 0..5 {
        stage.stop(broker).await;
        stage.start(broker).await;
        stage.all_ready().await;
    }
    for away in &replicas {
        stage.kill(*away).await;
    }
    set(&stage, "-1").await;
    for away in &others {
        stage.kill(*away).await;
    }
    // Two of five: the partition has its quorum, the metadata has none.
    stage.start_all(&replicas).await;
    stage.produce("t", batch(&["old"])).await;
    let leader = stage.leader("t").await;
    let known = stage.broker(leader).topic(&name("t")).unwrap().configs;
    let retention = known.iter().find(|config| config.name == "retention.ms");
    assert_eq!(retention.unwrap().value, "1");
    stage.node(leader).clock.advance(Duration::from_secs(3600));
    let applied = stage.broker(leader).apply_retention(&name("t")).await;
    assert_eq!(applied.unwrap(), [(partition(0), Ok(Offset::ZERO))]);
    stage.start_all(&others).await;
    stage.all_ready().await;
    assert_eq!(stage.values("t").await, ["old"]);
}
