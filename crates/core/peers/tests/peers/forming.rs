//! A cluster forms once, whatever the order of starts.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use model::{BrokerId, ClusterId, DiskId, ReplicaId};
use peers::{Hello, MembershipStatus, PeerPolicy, Promise, Seeds, announce};

use crate::cluster::{JoinsAs, PATIENCE, broker, brokers, free_address, until};

#[tokio::test]
async fn a_broker_alone_founds_a_cluster_at_once() {
    let mut brokers = brokers(1);
    let running = brokers[0].start();
    let member = running.form(&brokers[0]).await.unwrap();
    assert_eq!(member.cluster, brokers[0].fresh);
    assert_eq!(member.initial_brokers, Some(1));
    running.stop().await;
}

#[tokio::test]
async fn three_empty_brokers_form_one_cluster_and_are_its_members_after_a_restart() {
    let mut brokers = brokers(3);
    for start in 1..=2 {
        let running: Vec<_> = brokers.iter_mut().map(|broker| broker.start()).collect();
        let forming = running.iter().zip(&brokers).map(|(r, b)| r.form(b));
        let members = join_all(forming).await;
        for (number, member) in members.into_iter().enumerate() {
            let member = member.unwrap();
            assert_eq!(member.cluster, brokers[0].fresh, "start {start}");
            assert_eq!(member.replica, ReplicaId::new(number as u64));
            assert_eq!(member.initial_brokers, Some(3));
        }
        join_all(running.into_iter().map(|running| running.stop())).await;
    }
}

#[tokio::test]
async fn a_brief_connection_from_a_foreign_broker_with_the_same_id_and_cluster_name_does_not_block_bootstrap()
 {
    let mut brokers = brokers(3);
    let mut last = brokers.pop().unwrap();
    let founder = brokers[0].start();
    let second = brokers[1].start();
    let come_and_gone = async {
        let known = || {
            let peers = founder.network.peers().into_iter();
            let mut disks = peers.filter(|peer| peer.hello.broker == BrokerId::new(1));
            disks.next().map(|peer| peer.hello.disk)
        };
        let own = brokers[1].settings.disk;
        until("the founder knows its broker 1", || known() == Some(own)).await;
        let mut foreign = broker(1, 3, &[free_address(), free_address(), free_address()]);
        foreign.settings.disk = DiskId::from_bytes([0xf0; 16]);
        foreign.settings.seeds = Seeds::List(vec![brokers[0].settings.advertised_peer.clone()]);
        foreign.memory.set(MembershipStatus::Promised(Promise {
            cluster: ClusterId::from_bytes([0xf1; 16]),
            initial_brokers: 3,
        }));
        let other = foreign.settings.disk;
        // The real broker 1 may overwrite the roster entry between two polls.
        loop {
            let dials_in = foreign.start();
            let met = until("it has met the other one", || known() == Some(other));
            let met = tokio::time::timeout(Duration::from_secs(2), met).await;
            dials_in.stop().await;
            if met.is_ok() {
                break;
            }
        }
    };
    let third = async {
        come_and_gone.await;
        let running = last.start();
        let member = running.form(&last).await;
        (running, member)
    };
    let (first, second_member, (third, third_member)) =
        tokio::join!(founder.form(&brokers[0]), second.form(&brokers[1]), third);
    for member in [first, second_member, third_member] {
        assert_eq!(member.unwrap().cluster, brokers[0].fresh);
    }
    join_all([founder, second, third].map(|running| running.stop())).await;
}

const DECOMMISSIONED: &str = "broker 1 is decommissioned";

struct RefusesAll;

impl PeerPolicy for RefusesAll {
    fn judge(&self, _peer: &Hello) -> Result<(), String> {
        Err(DECOMMISSIONED.to_owned())
    }
}

/// The server repeats the error of `announce` in its log until the broker is registered.
#[tokio::test]
async fn a_refused_broker_reports_the_refusal_as_the_reason_why_it_is_not_registered() {
    let mut brokers = brokers(2);
    let cluster = brokers[0].fresh;
    brokers.iter_mut().for_each(|b| b.is_member(cluster));
    let joins = JoinsAs("let me in");
    let refused = brokers[1].start();
    let alone = announce(&refused.network, &joins).await;
    assert_eq!(alone.unwrap_err(), "no member is connected");

    let member = brokers[0].start();
    let is_connected = || refused.network.peers().iter().any(|peer| peer.connected);
    until("the member is connected", is_connected).await;
    member.network.set_policy(Arc::new(RefusesAll));
    until("the member is disconnected", || !is_connected()).await;

    // If the stream closes before the refusal is read, the next dial gets it.
    let began = Instant::now();
    loop {
        let reason = announce(&refused.network, &joins).await.unwrap_err();
        if reason == DECOMMISSIONED {
            break;
        }
        assert!(began.elapsed() < PATIENCE, "still reports: {reason}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }

    // A refusal is not reported once a later connection has worked.
    member.stop().await;
    let member = brokers[0].start();
    until("the member is connected again", is_connected).await;
    member.stop().await;
    until("the member has stopped", || !is_connected()).await;
    let alone = announce(&refused.network, &joins).await;
    assert_eq!(alone.unwrap_err(), "no member is connected");
    refused.stop().await;
}
