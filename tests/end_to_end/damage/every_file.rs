//! Any one file of a data directory damaged, cut short or removed: the broker is whole or names `strand log repair`,
//! and after that command it serves all that the command does not name as lost.
//!
//! With `STRAND_FAULT_CYCLES` above 1 it tries every file and directory in every way, otherwise a sample.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::Value;
use strandline_tests::harness::{
    Broker, Plan, QUEUE_LOGS, Ran, Running, data_files, eventually, fault_cycles, strand,
    strand_binary,
};

const TOPIC: &str = "orders";
const QUEUE: &str = "jobs";
const RECORDS: u64 = 200;
const LOG_START: u64 = 70;
const MESSAGES: [&str; 6] = ["a", "b", "c", "d", "e", "f"];
const ADVICE: &str = "strand log repair";

#[derive(Clone, Copy, Debug)]
enum Harm {
    Flip,
    Cut,
    Remove,
}

/// A stopped broker with a purged topic of several segments, a queue, and a group.
fn populated() -> Broker {
    let mut broker = Broker::start();
    broker
        .strand(&["topic", "create", TOPIC, "--config", "segment.bytes=65536"])
        .ok();
    let lines: String = (0..RECORDS)
        .map(|number| format!("{number:0999}\n"))
        .collect();
    broker
        .strand_in(
            &["produce", TOPIC, "--batch-bytes", "8KiB"],
            lines.as_bytes(),
        )
        .ok();
    broker
        .typed(&format!(
            "topic delete-records {TOPIC} --before {LOG_START}"
        ))
        .ok();
    broker.strand(&["queue", "create", QUEUE]).ok();
    for pair in MESSAGES.chunks(2) {
        broker
            .strand(&[&["queue", "send", QUEUE], pair].concat())
            .ok();
    }
    broker
        .typed(&format!(
            "consume {TOPIC} --group readers --from-beginning --until-end"
        ))
        .ok();
    eventually("the topic's first segment is purged", || {
        let files = data_files(broker.data());
        files
            .iter()
            .any(|file| file.ends_with("start"))
            .then_some(())
    });
    let locked = repair(broker.data(), &[]).exits(7);
    assert!(locked.stderr.contains("is in use"), "{}", locked.stderr);
    assert_eq!(broker.terminate().code, Some(0));
    assert_eq!(repair(broker.data(), &[]).ok().json()["verdict"], "whole");
    broker
}

#[test]
#[ignore = "long"]
fn whatever_file_is_lost_the_broker_is_whole_or_a_repair_keeps_the_rest() {
    let original = populated();
    let relative = |file: PathBuf| file.strip_prefix(original.data()).unwrap().to_owned();
    let mut files: Vec<_> = data_files(original.data())
        .into_iter()
        .map(relative)
        .collect();
    files.sort();
    for (file, harm) in cases(original.data(), &files) {
        println!("{} {harm:?}", file.display());
        let home = tempfile::tempdir().unwrap();
        let [started, repaired] = ["started", "repaired"].map(|name| {
            let copy = home.path().join(name);
            for file in &files {
                fs::create_dir_all(copy.join(file).parent().unwrap()).unwrap();
                fs::copy(original.data().join(file), copy.join(file)).unwrap();
            }
            damage(&copy.join(&file), harm);
            copy
        });
        check_is_whole_or_advises(&started);
        check_repair(&repaired);
    }
}

fn cases(data: &Path, files: &[PathBuf]) -> Vec<(PathBuf, Harm)> {
    if fault_cycles() > 1 {
        let logs = files.iter().filter(|file| file.ends_with("terms"));
        let logs = logs.map(|file| (file.parent().unwrap().to_owned(), Harm::Remove));
        let each =
            |file: &PathBuf| [Harm::Flip, Harm::Cut, Harm::Remove].map(|it| (file.clone(), it));
        return files.iter().flat_map(each).chain(logs).collect();
    }
    let holding = |bytes: &[u8]| {
        let holds = |file: &&PathBuf| {
            let stored = fs::read(data.join(file)).unwrap();
            stored.windows(bytes.len()).any(|window| window == bytes)
        };
        let mut segments = files.iter().filter(|file| file.starts_with("partitions"));
        segments.find(holds).unwrap().clone()
    };
    vec![
        (holding(format!("{:0999}", 150).as_bytes()), Harm::Flip),
        // The queue's log is the second: its number is 1.
        (queue_log(files).join(format!("{:020}.0.log", 0)), Harm::Cut),
        ("state/metadata".into(), Harm::Remove),
        ("strandline".into(), Harm::Remove),
        ("votes".into(), Harm::Cut),
    ]
}

fn queue_log(files: &[PathBuf]) -> &Path {
    let terms = files.iter().find(|file| file.ends_with("1/terms"));
    terms.unwrap().parent().unwrap()
}

/// Harms the middle of what the file holds before its reserved zeros.
fn damage(path: &Path, harm: Harm) {
    if path.is_dir() {
        return fs::remove_dir_all(path).unwrap();
    }
    let mut bytes = fs::read(path).unwrap();
    let middle = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0) / 2;
    match harm {
        Harm::Flip => bytes
            .iter_mut()
            .skip(middle)
            .take(1)
            .for_each(|byte| *byte ^= 0x10),
        Harm::Cut => bytes.truncate(middle),
        Harm::Remove => return fs::remove_file(path).unwrap(),
    }
    fs::write(path, bytes).unwrap();
}

fn repair(data: &Path, flags: &[&str]) -> Ran {
    let command = ["log", "repair", "--json", "--data", data.to_str().unwrap()];
    strand(&[&command, flags].concat(), b"")
}

/// The numbers of the records from the log start on, which are their offsets.
fn numbers(consumed: &Ran) -> Vec<u64> {
    let text = consumed.text();
    let all = text.lines().map(|line| line.parse().unwrap());
    all.filter(|number| *number >= LOG_START).collect()
}

fn check_is_whole_or_advises(data: &Path) {
    let (out, log) = (data.with_extension("out"), data.with_extension("log"));
    let mut command = Command::new(strand_binary());
    command.env_clear().arg("broker").arg("--data").arg(data);
    for listener in ["--grpc", "--kafka", "--amqp", "--http"] {
        command.args([listener, "127.0.0.1:0"]);
    }
    command.stdin(Stdio::null());
    command
        .stdout(File::create(&out).unwrap())
        .stderr(File::create(&log).unwrap());
    let (mut running, _) = Running::spawn(&mut command);
    let address = eventually("the broker is ready, or names the repair", || {
        let has_ended = running.wait(Duration::ZERO).is_some();
        let log = fs::read_to_string(&log).unwrap();
        assert!(
            !log.contains("empty data directory") && !log.contains("panicked"),
            "{log}"
        );
        if log.contains(ADVICE) {
            return Some(None);
        }
        assert!(!has_ended, "{log}");
        let ready = fs::read_to_string(&out).unwrap();
        let (address, _) = ready.split_once("ready: grpc ")?.1.split_once(',')?;
        Some(Some(address.to_owned()))
    });
    if let Some(address) = address {
        let run = |arguments: &[&str]| strand(&[arguments, &["--server", &address]].concat(), b"");
        let consumed = run(&["consume", TOPIC, "--from-beginning", "--until-end"]);
        match consumed.code {
            0 => assert_eq!(numbers(&consumed), Vec::from_iter(LOG_START..RECORDS)),
            _ => assert!(consumed.stderr.contains(ADVICE), "{}", consumed.stderr),
        }
        let received = run(&["queue", "receive", QUEUE, "--count", "100", "--ack"]).ok();
        assert_eq!(Vec::from_iter(received.text().lines()), MESSAGES);
    }
    running.kill();
}

fn check_repair(data: &Path) {
    let (planned, done) = (repair(data, &["--dry-run"]), repair(data, &[]));
    let report = done.json();
    assert_eq!(
        done.code,
        i32::from(report["verdict"] == "lost"),
        "{report}"
    );
    assert_eq!(planned.code, done.code);
    for field in ["verdict", "damaged", "lost"] {
        assert_eq!(planned.json()[field], report[field]);
    }
    assert_eq!(repair(data, &[]).ok().json()["verdict"], "whole");

    let lost = report["lost"].as_array().unwrap();
    let renamed = |field: &str| {
        let mut names = lost.iter().filter(|loss| loss["kind"] == "name");
        names.find_map(|loss| loss[field].as_str())
    };
    let (topic, queue) = (
        renamed("topic").unwrap_or(TOPIC),
        renamed("queue").unwrap_or(QUEUE),
    );
    let offsets_in = |topic: &str| -> Vec<u64> {
        let range =
            |loss: &Value| Some(loss["first_offset"].as_u64()?..loss["end_offset"].as_u64()?);
        let of_topic = lost.iter().filter(|loss| loss["topic"] == topic);
        of_topic.filter_map(range).flatten().collect()
    };
    let broker = Broker::start_as(Plan {
        data: Some(data.to_owned()),
        ..Plan::default()
    });
    let consumed = broker.strand(&["consume", topic, "--from-beginning", "--until-end"]);
    let gone = offsets_in(topic);
    let kept = (LOG_START..RECORDS).filter(|offset| !gone.contains(offset));
    assert_eq!(numbers(&consumed.ok()), Vec::from_iter(kept), "{report}");
    broker.strand_in(&["produce", topic], b"more\n").ok();

    // The queue's messages are the only records of the queue logs.
    let gone = offsets_in(QUEUE_LOGS);
    let kept = (0..)
        .zip(MESSAGES)
        .filter(|(offset, _)| !gone.contains(offset));
    let expected: Vec<_> = kept.map(|(_, message)| message).chain(["more"]).collect();
    broker.strand(&["queue", "send", queue, "more"]).ok();
    let received = broker.strand(&["queue", "receive", queue, "--count", "100", "--ack"]);
    assert_eq!(
        Vec::from_iter(received.ok().text().lines()),
        expected,
        "{report}"
    );
}
