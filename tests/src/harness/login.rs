//! How a test client connects: with or without TLS, and with any credentials, also those that the Rust client refuses
//! to send.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper_util::rt::TokioIo;
use rpc::v1::{Error, WhoAmIRequest};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use tokio::runtime::Builder;
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint, Uri};
use tower::service_fn;

use super::api::Api;
use super::running::TIMEOUT;

/// The default is an anonymous plaintext client.
#[derive(Clone, Debug, Default)]
pub struct Login {
    /// The trusted CAs as PEM, in which private keys are skipped; `None` for plaintext.
    ca: Option<String>,
    /// A client certificate and its key as PEM.
    identity: Option<String>,
    pub(super) headers: Vec<(&'static str, String)>,
}

/// A blocking connection, with or without TLS.
pub trait Connection: Read + Write {}

impl<T: Read + Write> Connection for T {}

impl Login {
    /// Uses TLS and trusts the certificates in this PEM text, which may be a cluster key.
    pub fn trusting(self, ca: &str) -> Self {
        let ca = Some(ca.to_owned());
        Self { ca, ..self }
    }

    /// Shows the certificate in this PEM text, which also holds its key.
    pub fn certificate(self, pem: &str) -> Self {
        let identity = Some(pem.to_owned());
        Self { identity, ..self }
    }

    /// Sends a name and a password with each gRPC or HTTP request.
    pub fn basic(self, user: &str, password: &str) -> Self {
        let encoded = STANDARD.encode(format!("{user}:{password}"));
        self.header("authorization", &format!("Basic {encoded}"))
    }

    /// Sends a token with each gRPC or HTTP request.
    pub fn bearer(self, token: &str) -> Self {
        self.header("authorization", &format!("Bearer {token}"))
    }

    /// Sends a header with each gRPC or HTTP request.
    pub fn header(mut self, name: &'static str, value: &str) -> Self {
        self.headers.push((name, value.to_owned()));
        self
    }

    /// Connects to any port. A failed TLS handshake shows at the first read or write.
    pub fn connect(&self, address: &str) -> io::Result<Box<dyn Connection>> {
        let tcp = TcpStream::connect(address)?;
        tcp.set_nodelay(true)?;
        tcp.set_read_timeout(Some(TIMEOUT))?;
        let Some(config) = self.tls() else {
            return Ok(Box::new(tcp));
        };
        let session = ClientConnection::new(config, server_name()).map_err(io::Error::other)?;
        Ok(Box::new(StreamOwned::new(session, tcp)))
    }

    /// Runs `calls` over a new connection to a gRPC port. Blocks, and so must not run within a runtime.
    pub fn call<T>(
        &self,
        address: &str,
        calls: impl AsyncFnOnce(Api) -> T,
    ) -> Result<T, tonic::transport::Error> {
        let runtime = Builder::new_current_thread().enable_all().build();
        runtime.expect("a runtime starts").block_on(async {
            let api = Api::connect_as(address, self).await?;
            let done = tokio::time::timeout(TIMEOUT, calls(api)).await;
            Ok(done.expect("the calls end in time"))
        })
    }

    /// This client's principal at a broker. The error is a refusal's reason, or why the connection failed.
    pub fn principal_at(&self, address: &str) -> Result<String, String> {
        let asked = self.call(address, async |mut api| {
            api.security.who_am_i(WhoAmIRequest {}).await
        });
        match asked {
            Ok(Ok(answer)) => Ok(answer.into_inner().principal),
            Ok(Err(status)) => Err(match Error::from_status(&status).known_reason() {
                Some(reason) => reason.as_str().to_owned(),
                None => format!("{status:?}"),
            }),
            Err(error) => Err(format!("{error:?}")),
        }
    }

    pub(super) async fn channel(&self, address: &str) -> Result<Channel, tonic::transport::Error> {
        let endpoint = Endpoint::from_shared(format!("http://{address}"))?
            .connect_timeout(Duration::from_secs(5));
        let Some(config) = self.tls() else {
            return endpoint.connect().await;
        };
        let address = address.to_owned();
        let connector = service_fn(move |_: Uri| dial(address.clone(), config.clone()));
        endpoint.connect_with_connector(connector).await
    }

    // rustls deprecates its ring provider for lacking post-quantum key exchange.
    #[allow(deprecated)]
    fn tls(&self) -> Option<Arc<ClientConfig>> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates(self.ca.as_ref()?));
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("ring serves the default versions")
            .with_root_certificates(roots);
        let Some(pem) = &self.identity else {
            return Some(Arc::new(config.with_no_client_auth()));
        };
        let key = PrivateKeyDer::from_pem_slice(pem.as_bytes()).expect("a private key");
        let config = config.with_client_auth_cert(certificates(pem), key);
        Some(Arc::new(config.expect("the key is the certificate's")))
    }
}

async fn dial(
    address: String,
    config: Arc<ClientConfig>,
) -> io::Result<TokioIo<tokio_rustls::client::TlsStream<tokio::net::TcpStream>>> {
    let tcp = tokio::net::TcpStream::connect(address).await?;
    tcp.set_nodelay(true)?;
    let connecting = TlsConnector::from(config).connect(server_name(), tcp);
    connecting.await.map(TokioIo::new)
}

fn certificates(pem: &str) -> Vec<CertificateDer<'static>> {
    let parsed: Result<_, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    parsed.expect("certificates in PEM")
}

/// A name that every broker's certificate has.
fn server_name() -> ServerName<'static> {
    ServerName::try_from("localhost").expect("a host name")
}
