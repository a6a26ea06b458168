//! The rustls configurations that follow from one state of the files. A handshake uses one state from start to end.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use model::Timestamp;
use model::access::ClientCertificate;
use rustls::client::{ResolvesClientCert, Resumption};
use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::kx_group;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ClientHello, NoServerSessionStorage, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, RootCertStore, ServerConfig, SignatureScheme};

use crate::{BROKER_NAME, ClusterKey, TlsError, TlsSettings, identity};

/// Everything that handshakes need. The default offers no TLS.
#[derive(Default)]
pub(crate) struct TlsConfigs {
    pub(crate) cluster: Option<ClusterConfigs>,
    /// Client ports, with the operator's certificate.
    pub(crate) operator: Option<ServerConfig>,
    /// Trusts the operator's client CAs alone.
    client_ca: Option<Arc<dyn ClientCertVerifier>>,
}

/// The part that needs a cluster key.
pub(crate) struct ClusterConfigs {
    pub(crate) key: Arc<ClusterKey>,
    /// When the broker's certificate expires.
    pub(crate) expires: Timestamp,
    pub(crate) peer_port: Arc<ServerConfig>,
    /// Client ports, with the broker's certificate.
    client_port: ServerConfig,
    dial: ClientConfig,
    certified: Arc<CertifiedKey>,
    /// Trusts the cluster key alone.
    verifier: Arc<dyn ClientCertVerifier>,
}

impl TlsConfigs {
    /// Issues a new certificate for the broker if there is a cluster key.
    pub(crate) fn new(
        settings: &TlsSettings,
        key: Option<&Arc<ClusterKey>>,
        operator: Option<&Arc<CertifiedKey>>,
        client_ca: &[CertificateDer<'static>],
        now: Timestamp,
    ) -> Result<Self, TlsError> {
        let trusted = [key.map_or(&[][..], |key| key.authorities()), client_ca].concat();
        let optional = if trusted.is_empty() {
            WebPkiClientVerifier::no_client_auth()
        } else {
            WebPkiClientVerifier::builder_with_provider(root_store(&trusted)?, provider())
                .allow_unauthenticated()
                .build()?
        };
        let cluster = key.map(|key| ClusterConfigs::new(settings, key, &optional, now));
        let operator = operator.map(|certified| server_config(certified, &optional));
        let client_ca = (!client_ca.is_empty()).then(|| mandatory_verifier(client_ca));
        Ok(Self {
            cluster: cluster.transpose()?,
            operator: operator.transpose()?,
            client_ca: client_ca.transpose()?,
        })
    }

    /// The configuration of a client port, with the first of `protocols` that the client offers.
    pub(crate) fn for_client(
        &self,
        hello: &ClientHello<'_>,
        protocols: &[&str],
    ) -> Option<Arc<ServerConfig>> {
        let own = self.cluster.as_ref().map(|cluster| &cluster.client_port);
        let config = match hello.server_name() {
            Some(BROKER_NAME) => own.or(self.operator.as_ref()),
            _ => self.operator.as_ref().or(own),
        };
        let mut config = config?.clone();
        // rustls fails a client that shares no protocol with a server, unless the server lists none.
        let offered: Vec<&[u8]> = hello.alpn().into_iter().flatten().collect();
        let mut protocols = protocols.iter().map(|name| name.as_bytes());
        let agreed = protocols.find(|name| offered.contains(name));
        config.alpn_protocols = agreed.into_iter().map(<[u8]>::to_vec).collect();
        Some(Arc::new(config))
    }

    /// The owner of a client's chain; `None` if it names none. The handshake has verified the chain against all CAs
    /// together, but only the kind of CA decides what a certificate can claim, so each kind verifies it again.
    pub(crate) fn identify(
        &self,
        chain: &[CertificateDer<'static>],
        now: UnixTime,
    ) -> Result<Option<ClientCertificate>, rustls::Error> {
        let Some((leaf, intermediates)) = chain.split_first() else {
            return Ok(None);
        };
        if let Some(cluster) = &self.cluster
            && cluster.verifier.verify_client_cert(leaf, &[], now).is_ok()
        {
            return Ok(identity::of_cluster_key(leaf));
        }
        let verifier = (self.client_ca.as_ref()).ok_or(CertificateError::UnknownIssuer)?;
        verifier.verify_client_cert(leaf, intermediates, now)?;
        Ok(identity::of_client_ca(leaf))
    }
}

impl ClusterConfigs {
    fn new(
        settings: &TlsSettings,
        key: &Arc<ClusterKey>,
        optional: &Arc<dyn ClientCertVerifier>,
        now: Timestamp,
    ) -> Result<Self, TlsError> {
        let issued = key.issue_broker(settings.broker, &settings.names, now)?;
        let chain = vec![issued.certificate.der().clone()];
        let certified = CertifiedKey::from_der(chain, issued.key.into(), &provider())?;
        let certified = Arc::new(certified);
        let verifier = mandatory_verifier(key.authorities())?;
        let mut dial = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()?
            .with_root_certificates(root_store(key.authorities())?)
            .with_no_client_auth();
        dial.resumption = Resumption::disabled();
        Ok(Self {
            key: key.clone(),
            expires: issued.expires,
            peer_port: Arc::new(server_config(&certified, &verifier)?),
            client_port: server_config(&certified, optional)?,
            dial,
            certified,
            verifier,
        })
    }

    /// The configuration of one dial, and the certificate that it offers.
    pub(crate) fn for_dial(&self) -> (Arc<ClientConfig>, Arc<OfferedCertificate>) {
        let offered = Arc::new(OfferedCertificate {
            certified: self.certified.clone(),
            was_sent: AtomicBool::new(false),
        });
        let mut config = self.dial.clone();
        config.client_auth_cert_resolver = offered.clone();
        (Arc::new(config), offered)
    }
}

/// Sends the broker's certificate only to a server that names its CA as trusted. A TLS 1.3 client finishes the
/// handshake before the server has verified it, so it would otherwise learn of a refusal only at its first read.
#[derive(Debug)]
pub(crate) struct OfferedCertificate {
    certified: Arc<CertifiedKey>,
    was_sent: AtomicBool,
}

impl OfferedCertificate {
    pub(crate) fn was_sent(&self) -> bool {
        self.was_sent.load(Ordering::Acquire)
    }
}

impl ResolvesClientCert for OfferedCertificate {
    fn resolve(&self, trusted: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let leaf = identity::parse(self.certified.cert.first()?).ok()?;
        let is_trusted = trusted.contains(&leaf.issuer().as_raw());
        self.was_sent.store(is_trusted, Ordering::Release);
        is_trusted.then(|| self.certified.clone())
    }

    fn has_certs(&self) -> bool {
        true
    }
}

fn server_config(
    certified: &Arc<CertifiedKey>,
    verifier: &Arc<dyn ClientCertVerifier>,
) -> Result<ServerConfig, TlsError> {
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()?
        .with_client_cert_verifier(verifier.clone())
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(certified.clone())));
    // A resumed session would outlive the expiry of its certificate and the removal of its CA.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}

fn mandatory_verifier(
    authorities: &[CertificateDer<'static>],
) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    let roots = root_store(authorities)?;
    Ok(WebPkiClientVerifier::builder_with_provider(roots, provider()).build()?)
}

pub(crate) fn root_store(
    authorities: &[CertificateDer<'static>],
) -> Result<Arc<RootCertStore>, TlsError> {
    let mut roots = RootCertStore::empty();
    for authority in authorities {
        let added = roots.add(authority.clone());
        added.map_err(|_| TlsError::MalformedCertificate)?;
    }
    Ok(Arc::new(roots))
}

// rustls deprecates its ring provider for lacking post-quantum key exchange.
#[allow(deprecated)]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(CryptoProvider {
        // Without P-384: a rustls server picks it whenever the client lists it, at 3 ms and one more round trip per
        // handshake. Every client has P-256 (RFC 8446 §9.1).
        kx_groups: vec![kx_group::X25519, kx_group::SECP256R1],
        ..rustls::crypto::ring::default_provider()
    })
}
