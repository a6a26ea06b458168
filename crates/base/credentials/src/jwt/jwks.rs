//! Reads a JSON Web Key Set (RFC 7517). As its §5 asks, keys that are not understood are skipped.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde_json::Value;

use super::JwtKeysError;
use super::key::{IssuerKey, JwtAlgorithm, PublicKeyMaterial, UNCOMPRESSED};

#[derive(Deserialize)]
struct JwkSet {
    keys: Vec<Value>,
}

pub(super) fn read(text: &str) -> Result<Vec<IssuerKey>, JwtKeysError> {
    // serde's own message may quote the file, which could be a private key by mistake.
    let set = serde_json::from_str::<JwkSet>(text).map_err(|error| JwtKeysError::BadJwks {
        line: error.line(),
        column: error.column(),
    })?;
    Ok(set.keys.iter().filter_map(usable_key).collect())
}

fn usable_key(jwk: &Value) -> Option<IssuerKey> {
    let is_for_signatures = jwk
        .get("use")
        .is_none_or(|usage| usage.as_str() == Some("sig"));
    let may_verify = jwk
        .get("key_ops")
        .and_then(Value::as_array)
        .is_none_or(|operations| operations.iter().any(|one| one.as_str() == Some("verify")));
    let material = material(jwk)?;
    let algorithm = match text(jwk, "alg") {
        Some(name) => Some(JwtAlgorithm::named(name).filter(|named| material.fits(*named))?),
        None => None,
    };
    (is_for_signatures && may_verify && material.is_usable()).then(|| IssuerKey {
        id: text(jwk, "kid").map(str::to_owned),
        algorithm,
        material,
    })
}

fn material(jwk: &Value) -> Option<PublicKeyMaterial> {
    match (text(jwk, "kty")?, text(jwk, "crv")) {
        ("RSA", _) => Some(PublicKeyMaterial::rsa(&bytes(jwk, "n")?, &bytes(jwk, "e")?)),
        ("EC", Some("P-256")) => point(jwk, 32).map(PublicKeyMaterial::P256),
        ("EC", Some("P-384")) => point(jwk, 48).map(PublicKeyMaterial::P384),
        ("OKP", Some("Ed25519")) => bytes(jwk, "x").map(PublicKeyMaterial::Ed25519),
        _ => None,
    }
}

/// Some issuers drop a coordinate's leading zeros.
fn point(jwk: &Value, coordinate_bytes: usize) -> Option<Vec<u8>> {
    let mut point = vec![UNCOMPRESSED];
    for coordinate in [bytes(jwk, "x")?, bytes(jwk, "y")?] {
        let zeros = coordinate_bytes.checked_sub(coordinate.len())?;
        point.resize(point.len() + zeros, 0);
        point.extend(coordinate);
    }
    Some(point)
}

fn text<'a>(jwk: &'a Value, member: &str) -> Option<&'a str> {
    jwk.get(member)?.as_str()
}

/// Some issuers pad.
fn bytes(jwk: &Value, member: &str) -> Option<Vec<u8>> {
    let encoded = text(jwk, member)?.trim_end_matches('=');
    URL_SAFE_NO_PAD.decode(encoded).ok()
}
