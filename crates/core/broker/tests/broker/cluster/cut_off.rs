//! What brokers report about a leader that they cannot reach. Clients would keep using a leader that is named.

use std::time::Duration;

use broker::{
    DeleteRecordsError, GroupError, GroupHeartbeat, JoinGroup, MemberSettings, TopicSubscription,
};
use broker_fixture::{PATIENCE, Stage, batch, eventually, eventually_some, name, partition};
use futures_util::FutureExt;
use model::batch::ProducerStamp;
use model::{Acks, BrokerId, GroupName, MemberId, Offset, ProducerId};
use tokio::time::{Instant, timeout};

/// The leader that each broker names to clients.
fn named(stage: &Stage) -> Vec<Option<BrokerId>> {
    let leadership = |via| stage.broker(via).leadership(&name("t"), partition(0));
    (0..3)
        .map(|via| leadership(via).map(|(leader, _)| leader))
        .collect()
}

/// Whether each broker reports recent contact with the leader.
fn are_led(stage: &Stage) -> Vec<bool> {
    let described = |via| stage.broker(via).topic(&name("t")).unwrap();
    let is_led = |via| {
        let partition = &described(via).partitions[0];
        partition.leader.is_some() && partition.hears_leader
    };
    (0..3).map(is_led).collect()
}

#[tokio::test]
async fn no_broker_reports_the_last_leader_until_the_quorum_is_back() {
    let stage = Stage::of(3).await;
    stage.create(0, "t", 1, 3).await;
    stage.leader("t").await;
    for broker in 0..3 {
        stage.cut_off(broker);
    }
    eventually("no broker reports a leader", async || {
        named(&stage) == [None; 3] && are_led(&stage) == [false; 3]
    })
    .await;
    stage.network.heal();
    eventually("all name the next one", async || {
        let named = named(&stage);
        named[0].is_some() && named == [named[0]; 3] && are_led(&stage) == [true; 3]
    })
    .await;
}

#[tokio::test]
async fn only_the_brokers_at_a_cut_link_send_clients_on_and_only_after_an_election_would_be_over() {
    let stage = Stage::of(3).await;
    stage.create(0, "t", 3, 3).await;
    let replicas = [Vec::from_iter((0..3).map(BrokerId::new))];
    let patience = |via| stage.broker(via).client_patience(&replicas);
    stage.network.cut(stage.replica(0), stage.replica(1));
    let later = Some(Duration::from_millis(1_800));
    let are_so = async || [0, 1, 2].map(patience) == [later, later, None];
    eventually("both ends notice", are_so).await;
    // No broker could name the leader of a sole replica that is out of reach.
    let sole = [vec![BrokerId::new(1)]];
    assert_eq!(stage.broker(0).client_patience(&sole), None);
    stage.network.heal();
    eventually("all keep their clients", async || {
        [0, 1, 2].map(patience) == [None; 3]
    })
    .await;
}

#[tokio::test]
async fn a_coordinator_that_is_cut_off_ends_the_requests_that_wait_in_it() {
    let stage = Stage::calm(3).await;
    stage.create(0, "t", 3, 3).await;
    let group = GroupName::new("g").unwrap();
    let member = MemberId::new("a").unwrap();
    let hour = 60 * 60 * 1_000;
    let settings = MemberSettings {
        subscription: TopicSubscription {
            topics: [name("t")].into(),
            pattern: None,
        },
        session_timeout_ms: hour / 2,
        rebalance_timeout_ms: hour,
        ..MemberSettings::default()
    };
    let (old, joined) = eventually_some("a coordinator serves", async || {
        let old = stage.broker(0).coordinator_of(&group)?.get();
        let join = JoinGroup::new(group.clone(), member.clone(), settings.clone(), None);
        Some((old, stage.broker(old).join_group(join).await.ok()?))
    })
    .await;
    let until = Instant::now() + 10 * PATIENCE;
    let poll = GroupHeartbeat::new(group, member, joined.epoch, joined.partitions, until);
    stage.cut_off(old);
    let ended = timeout(PATIENCE, stage.broker(old).heartbeat_group(poll)).await;
    let ended = ended.expect("it does not wait for the cut to heal");
    assert!(
        matches!(ended, Err(GroupError::NotCoordinator { .. })),
        "{ended:?}"
    );
}

#[tokio::test]
async fn a_batch_does_not_overtake_one_whose_request_timed_out() {
    let stage = Stage::of(3).await;
    stage.create(0, "t", 1, 3).await;
    stage.produce("t", batch(&["first"])).await;
    let leader = stage.leader("t").await;
    let (mut session, mut results) = stage.broker(leader).produce_session();
    let mut submit = async |base_sequence| {
        let mut batch = batch(&["v"]);
        let id = ProducerId::new(7);
        batch.set_producer(ProducerStamp {
            id,
            epoch: 0,
            base_sequence,
        });
        session
            .submit(&name("t"), partition(0), batch, Acks::Quorum, ())
            .await;
    };
    let mut taken = Vec::new();
    stage.cut_off(leader);
    submit(0).await;
    results.give_up(1, &mut taken);
    stage.network.heal();
    submit(1).await;
    results.next_ready(&mut taken).await;
    assert!(matches!(taken[1].outcome, Some(Err(_))), "{taken:?}");
}

#[tokio::test]
async fn a_fetch_that_outlasts_its_leader_reports_no_stale_end() {
    let stage = Stage::on_racks(3, &["a"]).await;
    stage.create(0, "t", 1, 3).await;
    stage.produce("t", batch(&["first"])).await;
    let (old, fetch) = eventually_some("a fetch waits for the disk", async || {
        let old = stage.leader("t").await;
        // Only records far from the end are read on another thread.
        stage
            .node(old)
            .produce_all("t", vec![batch(&["v"]); 500])
            .await;
        let mut fetch = Box::pin(stage.node(old).fetch("t", 0));
        let waits = (&mut fetch).now_or_never().is_none();
        waits.then_some((old, fetch))
    })
    .await;
    stage.hand_over("t", old, None).await;
    stage.produce("t", batch(&["last"])).await;
    eventually("the old leader is a current follower", async || {
        (stage.broker(old)).follows_near("a", &name("t"), partition(0), Offset::ZERO)
    })
    .await;
    let read = fetch.await.partitions.remove(0);
    let end = read.map(|read| read.high_watermark);
    assert!(end.is_err(), "{end:?}");
}

#[tokio::test]
async fn a_leader_that_is_cut_off_does_not_judge_which_records_there_are_to_delete() {
    let stage = Stage::of(3).await;
    stage.create(0, "t", 1, 3).await;
    let leader = stage.leader("t").await;
    stage.cut_off(leader);
    // It still believes that it leads; its successor may have records.
    let broker = stage.broker(leader);
    let topic = name("t");
    for before in [None, Some(Offset::new(1))] {
        let deleted = broker.delete_records(&topic, partition(0), before).await;
        let error = deleted.unwrap_err().error;
        assert!(
            matches!(error, DeleteRecordsError::Partition(_)),
            "{error:?}"
        );
    }
}
