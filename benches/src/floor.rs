//! Floors: baseline programs that do only the unavoidable work, without a broker.

mod group_commit;
mod raw_echo;
mod receive;
mod send_file;
mod sink;
mod stub_broker;

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use clap::ValueEnum;

use crate::harness::{Child, announce, exit_with_parent};

pub(crate) use group_commit::group_commit;

/// A floor that runs as a server in a process of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum FloorServer {
    /// Receives, checks and writes batches on one thread.
    Receive,
    /// The same on two threads: one receives, one checks and writes.
    ReceiveOverlapped,
    /// A TCP echo.
    RawEcho,
    /// Sends a file to each client with `sendfile`.
    SendFile,
    /// Checks, writes and acknowledges the batches of Kafka produce requests.
    Sink,
    /// The gRPC API on stock tonic without a broker: acknowledges immediately and streams slices of a mapped file.
    StubBroker,
    /// Does nothing; measures the cost of starting a process.
    Nothing,
}

impl FloorServer {
    /// Starts the server in a child process and returns its address. It reads or writes at `data`.
    pub(crate) fn start(self, data: &Path) -> Result<(Child, SocketAddr)> {
        let name = self.to_possible_value().context("a floor without a name")?;
        Child::serve([
            "--serve".as_ref(),
            name.get_name().as_ref(),
            "--data".as_ref(),
            data.as_os_str(),
        ])
    }

    /// Runs in the child: serves until the parent exits.
    pub(crate) fn serve(self, data: PathBuf) -> Result<()> {
        exit_with_parent();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("listening")?;
        match self {
            Self::Receive => receive::serve(&listener, &data, receive::serially),
            Self::ReceiveOverlapped => receive::serve(&listener, &data, receive::overlapped),
            Self::RawEcho => raw_echo::serve(&listener),
            Self::SendFile => send_file::serve(&listener, &data),
            Self::Sink => sink::serve(listener, &data),
            Self::StubBroker => stub_broker::serve(listener, data),
            Self::Nothing => announce(listener.local_addr()?),
        }
    }
}
