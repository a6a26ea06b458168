//! Feeds single events to one broker's state machine, and checks its actions.

use super::*;

fn heard(
    machine: &mut ClusterBootstrap,
    number: u32,
    status: MembershipStatus,
) -> Vec<BootstrapAction> {
    let view = PeerView {
        status,
        initial_brokers: 3,
        answered: None,
    };
    machine.step(BootstrapEvent::PeerReported(BrokerId::new(number), view))
}

#[test]
fn broker_0_draws_no_id_before_it_has_heard_from_all() {
    let mut founder = machine(0, 0, 1, 3, MembershipStatus::Empty);
    assert_eq!(founder.step(BootstrapEvent::Tick), []);
    assert_eq!(heard(&mut founder, 1, MembershipStatus::Empty), []);
    assert!(founder.waits_for()[0].contains("broker 2 has not made contact"));
    let actions = heard(&mut founder, 2, MembershipStatus::Empty);
    let kept = MembershipStatus::Promised(Promise {
        cluster: id(0, 0),
        initial_brokers: 3,
    });
    assert_eq!(actions[0], BootstrapAction::Persist(kept));
}

#[test]
fn a_second_cluster_id_is_refused_and_reported() {
    let other = Promise {
        cluster: id(9, 9),
        initial_brokers: 3,
    };
    let mut founder = machine(0, 0, 1, 3, MembershipStatus::Empty);
    heard(&mut founder, 1, MembershipStatus::Promised(other));
    assert_eq!(heard(&mut founder, 2, MembershipStatus::Empty), []);
    let reasons = founder.waits_for();
    assert!(
        reasons[0].contains("broker 1 is promised to cluster 0909"),
        "{reasons:?}"
    );

    let mut promised = machine(1, 0, 1, 3, MembershipStatus::Promised(other));
    let ballot = PromiseBallot {
        start_counter: 1,
        number: 1,
    };
    let asked = BootstrapEvent::PromiseRequested {
        from: FOUNDER,
        promise: Promise {
            cluster: id(0, 0),
            initial_brokers: 3,
        },
        ballot,
    };
    assert_eq!(
        promised.step(asked),
        [BootstrapAction::Answer {
            to: FOUNDER,
            ballot
        }]
    );
    assert_eq!(promised.status(), MembershipStatus::Promised(other));
}

#[test]
fn another_number_of_initial_brokers_is_not_promised_to() {
    let mut machine = machine(1, 0, 1, 4, MembershipStatus::Empty);
    let asked = BootstrapEvent::PromiseRequested {
        from: FOUNDER,
        promise: Promise {
            cluster: id(0, 0),
            initial_brokers: 3,
        },
        ballot: PromiseBallot {
            start_counter: 1,
            number: 1,
        },
    };
    assert_eq!(machine.step(asked).len(), 1);
    assert_eq!(machine.status(), MembershipStatus::Empty);
}

#[test]
fn an_empty_broker_that_meets_a_member_asks_for_a_replica_id_and_the_next_member_after_a_refusal() {
    let member = |replica| {
        MembershipStatus::Member(ClusterMembership {
            cluster: id(0, 0),
            replica: ReplicaId::new(replica),
            initial_brokers: Some(3),
        })
    };
    let mut machine = machine(7, 0, 1, 3, MembershipStatus::Empty);
    let ask = |number| {
        vec![BootstrapAction::RequestReplicaId {
            through: BrokerId::new(number),
            cluster: id(0, 0),
        }]
    };
    assert_eq!(heard(&mut machine, 1, member(1)), ask(1));
    assert_eq!(heard(&mut machine, 2, member(2)), []);
    let refused = BootstrapEvent::ReplicaIdAssigned(Err("no leader".to_owned()));
    assert_eq!(machine.step(refused.clone()), []);
    assert_eq!(machine.waits_for()[0], "no leader");
    assert_eq!(machine.step(BootstrapEvent::Tick), ask(2));
    machine.step(refused);
    assert_eq!(machine.step(BootstrapEvent::Tick), ask(1));
    let joined = machine.step(BootstrapEvent::ReplicaIdAssigned(Ok(ReplicaId::new(8))));
    assert!(
        matches!(joined[..], [BootstrapAction::Persist(_), BootstrapAction::Broadcast, BootstrapAction::Done(m)] if m.initial_brokers.is_none())
    );
}

#[test]
fn no_broker_joins_while_broker_0_would_found_a_cluster_by_itself() {
    let founder = |initial_brokers| {
        let view = PeerView {
            status: MembershipStatus::Member(ClusterMembership {
                cluster: id(0, 0),
                replica: ReplicaId::new(0),
                initial_brokers: Some(1),
            }),
            initial_brokers,
            answered: None,
        };
        BootstrapEvent::PeerReported(FOUNDER, view)
    };
    let mut machine = machine(1, 0, 1, 3, MembershipStatus::Empty);
    assert_eq!(machine.step(founder(1)), []);
    assert_eq!(machine.step(BootstrapEvent::Tick), []);
    assert!(machine.waits_for()[0].contains("restart broker 0"));
    let asked = machine.step(founder(3));
    assert!(matches!(
        asked[..],
        [BootstrapAction::RequestReplicaId { .. }]
    ));
}
