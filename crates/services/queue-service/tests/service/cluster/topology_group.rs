//! The topology's state group is founded at the first use of queues, and follows the brokers like the others.

use broker::ChangeError;
use broker_fixture::{Stage, eventually};

#[tokio::test]
async fn a_broker_that_founds_nothing_enables_queues_of_an_old_cluster_once_all_are_upgraded_and_up()
 {
    let mut stage = Stage::of_last_release(4).await;
    let refused = stage.queues(3).enable_queues().await.unwrap_err();
    assert!(
        matches!(
            refused,
            ChangeError::UpgradeFirst {
                reads: Some(14),
                ..
            }
        ),
        "{refused}"
    );
    stage.gossip.released.lock().clear();
    stage.stop(1).await;
    let refused = stage.queues(3).enable_queues().await.unwrap_err();
    assert!(
        matches!(refused, ChangeError::UpgradeFirst { reads: None, .. }),
        "{refused}"
    );
    stage.start(1).await;
    stage.all_ready().await;
    stage.queues(3).enable_queues().await.unwrap();
    for broker in 0..3 {
        eventually("it is known", async || {
            stage.queues(broker).queues_enabled()
        })
        .await;
    }
    stage.all_ready().await;
}

#[tokio::test]
#[ignore = "long"]
async fn the_topology_outlives_the_disks_of_all_its_founders() {
    let mut stage = Stage::of(3).await;
    for broker in 0..3 {
        stage.queues(broker).enable_queues().await.unwrap();
    }
    stage.all_ready().await;
    for broker in [2, 0, 1] {
        stage.kill(broker).await;
        stage.join(broker).await;
        stage.all_ready().await;
        // Waits for a leader of the topology.
        stage.queues(broker).enable_queues().await.unwrap();
    }
}
