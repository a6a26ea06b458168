//! TLS for the load generators.

use std::io::{BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;

use anyhow::{Context, Result};
use model::access::Secret;
use rustls::client::Resumption;
use rustls::crypto::ring::kx_group;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ClientConnection, RootCertStore};

/// The read buffer below TLS. Without one, rustls makes a system call for every 4 KiB.
pub(super) const READ_BYTES: usize = 64 << 10;

/// How a load reaches a server. A bare address means plaintext.
#[derive(Clone)]
pub(crate) struct Route {
    pub(crate) address: SocketAddr,
    pub(crate) tls: Option<Arc<ClientConfig>>,
}

impl From<SocketAddr> for Route {
    fn from(address: SocketAddr) -> Self {
        Self { address, tls: None }
    }
}

/// Trusts `authority`, presents `identity` (a certificate and its key) and never resumes a session. All are PEM.
pub(crate) fn client_config(
    authority: &str,
    identity: Option<(&str, &Secret)>,
) -> Result<Arc<ClientConfig>> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(authority.as_bytes())?)?;
    // rustls deprecates its ring provider for lacking post-quantum key exchange.
    #[allow(deprecated)]
    let provider = Arc::new(rustls::crypto::CryptoProvider {
        // The order of OpenSSL, Java and Go.
        kx_groups: vec![kx_group::X25519, kx_group::SECP256R1, kx_group::SECP384R1],
        ..rustls::crypto::ring::default_provider()
    });
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots);
    let mut config = match identity {
        None => builder.with_no_client_auth(),
        Some((certificate, key)) => builder.with_client_auth_cert(
            vec![CertificateDer::from_pem_slice(certificate.as_bytes())?],
            PrivateKeyDer::from_pem_slice(key.expose().as_bytes())?,
        )?,
    };
    config.resumption = Resumption::disabled();
    Ok(Arc::new(config))
}

/// A TLS session on a blocking socket.
pub(super) struct BlockingTls {
    session: ClientConnection,
    socket: BufReader<TcpStream>,
}

impl BlockingTls {
    /// Completes the handshake.
    pub(super) fn start(config: Arc<ClientConfig>, socket: &TcpStream) -> Result<Self> {
        let mut socket = socket.try_clone()?;
        let mut session = ClientConnection::new(config, socket.peer_addr()?.ip().into())?;
        // `send` empties the buffer before it returns.
        session.set_buffer_limit(None);
        while session.is_handshaking() {
            let step = session.complete_io(&mut socket);
            step.context("the TLS handshake")?;
        }
        let socket = BufReader::with_capacity(READ_BYTES, socket);
        Ok(Self { session, socket })
    }

    pub(super) fn send(&mut self, bytes: &[u8]) -> Result<()> {
        self.session.writer().write_all(bytes)?;
        while self.session.wants_write() {
            self.session.write_tls(self.socket.get_mut())?;
        }
        Ok(())
    }

    /// Waits for plaintext, appends it and returns its size; 0 once the server has closed the connection.
    pub(super) fn receive(&mut self, into: &mut Vec<u8>) -> Result<usize> {
        while self.session.read_tls(&mut self.socket)? > 0 {
            let state = self.session.process_new_packets()?;
            let (from, bytes) = (into.len(), state.plaintext_bytes_to_read());
            if bytes > 0 {
                into.resize(from + bytes, 0);
                self.session.reader().read_exact(&mut into[from..])?;
                return Ok(bytes);
            }
        }
        Ok(0)
    }
}
