//! The rights that commands need, and what a refusal tells.

use strandline_tests::harness::{Ran, SecuredBroker};

const IN_GROUP: &str = "consume orders --group billing --from-beginning --until-end";

#[test]
fn write_suffices_to_produce_and_read_on_topic_and_group_to_consume() {
    let secured = SecuredBroker::with(&[]);
    secured.admin("topic create orders --partitions 2");
    for user in ["writer", "reader"] {
        secured.add_user(user);
    }
    secured.admin("security allow writer write topic orders");
    secured.admin("security allow reader read topic orders");
    secured.admin("security allow reader read group billing");

    secured.strand_as("writer", "produce orders", b"one\n").ok();
    assert_eq!(
        secured.strand_as("reader", IN_GROUP, b"").ok().text(),
        "one\n"
    );
    assert_eq!(secured.strand_as("reader", IN_GROUP, b"").ok().text(), "");

    for (user, line) in [
        ("reader", "produce orders"),
        ("reader", "consume orders --group other --until-end"),
        ("writer", "consume orders --from-beginning --until-end"),
        ("writer", "topic delete orders --yes"),
        ("writer", "security allow writer all cluster"),
    ] {
        let refused = secured.strand_as(user, &format!("{line} --json"), b"two\n");
        assert_eq!(
            refused.exits(4).json_error()["reason"],
            "NOT_ALLOWED",
            "{line}"
        );
    }
    let read = secured.admin("consume orders --from-beginning --until-end");
    assert_eq!(read.text(), "one\n");
}

#[test]
fn the_one_command_that_a_refused_producer_is_told_lets_it_write() {
    let secured = SecuredBroker::with(&[]);
    secured.admin("topic create orders");
    secured.add_user("app");
    let remedy = remedy_in(
        &secured
            .strand_as("app", "produce orders", b"lost\n")
            .exits(4),
    );
    assert_eq!(remedy, "security allow app write topic orders");
    secured.admin(&remedy);
    secured.strand_as("app", "produce orders", b"one\n").ok();
}

#[test]
fn following_the_refusals_grants_a_group_member_every_right_that_it_needs() {
    let secured = SecuredBroker::with(&[]);
    (secured.broker.admin_in(&["produce", "orders"], b"one\n")).ok();
    secured.add_user("app");
    let mut remedies = Vec::new();
    let read = loop {
        let ran = secured.strand_as("app", IN_GROUP, b"");
        if ran.code == 0 {
            break ran;
        }
        let remedy = remedy_in(&ran.exits(4));
        assert!(!remedies.contains(&remedy), "`{remedy}` did not help");
        secured.admin(&remedy);
        remedies.push(remedy);
    };
    assert_eq!(read.text(), "one\n");
    for needed in ["read topic orders", "read group billing"] {
        let remedy = format!("security allow app {needed}");
        assert!(remedies.contains(&remedy), "{remedies:#?}");
    }
}

#[test]
fn a_hidden_topic_looks_like_a_missing_one() {
    let secured = SecuredBroker::with(&[]);
    secured.admin("topic create hidden");
    secured.add_user("app");
    let refusal = |topic: &str| {
        let refused = secured.strand_as("app", &format!("topic describe {topic}"), b"");
        refused.exits(4).stderr.replace(topic, "NAME")
    };
    assert_eq!(refusal("hidden"), refusal("hiddem"));
    let listed = secured.strand_as("app", "topic list", b"").ok();
    assert!(!listed.text().contains("hidden"), "{listed}");
}

#[test]
fn every_rule_is_listed_as_it_acts_and_can_be_revoked() {
    let secured = SecuredBroker::with(&[]);
    secured.add_user("app");
    let flawed = [
        "security",
        "deny",
        "app",
        "all",
        "topic",
        "pay*",
        "--literal",
    ];
    let refused = secured.broker.admin(&flawed).exits(4);
    assert!(
        refused.stderr.contains("no topic can be named"),
        "{refused}"
    );
    secured.admin("security deny app all group pay* --literal");
    let added = secured.admin("security allow app read topic *");
    assert!(added.text().contains("(topics only)"), "{added}");
    let check = ["security", "check", "app", "read", "--queue", "mail"];
    secured.broker.admin(&check).exits(4);
    let listed = secured.admin("security rules app").text();
    for part in ["pay* (literal)", "* (topics only)"] {
        assert!(listed.contains(part), "{listed}");
    }
    for rule in ["all group pay* --literal --deny", "read topic *"] {
        let revoked = secured.admin(&format!("security revoke app {rule}"));
        assert_eq!(revoked.text(), "1 rule removed\n");
    }
    assert_eq!(secured.admin("security rules app").text(), "no rules\n");
}

/// The arguments of the `strand` command that a refusal suggests.
#[track_caller]
fn remedy_in(refused: &Ran) -> String {
    let Some(start) = refused.stderr.find("security allow ") else {
        panic!("no remedy in {refused}");
    };
    let rest = &refused.stderr[start..];
    rest.split(['`', '\n']).next().unwrap().to_owned()
}

#[test]
fn a_route_to_a_hidden_queue_is_not_called_a_drop() {
    let secured = SecuredBroker::with(&[]);
    secured.add_user("app");
    secured.admin("queue create hidden");
    secured.admin("exchange bind amq.fanout --queue hidden");
    secured.admin("security allow app describe --exchange amq.fanout");
    let route = secured
        .strand_as("app", "exchange route amq.fanout", b"")
        .ok();
    assert!(
        route.text().contains("no queue that you may see"),
        "{route}"
    );
    let route = secured.admin("exchange route amq.direct");
    assert!(route.text().contains("would be dropped"), "{route}");
}
