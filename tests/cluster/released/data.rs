//! The data directories that the releases wrote before they were killed.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use rpc::v1::CreateSessionRequest;
use serde_json::{Value, json};
use strandline_tests::harness::{
    Broker, Login, Plan, QUEUE_LOGS, SecretFiles, eventually, new_cluster_key,
};
use tempfile::TempDir;

use super::{FIRST_RELEASE, LAST_RELEASE, PEER_FORMAT, RELEASED_VERSION, Release, SHARED};

/// Unpacks the release's data, and plans a broker that expires none of it, however old the archive is.
#[track_caller]
fn plan(release: Release, home: &TempDir) -> Option<Plan> {
    let archive = release.unpack(home, "data.tar", "released data")?;
    let unpacked = Command::new("tar")
        .arg("-xf")
        .arg(archive)
        .current_dir(home)
        .status();
    assert!(unpacked.expect("tar runs").success());
    let flags = [
        "--retention-check-interval=366d",
        "--offsets-retention=3660d",
    ];
    Some(Plan {
        flags: flags.map(str::to_owned).to_vec(),
        data: Some(home.path().join("data")),
        ..Plan::default()
    })
}

#[test]
fn what_the_first_release_stored_before_it_was_killed_is_all_there() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let Some(plan) = plan(FIRST_RELEASE, &home) else {
        return;
    };
    let broker = Broker::start_as(plan);
    let read = |topic: &str| broker.read(topic);
    for (topic, records) in [("apache-none", 2_000), ("keyed", 5_000), ("compacted", 500)] {
        assert_eq!(read(topic).lines().count(), records, "{topic}");
    }
    for codec in ["gzip", "snappy", "lz4", "zstd"] {
        assert_eq!(read(&format!("apache-{codec}")), read("apache-none"));
    }
    broker.strand_in(&["produce", "cut"], b"1001\n").ok();
    assert!(read("cut").lines().eq((401..=1001).map(|n| n.to_string())));
    let group = broker.json("group describe readers");
    let committed = [0, 1].map(|partition| group["partitions"][partition]["committed"].as_u64());
    assert_eq!(committed, [Some(1281), Some(719)]);
    assert_eq!(broker.json("cluster describe")["formats"]["metadata"], 6);
}

#[test]
fn what_the_last_release_stored_before_it_was_killed_is_all_there_also_after_going_back() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let (Some(mut plan), Some(released)) = (
        plan(LAST_RELEASE, &home),
        LAST_RELEASE.binary(&home, "going back"),
    ) else {
        return;
    };
    // A password needs TLS. The cluster stays open.
    let (files, key) = (SecretFiles::default(), new_cluster_key());
    plan.flags.push(format!(
        "--cluster-key={}",
        files.write("cluster.pem", &key)
    ));
    let app = Login::default()
        .trusting(&key)
        .basic("app", "correct horse battery");
    let assert_stored = |broker: &Broker| {
        assert_topics(broker);
        assert_queues(broker);
        assert_rights(broker);
        assert_eq!(app.principal_at(broker.grpc()).unwrap(), "User:app");
    };
    let in_force = |broker: &Broker| broker.json("cluster describe")["formats"].take();

    let mut broker = Broker::start_as(plan.clone());
    assert_stored(&broker);
    assert_eq!(
        in_force(&broker),
        json!({"metadata": 9, "peer": PEER_FORMAT})
    );
    let session = app.call(broker.grpc(), async |mut api| {
        api.security.create_session(CreateSessionRequest {}).await
    });
    let signed_in = Login::default()
        .trusting(&key)
        .bearer(&session.unwrap().unwrap().into_inner().secret);
    assert_eq!(
        in_force(&broker),
        json!({"metadata": 10, "peer": PEER_FORMAT})
    );
    assert_eq!(broker.terminate().code, Some(0));

    let mut broker = Broker::start_as(Plan {
        binary: Some(released),
        ..plan.clone()
    });
    assert_stored(&broker);
    assert_eq!(signed_in.principal_at(broker.grpc()).unwrap(), "User:app");
    let table = text_of(&broker, "cluster describe");
    assert!(table.contains("unknown: this broker is too old"), "{table}");
    let row = table.lines().last().unwrap();
    assert!(
        row.contains(RELEASED_VERSION) && row.ends_with("metadata ?, peer ?"),
        "{table}"
    );
    assert_eq!(broker.terminate().code, Some(0));

    assert_deliveries(&Broker::start_as(plan));
}

#[test]
fn the_compacted_topics_of_both_releases_keep_each_last_value_and_shrink() {
    for release in [FIRST_RELEASE, LAST_RELEASE] {
        let home = TempDir::new().unwrap();
        let Some(plan) = plan(release, &home) else {
            continue;
        };
        let mut broker = Broker::start_as(plan.clone());
        // The first release's keys have one value each.
        let newer: String = (1..=250).map(|key| format!("k{key}=new\n")).collect();
        broker
            .piped("produce compacted --key-separator =", newer.as_bytes())
            .ok();
        let before = keys_and_values(&broker, "compacted");
        let bytes = |broker: &Broker| {
            broker.json("topic describe compacted")["partitions"][0]["bytes"]
                .as_u64()
                .unwrap()
        };
        let bytes_before = bytes(&broker);
        text_of(&broker, "topic compact compacted --wait");
        assert!(bytes(&broker) < bytes_before * 3 / 4);
        assert_eq!(broker.terminate().code, Some(0));
        let after = keys_and_values(&Broker::start_as(plan), "compacted");
        assert_eq!(after, before[before.len() - 500..]);
    }
}

#[test]
fn the_last_release_opens_queues_that_have_counted_drops_and_were_renewed() {
    let home = TempDir::new().unwrap();
    let Some(released) = LAST_RELEASE.binary(&home, "going back with dropped messages") else {
        return;
    };
    let plan = Plan {
        flags: vec!["--retention-check-interval=100ms".to_owned()],
        data: Some(home.path().join("data")),
        ..Plan::default()
    };
    let mut broker = Broker::start_as(plan.clone());
    text_of(
        &broker,
        "queue create q --max-length 1 --dead-letters discard --argument x-expires=600000",
    );
    text_of(
        &broker,
        &format!("topic alter {QUEUE_LOGS} --config segment.bytes=65536"),
    );
    for _ in 0..12 {
        text_of(&broker, &format!("queue send q {}", "x".repeat(20_000)));
    }
    eventually("the counts are in a checkpoint", || {
        let logs = broker.json(&format!("topic describe {QUEUE_LOGS}"));
        let mut starts = logs["partitions"].as_array().unwrap().iter();
        starts
            .any(|log| log["log_start"].as_u64() > Some(2))
            .then_some(())
    });
    // The restart renews the queue.
    for (binary, dropped) in [
        (None, json!({"overflow": 12})),
        (Some(released), Value::Null),
    ] {
        assert_eq!(broker.terminate().code, Some(0));
        broker = Broker::start_as(Plan {
            binary,
            ..plan.clone()
        });
        text_of(&broker, "queue send q last");
        let queue = broker.json("queue describe q");
        assert_eq!(
            (&queue["counts"]["ready"], &queue["dropped"]),
            (&json!(1), &dropped)
        );
    }
}

#[track_caller]
fn assert_topics(broker: &Broker) {
    assert!(broker.read("apache").lines().eq(apache_log().lines()));
    let readers = broker.json("group describe readers");
    assert_eq!(readers["partitions"][0]["committed"], 700);

    let keyed = keys_and_values(broker, "keyed");
    assert_eq!(keyed.len(), 5_040);
    let expected: BTreeSet<_> = (1..=5_040).map(|n| format!("k{n}=value {n}")).collect();
    assert!(BTreeSet::from_iter(keyed) == expected);
    let described = broker.json("topic describe keyed");
    assert_eq!(described["partitions"].as_array().unwrap().len(), 40);

    let expected = (1..=3).flat_map(|value| (1..=500).map(move |key| format!("k{key}=v{value}")));
    assert!(
        keys_and_values(broker, "compacted")
            .into_iter()
            .eq(expected)
    );
    let described = broker.json("topic describe compacted");
    assert_eq!(described["configs"]["cleanup.policy"], "compact");
}

/// Changes no queue.
#[track_caller]
fn assert_queues(broker: &Broker) {
    for (name, expected) in [
        ("mail", json!(["list", "classic", null, 11, 1, 0])),
        ("failed", json!(["list", "classic", null, 0, 0, 1])),
        (
            "billing",
            json!(["window", "classic", "apache", 1_995, 0, 0]),
        ),
        ("audit", json!(["stream", "stream", "audit", 100, 0, 0])),
        ("users", json!(["list", "quorum", null, 50, 0, 0])),
    ] {
        let queue = broker.json(&format!("queue describe {name}"));
        let [ready, delayed, dead] =
            ["ready", "delayed", "dead"].map(|count| &queue["counts"][count]);
        let found = json!([
            queue["kind"],
            queue["amqp_type"],
            queue["topic"],
            ready,
            delayed,
            dead
        ]);
        assert_eq!(found, expected, "{name}");
    }
    assert_eq!(broker.json("queue dead-letters failed")["value"], "bad");
    assert!(
        broker
            .read("audit")
            .lines()
            .eq((1..=100).map(|n| format!("event {n}")))
    );

    let events = broker.json("exchange describe events");
    assert_eq!(events["type"], "topic");
    let bindings = fields(&events["bindings"], &["routing_key", "destination"]);
    assert_eq!(bindings, ["# audit", "user.* users"]);
    let policy = broker.json("exchange policy list");
    let policy = json!([policy["name"], policy["pattern"], policy["definition"]]);
    assert_eq!(policy, json!(["bounded", "^users$", {"max-length": 5_000}]));
    assert_eq!(
        broker.json("queue describe users")["settings"]["max_length"],
        5_000
    );
}

#[track_caller]
fn assert_rights(broker: &Broker) {
    let names = [
        "permission",
        "principal",
        "operation",
        "resource_type",
        "name",
    ];
    let expected = [
        "allow User:app read topic keyed",
        "allow User:app write topic keyed",
        "allow User:app read group readers",
    ];
    assert_eq!(fields(&broker.json("security rules"), &names), expected);
}

/// Empties the lists, and moves the window.
#[track_caller]
fn assert_deliveries(broker: &Broker) {
    let receive = |queue: &str, count: u32| {
        text_of(
            broker,
            &format!("queue receive {queue} --count {count} --wait 30s --ack"),
        )
    };
    let mail = (1..=10).map(|n| format!("mail {n}\n")).collect::<String>();
    assert_eq!(receive("mail", 100), format!("urgent\n{mail}"));
    let odd = (1..100).step_by(2).map(|n| format!("event {n}"));
    assert!(receive("users", 100).lines().eq(odd));
    let (log, next) = (apache_log(), receive("billing", 1));
    assert!(next.starts_with(log.lines().nth(5).unwrap()), "{next}");

    text_of(broker, "exchange publish events --key user.created new");
    assert_eq!(receive("users", 100), "new\n");
    assert_eq!(broker.read("audit").lines().last(), Some("new"));
}

fn apache_log() -> String {
    fs::read_to_string(format!("{SHARED}/data/logs/Apache_2k.log"))
        .expect("it lies beside the releases")
}

/// A topic's records as `key=value`.
#[track_caller]
fn keys_and_values(broker: &Broker, topic: &str) -> Vec<String> {
    let records = Value::from(broker.read_json(topic));
    let records = fields(&records, &["key", "value"]).into_iter();
    records.map(|record| record.replacen(' ', "=", 1)).collect()
}

/// These text fields of each object in a list, separated by spaces.
#[track_caller]
fn fields(list: &Value, names: &[&str]) -> Vec<String> {
    let of_one = |one: &Value| {
        let texts: Vec<_> = names
            .iter()
            .map(|name| one[name].as_str().unwrap())
            .collect();
        texts.join(" ")
    };
    list.as_array().unwrap().iter().map(of_one).collect()
}

#[track_caller]
fn text_of(broker: &Broker, command: &str) -> String {
    broker.typed(command).ok().text()
}
