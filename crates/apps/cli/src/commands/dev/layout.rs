//! Directories and ports of a throw-away cluster.

use std::fs;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};

use cli_records::failure::CliError;
use model::ports::{AMQP, GRPC, HTTP, KAFKA, PEER, REGISTRY};

use super::failed;

/// The default ports of `strand broker`: gRPC, peers, HTTP, Kafka, AMQP, the registry.
const DEFAULT_PORTS: [u16; 6] = [GRPC, PEER, HTTP, KAFKA, AMQP, REGISTRY];

/// Port offset between consecutive brokers. With at most 100 of them, no port overflows.
const STEP: usize = 10;

/// The parent of all brokers' data directories.
pub(super) struct DevDataRoot {
    path: PathBuf,
    is_temporary: bool,
}

impl DevDataRoot {
    /// Creates the named directory, or a temporary one.
    pub(super) fn open(named: Option<&Path>) -> Result<Self, CliError> {
        let (path, is_temporary) = match named {
            Some(path) => (path.to_owned(), false),
            None => {
                let name = format!("strandline-dev-{}", std::process::id());
                (std::env::temp_dir().join(name), true)
            }
        };
        let made = match is_temporary {
            // It must not exist yet, because it is removed on exit.
            true => fs::create_dir(&path),
            false => fs::create_dir_all(&path),
        };
        made.map_err(|error| failed(format!("cannot create {}: {error}", path.display())))?;
        Ok(Self { path, is_temporary })
    }

    pub(super) fn data(&self, id: u32) -> PathBuf {
        self.path.join(format!("broker-{id}"))
    }

    /// Describes where the data is and whether it is kept.
    pub(super) fn describe(&self) -> String {
        let path = self.path.display();
        match self.is_temporary {
            true => format!("data in {path} (removed at the end)"),
            false => format!("data in {path}"),
        }
    }

    /// Removes the directory if it is temporary.
    pub(super) fn close(self) -> Result<(), CliError> {
        if !self.is_temporary {
            return Ok(());
        }
        let path = &self.path;
        fs::remove_dir_all(path)
            .map_err(|error| failed(format!("cannot remove {}: {error}", path.display())))
    }
}

/// The loopback addresses of a broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct DevBrokerAddresses {
    pub(super) grpc: SocketAddr,
    pub(super) peer: SocketAddr,
    pub(super) http: SocketAddr,
    pub(super) kafka: SocketAddr,
    pub(super) amqp: SocketAddr,
    pub(super) registry: SocketAddr,
}

/// Chooses distinct addresses for `brokers` brokers: the default ports plus 10 per broker, or any free port if one is
/// taken.
pub(super) fn addresses(brokers: u32) -> Result<Vec<DevBrokerAddresses>, CliError> {
    let choose = || {
        // Held until all are chosen, so that none is chosen twice.
        let mut held = Vec::new();
        let mut chosen = Vec::new();
        for offset in (0..).step_by(STEP).take(brokers as usize) {
            let [grpc, peer, http, kafka, amqp, registry] =
                DEFAULT_PORTS.map(|port| hold(port + offset, &mut held));
            chosen.push(DevBrokerAddresses {
                grpc: grpc?,
                peer: peer?,
                http: http?,
                kafka: kafka?,
                amqp: amqp?,
                registry: registry?,
            });
        }
        Ok(chosen)
    };
    choose().map_err(|error: io::Error| failed(format!("cannot find free ports: {error}")))
}

fn hold(wanted: u16, held: &mut Vec<TcpListener>) -> io::Result<SocketAddr> {
    let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    let listener = bind(wanted).or_else(|_| bind(0))?;
    let address = listener.local_addr()?;
    held.push(listener);
    Ok(address)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_two_brokers_share_an_address_also_where_ports_are_taken() {
        // A failed bind also means that the port is taken.
        let _taken: Vec<_> = DEFAULT_PORTS
            .iter()
            .map(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)))
            .collect();
        let chosen = addresses(5).unwrap();
        let all: BTreeSet<_> = chosen
            .iter()
            .flat_map(|of| [of.grpc, of.peer, of.http, of.kafka, of.amqp, of.registry])
            .collect();
        assert_eq!(all.len(), 30);
        assert!(all.iter().all(|address| address.ip().is_loopback()));
    }
}
