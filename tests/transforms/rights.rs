//! A transform has its owner's rights, and a topic's rights count for its subjects.

use strandline_tests::harness::{SecuredBroker, get_as};

use crate::stage::{ORDER, RECORD_TIME, Stage, assert_refused};

#[test]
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
    closed.admin("security allow app all topic *");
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
