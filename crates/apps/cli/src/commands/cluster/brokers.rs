//! `strand cluster brokers`.

use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{notice, write_json_lines, write_table};
use cli_records::session::CliSession;
use readable::counted;
use serde::Serialize;
use strandline_client::BrokerDescription;

use crate::stats::known_number;
use crate::waiting::answered;

pub(super) const BROKER_HEADINGS: [&str; 7] = [
    "BROKER",
    "ADDRESS",
    "RACK",
    "STATE",
    "LEADERS",
    "REPLICAS",
    "DISK BYTES",
];

/// List the brokers
#[derive(Debug, Args)]
pub(crate) struct BrokersArgs {}

pub(crate) async fn run(_args: BrokersArgs, session: &CliSession) -> Result<(), CliError> {
    let brokers = answered(session.admin().list_brokers()).await?;
    if session.json() {
        return write_json_lines(brokers.iter().map(BrokerJson::of));
    }
    write_table(BROKER_HEADINGS, brokers.iter().map(broker_cells))?;
    warn_of_awaited(&brokers);
    Ok(())
}

/// Warns of each unreachable broker that partitions wait for.
pub(super) fn warn_of_awaited<'a>(brokers: impl IntoIterator<Item = &'a BrokerDescription>) {
    for broker in brokers.into_iter().filter(|it| it.must_return_for > 0) {
        notice(&format!(
            "warning: broker {} must return: it holds replicas of {} without a quorum, which a decommission cannot move",
            broker.id,
            counted(broker.must_return_for.cast_signed(), "partition")
        ));
    }
}

/// A broker as JSON. The names are part of the command line's contract.
#[derive(Serialize)]
pub(super) struct BrokerJson<'a> {
    id: u32,
    address: &'a str,
    rack: Option<&'a str>,
    state: &'static str,
    leaders: u64,
    replicas: u64,
    disk_bytes: Option<u64>,
    must_return_for: u64,
}

impl<'a> BrokerJson<'a> {
    pub(super) fn of(broker: &'a BrokerDescription) -> Self {
        Self {
            id: broker.id.get(),
            address: &broker.grpc_address,
            rack: Some(broker.rack.as_str()).filter(|rack| !rack.is_empty()),
            state: broker.state.as_str(),
            leaders: broker.leaders,
            replicas: broker.replicas,
            disk_bytes: broker.disk_bytes,
            must_return_for: broker.must_return_for,
        }
    }
}

/// A broker's row, under [`BROKER_HEADINGS`].
pub(super) fn broker_cells(broker: &BrokerDescription) -> [String; 7] {
    [
        broker.id.to_string(),
        broker.grpc_address.clone(),
        broker.rack.clone(),
        broker.state.as_str().to_owned(),
        broker.leaders.to_string(),
        broker.replicas.to_string(),
        known_number(broker.disk_bytes),
    ]
}

/// Fails if the cluster has no such broker, which as a filter would select nothing.
pub(crate) async fn require_broker(session: &CliSession, id: u32) -> Result<(), CliError> {
    let brokers = answered(session.admin().list_brokers()).await?;
    if brokers.iter().any(|broker| broker.id.get() == id) {
        return Ok(());
    }
    let message = format!("the cluster has no broker {id}; `strand cluster brokers` lists them");
    Err(CliError::new(ExitKind::NotFound, "UNKNOWN_BROKER", message).with("broker", id))
}
