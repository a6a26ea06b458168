//! Short forms of the commands that the tests repeat.

use std::fs;
use std::process::Command;
use std::time::Duration;

use rustix::process::Pid;
use serde_json::Value;
use strandline_tests::harness::{
    Broker, Cluster, Ran, SecuredBroker, TIMEOUT, eventually, run, strand,
};

/// An unoptimised worker needs more than the default.
pub(crate) const RECORD_TIME: &str = "--worker-record-time=2s";
pub(crate) const ORDER: &str =
    r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}"#;

pub(crate) fn broker() -> Broker {
    Broker::with(&[RECORD_TIME])
}

/// What takes `strand` commands. The words of a `line` are their arguments.
pub(crate) trait Stage {
    fn server(&self) -> String;

    fn feed(&self, line: &str, stdin: impl AsRef<[u8]>) -> Ran {
        let server = self.server();
        let arguments: Vec<_> = ["--server", &server]
            .into_iter()
            .chain(line.split_whitespace())
            .collect();
        strand(&arguments, stdin.as_ref())
    }

    #[track_caller]
    fn ok(&self, line: &str) -> Ran {
        self.feed(line, "").ok()
    }

    /// Creates a transform that begins at the first record.
    fn create(&self, line: &str, program: &str) -> Ran {
        self.feed(
            &format!("transform create {line} --start earliest --yes --file -"),
            program,
        )
    }

    /// Waits until the transform's description satisfies a condition.
    #[track_caller]
    fn described(&self, name: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
        let mut last = String::new();
        eventually(&format!("the expected state of {name}"), || {
            let ran = self.feed(&format!("transform describe {name} --json"), "");
            if std::mem::replace(&mut last, ran.text() + &ran.stderr) != last {
                println!("{last}");
            }
            let found = (ran.code == 0).then(|| ran.json()).filter(&is_wanted);
            if found.is_none() {
                // Workers have a lower priority than these commands.
                std::thread::sleep((4 * ran.took).min(Duration::from_millis(500)));
            }
            found
        })
    }

    /// Waits until the transform has passed its source and its retry, and its outputs are readable. Returns its totals.
    #[track_caller]
    fn drained(&self, name: &str) -> Value {
        let mut info = self.described(name, |it| it["lag"] == 0 && it["retrying"] == false);
        eventually("the end of its transactions", || {
            let open = self.feed("transaction list --json", "");
            (open.code == 0 && !open.text().contains(&format!("/transforms/{name}/"))).then_some(())
        });
        info["totals"].take()
    }

    #[track_caller]
    fn records(&self, topic: &str) -> Vec<Value> {
        self.ok(&format!(
            "consume {topic} --from-beginning --until-end --read-committed --json"
        ))
        .json_lines()
    }

    /// A tombstone is `NULL`.
    #[track_caller]
    fn values(&self, topic: &str) -> Vec<String> {
        self.records(topic)
            .iter()
            .map(|it| it["value"].as_str().unwrap_or("NULL").to_owned())
            .collect()
    }
}

impl Stage for Broker {
    fn server(&self) -> String {
        self.grpc().to_owned()
    }
}

impl Stage for Cluster {
    fn server(&self) -> String {
        self.servers()
    }
}

impl Stage for SecuredBroker {
    fn server(&self) -> String {
        self.broker.admin_socket()
    }
}

impl Stage for String {
    fn server(&self) -> String {
        self.clone()
    }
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
