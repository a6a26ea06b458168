//! The client and output format of a command that talks to a broker.

use std::time::Duration;

use boxed::boxed;
use model::spelling::closest;
use serde_json::Value;
use strandline_client::{Admin, Client, Profile};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::failure::CliError;
use crate::output::{OutputFormat, notice, write_json, write_line};

/// How long an address may take to accept a connection before the next one is tried.
const CONNECT_WAIT: Duration = Duration::from_millis(300);

/// Timeout of broker discovery.
const BROKERS_WAIT: Duration = Duration::from_secs(2);

/// What a command needs to call the brokers and print its results.
#[derive(Debug)]
pub struct CliSession {
    /// The client, which connects at its first call.
    pub client: Client,
    /// The addresses and credentials in use.
    pub profile: Profile,
    /// The format that the user asked for.
    pub format: OutputFormat,
}

impl CliSession {
    /// Creates a client that starts with the first reachable address of the profile. Sends no request yet.
    #[boxed]
    pub async fn open(mut profile: Profile, format: OutputFormat) -> Result<Self, CliError> {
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
    #[boxed]
    pub async fn discover_brokers(&self) {
        let _ = timeout(BROKERS_WAIT, self.client.learn_brokers()).await;
    }

    /// The client's calls for administration.
    pub fn admin(&self) -> Admin {
        self.client.admin()
    }

    /// Whether the user asked for JSON.
    pub fn json(&self) -> bool {
        self.format == OutputFormat::Json
    }

    /// Writes a result in the format asked for.
    pub fn write(&self, json: &Value, line: &str) -> Result<(), CliError> {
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
