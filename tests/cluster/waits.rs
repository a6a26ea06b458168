//! `--wait` against scripted brokers that restart, have stale metadata or make no progress.

mod stage;

use std::time::{Duration, Instant};

use rpc::{Reason, v1};

use strandline_tests::harness::{Cluster, eventually, strand};

use crate::cluster::lines::{all_there, produce};
use stage::{Fake, Strand};

const TOPIC: &str = "orders";

fn broker(id: i32, address: &str, state: v1::BrokerState) -> v1::BrokerInfo {
    v1::BrokerInfo {
        id,
        grpc_address: address.to_owned(),
        state: state.into(),
        ..v1::BrokerInfo::default()
    }
}

fn active(fakes: &[&Fake]) -> Vec<v1::BrokerInfo> {
    let brokers = (0..).zip(fakes);
    let active = |(id, fake): (i32, &&Fake)| broker(id, &fake.address, v1::BrokerState::Active);
    brokers.map(active).collect()
}

/// A topic of one partition, as it was assigned for the `epoch`th time.
fn topic(epoch: i64, leader: i32, replicas: &[i32], removing: &[i32]) -> v1::TopicInfo {
    v1::TopicInfo {
        name: TOPIC.to_owned(),
        partitions: vec![v1::PartitionInfo {
            leader: Some(leader),
            replicas: replicas.to_vec(),
            removing: removing.to_vec(),
            epoch,
            ..v1::PartitionInfo::default()
        }],
        ..v1::TopicInfo::default()
    }
}

fn under_way(state: v1::MoveState, lag: Option<i64>) -> v1::Move {
    v1::Move {
        topic: TOPIC.to_owned(),
        from: vec![0],
        to: vec![1],
        state: state.into(),
        lag,
        epoch: 1,
        ..v1::Move::default()
    }
}

#[test]
fn a_wait_for_moves_does_not_end_at_a_broker_with_stale_metadata() {
    let (first, second) = (Fake::start(), Fake::start());
    let moving = under_way(v1::MoveState::CatchingUp, Some(3));
    for fake in [&first, &second] {
        let mut view = fake.view();
        view.brokers = active(&[&first, &second]);
        view.moves = vec![moving.clone()];
        view.topics = vec![topic(1, 0, &[1], &[0])];
    }
    // The second one has just started: first it has not joined, then it is behind.
    second.view().refuses = Some(Reason::NotReady);
    let reassign = ["topic", "reassign", TOPIC, "--partition", "0"];
    let reassign = [&reassign[..], &["--replicas", "1", "--wait"]].concat();
    let mut strand = Strand::run(&first.address, &reassign);
    strand.says("3 batches to catch up");
    first.view().refuses = Some(Reason::ShuttingDown);
    second.asked(3);
    strand.goes_on();
    {
        let mut view = second.view();
        view.refuses = None;
        view.moves.clear();
        view.topics = vec![topic(0, 0, &[0], &[])];
    }
    second.asked(10);
    strand.goes_on();
    second.view().topics = vec![topic(1, 0, &[1], &[0])];
    second.asked(10);
    strand.goes_on();
    second.view().topics = vec![topic(1, 1, &[1], &[])];
    strand.ends(0);
}

#[test]
fn a_rebalance_waits_for_the_leaderships_that_it_has_announced() {
    let fake = Fake::start();
    {
        let mut view = fake.view();
        view.brokers = active(&[&fake]);
        view.topics = vec![topic(2, 0, &[1, 0], &[])];
        view.leader_moves = vec![v1::LeaderMove {
            topic: TOPIC.to_owned(),
            partition: 0,
            from: Some(0),
            to: 1,
            epoch: 2,
        }];
    }
    let mut strand = Strand::run(&fake.address, &["cluster", "rebalance", "--wait"]);
    strand.says("0 of 1 leaderships moved");
    fake.asked(5);
    strand.goes_on();
    strand.says("orders-0 goes to broker 1");
    fake.view().topics = vec![topic(2, 1, &[1, 0], &[])];
    strand.ends(0);
}

#[test]
fn a_drain_is_not_complete_just_because_the_queried_broker_has_no_peer_contact() {
    let fake = Fake::start();
    {
        let mut view = fake.view();
        view.brokers = vec![
            broker(0, &fake.address, v1::BrokerState::Active),
            broker(1, "127.0.0.1:1", v1::BrokerState::Unreachable),
        ];
        view.leaderless = 3;
    }
    let mut strand = Strand::run(&fake.address, &["cluster", "drain", "1", "--wait"]);
    strand.says("broker 1 is unreachable");
    fake.asked(5);
    strand.goes_on();
    {
        let mut view = fake.view();
        view.brokers[1].state = v1::BrokerState::Drained.into();
        view.brokers[1].leaders = 2;
    }
    strand.says("2 leaderships remain that no other broker can take");
    strand.goes_on();
    fake.view().brokers[1].leaders = 0;
    strand.ends(0);
}

#[test]
fn a_broker_that_is_about_to_stop_waits_until_no_partition_needs_it() {
    let mut cluster = Cluster::start(3);
    cluster.create_topic(TOPIC, 3, 3, &[]).ok();
    produce(&cluster, TOPIC, 0, 100);
    cluster.kill(0);
    let drain = ["cluster", "drain", "--self", "--wait"];
    let mut strand = Strand::run(&cluster.grpc(2), &drain);
    strand.says("partitions would have no quorum without broker 2");
    strand.goes_on();
    cluster.restart(0);
    strand.ends(0);
    cluster.terminate(2);
    produce(&cluster, TOPIC, 100, 200);
}

#[test]
fn a_leadership_transfer_that_is_not_yet_possible_is_awaited_on_request() {
    let fake = Fake::start();
    fake.view().brokers = active(&[&fake]);
    fake.view().refuses = Some(Reason::NotTransferred);
    let transfer = ["cluster", "transfer-leader", TOPIC, "0"];
    Strand::run(&fake.address, &transfer).ends(5);
    let wait = [&transfer[..], &["--wait"]].concat();
    let mut strand = Strand::run(&fake.address, &wait);
    strand.says("trying again: not now");
    fake.asked(3);
    strand.goes_on();
    fake.view().refuses = None;
    strand.ends(0);
}

#[test]
fn a_decommission_shows_what_is_left_and_why_it_is_stuck() {
    let fake = Fake::start();
    let leaves = |replicas| v1::BrokerInfo {
        replicas,
        ..broker(0, &fake.address, v1::BrokerState::Decommissioning)
    };
    {
        let mut view = fake.view();
        view.brokers = vec![
            leaves(3),
            broker(1, "127.0.0.1:1", v1::BrokerState::Unreachable),
        ];
        view.moves = vec![under_way(v1::MoveState::CatchingUp, Some(7))];
    }
    let decommission = ["cluster", "decommission", "0", "--yes", "--wait"];
    let mut strand = Strand::run(&fake.address, &decommission);
    strand.says("0 of 3 replicas moved");
    strand.says("broker 1 is unreachable; the replica on broker 1 is 7 batches behind");
    {
        let mut view = fake.view();
        view.moves.clear();
        view.brokers[0].replicas = 2;
    }
    strand.says("1 of 3 replicas moved; 2 replicas are left");
    strand.says("no broker is found that can take more: broker 1 is unreachable");
    strand.goes_on();
    {
        let mut view = fake.view();
        view.brokers[0].replicas = 0;
        view.brokers[0].state = v1::BrokerState::Decommissioned.into();
    }
    strand.ends(0);
}

#[test]
fn a_wait_reports_unreachable_brokers_and_resumes_when_one_responds() {
    let (first, second) = (Fake::start(), Fake::start());
    for fake in [&first, &second] {
        let mut view = fake.view();
        view.brokers = active(&[&first, &second]);
        view.topics = vec![topic(1, 0, &[1], &[0])];
        view.moves = vec![under_way(v1::MoveState::Waiting, None)];
    }
    let strand = Strand::run(&first.address, &["cluster", "moves", "--wait"]);
    strand.says("0 of 1 moves done");
    first.view().refuses = Some(Reason::NotReady);
    second.view().refuses = Some(Reason::NotReady);
    strand.says("no answer yet");
    {
        let mut view = second.view();
        view.refuses = None;
        view.moves.clear();
        view.topics = vec![topic(1, 1, &[1], &[])];
    }
    strand.ends(0);
}

#[test]
fn a_wait_times_out_even_if_no_broker_ever_responds() {
    let fake = Fake::start();
    fake.view().refuses = Some(Reason::NotReady);
    let began = Instant::now();
    let drain = ["cluster", "drain", "0", "--wait", "--timeout", "4s"];
    Strand::run(&fake.address, &drain).ends(5);
    // A single call would retry for 30 s.
    assert!(began.elapsed() < Duration::from_secs(25));
}

#[test]
fn a_broker_that_has_not_joined_has_nothing_to_drain() {
    let fake = Fake::start();
    fake.view().refuses = Some(Reason::NotReady);
    let drain = ["cluster", "drain", "--self", "--wait", "--timeout", "1h"];
    Strand::run(&fake.address, &drain).ends(0);
}

#[test]
#[ignore = "long"]
fn a_decommission_is_waited_for_also_when_the_broker_that_was_asked_is_killed() {
    let mut cluster = Cluster::start(3);
    cluster.create_topic(TOPIC, 6, 3, &[]).ok();
    produce(&cluster, TOPIC, 0, 500);
    let fourth = cluster.add(&[]);
    cluster.restart(fourth);
    let decommission = ["cluster", "decommission", "1", "--yes", "--wait"];
    let strand = Strand::run(&cluster.grpc(0), &decommission);
    strand.says("replicas moved");
    cluster.kill(0);
    strand.ends(0);
    let described = cluster.describe();
    assert_eq!(described["brokers"][1]["state"], "decommissioned");
    cluster.restart(0);
    all_there(&cluster, TOPIC, 500);
}

#[test]
fn sizes_and_lags_that_a_broker_does_not_know_are_shown_as_unknown() {
    let fake = Fake::start();
    fake.view().brokers = active(&[&fake]);
    fake.view().moves = vec![under_way(v1::MoveState::Waiting, None)];
    for (command, unknown) in [("brokers", 1), ("moves", 2)] {
        let ran = strand(&["cluster", command, "--server", &fake.address], b"").ok();
        assert_eq!(ran.text().matches('?').count(), unknown, "{ran}");
    }
}

#[test]
#[ignore = "long"]
fn without_a_quorum_a_command_says_why_it_waits_and_succeeds_once_there_is_one() {
    let mut cluster = Cluster::start(3);
    cluster.strand_at(0, &["queue", "create", "q"]).ok();
    cluster.kill(1);
    cluster.kill(2);
    // Until then it may propose a change, whose outcome is unknown.
    eventually("it knows that it has no quorum", || {
        cluster
            .log(0)
            .contains("no majority of the brokers")
            .then_some(())
    });
    let commands: [&[&str]; 3] = [
        &["group", "list"],
        &["queue", "describe", "q"],
        &["topic", "create", "t"],
    ];
    let waiting = commands.map(|command| Strand::run(&cluster.grpc(0), command));
    waiting.iter().for_each(|it| it.says("trying again: "));
    cluster.launch(1);
    cluster.launch(2);
    waiting.into_iter().for_each(|it| it.ends(0));
}
