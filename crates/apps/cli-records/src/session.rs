//! The client and output format of a command that talks to a broker.

use std::time::Duration;

use model::spelling::closest;
use serde_json::Value;
use strandline_client::{Admin, Client, Profile};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::arguments::OutputFormat;
use crate::failure::{CliError, ExitKind};
use crate::output::{notice, write_json, write_line};
use crate::waiting::answered;

/// How long an address may take to accept a connection before the next one is tried.
const CONNECT_WAIT: Duration = Duration::from_millis(300);

/// Timeout of broker discovery.
const BROKERS_WAIT: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct CliSession {
    pub(crate) client: Client,
    /// The addresses and credentials in use.
    pub(crate) profile: Profile,
    pub(crate) format: OutputFormat,
}

impl CliSession {
    /// Creates a client that starts with the first reachable address of the profile. Sends no request yet.
    pub(crate) async fn open(mut profile: Profile, format: OutputFormat) -> Result<Self, CliError> {
        warn_of_near_misses();
        let first = answering(&profile.server).await;
        profile.server.rotate_left(first);
        let client = Client::connect_profile(&profile)?;
        Ok(Self {
            client,
            profile,
            format,
        })
    }

    /// Discovers the other brokers for failover. If that fails, the client keeps the given addresses.
    pub(crate) async fn discover_brokers(&self) {
        let _ = timeout(BROKERS_WAIT, self.client.learn_brokers()).await;
    }

    /// Fails if the cluster has no such broker, which as a filter would select nothing.
    pub(crate) async fn require_broker(&self, id: u32) -> Result<(), CliError> {
        let brokers = answered(self.admin().list_brokers()).await?;
        if brokers.iter().any(|broker| broker.id.get() == id) {
            return Ok(());
        }
        let message =
            format!("the cluster has no broker {id}; `strand cluster brokers` lists them");
        Err(CliError::new(ExitKind::NotFound, "UNKNOWN_BROKER", message).with("broker", id))
    }

    pub(crate) fn admin(&self) -> Admin {
        self.client.admin()
    }

    pub(crate) fn json(&self) -> bool {
        self.format == OutputFormat::Json
    }

    /// Writes a result in the format asked for.
    pub(crate) fn write(&self, json: &Value, line: &str) -> Result<(), CliError> {
        match self.json() {
            true => write_json(json),
            false => write_line(line),
        }
    }
}

/// With a misspelled `STRAND_SERVER` or `STRAND_PROFILE` the command would go to the default address.
fn warn_of_near_misses() {
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in names.filter(|name| name != "STRAND_SERVER" && name != "STRAND_PROFILE") {
        let lower = name.to_ascii_lowercase();
        let rest = lower.strip_prefix("strand_");
        let rest = rest.or(lower.strip_prefix("strandline_"));
        let meant = match rest.and_then(|rest| closest(rest, ["server", "broker", "profile"])) {
            Some("profile") => "STRAND_PROFILE",
            Some(_) => "STRAND_SERVER",
            None => continue,
        };
        notice(&format!(
            "warning: environment variable {name} has no effect; did you mean {meant}?"
        ));
    }
}

/// Index of the first address that accepts a connection; otherwise 0, and the first call reports the error.
async fn answering(addresses: &[String]) -> usize {
    if addresses.len() > 1 {
        for (at, address) in addresses.iter().enumerate() {
            if let Ok(Ok(_)) = timeout(CONNECT_WAIT, TcpStream::connect(address)).await {
                return at;
            }
        }
    }
    0
}
