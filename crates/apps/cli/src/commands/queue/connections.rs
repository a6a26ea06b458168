//! `strand queue connections`: AMQP connections.

use clap::{Args, Subcommand};
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{notice, write_json, write_json_lines, write_line, write_table};
use cli_records::session::CliSession;
use serde_json::{Value, json};
use strandline_client::{
    AmqpValue, BrokerId, BrokerState, CallError, ConnectionDescription, ExitClass,
};

use crate::amqp_table;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
Each broker has its own connections and ids; --server selects the broker. Without --vhost, all vhosts are listed.

Examples:
  strand queue connections list --all-brokers
  strand queue connections list --server broker-2:7700
  strand queue connections close 17 --on 2 --reason 'moving to broker 3'";

/// List and close a broker's AMQP connections
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct ConnectionsCommand {
    #[command(subcommand)]
    action: Option<ConnectionsAction>,
}

#[derive(Debug, Subcommand)]
enum ConnectionsAction {
    /// List the connections; the default
    List {
        /// Those of every broker
        #[arg(long)]
        all_brokers: bool,
    },
    /// Close a connection; its unacknowledged messages return and its exclusive queues are deleted
    Close {
        /// The connection's id
        id: u64,
        /// Its broker [default: the one that --server names]
        #[arg(long, value_name = "ID")]
        on: Option<u32>,
        /// The text that its client gets
        #[arg(
            long,
            value_name = "TEXT",
            default_value = "closed by an administrator"
        )]
        reason: String,
    },
}

pub(super) async fn run(
    command: ConnectionsCommand,
    vhost: Option<&str>,
    session: &CliSession,
) -> Result<(), CliError> {
    if let Some(ConnectionsAction::List { all_brokers: true }) = command.action {
        return list_all(vhost, session).await;
    }
    let admin = session.admin();
    if let Some(ConnectionsAction::Close { id, on, reason }) = command.action {
        let on = on.map(BrokerId::new);
        if let Some(name) = vhost {
            let connections = answered(admin.list_connections(on, vhost)).await?;
            if connections.iter().all(|connection| connection.id != id) {
                let message = format!("vhost '{name}' has no connection {id} at this broker");
                return Err(CliError::new(
                    ExitKind::NotFound,
                    "UNKNOWN_CONNECTION",
                    message,
                ));
            }
        }
        admin.close_connection(on, id, &reason).await?;
        return session.write(&json!({"id": id}), &format!("connection {id} closed"));
    }
    let connections = answered(admin.list_connections(None, vhost)).await?;
    if session.json() {
        return write_json_lines(connections.iter().map(connection_json));
    }
    if connections.is_empty() {
        return write_line(&format!(
            "no AMQP connections at {}",
            session.client.address()
        ));
    }
    write_table(
        ["ID", "USER", "VHOST", "FROM", "CLIENT", "NAME"],
        connections.iter().map(row),
    )
}

async fn list_all(vhost: Option<&str>, session: &CliSession) -> Result<(), CliError> {
    let (admin, mut rows) = (session.admin(), Vec::new());
    for broker in answered(admin.list_brokers()).await? {
        let listed = match broker.state {
            BrokerState::Decommissioned => continue,
            BrokerState::Unreachable => None,
            _ => match answered(admin.list_connections(Some(broker.id), vhost)).await {
                Err(CallError::Refused(it)) if it.exit_class == ExitClass::Unavailable => None,
                listed => Some(listed?),
            },
        };
        let Some(connections) = listed else {
            notice(&format!(
                "warning: broker {} does not answer, and is left out",
                broker.id
            ));
            continue;
        };
        for connection in &connections {
            if session.json() {
                let mut shown = connection_json(connection);
                shown["broker"] = broker.id.get().into();
                write_json(&shown)?;
                continue;
            }
            let [id, user, vhost, from, client, name] = row(connection);
            rows.push([broker.id.to_string(), id, user, vhost, from, client, name]);
        }
    }
    match (session.json(), rows.is_empty()) {
        (true, _) => Ok(()),
        (false, true) => write_line("no AMQP connections at the brokers that answered"),
        (false, false) => write_table(
            ["BROKER", "ID", "USER", "VHOST", "FROM", "CLIENT", "NAME"],
            rows,
        ),
    }
}

fn connection_json(connection: &ConnectionDescription) -> Value {
    json!({
        "id": connection.id,
        "name": connection.name,
        "user": connection.user,
        "vhost": connection.vhost,
        "peer_address": connection.peer_address,
        "client_properties": amqp_table::to_json(&connection.client_properties),
    })
}

fn row(connection: &ConnectionDescription) -> [String; 6] {
    let property = |key: &str| match connection.client_properties.get(key) {
        Some(AmqpValue::Text(text)) => text.clone(),
        _ => String::new(),
    };
    [
        connection.id.to_string(),
        connection.user.clone(),
        connection.vhost.clone(),
        connection.peer_address.clone(),
        format!("{} {}", property("product"), property("version")),
        property("connection_name"),
    ]
}
