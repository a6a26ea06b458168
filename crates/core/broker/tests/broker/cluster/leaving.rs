//! Brokers that drain, are decommissioned, or return on another disk.

use broker::{BrokerAdminState, ChangeError, MetadataRefusal};
use broker_fixture::{Stage, batch, eventually, name, numbered};
use model::BrokerId;

#[tokio::test]
async fn a_drained_broker_leads_nothing_until_it_starts_again() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 6, 3).await;
    stage.broker(0).drain(BrokerId::new(1)).await.unwrap();
    let led = |stage: &Stage| {
        let cluster = stage.broker(0).describe_cluster();
        cluster.brokers[1].leaders
    };
    eventually("broker 1 leads nothing", async || led(&stage) == 0).await;
    stage.stop(1).await;
    stage.start(1).await;
    stage.sees(1, BrokerAdminState::Active).await;
    eventually("broker 1 leads again", async || led(&stage) > 0).await;
}

#[tokio::test]
async fn where_all_brokers_are_to_stop_none_waits_for_another_also_once_some_are_gone() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 3, 3).await;
    stage.stop(2).await;
    let seen = |stage: &Stage| stage.broker(0).describe_cluster().brokers.swap_remove(1);
    eventually("broker 1 is needed", async || seen(&stage).needed_by > 0).await;
    stage.start(2).await;
    for broker in 0..3 {
        stage.broker(0).drain(BrokerId::new(broker)).await.unwrap();
    }
    stage.stop(2).await;
    eventually("no broker waits for broker 2", async || {
        let broker = seen(&stage);
        broker.needed_by == 0 && broker.leaders == broker.leads_alone
    })
    .await;
}

#[tokio::test]
async fn a_broker_that_is_about_to_stop_does_not_count_on_another_that_is() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 3, 3).await;
    let needed = |stage: &Stage| {
        let brokers = stage.broker(0).describe_cluster().brokers;
        (brokers[1].needed_by, brokers[2].needed_by)
    };
    eventually("no broker is needed", async || needed(&stage) == (0, 0)).await;
    for broker in [2, 1] {
        let draining = stage.broker(0).drain(BrokerId::new(broker)).await;
        draining.unwrap();
    }
    eventually("one goes first", async || needed(&stage) == (0, 3)).await;
    let brokers = stage.broker(0).describe_cluster().brokers.into_iter();
    let by_metadata: Vec<_> = brokers.map(|it| it.is_needed_by_metadata).collect();
    assert_eq!(by_metadata, [false, false, true]);
    stage.stop(1).await;
    stage.start(1).await;
    eventually("then the other one", async || needed(&stage).1 == 0).await;
}

#[tokio::test]
async fn a_decommissioned_broker_is_emptied_and_does_not_come_back() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 4, 3).await;
    stage.create(0, "u", 1, 1).await;
    let values = numbered("v", 50);
    stage.produce_values("t", values.clone()).await;
    assert!(matches!(
        stage.broker(1).decommission(BrokerId::new(0)).await,
        Err(ChangeError::Refused(MetadataRefusal::TooFewBrokersRemain {
            remaining: 2,
            ..
        }))
    ));
    stage.join(3).await;
    stage.all_ready().await;
    let moves = stage
        .broker(1)
        .decommission(BrokerId::new(0))
        .await
        .unwrap();
    assert!(moves.len() >= 4, "{moves:?}");
    stage.sees(0, BrokerAdminState::Decommissioned).await;
    stage.settled().await;
    eventually("its files are gone", async || !stage.has_files(0, "t")).await;
    assert_eq!(stage.values("t").await, values);
    for index in 0..4 {
        assert!(!stage.replicas(1, "t", index).contains(&0));
    }
    stage.stop(0).await;
    stage.produce("t", batch(&["more"])).await;
    let refused = refusal(&mut stage, 0).await;
    assert!(refused.contains("decommissioned"), "{refused}");
}

#[tokio::test]
async fn a_decommissioned_broker_is_not_named_to_kafka_clients_nor_counted_as_away() {
    let mut stage = Stage::of(3).await;
    let decommissioned = stage.broker(0).decommission(BrokerId::new(2)).await;
    decommissioned.unwrap();
    stage.sees(2, BrokerAdminState::Decommissioned).await;
    let named = |stage: &Stage| {
        let nodes = stage.broker(0).kafka_nodes(None).into_iter();
        nodes.map(|node| node.id.get()).collect::<Vec<_>>()
    };
    assert_eq!(named(&stage), [0, 1]);
    // Half of the remaining brokers are reachable, so broker 0 is not isolated.
    stage.stop(2).await;
    stage.kill(1).await;
    assert_eq!(named(&stage), [0]);
}

#[tokio::test]
async fn a_broker_that_bears_nothing_is_not_gone_before_the_metadata_can_do_without_it() {
    let mut stage = Stage::of(2).await;
    // It transfers the metadata leadership.
    stage.stop(0).await;
    stage.start(0).await;
    stage.all_ready().await;
    let decommissioned = stage.broker(0).decommission(BrokerId::new(1)).await;
    decommissioned.unwrap();
    stage.sees(1, BrokerAdminState::Decommissioned).await;
    stage.kill(1).await;
    stage.create(0, "t", 1, 1).await;
}

#[tokio::test]
async fn a_broker_that_leaves_is_not_succeeded_as_a_voter_by_one_that_is_away() {
    let mut stage = Stage::of(4).await;
    stage.kill(3).await;
    let decommissioned = stage.broker(1).decommission(BrokerId::new(0)).await;
    decommissioned.unwrap();
    stage.sees(0, BrokerAdminState::Decommissioned).await;
    stage.kill(0).await;
    stage.create(1, "t", 1, 2).await;
}

#[tokio::test]
async fn a_decommission_is_refused_until_the_others_can_take_the_replicas() {
    let mut stage = Stage::with_settings(3, |settings| settings.replicas_max = 4).await;
    stage.create(0, "t", 9, 1).await;
    let broker = stage.broker(0).clone();
    let leaver = BrokerId::new(2);
    let is_refused =
        |outcome| matches!(outcome, Err(ChangeError::TooManyReplicas { limit: 4, .. }));
    eventually("the preview refuses", async || {
        is_refused(broker.preview_decommission(leaver))
    })
    .await;
    assert!(is_refused(broker.decommission(leaver).await));
    let state = broker.describe_cluster().brokers[2].state;
    assert_eq!(state, BrokerAdminState::Active);

    stage.join(3).await;
    stage.all_ready().await;
    eventually("the preview passes", async || {
        broker.preview_decommission(leaver).is_ok()
    })
    .await;
    broker.decommission(leaver).await.unwrap();
    stage.sees(2, BrokerAdminState::Decommissioned).await;
}

#[tokio::test]
async fn a_dead_broker_that_is_decommissioned_holds_its_only_copies_and_must_return() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "one", 3, 1).await;
    // The leader of one of these stays, and loses its quorum.
    stage.create(0, "two", 3, 2).await;
    let broker = stage.broker(0).clone();
    let dead = BrokerId::new(2);
    let held = broker.describe_cluster().brokers[2].replicas;
    stage.kill(2).await;
    let all_wait = |moves: Vec<broker::ReplicaMove>| {
        let waits = |one: &broker::ReplicaMove| {
            let problem = one.problem.as_deref().unwrap_or_default();
            problem.starts_with("broker 2 must return")
                && one.state != broker::ReplicaMoveState::CatchingUp
        };
        moves.len() as u64 == held && moves.iter().all(waits)
    };
    assert!(all_wait(broker.preview_decommission(dead).unwrap()));
    eventually("it is decommissioned", async || {
        broker.decommission(dead).await.is_ok()
    })
    .await;
    for via in 0..2 {
        let moves = || stage.broker(via).moves(None);
        eventually("every move waits", async || all_wait(moves())).await;
    }
    let shown = broker.describe_cluster().brokers.swap_remove(2);
    assert_eq!((shown.replicas, shown.must_return_for), (held, held));
    let faults = broker.faulty_partitions().into_iter();
    let waiting = faults.filter(|it| it.must_return == [dead] && it.replicas.contains(&dead));
    assert_eq!(waiting.count() as u64, held);
    stage.start(2).await;
    stage.sees(2, BrokerAdminState::Decommissioned).await;
}

#[tokio::test]
async fn a_rebalance_does_not_call_a_cluster_with_a_drained_broker_even() {
    let stage = Stage::of(3).await;
    stage.create(0, "t", 6, 3).await;
    stage.broker(0).drain(BrokerId::new(2)).await.unwrap();
    let plan = stage.broker(0).rebalance(true).await.unwrap();
    let reason = plan.unevenness.unwrap();
    assert_eq!(reason, "broker 2 is drained and takes no part");
}

/// Why the cluster rejects a starting broker.
async fn refusal(stage: &mut Stage, broker: u32) -> String {
    match stage.try_start(broker).await {
        Err(error) => error.to_string(),
        Ok(()) => stage.broker(broker).wait_until_rejected().await.to_string(),
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_broker_on_a_new_disk_comes_back_under_a_new_replica_id_and_catches_up() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 3, 3).await;
    let values = numbered("v", 50);
    stage.produce_values("t", values.clone()).await;
    for broker in [2, 0] {
        stage.kill(broker).await;
        stage.join(broker).await;
        assert!(stage.replica(broker) >= 3);
        stage.settled().await;
        stage.all_ready().await;
        assert_eq!(stage.values("t").await, values);
    }
    // The new voters count: a quorum remains without one of the old ones.
    stage.kill(1).await;
    stage.produce("t", batch(&["more"])).await;
    assert_eq!(stage.values("t").await.len(), 51);
    let in_sync = stage.broker(0).topic(&name("t")).unwrap();
    assert!(in_sync.partitions.iter().all(|p| p.replicas.len() == 3));
    stage.create(0, "after", 1, 2).await;
}

#[tokio::test]
async fn a_new_broker_gets_its_share_when_the_cluster_is_rebalanced() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 8, 3).await;
    stage.join(3).await;
    let planned = stage.broker(3).rebalance(true).await.unwrap();
    assert_eq!(planned.moves.len(), 6);
    let at_holder = stage.broker(0).rebalance(true).await.unwrap().moves;
    assert!(at_holder.iter().all(|one| one.bytes.is_some()));
    assert!(stage.broker(0).moves(None).is_empty());
    stage.broker(3).rebalance(false).await.unwrap();
    stage.settled().await;
    let cluster = stage.broker(0).describe_cluster();
    assert!(cluster.brokers.iter().all(|broker| broker.replicas == 6));
    eventually("leaders are even", async || {
        let cluster = stage.broker(0).describe_cluster();
        cluster.brokers.iter().all(|broker| broker.leaders == 2)
    })
    .await;
    let again = stage.broker(1).rebalance(true).await.unwrap();
    assert!(again.moves.is_empty(), "{again:?}");
}

#[tokio::test]
async fn previews_change_nothing_and_tell_what_would_happen() {
    let mut stage = Stage::of(3).await;
    stage.create(0, "t", 6, 3).await;
    let broker = stage.broker(0).clone();
    let leaver = BrokerId::new(1);
    let refused = broker.decommission(leaver).await.unwrap_err();
    assert_eq!(broker.preview_decommission(leaver), Err(refused));
    eventually("all its leaderships could move", async || {
        let preview = broker.preview_drain(leaver).unwrap();
        let led = broker.describe_cluster().brokers[1].leaders;
        assert!(preview.moving.iter().all(|one| one.to != leaver));
        led > 0 && preview.moving.len() as u64 == led && preview.needed_by.is_empty()
    })
    .await;

    stage.join(3).await;
    stage.all_ready().await;
    eventually("the new broker could take every replica", async || {
        let moves = broker.preview_decommission(leaver).unwrap_or_default();
        let goes_there = |one: &broker::ReplicaMove| one.to.contains(&BrokerId::new(3));
        moves.len() == 6 && moves.iter().all(goes_there)
    })
    .await;
    stage.stop(2).await;
    eventually("every partition needs it", async || {
        broker.preview_drain(leaver).unwrap().needed_by.len() == 6
    })
    .await;
    assert_eq!(
        broker.describe_cluster().brokers[1].state,
        BrokerAdminState::Active
    );
    assert_eq!(broker.moves(None), []);
}
