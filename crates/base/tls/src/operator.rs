//! Validates what an operator supplies: a certificate that clients see, and the CAs of clients' certificates.

use std::sync::Arc;

use model::Timestamp;
use rustls::pki_types::CertificateDer;
use rustls::sign::CertifiedKey;
use x509_parser::certificate::Validity;
use x509_parser::extensions::GeneralName;
use x509_parser::x509::X509Version;

use crate::configs::{provider, root_store};
use crate::pem::PemBlocks;
use crate::{TlsError, identity};

/// A server certificate with its chain and its key.
pub(crate) struct OperatorCertificate {
    pub(crate) certified: Arc<CertifiedKey>,
    pub(crate) validity: Validity,
}

impl OperatorCertificate {
    pub(crate) fn from_blocks(blocks: &PemBlocks) -> Result<Self, TlsError> {
        let first = blocks.certificates.first().ok_or(TlsError::NoCertificate)?;
        let key = blocks.keys.first().ok_or(TlsError::NoKey)?;
        let parsed = identity::parse(first)?;
        if parsed.version() != X509Version::V3 {
            return Err(TlsError::OldVersion);
        }
        let key = provider().key_provider.load_private_key(key.clone_key());
        let key = key.map_err(|_| TlsError::UnsupportedKey)?;
        let certified = CertifiedKey::new(blocks.certificates.clone(), key);
        certified.keys_match().map_err(|error| match error {
            rustls::Error::InconsistentKeys(_) => TlsError::KeyMismatch,
            other => TlsError::Configure(other),
        })?;
        let names = parsed.subject_alternative_name().ok().flatten();
        if !names.is_some_and(|names| names.value.general_names.iter().any(is_host)) {
            return Err(TlsError::NoNames);
        }
        Ok(Self {
            certified: Arc::new(certified),
            validity: parsed.validity().clone(),
        })
    }

    /// Fails if the certificate has expired or is not valid yet.
    pub(crate) fn check_current(&self, now: Timestamp) -> Result<(), TlsError> {
        let (from, until) = (self.validity.not_before, self.validity.not_after);
        if (from.timestamp()..=until.timestamp()).contains(&(now.as_millis() / 1_000)) {
            return Ok(());
        }
        Err(TlsError::NotCurrent {
            from: from.to_string(),
            until: until.to_string(),
        })
    }
}

fn is_host(name: &GeneralName<'_>) -> bool {
    matches!(name, GeneralName::DNSName(_) | GeneralName::IPAddress(_))
}

/// The CAs of a `tls_client_ca` file.
pub(crate) fn client_authorities(
    blocks: &PemBlocks,
) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    if blocks.certificates.is_empty() {
        return Err(TlsError::NoCertificate);
    }
    root_store(&blocks.certificates)?;
    Ok(blocks.certificates.clone())
}
