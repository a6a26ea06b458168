//! Short forms of the commands that the tests repeat.

use std::time::Duration;

use serde_json::Value;

use crate::harness::{Broker, Cluster, Ran, SecuredBroker, eventually, strand};

/// What takes `strand` commands. The words of a `line` are their arguments.
pub trait Stage {
    /// The value of `--server`.
    fn server(&self) -> String;

    /// Runs a command with this input.
    fn feed(&self, line: &str, stdin: impl AsRef<[u8]>) -> Ran {
        let server = self.server();
        let arguments: Vec<_> = ["--server", &server]
            .into_iter()
            .chain(line.split_whitespace())
            .collect();
        strand(&arguments, stdin.as_ref())
    }

    /// Runs a command that must succeed.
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

    /// The committed records of a topic.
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
