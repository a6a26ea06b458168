//! A broker's handle on TLS: accepts connections and dials other brokers with the certificates that are current.

use std::fmt;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use metrics::counter;
use model::Timestamp;
use model::access::{Secret, UserName};
use parking_lot::{Mutex, RwLock};
use rustls::{AlertDescription, CertificateError};
use tokio::net::{TcpStream, ToSocketAddrs};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::certified_sockets::CertifiedSockets;
use crate::client_failures::ClientFailureLog;
use crate::configs::TlsConfigs;
use crate::files::TlsFiles;
use crate::handshake::{self, HandshakeThreads, TlsHandshakeError, TlsPort};
use crate::plain_sockets::PlainSockets;
use crate::{ClosedKnowledge, Socket, TlsError, TlsSettings};

/// The first byte of a TLS connection. It begins no HTTP request, and as a Kafka length it would mean 369 MB.
const HANDSHAKE_RECORD: u8 = 0x16;
const CLIENT_THREADS: usize = 4;
const BROKER_THREADS: usize = 2;
/// Shorter than the time that any port allows for a handshake, so that a slow broker's closing of the connection is not
/// taken for a refusal.
const DIAL_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

const SAME_KEY: &str = "give all brokers the same `cluster_key` file";
const ONLY_ASSUMED: &str = "this broker assumes a closed cluster until it has joined; if the cluster is open, start \
                            it with --insecure, or, if it has joined before, delete any file `closed` in its data \
                            directory and restart it";

/// Shared by all listeners and diallers of a broker. The default has no TLS.
///
/// Between brokers, an error of the kind [`ErrorKind::PermissionDenied`] means that their cluster keys do not fit, and
/// its text says how.
#[derive(Clone)]
pub struct BrokerTls(Arc<BrokerTlsState>);

struct BrokerTlsState {
    is_enabled: bool,
    has_cluster_key: bool,
    files: Mutex<TlsFiles>,
    configs: RwLock<Arc<TlsConfigs>>,
    plain: PlainSockets,
    certified: CertifiedSockets,
    client_failures: ClientFailureLog,
    // Separate queues: a flood on one kind of port delays neither the other kind nor this broker's dials.
    client_threads: HandshakeThreads,
    peer_threads: HandshakeThreads,
    dial_threads: HandshakeThreads,
}

impl BrokerTls {
    /// Reads the files and issues the broker's certificate. An operator's certificate that has expired is only logged.
    pub fn load(settings: TlsSettings, now: Timestamp) -> Result<Self, TlsError> {
        let mut files = TlsFiles::load(settings)?;
        let configs = files.build(now)?;
        let tls = Self::new(files, configs);
        if tls.is_enabled() {
            tls.0.files.lock().report(&tls.configs(), now);
        }
        Ok(tls)
    }

    fn new(files: TlsFiles, configs: TlsConfigs) -> Self {
        Self(Arc::new(BrokerTlsState {
            is_enabled: configs.cluster.is_some() || configs.operator.is_some(),
            has_cluster_key: configs.cluster.is_some(),
            files: Mutex::new(files),
            configs: RwLock::new(Arc::new(configs)),
            plain: PlainSockets::default(),
            certified: CertifiedSockets::default(),
            client_failures: ClientFailureLog::default(),
            client_threads: HandshakeThreads::new(CLIENT_THREADS),
            peer_threads: HandshakeThreads::new(BROKER_THREADS),
            dial_threads: HandshakeThreads::new(BROKER_THREADS),
        }))
    }

    /// Reads the files again, renews the broker's certificate when it is due, and sets the gauges. Blocks. A bad file
    /// is logged and keeps its previous contents. Connections whose CA was removed are cut.
    pub fn reload(&self, now: Timestamp) {
        if !self.is_enabled() {
            return;
        }
        let mut files = self.0.files.lock();
        if let Some(configs) = files.reload(now) {
            *self.0.configs.write() = Arc::new(configs);
            let connections = self.0.certified.cut_untrusted(&self.configs());
            if connections > 0 {
                tracing::warn!(connections, "cut the connections whose CA was removed");
            }
        }
        files.report(&self.configs(), now);
    }

    /// When the operator's certificate expires. The broker's own renews itself.
    pub fn operator_expiry(&self) -> Option<Timestamp> {
        self.0.files.lock().operator_expiry()
    }

    /// Whether client ports speak TLS.
    pub fn is_enabled(&self) -> bool {
        self.0.is_enabled
    }

    /// Whether this broker can authenticate to others.
    pub fn has_cluster_key(&self) -> bool {
        self.0.has_cluster_key
    }

    /// The CAs that clients must trust, as PEM. `None` without a cluster key, and if clients see the operator's
    /// certificate.
    pub fn certificate_authority(&self) -> Option<String> {
        let configs = self.configs();
        let cluster = configs.cluster.as_ref()?;
        (configs.operator.is_none()).then(|| cluster.key.certificate_authority())
    }

    /// Issues a client certificate and its PKCS#8 key, both as PEM. Without a `lifetime` it expires with the cluster
    /// key.
    pub fn user_certificate(
        &self,
        user: &UserName,
        serial: u64,
        now: Timestamp,
        lifetime: Option<Duration>,
    ) -> Result<(String, Secret), TlsError> {
        let configs = self.configs();
        let cluster = configs.cluster.as_ref().ok_or(TlsError::NoClusterKey)?;
        let issued = cluster.key.issue_user(user, serial, now, lifetime)?;
        let key = Secret::new(issued.key.serialize_pem());
        Ok((issued.certificate.pem(), key))
    }

    /// While the cluster is closed, [`Self::dial_broker`] and [`Self::accept_peer`] return no plain socket. Closing
    /// cuts those that they have returned. Only for a registered broker's applied state: peers receive it in `Hello`.
    pub fn set_closed(&self, is_closed: bool) {
        self.0.plain.update(|known| known.applied = Some(is_closed));
    }

    /// Sets [`ClosedKnowledge::is_assumed`], which counts as closed until the first [`Self::set_closed`].
    pub fn set_assumed_closed(&self, is_closed: bool) {
        self.0.plain.update(|known| known.is_assumed = is_closed);
    }

    /// Sets [`ClosedKnowledge::is_reported`], which counts as closed until the first [`Self::set_closed`].
    pub fn set_reported_closed(&self, is_closed: bool) {
        self.0.plain.update(|known| known.is_reported = is_closed);
    }

    /// Follows what the three setters above have set.
    pub fn closed_knowledge(&self) -> watch::Receiver<ClosedKnowledge> {
        self.0.plain.subscribe()
    }

    /// Accepts TLS or plaintext on a client port; a client certificate is optional, but must verify. Returns at once
    /// unless [`Self::is_enabled`]. The caller bounds the time.
    #[boxed]
    pub async fn accept(&self, stream: TcpStream) -> io::Result<Socket> {
        self.accept_client(stream, &["h2", "http/1.1"]).await
    }

    /// Like [`Self::accept`], for a port that does not speak HTTP/2.
    #[boxed]
    pub async fn accept_http(&self, stream: TcpStream) -> io::Result<Socket> {
        self.accept_client(stream, &["http/1.1"]).await
    }

    /// Accepts TLS with a broker's certificate, or plaintext while the cluster is open. The caller bounds the time.
    #[boxed]
    pub async fn accept_peer(&self, stream: TcpStream) -> io::Result<Socket> {
        let from = stream.peer_addr()?.ip().to_canonical();
        if !begins_tls(&stream).await? {
            if self.0.plain.is_closed() {
                return Err(self.no_plaintext(&format!(
                    "the broker at {from} has no cluster key or another one; {SAME_KEY}"
                )));
            }
            return self.tracked(stream);
        }
        if !self.has_cluster_key() {
            return Err(denied(format!(
                "the broker at {from} has a cluster key and this broker has none; {SAME_KEY}"
            )));
        }
        let threads = &self.0.peer_threads;
        let accepted = self.accept_tls(stream, TlsPort::Peer, threads).await;
        accepted.map_err(|error| between_brokers(&from.to_string(), error))
    }

    /// Connects to any port of another broker, with TLS if there is a cluster key.
    ///
    /// While the cluster is open, it connects again in plaintext if the other broker refuses the handshake or answers
    /// in another protocol, as one without a key does at once on every port. Silence is an error instead: a broker that
    /// is merely slow must not end up with a plain connection.
    #[boxed]
    pub async fn dial_broker(&self, address: &str) -> io::Result<Socket> {
        if !self.has_cluster_key() {
            if self.0.plain.is_closed() {
                let problem = format!("this broker has no cluster key; {SAME_KEY}");
                return Err(self.no_plaintext(&problem));
            }
            return self.tracked(connect(address).await?);
        }
        let stream = connect(address).await?;
        let resolved = stream.peer_addr()?;
        match self.dial_tls(stream, address).await {
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                if self.0.plain.is_closed() {
                    return Err(self.no_plaintext(&error.to_string()));
                }
                tracing::debug!(%error, "connecting to a broker without TLS");
                self.tracked(connect(resolved).await?)
            }
            other => other,
        }
    }

    /// Like [`Self::dial_broker`], but never in plaintext.
    #[boxed]
    pub async fn dial_broker_encrypted(&self, address: &str) -> io::Result<Socket> {
        self.dial_tls(connect(address).await?, address).await
    }

    async fn accept_client(
        &self,
        stream: TcpStream,
        protocols: &'static [&'static str],
    ) -> io::Result<Socket> {
        if !self.is_enabled() {
            return Ok(Socket::plain(stream));
        }
        // A client that closes without a byte, such as a health probe, is left to the listener.
        let mut first = [0];
        stream.peek(&mut first).await?;
        if first != [HANDSHAKE_RECORD] {
            return Ok(Socket::plain(stream));
        }
        let (host, port) = (stream.peer_addr()?.ip(), stream.local_addr()?.port());
        let threads = &self.0.client_threads;
        let accepted = self
            .accept_tls(stream, TlsPort::Client(protocols), threads)
            .await;
        (self.0.client_failures).report(host.to_canonical(), port, accepted)
    }

    async fn accept_tls(
        &self,
        stream: TcpStream,
        port: TlsPort,
        threads: &HandshakeThreads,
    ) -> Result<Socket, TlsHandshakeError> {
        let configs = self.configs();
        // Boxed, or its several KiB would be part of every connection's task.
        let accepting = Box::pin(handshake::accept(stream, port, configs.clone(), threads));
        let accepted = accepting.await;
        let outcome = if accepted.is_ok() { "ok" } else { "failed" };
        counter!("strandline_tls_handshakes_total", "outcome" => outcome).increment(1);
        accepted.inspect(|socket| self.track_certified(socket, &configs))
    }

    async fn dial_tls(&self, stream: TcpStream, address: &str) -> io::Result<Socket> {
        let configs = self.configs();
        let Some(cluster) = &configs.cluster else {
            return Err(io::Error::other(TlsError::NoClusterKey));
        };
        let connecting = Box::pin(handshake::connect(stream, cluster, &self.0.dial_threads));
        let Ok(connected) = timeout(DIAL_HANDSHAKE_TIMEOUT, connecting).await else {
            let reason = format!(
                "the TLS handshake with {address} took more than {DIAL_HANDSHAKE_TIMEOUT:?}"
            );
            return Err(io::Error::new(ErrorKind::TimedOut, reason));
        };
        let connected = connected.inspect(|socket| self.track_certified(socket, &configs));
        connected.map_err(|error| {
            let is_plain = matches!(error, TlsHandshakeError::Tls(rustls::Error::InvalidMessage(_)));
            if is_plain || error.is_disconnect() {
                return denied(format!(
                    "the broker at {address} does not accept TLS, so it has no cluster key or is stopping; {SAME_KEY}"
                ));
            }
            between_brokers(address, error)
        })
    }

    /// Adds to a problem with the cluster key why plaintext is not used instead.
    fn no_plaintext(&self, problem: &str) -> io::Error {
        let cause = match self.0.plain.is_only_assumed_closed() {
            true => ONLY_ASSUMED,
            false => "the cluster is closed",
        };
        denied(format!("{problem}. Plaintext is refused because {cause}"))
    }

    /// A reload during the handshake has missed the socket, so it is checked here.
    fn track_certified(&self, socket: &Socket, verified_by: &Arc<TlsConfigs>) {
        let Some(end) = socket.other_end() else {
            return;
        };
        self.0.certified.track(end);
        let current = self.configs();
        if !Arc::ptr_eq(&current, verified_by) {
            end.cut_unless_trusted(&current);
        }
    }

    fn tracked(&self, stream: TcpStream) -> io::Result<Socket> {
        let cutoff = self.0.plain.track(&stream)?;
        Ok(Socket::with_cutoff(stream, cutoff))
    }

    fn configs(&self) -> Arc<TlsConfigs> {
        self.0.configs.read().clone()
    }
}

impl Default for BrokerTls {
    fn default() -> Self {
        Self::new(TlsFiles::default(), TlsConfigs::default())
    }
}

impl fmt::Debug for BrokerTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BrokerTls")
            .field("is_enabled", &self.is_enabled())
            .field("has_cluster_key", &self.has_cluster_key())
            .finish_non_exhaustive()
    }
}

async fn connect(address: impl ToSocketAddrs) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Waits for the first byte, and fails if the connection ends before it.
async fn begins_tls(stream: &TcpStream) -> io::Result<bool> {
    let mut first = [0];
    match stream.peek(&mut first).await? {
        0 => Err(ErrorKind::UnexpectedEof.into()),
        _ => Ok(first == [HANDSHAKE_RECORD]),
    }
}

/// Explains a failed handshake with the broker at `address`.
fn between_brokers(address: &str, error: TlsHandshakeError) -> io::Error {
    use TlsHandshakeError::{Io, NotABroker, NotTrusted, Tls};
    use rustls::Error::{AlertReceived, InvalidCertificate, NoCertificatesPresented};
    denied(match error {
        Io(error) => return error,
        NotTrusted
        | Tls(
            InvalidCertificate(CertificateError::UnknownIssuer)
            | AlertReceived(AlertDescription::UnknownCA)
            | NoCertificatesPresented,
        ) => format!(
            "the broker at {address} has another cluster key; {SAME_KEY}, and append a new key on all of them before \
             it moves to the front on any"
        ),
        NotABroker => format!("the certificate of {address} is not a broker's"),
        Tls(error) => format!(
            "the TLS handshake with the broker at {address} failed: {error}; compare the brokers' cluster keys and \
             clocks"
        ),
    })
}

fn denied(reason: String) -> io::Error {
    io::Error::new(ErrorKind::PermissionDenied, reason)
}
