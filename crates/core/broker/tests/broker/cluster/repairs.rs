//! Damage on the disk of one broker of three.

use std::collections::BTreeMap;
use std::time::Duration;

use broker::CreateTopic;
use broker_fixture::{Stage, eventually, name, numbered, replica_of, request};

#[tokio::test]
async fn a_scrub_finds_flipped_bits_and_the_replica_gets_the_same_bytes_again() {
    let stage = Stage::of(3).await;
    let configs = [("segment.bytes", "65536")];
    let configs = configs.map(|(key, value)| (key.to_owned(), value.to_owned()));
    let wanted = CreateTopic {
        name: name("t"),
        partitions: Some(1),
        replication_factor: Some(3),
        placement: None,
        configs: BTreeMap::from(configs),
        validate_only: false,
    };
    stage.broker(0).create_topic(wanted).await.expect("created");
    stage.all_ready().await;
    let mut expected = Vec::new();
    for round in 0..60 {
        let values = numbered(&format!("{round:01000} "), 5);
        let leader = stage.leader("t").await;
        stage.node(leader).produce_values("t", values.clone()).await;
        expected.extend(values);
    }
    stage.all_ready().await;
    let leader = stage.leader("t").await;
    for damaged in [leader, (leader + 1) % 3] {
        let mut reader = stage.broker(damaged).partition_reader();
        let wanted = request("t", 0, Duration::ZERO);
        eventually("the leader is read from", async || {
            reader.fetch(&wanted).await.partitions[0].is_ok() || damaged != leader
        })
        .await;
        let whole = stage.segments(damaged, "t");
        assert!(whole.len() > 2, "{}", whole.len());
        let sealed = &whole[..whole.len() - 1];
        for (file, bytes) in sealed {
            stage.flip_bit(damaged, file, bytes.len() as u64 / 2);
        }
        stage.broker(damaged).scrub_now().await;
        eventually("the bytes are as before", async || {
            stage.segments(damaged, "t").starts_with(sealed)
        })
        .await;
        stage.all_ready().await;
        assert_eq!(stage.values("t").await, expected);
        // It was closed and reopened as a new instance in the same table.
        eventually("the reader is answered as a new one is", async || {
            let again = stage.broker(damaged).fetch(wanted.clone()).await;
            reader.fetch(&wanted).await.partitions == again.partitions
        })
        .await;
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_scrub_goes_on_after_a_repair_and_stops_the_replica_only_for_new_damage() {
    for damaged_segments in [1, 2] {
        let stage = Stage::calm(3).await;
        stage
            .node(0)
            .create("t", 1, &[("segment.bytes", "65536")])
            .await;
        stage.all_ready().await;
        stage.produce_values("t", vec!["x".repeat(60_000); 4]).await;
        let damaged = stage.leader("t").await;
        let broker = stage.broker(damaged);
        let before = replica_of(broker, "t").await;
        let sealed = || {
            before
                .log()
                .segments()
                .iter()
                .filter(|it| it.sealed)
                .count()
        };
        eventually("it has sealed segments", async || sealed() == 3).await;
        let whole = &stage.segments(damaged, "t")[..damaged_segments];
        for (file, _) in whole {
            stage.flip_bit(damaged, file, 30_000);
        }
        let mut round = Box::pin(broker.scrub_now());
        assert!(futures_util::poll!(&mut round).is_pending());
        eventually("the repair begins", async || before.stopped().is_some()).await;
        let repaired = replica_of(broker, "t").await;
        round.await;
        let is_whole = async || stage.segments(damaged, "t").starts_with(whole);
        eventually("the bytes are as before", is_whole).await;
        assert_eq!(repaired.stopped().is_some(), damaged_segments > 1);
    }
}
