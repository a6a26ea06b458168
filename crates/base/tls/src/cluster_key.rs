//! The cluster key, and the certificates that it issues.
//!
//! Certificates carry key identifiers, key usages and basic constraints, which OpenSSL's strict verification demands.

use std::fmt;
use std::net::IpAddr;
use std::time::{Duration, SystemTime};

use model::Timestamp;
use model::access::{Secret, UserName};
use rcgen::{
    BasicConstraints, Certificate, CertificateParams, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256,
    SanType,
};
use ring::rand::{SecureRandom, SystemRandom};
use rustls::pki_types::{CertificateDer, DnsName};
use time::OffsetDateTime;

use crate::TlsError;
use crate::identity::{self, BROKER_URI, USER_URI};
use crate::pem::{PemBlocks, encode_certificate};

/// The name that every broker's certificate has, and that brokers ask for (SNI) when they dial each other.
pub const BROKER_NAME: &str = "broker.strandline.internal";

const DAY_SECONDS: u64 = 24 * 60 * 60;
const AUTHORITY_LIFETIME: Duration = Duration::from_secs(36_525 * DAY_SECONDS);
const BROKER_LIFETIME: Duration = Duration::from_secs(30 * DAY_SECONDS);
/// A certificate is valid this long before it was issued, for machines whose clocks are behind.
const BACKDATED_BY: Duration = Duration::from_secs(DAY_SECONDS);

/// The secret that all brokers share: one or more CAs. The first signs and all are trusted, so a key is rotated in
/// three steps: append the new one, move it to the front, remove the old one.
pub struct ClusterKey {
    authorities: Vec<CertificateDer<'static>>,
    issuer: Issuer<'static, KeyPair>,
    expires: Timestamp,
}

/// A new certificate with its private key.
pub(crate) struct IssuedCertificate {
    pub(crate) certificate: Certificate,
    pub(crate) key: KeyPair,
    pub(crate) expires: Timestamp,
}

impl ClusterKey {
    /// A new key as PEM: a CA certificate (ECDSA P-256, valid for 100 years) and its private key.
    pub fn generate() -> Result<Secret, TlsError> {
        // Verifiers look up an issuer by name, so the CAs of a rotation must differ in it.
        let mut suffix = [0; 8];
        let filled = SystemRandom::new().fill(&mut suffix);
        filled.map_err(|_| rcgen::Error::RingUnspecified)?;
        let name = format!("Strandline cluster {:016x}", u64::from_be_bytes(suffix));
        let now = Timestamp::from_system_time(SystemTime::now());
        let mut params = params(&name, now, now.plus(AUTHORITY_LIFETIME))?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let key = new_key()?;
        let certificate = params.self_signed(&key)?;
        Ok(Secret::new(certificate.pem() + &key.serialize_pem()))
    }

    /// Reads one or more concatenated keys. Only the first certificate needs its private key.
    pub fn parse(pem: &[u8]) -> Result<Self, TlsError> {
        Self::from_blocks(&PemBlocks::parse(pem)?)
    }

    pub(crate) fn from_blocks(blocks: &PemBlocks) -> Result<Self, TlsError> {
        for certificate in &blocks.certificates {
            if !identity::parse(certificate)?.is_ca() {
                return Err(TlsError::NotAClusterKey);
            }
        }
        let first = (blocks.certificates.first()).ok_or(TlsError::NotAClusterKey)?;
        let parsed = identity::parse(first)?;
        let public_key: &[u8] = &parsed.public_key().subject_public_key.data;
        let key = (blocks.keys.iter())
            .filter_map(|key| KeyPair::try_from(key).ok())
            .find(|key| key.public_key_raw() == public_key)
            .ok_or(TlsError::NotAClusterKey)?;
        let expires = parsed.validity().not_after.timestamp();
        Ok(Self {
            authorities: blocks.certificates.clone(),
            issuer: Issuer::from_ca_cert_der(first, key)?,
            expires: Timestamp::from_millis(expires.saturating_mul(1_000)),
        })
    }

    /// The certificates of all CAs as PEM, without any private key.
    pub fn certificate_authority(&self) -> String {
        let authorities = self.authorities.iter();
        authorities.map(|der| encode_certificate(der)).collect()
    }

    pub(crate) fn authorities(&self) -> &[CertificateDer<'static>] {
        &self.authorities
    }

    /// Issues a certificate that serves a broker both as a server and as a client.
    pub(crate) fn issue_broker(
        &self,
        broker: u32,
        names: &[String],
        now: Timestamp,
    ) -> Result<IssuedCertificate, TlsError> {
        let mut alternatives = vec![SanType::URI(format!("{BROKER_URI}{broker}").try_into()?)];
        let always = [BROKER_NAME, "localhost", "127.0.0.1", "::1"];
        let hosts = names.iter().map(String::as_str).chain(always);
        for name in hosts.filter_map(host_name) {
            if !alternatives.contains(&name) {
                alternatives.push(name);
            }
        }
        let usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        let name = format!("Strandline broker {broker}");
        self.issue(&name, alternatives, usages, now, BROKER_LIFETIME)
    }

    /// Issues a client certificate. Without a `lifetime` it expires with the CA.
    pub(crate) fn issue_user(
        &self,
        user: &UserName,
        serial: u64,
        now: Timestamp,
        lifetime: Option<Duration>,
    ) -> Result<IssuedCertificate, TlsError> {
        let alternatives = vec![SanType::URI(format!("{USER_URI}{serial}").try_into()?)];
        let usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        let lifetime = lifetime.unwrap_or(Duration::MAX);
        self.issue(user.as_str(), alternatives, usages, now, lifetime)
    }

    fn issue(
        &self,
        name: &str,
        alternatives: Vec<SanType>,
        usages: Vec<ExtendedKeyUsagePurpose>,
        now: Timestamp,
        lifetime: Duration,
    ) -> Result<IssuedCertificate, TlsError> {
        let expires = now.plus(lifetime).min(self.expires);
        let mut params = params(name, now, expires)?;
        params.subject_alt_names = alternatives;
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = usages;
        params.use_authority_key_identifier_extension = true;
        let key = new_key()?;
        Ok(IssuedCertificate {
            certificate: params.signed_by(&key, &self.issuer)?,
            key,
            expires,
        })
    }
}

impl fmt::Debug for ClusterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterKey")
            .field("authorities", &self.authorities.len())
            .finish_non_exhaustive()
    }
}

fn params(name: &str, now: Timestamp, expires: Timestamp) -> Result<CertificateParams, TlsError> {
    let date = |time: Timestamp| {
        let seconds = time.as_millis().max(0) / 1_000;
        OffsetDateTime::from_unix_timestamp(seconds).map_err(|_| rcgen::Error::Time)
    };
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_before = date(now.minus(BACKDATED_BY))?;
    params.not_after = date(expires)?;
    Ok(params)
}

/// `None` for a wildcard bind address, and for a text that is neither an IP address nor a DNS name.
fn host_name(name: &str) -> Option<SanType> {
    if let Ok(address) = name.trim_matches(['[', ']']).parse::<IpAddr>() {
        return (!address.is_unspecified()).then_some(SanType::IpAddress(address));
    }
    let name = name.trim_end_matches('.').to_ascii_lowercase();
    DnsName::try_from(name.strip_prefix("*.").unwrap_or(&name)).ok()?;
    Some(SanType::DnsName(name.try_into().ok()?))
}

/// P-256, because ring has optimized code for it. rcgen's default, P-384, makes a handshake several times as costly.
fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_cluster_key_is_on_the_curve_p256() {
        let pem = ClusterKey::generate().unwrap();
        let key = &pem.expose()[pem.expose().find("-----BEGIN PRIVATE KEY").unwrap()..];
        assert_eq!(
            KeyPair::from_pem(key).unwrap().algorithm(),
            &PKCS_ECDSA_P256_SHA256
        );
    }
}
