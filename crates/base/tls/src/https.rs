//! TLS to a server outside the cluster, such as an identity provider.

use std::io;
use std::path::Path;
use std::sync::Arc;

use boxed::boxed;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, ClientConnection, Connection, DigitallySignedStruct,
    RootCertStore, SignatureScheme,
};
use tokio::net::TcpStream;

use crate::configs::provider;
use crate::files::read_authorities;
use crate::handshake::{HandshakeThreads, complete};
use crate::{Socket, TlsError};

/// Verifies servers by their name and a set of CAs.
#[derive(Debug)]
pub struct HttpsDialer(Arc<ClientConfig>);

impl HttpsDialer {
    /// Trusts only the certificates in the file `ca`, or without one the system's. Blocks.
    pub fn load(ca: Option<&Path>) -> Result<Self, TlsError> {
        let trusted = match ca {
            Some(path) => read_authorities(path)?,
            None => rustls_native_certs::load_native_certs().certs,
        };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(trusted.iter().cloned());
        if roots.is_empty() {
            return Err(TlsError::NoSystemRoots);
        }
        let by_chain = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider());
        let by_chain = by_chain.build()?;
        let config = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(HttpsVerifier { by_chain, trusted }))
            .with_no_client_auth();
        Ok(Self(Arc::new(config)))
    }

    /// Shakes hands with the server that `host` names. The caller bounds the time.
    #[boxed]
    pub async fn handshake(&self, host: &str, tcp: TcpStream) -> io::Result<Socket> {
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let begun = ClientConnection::new(self.0.clone(), name).map_err(io::Error::other)?;
        let done = complete(&tcp, Connection::Client(begun), &HandshakeThreads::new(1)).await;
        let connection = done.map_err(io::Error::other)?;
        Ok(Socket::encrypted(tcp, connection, None))
    }
}

/// The usual verification, which also accepts a server that shows a trusted certificate itself: `openssl req -x509`
/// marks a self-signed one as a CA.
#[derive(Debug)]
struct HttpsVerifier {
    by_chain: Arc<WebPkiServerVerifier>,
    trusted: Vec<CertificateDer<'static>>,
}

impl ServerCertVerifier for HttpsVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        match (self.by_chain).verify_server_cert(certificate, intermediates, name, ocsp, now) {
            // webpki reports this only for a certificate that is valid now. rustls has no variant for it.
            Err(rustls::Error::InvalidCertificate(CertificateError::Other(cause)))
                if format!("{cause:?}").contains("CaUsedAsEndEntity")
                    && self.trusted.iter().any(|one| one == certificate) =>
            {
                verify_server_name(&ParsedCertificate::try_from(certificate)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            verdict => verdict,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        (self.by_chain).verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        (self.by_chain).verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.by_chain.supported_verify_schemes()
    }
}
