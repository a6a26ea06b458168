//! A transform has its owner's rights, and a topic's rights count for its subjects.

use strandline_tests::harness::{SecuredBroker, get_as};

use crate::transforms::stage::{ORDER, RECORD_TIME, Stage, assert_refused};

#[test]
#[ignore = "long"]
fn a_transform_needs_each_right_of_its_owner_while_it_runs() {
    let closed = SecuredBroker::with(&[RECORD_TIME]);
    closed.add_user("app");
    closed.feed("produce in", "1").ok();
    let create = || {
        closed.strand_as(
            "app",
            "transform create t --from in --to out . --start earliest --yes --json",
            b"",
        )
    };
    let rights = [
        "create topic /transforms/t",
        "read topic in",
        "write topic out",
        "write topic t.errors",
        "create topic out",
        "create topic t.errors",
    ];
    for right in rights {
        assert_refused(create(), "NOT_ALLOWED");
        closed.admin(&format!("security allow app {right}"));
    }
    create().ok();
    closed.drained("t");
    for right in &rights[1..4] {
        closed.admin(&format!("security revoke app {right}"));
        closed.feed("produce in", "1").ok();
        closed.described("t", |it| {
            it["problem"].to_string().contains("take it over") && it["lag"] == 1
        });
        closed.admin(&format!("security allow app {right}"));
        closed.drained("t");
    }
    closed.admin("security user delete app --yes");
    closed.admin("security user add app");
    closed.admin("security allow app all topic * /*");
    closed.feed("produce in", "1").ok();
    closed.described("t", |it| {
        it["problem"].to_string().contains("take it over") && it["lag"] == 1
    });
    closed.admin("transform update t --yes");
    assert_eq!(closed.drained("t")["outputs"], 5);
}

#[test]
fn a_topics_writer_registers_and_its_reader_decodes() {
    let closed = SecuredBroker::with(&[RECORD_TIME]);
    let [_, reader, stranger] = ["writer", "reader", "stranger"]
        .map(|name| closed.tls().basic(name, &closed.add_user(name)));
    closed.admin("topic create orders");
    closed.admin("security allow writer write topic orders");
    closed.admin("security allow reader read topic orders");
    let add = |user, subject| {
        closed.strand_as(
            user,
            &format!("schema add {subject} - --type avro --json"),
            ORDER.as_bytes(),
        )
    };
    assert_refused(add("reader", "orders-value"), "NOT_ALLOWED");
    assert_refused(add("writer", "others-value"), "NOT_ALLOWED");
    add("writer", "orders-value").ok();
    closed
        .strand_as("writer", "produce orders --schema", br#"{"id":1}"#)
        .ok();
    assert_eq!(
        closed
            .strand_as("reader", "consume orders --from-beginning --until-end", b"")
            .ok()
            .text(),
        "{\"id\":1}\n"
    );
    let answer = |login, path| get_as(closed.broker.registry(), path, login).unwrap();
    let anonymous = closed.tls();
    assert_eq!(
        [&reader, &stranger, &anonymous].map(|login| answer(login, "/schemas/ids/1").status),
        [200, 403, 401]
    );
    assert_eq!(
        ["/subjects", "/schemas"].map(|path| answer(&stranger, path).body),
        ["[]"; 2]
    );
}

#[test]
fn a_denial_on_a_topic_holds_for_its_subjects() {
    let closed = SecuredBroker::with(&[RECORD_TIME]);
    closed.add_user("app");
    closed.admin("security allow app all topic *");
    closed.admin("security deny app all topic payments");
    for subject in ["payments-value", "orders-value"] {
        closed
            .feed(&format!("schema add {subject} - --type json"), "{}")
            .ok();
    }
    for verb in ["show", "add - --type json", "delete --yes"] {
        let (verb, rest) = verb.split_once(' ').unwrap_or((verb, ""));
        let ask = |subject| {
            closed.strand_as(
                "app",
                &format!("schema {verb} {subject} --json {rest}"),
                b"{}",
            )
        };
        assert_refused(ask("payments-value"), "NOT_ALLOWED");
        ask("orders-value").ok();
    }
}

#[test]
fn a_stream_is_transformed_with_the_permission_of_its_readers() {
    let closed = SecuredBroker::with(&[RECORD_TIME]);
    closed.add_user("app");
    closed.admin("queue create events --amqp-defaults --argument x-queue-type=stream");
    closed.admin("topic create out");
    closed.admin("security allow app create topic /transforms/t");
    closed.admin("security allow app write topic out");
    closed.admin("security permission set app ^$ ^$ ^events$");
    let create = "transform create t --from-stream events --to out . --on-error pause --yes";
    closed.strand_as("app", create, b"").ok();
    closed.feed("queue send events", "1").ok();
    assert_eq!(closed.drained("t")["outputs"], 1);
    closed.admin("security deny app read topic /queues/events");
    closed.described("t", |it| {
        it["problem"].to_string().contains("read queue `events`")
    });
}

#[test]
fn the_intake_of_a_list_counts_towards_the_quota_of_partitions() {
    let closed = SecuredBroker::with(&[RECORD_TIME]);
    let login = closed.tls().basic("app", &closed.add_user("app"));
    closed.admin("topic create in");
    closed.admin("security allow app all topic * /*");
    closed.admin("security allow app describe cluster");
    // One partition is just more than a burst.
    closed.admin("security quota set --user app --topic-changes 0.08");
    let create = "transform create t --from in --to-queue jobs . --on-error pause --yes";
    closed.strand_as("app", create, b"").ok();
    let metrics = get_as(closed.broker.http(), "/metrics", &login)
        .unwrap()
        .body;
    let counted = r#"strandline_throttled_total{quota="controller_mutation_rate"} 1"#;
    assert!(metrics.contains(counted), "{metrics}");
}

#[test]
#[ignore = "long"]
fn a_lane_that_waits_for_its_quota_reports_neither_an_old_problem_nor_a_lag_of_zero() {
    let closed = SecuredBroker::with(&[RECORD_TIME]);
    let login = closed.tls().basic("app", &closed.add_user("app"));
    closed.admin("topic create out");
    for right in [
        "create topic /transforms/t",
        "read topic in",
        "write topic out",
        "describe cluster",
    ] {
        closed.admin(&format!("security allow app {right}"));
    }
    // The first output uses it up for minutes.
    closed.admin("security quota set --user app --produce 1KiB");
    closed.feed("produce in", "500000").ok();
    let create =
        r#"transform create t --from in --to out "x"*. --on-error pause --start earliest --yes"#;
    closed.strand_as("app", create, b"").ok();
    closed.drained("t");
    closed.feed("produce in", "1").ok();
    closed.admin("security revoke app read topic in");
    closed.described("t", |it| it["state"] == "stalled");
    closed.admin("security allow app read topic in");
    closed.described("t", |it| it["state"] == "running" && it["lag"] == 1);
    let metrics = get_as(closed.broker.http(), "/metrics", &login).unwrap();
    assert!(metrics.body.contains(r#"_stopped{transform="t"} 0"#));
    assert!(!metrics.body.contains(r#"_lag{transform="t"} 0"#));
}
