//! How a certificate names its owner. The caller must have verified the certificate.
//!
//! | issuer | owner | named by |
//! |---|---|---|
//! | cluster key | broker | URI `strandline:broker:ID` |
//! | cluster key | user | common name, and URI `strandline:user:SERIAL` |
//! | operator's CA | user | common name |

use model::access::{ClientCertificate, UserName};
use model::{BrokerId, Timestamp};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;

use crate::TlsError;

pub(crate) const BROKER_URI: &str = "strandline:broker:";
pub(crate) const USER_URI: &str = "strandline:user:";

/// The owner of a certificate that the cluster key has signed.
pub(crate) fn of_cluster_key(der: &[u8]) -> Option<ClientCertificate> {
    let certificate = parse(der).ok()?;
    let names = certificate.subject_alternative_name().ok()??;
    let uri = (names.value.general_names.iter()).find_map(|name| match name {
        GeneralName::URI(uri) => Some(*uri),
        _ => None,
    })?;
    if let Some(id) = uri.strip_prefix(BROKER_URI) {
        return Some(ClientCertificate::Broker(BrokerId::new(id.parse().ok()?)));
    }
    Some(ClientCertificate::User {
        name: common_name(&certificate)?,
        serial: Some(uri.strip_prefix(USER_URI)?.parse().ok()?),
        expires: expiry(&certificate),
    })
}

/// The owner of a certificate that the operator's CA has signed. Its URIs mean nothing.
pub(crate) fn of_client_ca(der: &[u8]) -> Option<ClientCertificate> {
    let certificate = parse(der).ok()?;
    Some(ClientCertificate::User {
        name: common_name(&certificate)?,
        serial: None,
        expires: expiry(&certificate),
    })
}

/// A certificate is valid throughout its last second (RFC 5280 §4.1.2.5).
fn expiry(certificate: &X509Certificate<'_>) -> Timestamp {
    let last_second = certificate.validity().not_after.timestamp();
    Timestamp::from_millis(last_second.saturating_add(1).saturating_mul(1000))
}

pub(crate) fn parse(der: &[u8]) -> Result<X509Certificate<'_>, TlsError> {
    match x509_parser::parse_x509_certificate(der) {
        Ok((_, certificate)) => Ok(certificate),
        Err(_) => Err(TlsError::MalformedCertificate),
    }
}

/// `None` unless there is exactly one: a CA may have checked another than the first.
fn common_name(certificate: &X509Certificate<'_>) -> Option<UserName> {
    let mut names = certificate.subject().iter_common_name();
    match (names.next(), names.next()) {
        (Some(name), None) => UserName::new(name.as_str().ok()?).ok(),
        _ => None,
    }
}
