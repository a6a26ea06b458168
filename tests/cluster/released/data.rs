//! The data directories that the releases wrote before they were killed.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use rpc::v1::CreateSessionRequest;
use serde_json::{Value, json};
use strandline_tests::harness::{Broker, Login, Plan, SecretFiles, new_cluster_key};
use tempfile::TempDir;

use super::{FIRST_RELEASE, LAST_RELEASE, METADATA_FORMAT, Release, SECOND_RELEASE, SHARED};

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
fn what_the_second_release_stored_before_it_was_killed_is_all_there() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let Some(mut plan) = plan(SECOND_RELEASE, &home) else {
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
    let in_force = |broker: &Broker| broker.json("cluster describe")["formats"]["metadata"].take();

    let mut broker = Broker::start_as(plan.clone());
    assert_topics(&broker);
    let expected = (1..=3).flat_map(|value| (1..=500).map(move |key| format!("k{key}=v{value}")));
    assert!(
        keys_and_values(&broker, "compacted")
            .into_iter()
            .eq(expected)
    );
    assert_queues(&broker);
    assert_rights(&broker);
    assert_eq!(app.principal_at(broker.grpc()).unwrap(), "User:app");
    assert_eq!(in_force(&broker), 9);
    let session = app.call(broker.grpc(), async |mut api| {
        api.security.create_session(CreateSessionRequest {}).await
    });
    session.unwrap().unwrap();
    assert_eq!(in_force(&broker), METADATA_FORMAT);
    assert_eq!(broker.terminate().code, Some(0));
    assert_deliveries(&Broker::start_as(plan));
}

#[test]
#[ignore = "long"]
fn what_the_last_release_stored_before_it_was_killed_is_all_there_also_after_going_back() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let (Some(plan), Some(released)) = (
        plan(LAST_RELEASE, &home),
        LAST_RELEASE.binary(&home, "going back"),
    ) else {
        return;
    };
    for binary in [None, Some(released)] {
        let mut broker = Broker::start_as(Plan {
            binary,
            ..plan.clone()
        });
        assert_topics(&broker);
        assert_queues(&broker);
        assert_rights(&broker);
        assert_transactions_and_catalog(&broker);
        assert_eq!(broker.json("cluster describe")["formats"]["metadata"], 14);
        assert_eq!(broker.terminate().code, Some(0));
    }
    assert_deliveries(&Broker::start_as(plan));
}

#[track_caller]
fn assert_transactions_and_catalog(broker: &Broker) {
    let cleaned = (1..=500).map(|key| format!("k{key}=v3"));
    let later = (1..=10).map(|key| format!("k{key}=v4"));
    assert!(
        keys_and_values(broker, "compacted")
            .into_iter()
            .eq(cleaned.chain(later))
    );

    let mut paid: Vec<_> = broker.read("paid").lines().map(str::to_owned).collect();
    let mut committed: Vec<_> = (1..20)
        .step_by(2)
        .flat_map(|n| vec![format!("committed {n}"); 2])
        .collect();
    paid.sort();
    committed.sort();
    assert_eq!(paid, committed);

    let ids = |topic| -> Vec<_> {
        let id = |line| {
            serde_json::from_str::<Value>(line).unwrap()["id"]
                .as_u64()
                .unwrap()
        };
        broker.read(topic).lines().map(id).collect()
    };
    assert!(ids("orders").into_iter().eq(1..=100));
    assert!(ids("even-orders").into_iter().eq((2..=100).step_by(2)));
    assert_eq!(
        broker.json("exchange describe spread")["type"],
        "x-consistent-hash"
    );
}

#[test]
fn the_compacted_topics_of_the_first_two_releases_keep_each_last_value_and_shrink() {
    for release in [FIRST_RELEASE, SECOND_RELEASE] {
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
