//! What the tests of transforms and schemas share.

use std::fs;
use std::process::Command;

use rustix::process::Pid;
use serde_json::Value;
use strandline_tests::harness::{Broker, Ran, TIMEOUT, run};
pub(crate) use strandline_tests::transforms::{RECORD_TIME, Stage};

pub(crate) const ORDER: &str =
    r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}"#;

pub(crate) fn broker() -> Broker {
    Broker::with(&[RECORD_TIME])
}

#[track_caller]
pub(crate) fn header<'a>(record: &'a Value, name: &str) -> &'a str {
    let found = record["headers"]
        .as_array()
        .unwrap()
        .iter()
        .find(|it| it["key"] == name);
    found
        .and_then(|it| it["value"].as_str())
        .unwrap_or_else(|| panic!("no {name} in {record}"))
}

#[track_caller]
pub(crate) fn assert_refused(ran: Ran, words: &str) {
    assert!(
        ran.code != 0 && ran.stderr.contains(words),
        "expected `{words}`: {ran}"
    );
}

pub(crate) fn parsed(values: &[String]) -> Vec<Value> {
    values
        .iter()
        .map(|it| serde_json::from_str(it).unwrap())
        .collect()
}

#[track_caller]
pub(crate) fn jq(arguments: &[&str], input: &str) -> Vec<Value> {
    let mut command = Command::new("jq");
    command.arg("-c").args(arguments).env("TZ", "UTC");
    run(command, input.as_bytes(), TIMEOUT).ok().json_lines()
}

/// The live children of a broker.
pub(crate) fn workers_of(broker: u32) -> Vec<Pid> {
    let child = |entry: fs::DirEntry| {
        let stat = fs::read_to_string(entry.path().join("stat")).ok()?;
        let (pid, rest) = stat.split_once(" (strand-worker) ")?;
        Pid::from_raw(pid.parse().ok()?).filter(|_| {
            !rest.starts_with('Z') && rest.split(' ').nth(1) == Some(&broker.to_string())
        })
    };
    fs::read_dir("/proc")
        .unwrap()
        .flatten()
        .filter_map(child)
        .collect()
}
