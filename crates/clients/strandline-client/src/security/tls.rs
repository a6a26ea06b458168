//! The TLS handshake with a broker, and its errors.

use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use model::access::Secret;
use rpc::{ExitClass, Reason, Retry};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, WebPkiServerVerifier, verify_server_name};
use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::kx_group;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    AlertDescription, CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore,
    SignatureScheme,
};
use tokio::io::AsyncBufReadExt;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::Code;

use super::source::RenewedSecret;
use super::{ClientSecurity, ConnectError};
use crate::connector::DialError;
use crate::refusal::Refusal;

/// The reason of a [`Refusal`] for a handshake that would fail again. No broker sends it.
pub(crate) const TLS_FAILED: &str = "TLS_FAILED";

/// A name in every certificate that brokers make from the cluster key.
const BROKER_NAME: &str = "broker.strandline.internal";

/// How long to wait for the broker's verdict on a client certificate. A proxy may stay silent until the client writes.
const VERDICT_WAIT: Duration = Duration::from_millis(500);

/// Wraps TCP connections in TLS.
#[derive(Debug)]
pub(crate) struct TlsDialer {
    ca: Option<RenewedSecret>,
    identity: Option<(RenewedSecret, RenewedSecret)>,
    /// The texts that were last read, and the last configuration that was valid.
    built: Mutex<(PemTexts, Arc<ClientConfig>)>,
}

#[derive(Debug, PartialEq, Eq)]
struct PemTexts {
    ca: Option<Secret>,
    identity: Option<(Secret, Secret)>,
}

impl TlsDialer {
    pub(crate) fn new(security: &ClientSecurity) -> Result<Self, ConnectError> {
        let ca = security.ca.as_ref().map(RenewedSecret::open).transpose()?;
        let identity = match &security.identity {
            Some((chain, key)) => Some((RenewedSecret::open(chain)?, RenewedSecret::open(key)?)),
            None => None,
        };
        let texts = PemTexts::read(ca.as_ref(), identity.as_ref());
        let config = texts.config()?;
        Ok(Self {
            ca,
            identity,
            built: Mutex::new((texts, config)),
        })
    }

    /// Fails with a [`Refusal`] if another attempt would fail too.
    pub(crate) async fn handshake(
        &self,
        address: &str,
        stream: TcpStream,
        limit: Duration,
    ) -> Result<TlsStream<TcpStream>, DialError> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned())?;
        let connecting = TlsConnector::from(self.config()).connect(name, stream);
        let connected = timeout(limit, connecting).await;
        let connected = connected
            .map_err(|_| io::Error::new(ErrorKind::TimedOut, "TLS handshake timed out"))?;
        let mut stream = connected.map_err(|error| self.explain(address, &error))?;
        if self.identity.is_some() {
            // In TLS 1.3 the broker checks the certificate after the client's handshake has ended. It then sends an
            // alert or its HTTP/2 settings; hyper would report the alert as a broken connection.
            if let Ok(Err(error)) = timeout(VERDICT_WAIT, stream.fill_buf()).await {
                return Err(self.explain(address, &error));
            }
        }
        Ok(stream)
    }

    /// The configuration for the files' current content. A certificate and its key are replaced one after the other,
    /// so an invalid state leaves the previous configuration in use.
    fn config(&self) -> Arc<ClientConfig> {
        let texts = PemTexts::read(self.ca.as_ref(), self.identity.as_ref());
        let mut built = self.built.lock().unwrap_or_else(PoisonError::into_inner);
        if built.0 != texts {
            match texts.config() {
                Ok(config) => built.1 = config,
                Err(error) => {
                    tracing::warn!(%error, "TLS files are invalid, using the previous ones")
                }
            }
            built.0 = texts;
        }
        built.1.clone()
    }

    fn explain(&self, address: &str, error: &io::Error) -> DialError {
        let inner = error.get_ref();
        let Some(error) = inner.and_then(|inner| inner.downcast_ref::<rustls::Error>()) else {
            let cause = format!(
                "the connection ended during the TLS handshake ({error}): the broker is stopping, or has no TLS"
            );
            return io::Error::other(cause).into();
        };
        let (code, reason) = match error {
            rustls::Error::AlertReceived(alert) if is_about_certificate(*alert) => {
                (Code::Unauthenticated, Reason::NotProven.as_str())
            }
            _ => (Code::FailedPrecondition, TLS_FAILED),
        };
        Box::new(Refusal {
            code,
            reason: reason.to_owned(),
            message: format!("the broker at {address} {}", self.problem(error)),
            metadata: [("address".to_owned(), address.to_owned())].into(),
            retry: Retry::Never,
            exit_class: ExitClass::Refused,
        })
    }

    fn problem(&self, error: &rustls::Error) -> String {
        use CertificateError::{BadSignature, UnknownIssuer};
        use rustls::Error::{AlertReceived, InvalidCertificate, InvalidMessage};
        match error {
            InvalidCertificate(UnknownIssuer | BadSignature) => format!(
                "has a certificate of an unknown CA, not of {}; set `ca` to the cluster's, which \
                 `strand security ca` prints",
                match self.ca {
                    Some(_) => "the one in `ca`",
                    None => "one that this system trusts",
                }
            ),
            InvalidCertificate(cause) if is_wrong_name(cause) => format!(
                "has a certificate for another name ({cause}); connect by one of its names, or add this one to it"
            ),
            error if is_ca_certificate(error) => {
                "has a self-signed certificate that is not trusted; set `ca` to that certificate"
                    .to_owned()
            }
            InvalidCertificate(cause) => format!("has an invalid certificate: {cause}"),
            InvalidMessage(_) => {
                "does not use TLS, which credentials need; start it with --cluster-key, or connect \
                                  without TLS and credentials"
                    .to_owned()
            }
            AlertReceived(alert) if is_about_certificate(*alert) => format!(
                "did not accept a client certificate ({alert:?}): it is missing, expired or of a CA that the broker \
                 does not trust; `strand security cert USER` makes a new one"
            ),
            error => format!("failed the TLS handshake: {error}"),
        }
    }
}

fn is_about_certificate(alert: AlertDescription) -> bool {
    matches!(
        alert,
        AlertDescription::BadCertificate
            | AlertDescription::UnsupportedCertificate
            | AlertDescription::CertificateRevoked
            | AlertDescription::CertificateExpired
            | AlertDescription::CertificateUnknown
            | AlertDescription::CertificateRequired
            | AlertDescription::UnknownCA
            | AlertDescription::AccessDenied
            | AlertDescription::DecryptError
    )
}

/// Whether the server's own certificate is marked as a CA's, as `openssl req -x509` does. webpki reports this only for
/// one that is valid now, and rustls has no variant for it.
fn is_ca_certificate(error: &rustls::Error) -> bool {
    matches!(error, rustls::Error::InvalidCertificate(CertificateError::Other(cause))
        if format!("{cause:?}").contains("CaUsedAsEndEntity"))
}

fn is_wrong_name(error: &CertificateError) -> bool {
    matches!(
        error,
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. }
    )
}

impl PemTexts {
    fn read(ca: Option<&RenewedSecret>, identity: Option<&(RenewedSecret, RenewedSecret)>) -> Self {
        Self {
            ca: ca.map(RenewedSecret::current),
            identity: identity.map(|(chain, key)| (chain.current(), key.current())),
        }
    }

    fn config(&self) -> Result<Arc<ClientConfig>, ConnectError> {
        // The process may have another default provider, or none.
        #[allow(deprecated, reason = "ring has no post-quantum key exchange")]
        let provider = Arc::new(CryptoProvider {
            // Brokers do not offer P-384, wherever it stands in this list. It is here for proxies that require it.
            kx_groups: vec![kx_group::X25519, kx_group::SECP256R1, kx_group::SECP384R1],
            ..rustls::crypto::ring::default_provider()
        });
        let verifier = self.verifier(provider.clone())?;
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| ConnectError::invalid("TLS", error))?
            .dangerous()
            .with_custom_certificate_verifier(verifier);
        let mut config = match &self.identity {
            None => builder.with_no_client_auth(),
            Some((chain, key)) => {
                let what = "the client certificate";
                let key = PrivateKeyDer::from_pem_slice(key.expose().as_bytes());
                let no_key = "its key is not an unencrypted private key in PEM format";
                let key = key.map_err(|_| ConnectError::invalid(what, no_key))?;
                let config = builder.with_client_auth_cert(certificates(what, chain)?, key);
                config.map_err(|error| ConnectError::invalid(what, error))?
            }
        };
        config.alpn_protocols = vec![b"h2".to_vec()];
        // A resumed session would skip the check of both certificates.
        config.resumption = Resumption::disabled();
        Ok(Arc::new(config))
    }

    fn verifier(
        &self,
        provider: Arc<CryptoProvider>,
    ) -> Result<Arc<dyn ServerCertVerifier>, ConnectError> {
        let mut roots = RootCertStore::empty();
        let trusted = self.ca.as_ref().map(|ca| certificates("the CA", ca));
        let trusted = trusted.transpose()?;
        let none = match &trusted {
            Some(trusted) => {
                roots.add_parsable_certificates(trusted.iter().cloned());
                "it has no valid certificate"
            }
            None => {
                roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
                "none is set, and this system has no root certificates; set the one that `strand security ca` prints"
            }
        };
        let by_name =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build();
        let by_name = by_name.map_err(|_| ConnectError::invalid("the CA", none))?;
        let Some(trusted) = trusted else {
            return Ok(by_name);
        };
        Ok(Arc::new(AnyAddressVerifier { by_name, trusted }))
    }
}

/// The parser's errors are dropped, because they can quote a line of a key.
fn certificates(
    what: &'static str,
    pem: &Secret,
) -> Result<Vec<CertificateDer<'static>>, ConnectError> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.expose().as_bytes()).collect();
    let all = all.ok().filter(|all| !all.is_empty());
    all.ok_or_else(|| ConnectError::invalid(what, "it is not a certificate in PEM format"))
}

/// The usual verification, which also accepts [`BROKER_NAME`] in place of the dialled name, and a server that shows a
/// trusted certificate itself.
#[derive(Debug)]
struct AnyAddressVerifier {
    by_name: Arc<WebPkiServerVerifier>,
    trusted: Vec<CertificateDer<'static>>,
}

impl ServerCertVerifier for AnyAddressVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        dialled: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let verify = |name: &ServerName<'_>| match (self.by_name).verify_server_cert(
            certificate,
            intermediates,
            name,
            ocsp,
            now,
        ) {
            Err(error)
                if is_ca_certificate(&error)
                    && self.trusted.iter().any(|one| one == certificate) =>
            {
                verify_server_name(&ParsedCertificate::try_from(certificate)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            verdict => verdict,
        };
        verify(dialled).or_else(|error| {
            let broker = ServerName::try_from(BROKER_NAME).ok();
            broker.and_then(|name| verify(&name).ok()).ok_or(error)
        })
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.by_name
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.by_name
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.by_name.supported_verify_schemes()
    }
}
