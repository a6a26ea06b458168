use std::sync::Arc;

use broker::{
    AccessChange, AccessChangeError, AccessRefusal, Caller, ClientOrigin, PartitionError,
    ProduceBatchError, SecurityFindings, SecuritySettings, UserChange, UserExpectation,
};
use broker_fixture::{Node, batch, eventually, name, settings, start_with};
use model::access::Operation::{Create, Describe, Read, Write};
use model::access::{ClientCertificate, FindingKind, Permission, Principal, Resource};
use model::{Acks, BrokerId, PartitionIndex};
use segment_log::disk::SimulatedDisk;

use super::{
    add_rule, allow, certified, change, findings, origin, put_user, start, user, with_key,
};

const ORDERS: Resource<'static> = Resource::topic("orders");

/// A closed cluster and a session of its user `app`, which has no rights.
pub(super) async fn closed_with_app() -> (Node, Caller) {
    let node = start(with_key(true)).await;
    put_user(&node.broker, "app", None).await;
    let app = node.broker.caller(&certified("app"));
    (node, app)
}

/// Produces a batch through a session of `caller`.
pub(super) async fn produce_as(
    node: &Node,
    caller: &Caller,
    topic: &str,
) -> Result<(), ProduceBatchError> {
    let (mut session, mut results) = node.broker.produce_session::<u64>();
    session.set_caller(caller.clone(), "client");
    let topic = name(topic);
    let first = PartitionIndex::new(0);
    session
        .submit(&topic, first, batch(&["v"]), Acks::Quorum, 0)
        .await;
    let mut taken = Vec::new();
    results.next_ready(&mut taken).await;
    let outcome = taken.remove(0).outcome.unwrap();
    outcome.map(drop).map_err(|failed| failed.error)
}

#[tokio::test]
async fn without_a_key_or_users_all_is_allowed_and_nothing_is_reported_or_stored() {
    let node = start(SecuritySettings::default()).await;
    let broker = &node.broker;
    let anonymous = broker.caller(&origin(false));
    assert!(anonymous.check(Write, ORDERS).is_ok() && anonymous.check_admitted().is_ok());
    assert_eq!(broker.findings(), SecurityFindings::default());
    change(broker, AccessChange::SetClosed(false)).await;
    let delete = AccessChange::DeleteUser(user("app"));
    let unknown = AccessChangeError::Refused(AccessRefusal::UnknownUser(user("app")));
    assert_eq!(broker.change_access(&anonymous, delete).await, Err(unknown));
    node.stop().await;
}

#[tokio::test]
async fn an_open_cluster_reports_what_closing_then_refuses() {
    let node = start(with_key(false)).await;
    let broker = &node.broker;
    let anonymous = broker.caller(&origin(false));
    for _ in 0..3 {
        anonymous.check(Write, ORDERS).unwrap();
    }
    anonymous.unreported().check(Read, ORDERS).unwrap();
    assert!(anonymous.may(Describe, ORDERS) && anonymous.is_admitted());
    let expected = [("write topic `orders`".to_owned(), 3)];
    assert_eq!(findings(broker, FindingKind::NotAllowed), expected);
    for kind in [FindingKind::Anonymous, FindingKind::Plaintext] {
        assert_eq!(findings(broker, kind), [("kafka".to_owned(), 1)]);
    }
    let first = broker.findings().findings.remove(0);
    assert_eq!(first.host, "192.0.2.1".parse().ok());
    assert_eq!(
        first.remedy,
        "strand security allow anonymous write topic orders"
    );

    let closing = change(broker, AccessChange::SetClosed(true));
    assert!(tokio::join!(broker.closed_changed(false), closing).0);
    assert!(anonymous.unreported().check(Write, ORDERS).is_err());
    assert!(anonymous.check_admitted().unwrap_err().is_unauthenticated());
    broker.admin_caller().check(Write, ORDERS).unwrap();
    change(broker, AccessChange::SetClosed(false)).await;
    anonymous.check(Write, ORDERS).unwrap();
    node.stop().await;
}

#[tokio::test]
async fn the_next_check_sees_a_changed_rule_or_role() {
    let (node, app) = closed_with_app().await;
    let broker = &node.broker;
    let refused = app.check(Read, ORDERS).unwrap_err();
    let remedy = "strand security allow app read topic orders";
    assert!(refused.to_string().contains(remedy) && !refused.is_unauthenticated());
    assert!(refused.facts().contains(&("remedy", remedy.to_owned())));

    add_rule(broker, allow("Role:readers", Read, "ord*")).await;
    assert!(!app.may(Read, ORDERS));
    let mut assign = UserChange::new(user("app"), UserExpectation::Existing);
    assign.add_roles = vec!["readers".parse().unwrap()];
    change(broker, AccessChange::PutUser(assign)).await;
    app.for_request("Fetch")
        .unwrap()
        .check(Read, ORDERS)
        .unwrap();
    assert_eq!(app.authorized_operations(ORDERS), (1 << 3) | (1 << 8));
    assert_eq!(app.roles().len(), 1);

    let mut deny = allow("User:*", Read, "orders");
    deny.permission = Permission::Deny;
    deny.host = app.host();
    add_rule(broker, deny).await;
    let refused = app.check(Read, ORDERS).unwrap_err().to_string();
    let remedy = "revoke --deny --host 192.0.2.1 everyone read topic orders";
    assert!(refused.contains(remedy), "{refused}");
    node.stop().await;
}

#[tokio::test]
async fn only_a_broker_speaks_for_others_and_gets_their_rights() {
    let (node, app) = closed_with_app().await;
    assert!(app.on_behalf_of(Principal::Admin, None).is_none());
    let peer = node.broker.caller(&ClientOrigin {
        certificate: Some(ClientCertificate::Broker(BrokerId::new(1))),
        ..origin(true)
    });
    peer.check(Write, ORDERS).unwrap();
    let request = peer.for_request("Produce").unwrap();
    assert_eq!(request.was_asked(), !cfg!(debug_assertions));
    let forwarded = request.on_behalf_of(app.principal().clone(), app.host());
    assert!(forwarded.unwrap().check(Write, ORDERS).is_err());
    assert!(request.was_asked());
    node.stop().await;
}

#[tokio::test]
async fn a_pattern_needs_the_right_to_describe_all_that_it_can_match() {
    let (node, app) = closed_with_app().await;
    let refused = app.check_pattern("orders-.*").unwrap_err().to_string();
    assert!(
        refused.contains("app describe topic 'orders-*'"),
        "{refused}"
    );
    add_rule(&node.broker, allow("User:app", Read, "orders-*")).await;
    for pattern in ["orders-.*", "(^orders-eu.*)|(^orders-us.*)"] {
        app.check_pattern(pattern).unwrap();
    }
    for pattern in [".*", "orders-?.*", "orders-.*|pay.*"] {
        assert!(app.check_pattern(pattern).is_err(), "{pattern}");
    }
    let mut deny = allow("User:app", Describe, "orders-secret");
    deny.permission = Permission::Deny;
    add_rule(&node.broker, deny).await;
    assert!(app.check_pattern("orders-.*").is_err());
    node.stop().await;
}

#[tokio::test]
async fn producing_creates_a_topic_only_for_a_caller_that_may_create_it() {
    let (node, app) = closed_with_app().await;
    assert!(app.check_idempotent_write().is_err());
    add_rule(&node.broker, allow("User:app", Write, "orders")).await;
    app.check_idempotent_write().unwrap();
    let unknown = ProduceBatchError::Partition(PartitionError::UnknownTopic);
    assert_eq!(produce_as(&node, &app, "orders").await, Err(unknown));
    add_rule(&node.broker, allow("User:app", Create, "orders")).await;
    produce_as(&node, &app, "orders").await.unwrap();
    node.stop().await;
}

#[tokio::test]
async fn the_stored_state_decides_after_a_restart_whatever_was_assumed() {
    let disk = SimulatedDisk::new(1);
    // What a start assumes, and what it then finds.
    let starts = [(true, true), (true, false), (false, true)];
    for (counter, (assume_closed, is_closed)) in (1..).zip(starts) {
        let mut settings = settings();
        settings.identity.start_counter = counter;
        settings.security = with_key(assume_closed);
        let node = start_with(disk.mount(), settings).await.unwrap();
        assert_eq!(node.broker.is_closed(), is_closed);
        change(&node.broker, AccessChange::SetClosed(!is_closed)).await;
        node.stop().await;
    }
}

#[tokio::test]
async fn a_caller_does_not_keep_a_stopped_broker_alive() {
    let (node, app) = closed_with_app().await;
    let broker = Arc::downgrade(&node.broker);
    node.stop().await;
    eventually("the broker is dropped", async || broker.strong_count() == 0).await;
    assert!(app.check(Read, ORDERS).is_err());
}
