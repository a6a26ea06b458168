//! Who reads a transform's errors, how long they stay, and how they are counted.

use kafka_wire::ErrorCode;
use serde_json::json;
use strandline_tests::harness::{
    AmqpClient, Ballast, Broker, Plan, SecuredBroker, SmallFileSystem, eventually, is_root, kafka,
    skip,
};

use crate::transforms::stage::{RECORD_TIME, Stage, assert_refused, broker};

#[test]
fn reading_errors_needs_read_on_the_source_also_after_the_transform() {
    let mut closed = SecuredBroker::with(&[RECORD_TIME]);
    let password = closed.add_user("analyst");
    closed.admin("security allow analyst all topic public*");
    closed.admin("security allow analyst all topic /queues/*");
    closed.admin("security allow analyst all topic /transforms/public*");
    closed.feed("produce orders", "4111 1111").ok();
    closed.create("public --from orders --to public", ".").ok();
    assert_eq!(closed.drained("public")["errors"], 1);
    closed.admin("queue create window --topic public.errors");
    let read = "consume public.errors --from-beginning --until-end";
    let refused = |closed: &SecuredBroker, line: &str| {
        eventually("a lasting answer", || {
            let ran = closed.strand_as("analyst", line, b"");
            (!ran.stderr.contains("try again")).then(|| assert_refused(ran, "read topic `orders`"))
        });
    };
    for line in [
        read,
        "transform errors public",
        "queue peek window",
        "queue create own --topic public.errors",
        "transform create public2 --from public.errors --to public2 . --dry-run",
    ] {
        refused(&closed, line);
    }
    let fetch = |closed: &SecuredBroker| {
        let mut connection = closed.tls().connect(closed.broker.kafka()).unwrap();
        kafka::log_in(&mut connection, "analyst", &password).unwrap();
        kafka::fetch_from(&mut connection, "public.errors").unwrap()
    };
    let not_allowed = i16::from(ErrorCode::TopicAuthorizationFailed);
    assert_eq!(fetch(&closed), not_allowed);
    for line in [
        "update public --on-error pause --yes",
        "delete public --yes",
    ] {
        closed.admin(&format!("transform {line}"));
        closed.broker.kill();
        closed.broker.restart();
        refused(&closed, read);
    }
    let other_source = "transform create public --from public --to public2 . --yes";
    assert_refused(
        closed.strand_as("analyst", other_source, b""),
        "former transform",
    );
    let check = "security check analyst read topic public.errors --json";
    assert_eq!(closed.feed(check, "").json()["allowed"], false);
    closed.admin("security allow analyst read topic orders");
    assert_eq!(
        closed.strand_as("analyst", read, b"").ok().text(),
        "4111 1111\n"
    );
    assert_eq!(fetch(&closed), 0);
}

#[test]
fn a_transform_that_has_always_paused_at_errors_does_not_guard_a_topic_of_that_name() {
    let closed = SecuredBroker::with(&[RECORD_TIME]);
    closed.add_user("app");
    for line in [
        "security allow app read topic t.errors",
        "topic create in",
        "topic create t.errors",
        "transform create t --from in --to out --on-error pause --yes .",
        "transform update t .id --yes",
        "transform delete t --yes",
    ] {
        closed.admin(line);
    }
    let check = "security check app read topic t.errors --json";
    assert_eq!(closed.feed(check, "").json()["allowed"], true);
}

#[test]
fn without_a_terminal_only_a_dry_run_prints_records() {
    let broker = broker();
    broker.feed("produce in", r#"{"card":"4111"}"#).ok();
    for line in ["create t --from in --to out", "update t"] {
        let ran = broker.ok(&format!("transform {line} del(.card)"));
        assert!(ran.stderr.contains("1 record: 1 output"), "{ran}");
        assert!(!(ran.text() + &ran.stderr).contains("4111"), "{ran}");
    }
    assert!(
        broker
            .ok("transform update t --dry-run")
            .text()
            .contains("4111")
    );
}

#[test]
#[ignore = "long"]
fn open_errors_are_counted_listed_previewed_and_deleted_by_their_retry() {
    let broker = broker();
    let inputs = "\"1\"\n[]\n".to_owned() + &"1\n".repeat(30);
    broker.feed("produce in", inputs).ok();
    broker.create("t --from in --to out", ". + 1").ok();
    broker.drained("t");
    let open = || {
        let listed = broker.ok("transform errors t --json").json();
        Vec::from_iter(
            listed
                .as_array()
                .unwrap()
                .iter()
                .map(|it| it["offset"].clone()),
        )
    };
    assert_eq!(open(), [0, 1]);

    let tried = broker.ok("transform update t tonumber --dry-run").text();
    assert!(
        tried.starts_with("0:0 (open error)  \"1\"\n  -> out  1\n"),
        "{tried}"
    );
    assert!(
        tried.contains("of 2 open errors tried, 1 would pass"),
        "{tried}"
    );

    for line in ["update t tonumber --yes", "pause t", "retry t"] {
        broker.ok(&format!("transform {line}"));
    }
    let paused = broker.described("t", |it| it["open_errors"] == 2);
    assert_eq!(
        [&paused["retrying"], &paused["retry_waiting"]],
        [false, true]
    );
    broker.ok("transform resume t");
    for _ in 0..2 {
        broker.drained("t");
        broker.described("t", |it| it["open_errors"] == 1);
        assert_eq!(open(), [1]);
        eventually("the deletion of what was retried", || {
            let ran = broker.feed("consume t.errors --from-beginning --until-end", "");
            (ran.text() == "[]\n").then_some(())
        });
        broker.ok("transform retry t");
    }
    broker.drained("t");
    broker.ok("topic delete-records t.errors --partition 0 --all");
    broker.described("t", |it| it["open_errors"] == 0);
}

#[test]
fn open_errors_never_expire_even_in_a_topic_of_an_earlier_release() {
    let broker = broker();
    broker.ok("topic create in --config retention.ms=1000");
    broker.ok("topic create own.errors");
    broker.ok("topic create old.errors --config max.message.bytes=18874368 --config message.timestamp.type=LogAppendTime");
    let is_kept = |name: &str| {
        let described = broker
            .ok(&format!("topic describe {name}.errors --json"))
            .json();
        described["configs"]["retention.ms"] == "-1"
    };
    for name in ["own", "new", "old"] {
        broker
            .create(&format!("{name} --from in --to out"), ".")
            .ok();
    }
    assert!(is_kept("new"));
    eventually("no retention", || is_kept("old").then_some(()));
    assert!(!is_kept("own"));
}

#[test]
#[ignore = "long"]
fn a_cycle_through_dead_letters_is_refused_or_stalls_the_transform() {
    let broker = broker();
    broker.ok("exchange create expired --type topic");
    broker.ok("queue create audit --argument x-queue-type=stream");
    broker.ok("exchange bind expired --queue audit --key order.*");
    broker.ok("queue create work --ttl 10ms --dead-letter-exchange expired --dead-letter-routing-key dead.work");
    let line = "--from-stream audit --to-queue work";
    broker.create(&format!("copy {line}"), ".").ok();
    broker.ok("exchange bind expired --queue audit --key dead.#");
    assert_refused(
        broker.create(&format!("other {line} --json"), "."),
        "TRANSFORM_CYCLE",
    );
    broker.feed("queue send audit", "1").ok();
    broker.described("copy", |it| {
        it["problem"].to_string().contains("dead letters lead")
    });
    assert_eq!(broker.values("audit"), ["1"]);
    broker.ok("exchange unbind expired --queue audit --key dead.#");
    assert_eq!(broker.drained("copy")["outputs"], 1);
}

#[test]
fn a_created_queue_keeps_its_dead_letters_and_can_be_declared_again() {
    let broker = broker();
    broker.feed("produce in", "1").ok();
    broker.create("t --from in --to-queue jobs", ".").ok();
    AmqpClient::connect(broker.amqp()).declare("jobs", false);
    broker.drained("t");
    broker.ok("exchange policy set short ^jobs$ message-ttl=1");
    broker.feed("produce in", "2").ok();
    eventually("a dead letter", || {
        let counts = broker.ok("queue describe jobs --json").json()["counts"].take();
        (counts["dead"].as_u64() > Some(0)).then_some(())
    });
}

#[test]
#[ignore = "long"]
fn a_transform_begins_no_transaction_while_its_destination_has_no_room() {
    let Some(small) = is_root().then(|| SmallFileSystem::mount(64)).flatten() else {
        return skip("the full disk", "mounting a small file system needs root");
    };
    let broker = Broker::start_as(Plan {
        data: Some(small.path().join("data")),
        ..Plan::default()
    });
    broker.ok("topic create in");
    broker
        .create("t --from in --to out --output text", r#""x" * ."#)
        .ok();
    broker.ok("transform pause t");
    broker.feed("produce in", "900000").ok();
    let mut ballast = Ballast::fill(small.path());
    eventually("a refused record", || {
        ballast.top_up();
        let ran = broker.feed("produce out --json --timeout 1s", "x".repeat(500_000));
        ran.stderr.contains("NO_SPACE").then_some(())
    });
    let end = || {
        let described = broker.ok("topic describe out --json").json();
        described["partitions"][0]["high_watermark"]
            .as_u64()
            .unwrap()
    };
    let before = end();
    broker.ok("transform resume t");
    // By now the lane has begun again seven times.
    broker.described("t", |it| it["state"] == "stalled");
    assert!(end() <= before + 1, "{} markers", end() - before);
    drop(ballast);
    assert_eq!(broker.drained("t")["outputs"], json!(1));
}

#[test]
fn a_transform_with_the_name_of_a_former_one_is_updated_beside_its_own_errors() {
    let broker = broker();
    for source in ["first", "second"] {
        broker.ok(&format!("topic create {source}"));
    }
    broker.create("t --from first --to out", ".").ok();
    broker.ok("transform delete t --yes");
    broker.feed("produce second", "1").ok();
    broker.create("t --from second --to out", "error").ok();
    assert_eq!(broker.drained("t")["errors"], 1);
    broker.ok("transform update t . --yes");
}
