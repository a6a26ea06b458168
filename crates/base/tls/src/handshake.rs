//! The TLS handshake. The caller's task does the I/O; key exchange and signatures run on blocking threads, so that a
//! flood of connections cannot stall a core.

use std::io::{self, ErrorKind, Read};
use std::sync::Arc;

use model::access::ClientCertificate;
use rustls::pki_types::{ServerName, UnixTime};
use rustls::server::{AcceptedAlert, Acceptor, ClientHello};
use rustls::{ClientConnection, Connection, ServerConfig};
use thiserror::Error;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;

use crate::certified_sockets::CertifiedEnd;
use crate::configs::{ClusterConfigs, TlsConfigs};
use crate::socket::NonBlockingTcp;
use crate::{BROKER_NAME, Socket, identity};

/// Why a handshake failed.
#[derive(Debug, Error)]
pub(crate) enum TlsHandshakeError {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("{0}")]
    Tls(#[from] rustls::Error),
    #[error("its certificate is not a broker's")]
    NotABroker,
    #[error("it does not trust the CA that signs this broker's certificate")]
    NotTrusted,
}

/// Limits the handshake steps that run at once. Steps wait in order of arrival.
pub(crate) struct HandshakeThreads(Arc<Semaphore>);

impl HandshakeThreads {
    pub(crate) fn new(threads: usize) -> Self {
        Self(Arc::new(Semaphore::new(threads)))
    }

    async fn run<T: Send + 'static>(
        &self,
        step: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let permit = self.0.clone().acquire_owned().await;
        let permit = permit.map_err(io::Error::other)?;
        // The step keeps the permit even if the caller gives up.
        let running = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            step()
        });
        running.await.map_err(io::Error::other)
    }
}

/// Which configuration answers a client.
#[derive(Clone, Copy)]
pub(crate) enum TlsPort {
    /// A client port, with its application protocols (ALPN) in order of preference.
    Client(&'static [&'static str]),
    Peer,
}

impl TlsPort {
    fn config(self, configs: &TlsConfigs, hello: &ClientHello<'_>) -> Option<Arc<ServerConfig>> {
        match self {
            Self::Client(protocols) => configs.for_client(hello, protocols),
            Self::Peer => Some(configs.cluster.as_ref()?.peer_port.clone()),
        }
    }
}

/// The server's side.
pub(crate) async fn accept(
    tcp: TcpStream,
    port: TlsPort,
    configs: Arc<TlsConfigs>,
    threads: &HandshakeThreads,
) -> Result<Socket, TlsHandshakeError> {
    let mut acceptor = Acceptor::default();
    let accepted = loop {
        receive(&tcp, |from| acceptor.read_tls(from)).await?;
        match acceptor.accept() {
            Ok(Some(accepted)) => break accepted,
            Ok(None) => {}
            Err(refusal) => return Err(refuse(&tcp, refusal)),
        }
    };
    let config = port.config(&configs, &accepted.client_hello());
    let config = config.ok_or_else(|| io::Error::other("this broker has no certificate"))?;
    let begun = threads.run(move || accepted.into_connection(config).map_err(Box::new));
    let connection = begun.await?.map_err(|refusal| refuse(&tcp, *refusal))?;
    let connection = complete(&tcp, Connection::Server(connection), threads).await?;
    let chain = connection.peer_certificates().unwrap_or_default().to_vec();
    let now = UnixTime::now();
    let (owner, chain) = if chain.is_empty() {
        (None, chain)
    } else {
        let identify = move || configs.identify(&chain, now).map(|owner| (owner, chain));
        threads.run(identify).await??
    };
    if matches!(port, TlsPort::Peer) && !matches!(owner, Some(ClientCertificate::Broker(_))) {
        return Err(TlsHandshakeError::NotABroker);
    }
    let other_end = owner.map(|owner| CertifiedEnd::new(&tcp, owner, chain, now));
    Ok(Socket::encrypted(tcp, connection, other_end.transpose()?))
}

/// The client's side, between brokers.
pub(crate) async fn connect(
    tcp: TcpStream,
    cluster: &ClusterConfigs,
    threads: &HandshakeThreads,
) -> Result<Socket, TlsHandshakeError> {
    let (config, offered) = cluster.for_dial();
    let name = ServerName::try_from(BROKER_NAME).map_err(io::Error::other)?;
    let begun = threads.run(move || ClientConnection::new(config, name));
    let connection = Connection::Client(begun.await??);
    let connection = complete(&tcp, connection, threads).await?;
    // This configuration trusts the cluster key alone.
    let chain = connection.peer_certificates().unwrap_or_default().to_vec();
    let owner = (chain.first()).and_then(|leaf| identity::of_cluster_key(leaf));
    let Some(owner @ ClientCertificate::Broker(_)) = owner else {
        return Err(TlsHandshakeError::NotABroker);
    };
    if !offered.was_sent() {
        return Err(TlsHandshakeError::NotTrusted);
    }
    let other_end = CertifiedEnd::new(&tcp, owner, chain, UnixTime::now())?;
    Ok(Socket::encrypted(tcp, connection, Some(other_end)))
}

pub(crate) async fn complete(
    tcp: &TcpStream,
    mut connection: Connection,
    threads: &HandshakeThreads,
) -> Result<Connection, TlsHandshakeError> {
    loop {
        while connection.wants_write() {
            tcp.writable().await?;
            match connection.write_tls(&mut NonBlockingTcp(tcp)) {
                Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error.into()),
                Ok(_) | Err(_) => {}
            }
        }
        if !connection.is_handshaking() {
            return Ok(connection);
        }
        receive(tcp, |from| connection.read_tls(from)).await?;
        let step = threads.run(move || {
            let outcome = connection.process_new_packets();
            (connection, outcome)
        });
        let (processed, outcome) = step.await?;
        connection = processed;
        if let Err(error) = outcome {
            // The alert is a courtesy: the handshake has failed either way.
            let _ = connection.write_tls(&mut NonBlockingTcp(tcp));
            return Err(error.into());
        }
    }
}

/// Waits until `read` has taken at least one byte.
async fn receive(
    tcp: &TcpStream,
    mut read: impl FnMut(&mut dyn Read) -> io::Result<usize> + Send,
) -> io::Result<()> {
    loop {
        tcp.readable().await?;
        match read(&mut NonBlockingTcp(tcp)) {
            Ok(0) => {
                let reason = "the other end closed the connection";
                return Err(io::Error::new(ErrorKind::UnexpectedEof, reason));
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            other => return other.map(drop),
        }
    }
}

fn refuse(
    tcp: &TcpStream,
    (error, mut alert): (rustls::Error, AcceptedAlert),
) -> TlsHandshakeError {
    let _ = alert.write_all(&mut NonBlockingTcp(tcp));
    error.into()
}

impl TlsHandshakeError {
    /// Whether the other end has closed the connection.
    pub(crate) fn is_disconnect(&self) -> bool {
        use ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
        matches!(self, Self::Io(error) if matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof))
    }
}
