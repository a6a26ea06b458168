//! Verifies signed JSON Web Tokens (RFC 7515, RFC 7519, RFC 8725) against one issuer's public keys.
//!
//! Only the configured keys count: the headers `jwk`, `jku`, `x5c` and `x5u` are ignored. Claims are not parsed before
//! the signature is verified.

mod claims;
mod error;
mod jwks;
mod key;
mod pem;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use model::Timestamp;
use model::access::Secret;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

pub use error::{JwtError, JwtKeysError};

use key::{IssuerKey, JwtAlgorithm};

/// The longest token, in bytes.
const TOKEN_BYTES_MAX: usize = 32 << 10;

/// The most usable keys. A token without a key id costs one verification for each.
const KEYS_MAX: usize = 64;

/// What a token's claims must say.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JwtSettings {
    /// The value of `iss`.
    pub issuer: String,
    /// The value of the audience claim, or one of its values.
    pub audience: String,
    /// The top-level claim that holds the audience, usually `aud`.
    pub audience_claim: String,
    /// The top-level claim that holds the user name.
    pub user_claim: String,
}

/// What a valid token proves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifiedJwt {
    /// The value of the user claim. Not empty, but not necessarily a valid user name.
    pub user: String,
    /// The first instant at which the token is invalid.
    pub expires: Timestamp,
}

/// An issuer's keys, and the claims that its tokens must have.
#[derive(Clone, Debug)]
pub struct JwtVerifier {
    keys: Vec<IssuerKey>,
    settings: JwtSettings,
}

#[derive(Deserialize)]
struct JoseHeader {
    alg: String,
    kid: Option<String>,
    crit: Option<IgnoredAny>,
}

impl JwtVerifier {
    /// Reads a JWKS, or public keys and certificates in PEM. Keys that cannot verify a supported algorithm are skipped.
    /// A certificate only carries its key: its validity is not checked.
    ///
    /// # Errors
    /// The file is damaged, or has no usable key or too many.
    pub fn new(keys: &[u8], settings: JwtSettings) -> Result<Self, JwtKeysError> {
        let text = model::text::decode_lossy(keys);
        let text = text.trim_start();
        let keys = match text.starts_with('{') {
            true => jwks::read(text)?,
            false => pem::read(text)?,
        };
        match keys.len() {
            0 => Err(JwtKeysError::NoUsableKey),
            1..=KEYS_MAX => Ok(Self { keys, settings }),
            found => Err(JwtKeysError::TooManyKeys {
                found,
                limit: KEYS_MAX,
            }),
        }
    }

    /// Verifies a token's signature, then its claims.
    ///
    /// # Errors
    /// See [`JwtError`]. Its text may be sent to the client.
    pub fn verify(&self, token: &Secret, now: Timestamp) -> Result<VerifiedJwt, JwtError> {
        let token = token.expose();
        if token.len() > TOKEN_BYTES_MAX {
            return Err(JwtError::TooLong {
                limit: TOKEN_BYTES_MAX,
            });
        }
        let (signed, signature) = token.rsplit_once('.').ok_or(JwtError::Malformed)?;
        let (header, payload) = signed.split_once('.').ok_or(JwtError::Malformed)?;
        let header: JoseHeader = decode_json(header)?;
        let algorithm = JwtAlgorithm::named(&header.alg).ok_or(JwtError::UnsupportedAlgorithm)?;
        if header.crit.is_some() {
            return Err(JwtError::CriticalHeader);
        }
        let signature = decode(signature)?;
        let fits = |key: &&IssuerKey| key.fits(algorithm, header.kid.as_deref());
        let mut keys = self.keys.iter().filter(fits).peekable();
        if keys.peek().is_none() {
            return Err(JwtError::UnknownKey);
        }
        if !keys.any(|key| {
            key.material
                .verifies(algorithm, signed.as_bytes(), &signature)
        }) {
            return Err(JwtError::BadSignature);
        }
        let payload: claims::JwtClaims = decode_json(payload)?;
        claims::check(&payload, &self.settings, now)
    }
}

fn decode(part: &str) -> Result<Vec<u8>, JwtError> {
    URL_SAFE_NO_PAD
        .decode(part)
        .map_err(|_| JwtError::Malformed)
}

fn decode_json<T: DeserializeOwned>(part: &str) -> Result<T, JwtError> {
    let json = decode(part)?;
    serde_json::from_slice(&json).map_err(|_| JwtError::Malformed)
}

#[cfg(test)]
mod tests;
