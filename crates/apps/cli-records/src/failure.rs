//! A failed command's exit code, message and JSON.

mod of_client;

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::process::ExitCode;

use readable::{visible_json, visible_lines};
use serde::Serialize;
use strandline_client::Operation;

use crate::output::OutputFormat;

/// The exit codes that `strand --help` lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitKind {
    /// Any other failure.
    Failed = 1,
    /// The command line is invalid.
    Usage = 2,
    /// A topic, partition, queue or file does not exist.
    NotFound = 3,
    /// The input or the credentials were refused, or a right is missing.
    Refused = 4,
    /// No broker answered in time. The outcome of a write may be unknown.
    Unavailable = 5,
    /// There is no space, or a limit is exceeded.
    OverLimit = 6,
    /// The data directory is locked, foreign, newer or damaged.
    DataUnusable = 7,
}

/// Why a command failed.
#[derive(Debug)]
pub struct CliError {
    exit: ExitKind,
    reason: String,
    message: String,
    facts: BTreeMap<String, String>,
}

/// A failure as JSON on stderr.
#[derive(Serialize)]
struct CliErrorJson<'a> {
    error: &'a str,
    reason: &'a str,
    exit_code: u8,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    metadata: &'a BTreeMap<String, String>,
}

impl CliError {
    /// A failure with a reason for programs and a message for people.
    pub fn new(exit: ExitKind, reason: impl Into<String>, message: impl Into<String>) -> Self {
        Self {
            exit,
            reason: reason.into(),
            message: message.into(),
            facts: BTreeMap::new(),
        }
    }

    /// An invalid command line.
    pub fn usage(message: impl Into<String>) -> Self {
        Self::new(ExitKind::Usage, "USAGE", message)
    }

    /// A failure with the exit code 1.
    pub fn failed(reason: &str, message: impl Into<String>) -> Self {
        Self::new(ExitKind::Failed, reason, message)
    }

    /// Adds a metadata entry.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl ToString) -> Self {
        self.facts.insert(name.to_owned(), value.to_string());
        self
    }

    /// Adds metadata entries.
    #[must_use]
    pub(crate) fn with_all(mut self, facts: BTreeMap<String, String>) -> Self {
        self.facts.extend(facts);
        self
    }

    /// Appends to the message.
    #[must_use]
    pub fn followed_by(mut self, words: &str) -> Self {
        self.message = format!("{}; {words}", self.message);
        self
    }

    /// Makes a refusal to describe a topic name `operation` instead. A command looks its topic up first, but the user
    /// should ask for the right that the whole command needs, which implies Describe.
    #[must_use]
    pub fn needing(mut self, operation: Operation) -> Self {
        const LOOKUP: &str = " describe topic ";
        let is_missing_grant = |remedy: &String| {
            remedy.starts_with("strand security allow ") && remedy.contains(LOOKUP)
        };
        if self.facts.get("remedy").is_some_and(is_missing_grant) {
            let needed = format!(" {operation} topic ");
            let texts = self.facts.values_mut().chain([&mut self.message]);
            texts.for_each(|text| *text = text.replace(LOOKUP, &needed));
            self = self.with("operation", operation);
        }
        self
    }

    /// The kind of failure, which is the exit code.
    pub fn exit(&self) -> ExitKind {
        self.exit
    }

    /// The reason for programs, such as `TIMED_OUT`.
    pub fn reason(&self) -> &str {
        &self.reason
    }

    /// The message for people.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// Writes the failure to stderr and returns the exit code.
    pub fn report(&self, format: OutputFormat) -> ExitCode {
        let line = match format {
            OutputFormat::Table => format!("error: {}", visible_lines(&self.message)),
            OutputFormat::Json => serde_json::to_string(&CliErrorJson {
                error: &self.message,
                reason: &self.reason,
                exit_code: self.exit as u8,
                metadata: &self.facts,
            })
            .unwrap_or_else(|_| self.message.clone()),
        };
        // A write error on stderr cannot be reported.
        let _ = writeln!(io::stderr(), "{}", visible_json(&line));
        ExitCode::from(self.exit as u8)
    }
}
