//! What brokers report about a leader that they cannot reach. Clients would keep using a leader that is named.

use broker_fixture::{Stage, eventually, name, partition};
use model::BrokerId;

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
