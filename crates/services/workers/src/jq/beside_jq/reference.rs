//! Runs many programs in one process of the real jq.

use std::fs::File;
use std::io::Write;
use std::process::{Command, Stdio};

pub(super) struct ReferenceJq {
    command: String,
}

impl ReferenceJq {
    /// Reports a skipped test if there is no jq 1.8.
    pub(super) fn find() -> Option<Self> {
        let command = std::env::var("STRAND_JQ").unwrap_or_else(|_| "jq".to_owned());
        let version = Command::new(&command).arg("--version").output();
        if version.is_ok_and(|it| it.stdout.starts_with(b"jq-1.8")) {
            return Some(Self { command });
        }
        let line = "programs beside jq: jq 1.8 is not installed; STRAND_JQ may name it\n";
        // Past the test runner's capture: a skipped test must not look like one that passed.
        let _ = write!(std::io::stderr(), "SKIPPED {line}");
        if let Some(path) = std::env::var_os("STRAND_TEST_SKIPPED") {
            let mut list = File::options()
                .create(true)
                .append(true)
                .open(path)
                .unwrap();
            list.write_all(line.as_bytes()).unwrap();
        }
        None
    }

    /// For each program, its one output for each record; or `None` if jq refuses it, crashes or does not end.
    pub(super) fn run(&self, programs: &[String], records: &[String]) -> Vec<Option<Vec<String>>> {
        if programs.is_empty() {
            return Vec::new();
        }
        let lines = self.output_lines(programs, records);
        if lines.len() == programs.len() * records.len() {
            let each = lines.chunks(records.len());
            return each.map(|it| Some(it.to_vec())).collect();
        }
        if programs.len() == 1 {
            return vec![None];
        }
        let parts = programs.chunks(programs.len().div_ceil(4));
        parts.flat_map(|it| self.run(it, records)).collect()
    }

    fn output_lines(&self, programs: &[String], records: &[String]) -> Vec<String> {
        // jq limits the size of a function, so each program has its own.
        let each = programs.iter();
        let each = each.map(|program| format!("(def program: {program}; $records[] | program)"));
        let text = each.collect::<Vec<_>>().join(",\n");
        let mut jq = Command::new("timeout")
            .args(["60", &self.command, "--null-input", "--compact-output"])
            .args(["--argjson", "records", &format!("[{}]", records.join(","))])
            .args(["--from-file", "/dev/stdin"])
            .env("TZ", "UTC")
            .env("LC_ALL", "C")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        jq.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
        let output = jq.wait_with_output().unwrap();
        let lines = String::from_utf8_lossy(&output.stdout);
        let lines = lines.lines().filter(|_| output.status.success());
        lines.map(str::to_owned).collect()
    }
}
