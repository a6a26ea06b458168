//! `strand security status` and `strand security ca`.

use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{write_json, write_line};
use cli_records::session::CliSession;
use serde_json::json;

use super::words::listed;
use crate::waiting::answered;

pub(super) async fn run(session: &CliSession) -> Result<(), CliError> {
    let status = answered(session.admin().who_am_i()).await?;
    let server = session.client.address();
    if session.json() {
        return write_json(&json!({
            "principal": status.principal.to_string(),
            "roles": status.roles,
            "closed": status.is_closed,
            "tls": status.has_tls,
            "server": server,
            "grpc_addresses": status.grpc_addresses,
            "kafka_addresses": status.kafka_addresses,
        }));
    }
    let cluster = match status.is_closed {
        true => "closed: it refuses what no rule allows",
        false => "open: every client may do everything",
    };
    let tls = match (status.has_tls, &status.certificate_authority) {
        (true, Some(_)) => "offered, with certificates from the cluster key",
        (true, None) => "offered, with the operator's certificate",
        (false, _) => "not offered",
    };
    let (principal, roles) = (&status.principal, listed(&status.roles));
    write_line(&format!(
        "you      {principal}\nroles    {roles}\nserver   {server}\ncluster  {cluster}\nTLS      {tls}"
    ))
}

pub(super) async fn ca(session: &CliSession) -> Result<(), CliError> {
    let status = answered(session.admin().who_am_i()).await?;
    let Some(pem) = status.certificate_authority else {
        let message = match status.has_tls {
            true => {
                "clients see the certificate in --tls-certificate; they need the CA that issued it"
            }
            false => {
                "the broker has no TLS; start it with --cluster-key, see `strand security key --help`"
            }
        };
        return Err(CliError::new(ExitKind::NotFound, "NO_CA", message));
    };
    session.write(&json!({"ca": pem}), pem.trim_end())
}
