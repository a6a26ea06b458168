//! Binds listeners, with errors that say how to fix the address.

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

use thiserror::Error;
use tokio::task::JoinSet;

use crate::settings::ListenAddress;

/// Length of the accept queue.
const BACKLOG: i32 = 4096;

/// Clients that connect within this time of startup wait in the accept queue.
pub(crate) const QUICK_START: Duration = Duration::from_secs(3);

/// A bound listener.
#[derive(Debug)]
pub(crate) struct BoundListener {
    /// The setting that holds its address.
    pub(crate) setting: &'static str,
    /// Non-blocking.
    pub(crate) listener: TcpListener,
    /// The local address, with the port that the system chose.
    pub(crate) address: SocketAddr,
}

/// A listener could not be bound.
#[allow(missing_docs)]
#[derive(Debug, Error)]
#[error(
    "{}: {address} (setting {setting}); {}choose another with --{}",
    reason(source),
    hint(source),
    setting.replace('_', "-")
)]
pub struct BindError {
    pub setting: &'static str,
    pub address: ListenAddress,
    pub source: io::Error,
}

/// Binds the address of a setting.
pub(crate) fn bind(
    setting: &'static str,
    address: &ListenAddress,
) -> Result<BoundListener, BindError> {
    let bind = || {
        let listener = TcpListener::bind((address.host.as_str(), address.port))?;
        // Listen again: std's backlog of 128 is too small when many clients reconnect at once.
        rustix::net::listen(&listener, BACKLOG)?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        Ok(BoundListener {
            setting,
            listener,
            address,
        })
    };
    bind().map_err(|source| BindError {
        setting,
        address: address.clone(),
        source,
    })
}

/// Once startup has taken [`QUICK_START`], closes new connections to these ports until the result is dropped. Clients
/// then try another broker while this one recovers or waits for its cluster.
///
/// # Errors
/// The process is out of file descriptors.
pub(crate) fn reject_clients_during_startup<'a>(
    ports: impl Iterator<Item = &'a BoundListener>,
) -> io::Result<JoinSet<()>> {
    let mut tasks = JoinSet::new();
    for port in ports {
        let listener = tokio::net::TcpListener::from_std(port.listener.try_clone()?)?;
        tasks.spawn(async move {
            tokio::time::sleep(QUICK_START).await;
            while listener.accept().await.is_ok() {}
        });
    }
    Ok(tasks)
}

fn reason(error: &io::Error) -> String {
    match error.kind() {
        ErrorKind::AddrInUse => "port in use".to_owned(),
        ErrorKind::AddrNotAvailable => "this machine does not have the address".to_owned(),
        ErrorKind::PermissionDenied => "not allowed to listen at".to_owned(),
        _ => format!("cannot listen ({error})"),
    }
}

fn hint(error: &io::Error) -> &'static str {
    match error.kind() {
        ErrorKind::AddrInUse => "another broker? ",
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(port: u16) -> ListenAddress {
        ListenAddress {
            host: "127.0.0.1".to_owned(),
            port,
        }
    }

    #[test]
    fn a_port_in_use_is_refused_with_address_setting_and_flag() {
        let first = bind("grpc", &address(0)).unwrap();
        let port = first.address.port();
        let refusal = bind("grpc", &address(port)).unwrap_err().to_string();
        assert_eq!(
            refusal,
            format!(
                "port in use: 127.0.0.1:{port} (setting grpc); another broker? choose another with --grpc"
            )
        );
    }

    #[test]
    fn an_address_of_another_machine_is_refused_by_name() {
        let elsewhere = ListenAddress {
            host: "192.0.2.1".to_owned(),
            port: 0,
        };
        let refusal = bind("http", &elsewhere).unwrap_err().to_string();
        assert!(refusal.contains("192.0.2.1:0 (setting http)"), "{refusal}");
    }
}
