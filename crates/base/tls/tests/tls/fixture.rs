//! Files, certificates and connections for the tests.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use std::{fs, io};

use model::Timestamp;
use model::access::{ClientCertificate, UserName};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, SanType};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore, SupportedProtocolVersion};
use tempfile::TempDir;
use tls::{BROKER_NAME, BrokerTls, ClusterKey, Socket, TlsSettings};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

pub(crate) const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The end of what the operator's CA signs: rcgen's default.
pub(crate) const YEAR_4096: Timestamp = Timestamp::from_millis(67_090_118_400_000);

pub(crate) fn now() -> Timestamp {
    Timestamp::from_system_time(SystemTime::now())
}

pub(crate) fn new_key() -> String {
    ClusterKey::generate().unwrap().expose().to_owned()
}

pub(crate) struct Files(TempDir);

impl Files {
    pub(crate) fn new() -> Self {
        Self(TempDir::new().unwrap())
    }

    pub(crate) fn write(&self, name: &str, contents: impl AsRef<[u8]>) -> Option<PathBuf> {
        let path = self.0.path().join(name);
        fs::write(&path, contents).unwrap();
        Some(path)
    }

    /// Settings with `key` in the file `cluster-{broker}.pem`.
    pub(crate) fn settings(&self, broker: u32, key: &str) -> TlsSettings {
        TlsSettings {
            broker,
            cluster_key: self.write(&format!("cluster-{broker}.pem"), key),
            ..TlsSettings::default()
        }
    }

    pub(crate) fn broker(&self, broker: u32, key: &str) -> BrokerTls {
        BrokerTls::load(self.settings(broker, key), now()).unwrap()
    }
}

/// A CA of the operator's.
pub(crate) struct OperatorCa {
    pub(crate) pem: String,
    issuer: Issuer<'static, KeyPair>,
}

impl OperatorCa {
    pub(crate) fn new(name: &str) -> Self {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        let pem = params.self_signed(&key).unwrap().pem();
        let issuer = Issuer::new(params, key);
        Self { pem, issuer }
    }

    /// A certificate and its key, as PEM.
    pub(crate) fn sign(&self, params: &CertificateParams) -> (String, String) {
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        (certificate.pem(), key.serialize_pem())
    }

    pub(crate) fn server(&self) -> (String, String) {
        self.sign(&for_localhost())
    }

    /// A certificate of the user `app` that also has all names of broker 1.
    pub(crate) fn forged_broker(&self) -> String {
        let mut params = CertificateParams::new([BROKER_NAME.to_owned()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, "app");
        let uri = SanType::URI("strandline:broker:1".try_into().unwrap());
        params.subject_alt_names.push(uri);
        let (certificate, key) = self.sign(&params);
        certificate + &key
    }
}

pub(crate) fn for_localhost() -> CertificateParams {
    CertificateParams::new(["localhost".to_owned()]).unwrap()
}

/// A certificate of the user `app` with the serial number 5, and its key.
pub(crate) fn user_identity(
    tls: &BrokerTls,
    issued: Timestamp,
    lifetime: Option<Duration>,
) -> String {
    let name = UserName::new("app").unwrap();
    let (certificate, key) = tls.user_certificate(&name, 5, issued, lifetime).unwrap();
    certificate + key.expose()
}

pub(crate) fn app(serial: Option<u64>, not_after: Timestamp) -> ClientCertificate {
    let name = UserName::new("app").unwrap();
    let expires = Timestamp::from_millis((not_after.as_millis() / 1000 + 1) * 1000);
    ClientCertificate::User {
        name,
        serial,
        expires,
    }
}

/// A client that trusts the certificates in `ca`, and shows the certificate and key in `identity`.
pub(crate) fn client(ca: &str, identity: Option<&str>) -> ClientConfig {
    client_of(rustls::ALL_VERSIONS, ca, identity)
}

#[allow(deprecated)]
pub(crate) fn client_of(
    versions: &[&'static SupportedProtocolVersion],
    ca: &str,
    identity: Option<&str>,
) -> ClientConfig {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates(ca));
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(versions)
        .unwrap()
        .with_root_certificates(roots);
    let Some(pem) = identity else {
        return builder.with_no_client_auth();
    };
    let key = PrivateKeyDer::from_pem_slice(pem.as_bytes()).unwrap();
    let config = builder.with_client_auth_cert(certificates(pem), key);
    config.unwrap()
}

fn certificates(pem: &str) -> Vec<CertificateDer<'static>> {
    let blocks = CertificateDer::pem_slice_iter(pem.as_bytes());
    blocks.map(Result::unwrap).collect()
}

pub(crate) async fn listen() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    (listener, address)
}

/// The client's and the server's end of a TCP connection.
pub(crate) async fn tcp_pair() -> (TcpStream, TcpStream) {
    let (listener, address) = listen().await;
    let client = TcpStream::connect(address).await.unwrap();
    (client, listener.accept().await.unwrap().0)
}

pub(crate) async fn handshake(
    config: ClientConfig,
    name: &str,
    stream: TcpStream,
) -> io::Result<TlsStream<TcpStream>> {
    let name = ServerName::try_from(name.to_owned()).unwrap();
    let connector = TlsConnector::from(Arc::new(config));
    connector.connect(name, stream).await
}

/// Connects to a client port under `name`. The server's error comes first.
pub(crate) async fn connect_as(
    tls: &BrokerTls,
    config: ClientConfig,
    name: &str,
) -> io::Result<(Socket, TlsStream<TcpStream>)> {
    let (client, server) = tcp_pair().await;
    let (server, client) = tokio::join!(tls.accept(server), handshake(config, name, client));
    Ok((server?, client?))
}

pub(crate) async fn connect(
    tls: &BrokerTls,
    config: ClientConfig,
) -> io::Result<(Socket, TlsStream<TcpStream>)> {
    connect_as(tls, config, "localhost").await
}

/// Whether a client that trusts `ca` can connect.
pub(crate) async fn is_trusted_by(tls: &BrokerTls, ca: &str) -> bool {
    connect(tls, client(ca, None)).await.is_ok()
}
