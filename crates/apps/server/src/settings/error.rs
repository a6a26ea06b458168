//! Settings errors, which name the setting, value, bounds and source.

use std::io;
use std::path::PathBuf;

use thiserror::Error;

use super::sources::{SettingSource, SourcedText};

/// Why the settings cannot be used.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum SettingsError {
    /// A value is out of bounds or malformed.
    #[error("{setting} = {value:?} ({source_name}): {expected}")]
    Invalid {
        setting: &'static str,
        value: String,
        source_name: SettingSource,
        /// The expected form, including bounds.
        expected: String,
    },
    /// A setting without a default was not given.
    #[error("{setting} must be given")]
    Missing { setting: &'static str },
    /// A flag or variable is not UTF-8.
    #[error("{value:?} ({source_name}) is not UTF-8")]
    NotUtf8 {
        /// Lossily converted.
        value: String,
        source_name: SettingSource,
    },
    /// The file has an unknown key.
    #[error("{}: {key} is not a setting{}; `strand broker --print-config` lists them", path.display(), suggestion(*closest))]
    UnknownKey {
        path: PathBuf,
        key: String,
        /// The most similar setting name.
        closest: Option<&'static str>,
    },
    /// The file gives a setting a value of an unsupported type.
    #[error("{}: {key} is a TOML {found}; a string, an integer or a boolean is expected", path.display())]
    NotAValue {
        path: PathBuf,
        key: String,
        /// The TOML type name.
        found: &'static str,
    },
    /// The file cannot be read.
    #[error("the config file {} cannot be read: {source}", path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    /// The file is not TOML.
    #[error("the config file {} is not TOML: {error}", path.display())]
    Syntax {
        path: PathBuf,
        error: Box<toml::de::Error>,
    },
    /// Two listeners have the same address.
    #[error("{first} and {second} are both {address}; give each a port of its own")]
    SameAddress {
        first: &'static str,
        second: &'static str,
        address: String,
    },
    /// The host name has no ordinal.
    #[error(
        "id = \"hostname\" takes the number after the last `-` of the host name, but that is {host_name:?}; \
         give the number itself with --id"
    )]
    NoOrdinal { host_name: String },
    /// A template expands to an invalid address on this host.
    #[error("{setting} is not a valid address with the host name {host_name:?}: {expected}")]
    BadTemplate {
        setting: &'static str,
        host_name: String,
        expected: String,
    },
    /// A single DNS name is given without `initial_brokers`.
    #[error(
        "cluster_peers = {address} is one name for all brokers: initial_brokers must say how many form the cluster, \
         the same number for all of them"
    )]
    HowManyBrokers { address: String },
    /// Fewer peers are listed than `initial_brokers`.
    #[error(
        "initial_brokers = {wanted}, but cluster_peers lists {listed} addresses; list one for each of the brokers, or \
         one DNS name for all of them"
    )]
    TooFewPeers { wanted: u32, listed: usize },
    /// `initial_brokers` is above 1 without `cluster_peers`.
    #[error("initial_brokers = {wanted} needs cluster_peers: where the other brokers are found")]
    NoPeers { wanted: u32 },
    /// The election timeout is under four heartbeat intervals.
    #[error(
        "election_timeout = {election_ms} ms is too short for heartbeat_interval = {heartbeat_ms} ms; it must be at \
         least four times that, {least_ms} ms"
    )]
    ElectionTooShort {
        election_ms: u128,
        heartbeat_ms: u128,
        least_ms: u128,
    },
    /// The cgroup allows too few threads.
    #[error(
        "the broker needs {needed} threads, and its control group allows {limit} (pids.max); raise that, or lower cores and sync_threads"
    )]
    TooManyThreads { needed: u64, limit: u64 },
    /// An address is advertised for a listener that does not exist.
    #[error(
        "advertise_kafka_listeners names `{name}`, and kafka_listeners does not; add {name}=HOST:PORT there"
    )]
    UnknownListener { name: String },
    /// A setting has no effect, or an unsafe one, without another.
    #[error("{setting} needs {needs}")]
    Needs {
        setting: &'static str,
        needs: &'static str,
    },
    /// A key or certificate is given in place of its path. The value is secret.
    #[error(
        "{setting} ({source_name}) holds a file's content; write that to a file and give its path"
    )]
    NotAPath {
        setting: &'static str,
        source_name: SettingSource,
    },
    /// One byte limit is too small for another.
    #[error(
        "{setting} = {value} bytes is too small for {other} = {other_value} bytes; it must be at least {least}"
    )]
    TooSmallFor {
        setting: &'static str,
        value: u64,
        other: &'static str,
        other_value: u64,
        least: u64,
    },
}

impl SettingsError {
    pub(super) fn invalid(setting: &'static str, given: &SourcedText, expected: String) -> Self {
        Self::Invalid {
            setting,
            value: given.text.clone(),
            source_name: given.source.clone(),
            expected,
        }
    }
}

fn suggestion(closest: Option<&'static str>) -> String {
    closest.map_or_else(String::new, |name| format!("; did you mean {name}?"))
}
