//! Reads public keys and certificates in PEM (RFC 7468), with any line ends, indentation and text between the blocks.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;
use x509_parser::public_key::RSAPublicKey;
use x509_parser::x509::SubjectPublicKeyInfo;

use super::JwtKeysError;
use super::key::{IssuerKey, PublicKeyMaterial};

// Object identifiers of RFC 3279, RFC 5480 and RFC 8410.
const RSA: &str = "1.2.840.113549.1.1.1";
const ELLIPTIC_CURVE: &str = "1.2.840.10045.2.1";
const P256: &str = "1.2.840.10045.3.1.7";
const P384: &str = "1.3.132.0.34";
const ED25519: &str = "1.3.101.112";

/// A damaged block refuses the whole file, which may be half written. Other kinds of blocks and keys are skipped.
pub(super) fn read(text: &str) -> Result<Vec<IssuerKey>, JwtKeysError> {
    let mut keys = Vec::new();
    for (index, block) in text.split("-----BEGIN ").skip(1).enumerate() {
        let damaged = || JwtKeysError::BadPem { block: index + 1 };
        let (label, rest) = block.split_once("-----").ok_or_else(damaged)?;
        let (body, _) = rest.split_once("-----END ").ok_or_else(damaged)?;
        let encoded: String = body.split_whitespace().collect();
        let der = STANDARD.decode(encoded).unwrap_or_default();
        let material = match label {
            "CERTIFICATE" => {
                let (_, certificate) = X509Certificate::from_der(&der).map_err(|_| damaged())?;
                from_key_info(certificate.public_key())
            }
            "PUBLIC KEY" => {
                let (_, info) = SubjectPublicKeyInfo::from_der(&der).map_err(|_| damaged())?;
                from_key_info(&info)
            }
            "RSA PUBLIC KEY" => Some(from_pkcs1(&der).ok_or_else(damaged)?),
            _ => None,
        };
        if let Some(material) = material.filter(PublicKeyMaterial::is_usable) {
            keys.push(IssuerKey {
                id: None,
                algorithm: None,
                material,
            });
        }
    }
    Ok(keys)
}

fn from_key_info(info: &SubjectPublicKeyInfo<'_>) -> Option<PublicKeyMaterial> {
    let key = info.subject_public_key.data.to_vec();
    let kind = info.algorithm.algorithm.to_id_string();
    let parameters = info.algorithm.parameters.as_ref();
    let curve = parameters.and_then(|any| Some(any.as_oid().ok()?.to_id_string()));
    match (kind.as_str(), curve.as_deref()) {
        (RSA, _) => from_pkcs1(&key),
        (ELLIPTIC_CURVE, Some(P256)) => Some(PublicKeyMaterial::P256(key)),
        (ELLIPTIC_CURVE, Some(P384)) => Some(PublicKeyMaterial::P384(key)),
        (ED25519, _) => Some(PublicKeyMaterial::Ed25519(key)),
        _ => None,
    }
}

fn from_pkcs1(der: &[u8]) -> Option<PublicKeyMaterial> {
    let (_, key) = RSAPublicKey::from_der(der).ok()?;
    Some(PublicKeyMaterial::rsa(key.modulus, key.exponent))
}
