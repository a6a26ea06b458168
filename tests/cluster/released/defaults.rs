//! What the last release made with unsafe defaults is safe after the upgrade, without a step.

use std::path::PathBuf;

use strandline_tests::harness::{
    AmqpClient, Broker, Plan, SecretFiles, SecuredBroker, eventually, new_cluster_key,
};
use strandline_tests::transforms::{RECORD_TIME, Stage};
use tempfile::TempDir;

use super::{LAST_RELEASE, METADATA_FORMAT, await_shown, refusal, start_with_last_as};

/// A broker on the data in `home`.
fn start(home: &TempDir, binary: Option<PathBuf>, flags: &[&str]) -> Broker {
    let flags = flags.iter().chain(&[RECORD_TIME]);
    Broker::start_as(Plan {
        binary,
        flags: flags.map(ToString::to_string).collect(),
        data: Some(home.path().join("data")),
        ..Plan::default()
    })
}

#[test]
fn the_errors_of_transforms_that_it_deleted_or_set_to_pause_are_guarded() {
    let home = tempfile::tempdir().unwrap();
    let Some(released) = LAST_RELEASE.binary(&home, "former error topics") else {
        return;
    };
    let files = SecretFiles::default();
    let key = files.write("cluster.pem", &new_cluster_key());
    let flags = ["--cluster-key", key.as_str()];
    let broker = start(&home, Some(released), &flags);
    let mut closed = SecuredBroker { broker, files };
    for topic in ["orders", "public.plain.errors"] {
        closed.feed(&format!("produce {topic}"), "4111 1111").ok();
    }
    closed.admin("topic create public.paused.errors");
    for name in ["public.deleted", "public.paused"] {
        let line = format!("{name} --from orders --to public");
        closed.create(&line, ".").ok();
        assert_eq!(closed.drained(name)["errors"], 1);
    }
    closed.admin("transform delete public.deleted --yes");
    closed.admin("transform update public.paused --on-error pause --yes");
    closed.broker.terminate();
    closed.broker = start(&home, None, &flags);

    closed.add_user("analyst");
    closed.admin("security allow analyst all topic public*");
    closed.admin("security allow analyst all topic /transforms/public*");
    let answer = |line: &str| {
        eventually("a lasting answer", || {
            Some(closed.strand_as("analyst", line, b""))
                .filter(|it| !it.stderr.contains("try again"))
        })
    };
    let refused = |line: &str, words: &str| {
        let ran = answer(line);
        assert!(ran.code != 0 && ran.stderr.contains(words), "{ran}");
    };
    let read = |name| format!("consume public.{name}.errors --from-beginning --until-end");
    assert_eq!(answer(&read("plain")).ok().text(), "4111 1111\n");
    refused(&read("paused"), "read topic `orders`");
    answer("transform delete public.paused --yes").ok();
    refused(&read("paused"), "read topic `orders`");
    for line in [
        read("deleted").as_str(),
        "topic alter public.deleted.errors --config message.timestamp.type=CreateTime",
        "transform create public.deleted --from public --to public2 . --yes",
    ] {
        refused(line, "read every topic");
    }
    let check = "security check analyst read topic public.deleted.errors --json";
    assert_eq!(closed.feed(check, "").json()["allowed"], false);
    closed.admin("security allow analyst read topic *");
    assert_eq!(answer(&read("deleted")).ok().text(), "4111 1111\n");
}

#[test]
fn its_streams_take_large_messages_and_the_queues_of_its_transforms_keep_unroutable_letters() {
    let home = tempfile::tempdir().unwrap();
    let Some(released) = LAST_RELEASE.binary(&home, "former streams and queues") else {
        return;
    };
    let mut old = start(&home, Some(released), &[]);
    for stream in ["chosen", "events"] {
        old.ok(&format!(
            "queue create {stream} --argument x-queue-type=stream"
        ));
    }
    old.ok("topic alter chosen --config max.message.bytes=5000");
    old.ok("topic create in");
    old.create("t --from in --to-queue jobs", ".").ok();
    old.terminate();

    let broker = start(&home, None, &[]);
    let limit_of = |topic: &str| {
        broker.json(&format!("topic describe {topic}"))["configs"]["max.message.bytes"].take()
    };
    eventually("the higher limit", || {
        (limit_of("events") == "18874368").then_some(())
    });
    AmqpClient::connect(broker.amqp()).publish("events", &["x".repeat(2 << 20)]);
    assert_eq!(limit_of("chosen"), "5000");

    broker.ok("exchange policy set short ^jobs$ message-ttl=1 dead-letter-exchange=late");
    broker.feed("produce in", "4111").ok();
    eventually("a dead letter", || {
        (broker.json("queue describe jobs")["counts"]["dead"] == 1).then_some(())
    });
    broker.ok("queue create kept");
    broker.ok("exchange create late --type fanout");
    broker.ok("exchange bind late --queue kept");
    let received = broker.ok("queue receive kept --wait 30s --ack");
    assert!(received.text().contains("4111"), "{received}");
}

#[test]
#[ignore = "long"]
fn a_deletion_if_empty_that_could_destroy_a_message_waits_for_the_upgrade_except_over_amqp() {
    let home = tempfile::tempdir().unwrap();
    let Some(released) = LAST_RELEASE.binary(&home, "if-empty beside an older broker") else {
        return;
    };
    let mut cluster = start_with_last_as(&released, 3, &[]);
    await_shown(&cluster, &[2], 6);
    for queue in ["first", "second"] {
        eventually("a queue", || {
            let created = cluster.typed_at(2, &format!("queue create {queue}"));
            (created.code == 0).then_some(())
        });
    }
    let delete = "queue delete first --if-empty --yes";
    eventually("a refusal that names the old broker", || {
        let ran = cluster.typed_at(0, delete);
        assert_ne!(ran.code, 0, "{ran}");
        ran.stderr.contains(&refusal(2)).then_some(())
    });
    AmqpClient::connect(&cluster.amqp(0)).delete_if_empty("second");

    cluster.terminate(2);
    cluster.run_as(2, None);
    cluster.restart(2);
    eventually("the deletion", || {
        (cluster.typed_at(0, delete).code == 0).then_some(())
    });
    await_shown(&cluster, &[], METADATA_FORMAT);
}
