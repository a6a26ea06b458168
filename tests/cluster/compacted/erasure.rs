//! What `strand topic erase` finds, and how far it follows a key.

use std::fs;
use std::io::{Write, read_to_string};
use std::net::TcpStream;

use serde_json::json;
use strandline_tests::harness::{Cluster, TIMEOUT, eventually};
use strandline_tests::transforms::Stage;

use super::{CREATE, has_on_disk};

const KEY_V1: &str = r#"{"type":"record","name":"Key","fields":[{"name":"id","type":"long"}]}"#;
const KEY_V2: &str =
    r#"{"type":"record","name":"Key","fields":[{"name":"id","type":"long","default":0}]}"#;

#[test]
fn a_key_with_a_schema_is_written_and_erased_as_it_is_printed_and_an_unknown_key_fails() {
    let cluster = Cluster::start(1);
    cluster.ok(&format!("{CREATE} --partitions 2"));
    let produce = "produce t --key-separator = --null-marker NULL";
    cluster.feed("schema add t-key - --type avro", KEY_V1).ok();
    let lines = "{\"id\":7}=hush-1\n{\"id\":8}=kept\n{\"id\":9}=gone\n{\"id\": 9}=NULL";
    cluster.feed(produce, lines).ok();
    let misfit = cluster.feed(produce, "ann=1").exits(4);
    assert!(misfit.stderr.contains("a key does not fit"), "{misfit}");
    cluster.feed("schema add t-key - --type avro", KEY_V2).ok();
    let missing = cluster.feed(produce, "{\"id\":7}=NULL").exits(4);
    assert!(missing.stderr.contains("several versions"), "{missing}");
    cluster
        .feed("produce t --key-separator =", "{\"id\": 7}=hush-2")
        .ok();
    let raw = cluster.ok("consume t --from-beginning --until-end --raw --format key-value");
    assert!(!raw.text().contains("id"), "{raw}");

    // The second run finds only tombstones.
    for _ in 0..2 {
        cluster.ok(r#"topic erase t --key {"id":7} --wait"#);
    }
    assert!(!has_on_disk(&cluster, 0, "hush-"));
    let mut values = cluster.values("t");
    values.retain(|it| it != "NULL");
    assert_eq!(values, ["kept"]);
    for key in [r#"{"id":70}"#, "ann"] {
        let unknown = cluster
            .typed(&format!("topic erase t --key {key} --wait"))
            .exits(3);
        assert!(unknown.stderr.contains("nothing was erased"), "{unknown}");
    }
}

#[test]
fn an_erasure_follows_the_key_through_transforms_and_names_what_it_cannot_reach() {
    let cluster = Cluster::start(1);
    cluster.ok(&format!("{CREATE} --partitions 2"));
    let lines = "eve={\"a\":\"hush-1\"}\neve=hush-2\nbob=first\nbob=second\nbob={\"a\":\"kept\"}";
    cluster.feed("produce t --key-separator =", lines).ok();
    for (name, route) in [
        ("one", "--from t --to copy"),
        ("two", "--from copy --to last"),
    ] {
        cluster.create(&format!("{name} {route}"), "{a}").ok();
        cluster.drained(name);
    }
    assert_eq!(cluster.values("one.errors").len(), 3);
    let erased = cluster
        .ok("topic erase t --key eve --wait --json")
        .json_lines()
        .pop()
        .unwrap();
    let followed = erased["followed"].as_array().unwrap().iter();
    assert_eq!(
        json!(Vec::from_iter(followed.map(|it| &it["name"]))),
        json!(["one.errors", "copy", "two.errors", "last"])
    );
    assert!(!has_on_disk(&cluster, 0, "hush-"));
    assert_eq!(cluster.values("one.errors"), ["first", "second"]);
    assert!(
        cluster
            .values("last")
            .contains(&r#"{"a":"kept"}"#.to_owned())
    );
    // The errors that are left can still be retried.
    cluster
        .feed("transform update one --input text --yes --file -", ".")
        .ok();
    cluster.ok("transform retry one");
    assert_eq!(cluster.drained("one")["retried"], 2);

    let hashing = "emit({key: ($key | hash)})";
    cluster
        .create("three --from t --to hashed --tombstones drop", hashing)
        .ok();
    cluster
        .create("four --from t --to last --to-queue jobs", ".")
        .ok();
    let refused = cluster.typed("topic erase t --key bob --wait").exits(4);
    for place in ["topic `hashed`", "topic `last`", "queue `jobs`"] {
        assert!(refused.stderr.contains(place), "{refused}");
    }
    assert!(cluster.values("t").iter().all(|it| it == "NULL"));
    let mistyped = cluster.typed("topic erase t --key bop --wait").exits(3);
    assert!(mistyped.stderr.contains("nothing was erased"), "{mistyped}");
}

#[test]
fn an_erasure_reaches_the_error_topic_of_a_deleted_transform() {
    let cluster = Cluster::start(1);
    cluster.ok(CREATE);
    cluster.feed("produce t --key-separator =", "eve=hush").ok();
    cluster.create("one --from t --to copy", ".").ok();
    assert_eq!(cluster.drained("one")["errors"], 1);
    cluster.ok("transform delete one --yes");
    cluster.ok("topic erase t --key eve --wait");
    assert!(!has_on_disk(&cluster, 0, "hush"));
}

#[test]
fn an_erasure_ends_when_former_replicas_have_no_value_either() {
    let mut cluster = Cluster::start(3);
    cluster.ok(&format!("{CREATE} --partitions 8"));
    let lines = String::from_iter((0..40).map(|key| format!("eve:hush\n{key}:v\n"))).repeat(10);
    eventually("the append journal has the value", || {
        cluster
            .feed("produce t --key-separator : --batch-bytes 1KiB", &lines)
            .ok();
        let files = fs::read_dir(cluster.data(2)).unwrap().flatten();
        let journals = files.filter(|it| it.file_name().to_string_lossy().starts_with("appends."));
        let mut contents = journals.filter_map(|it| fs::read(it.path()).ok());
        contents
            .any(|bytes| bytes.windows(4).any(|it| it == b"hush"))
            .then_some(())
    });
    cluster.ok("topic reassign t --replicas 0,1 --wait");
    cluster.ok("topic erase t --key eve --wait");
    assert_eq!((0..3).find(|id| has_on_disk(&cluster, *id, "hush")), None);

    cluster.terminate(2);
    eventually("the erasure waits for the stopped broker", || {
        let late = cluster
            .typed("topic erase t --key eve --wait --timeout 4s")
            .exits(5);
        late.stderr
            .contains("broker 2 may have a former replica")
            .then_some(())
    });
}

/// Posts the console's form for a record of `t`, and returns the whole response.
fn write_in_console(cluster: &Cluster, form: &str) -> String {
    let (host, length) = (cluster.http(0), form.len());
    let mut socket = TcpStream::connect(&host).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    let request = format!(
        "POST /write?topic=t HTTP/1.1\r\nHost: {host}\r\nOrigin: http://{host}\r\nConnection: close\r\n\
         Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {length}\r\n\r\n{form}"
    );
    socket.write_all(request.as_bytes()).unwrap();
    read_to_string(socket).unwrap()
}

#[test]
fn the_console_writes_a_key_by_its_schema() {
    let cluster = Cluster::start(1);
    cluster.ok(&format!("{CREATE} --partitions 1"));
    cluster.feed("schema add t-key - --type avro", KEY_V1).ok();
    let misfit = write_in_console(&cluster, "step=preview&key=ann&value=v");
    assert!(misfit.contains("does not fit the subject"), "{misfit}");
    let topic = cluster.json("topic describe t");
    let id = topic["id"].as_str().unwrap();
    let form = format!(r#"step=confirm&previewed={id}/0&key={{"id":7}}&value=v"#);
    let page = write_in_console(&cluster, &form);
    let raw = cluster.ok("consume t --from-beginning --until-end --raw --format key-value");
    assert_eq!(raw.text(), "\0\0\0\0\x01\x0e\tv\n", "{page}");
}
