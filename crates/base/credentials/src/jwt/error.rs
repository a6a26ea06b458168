//! Why a token or a file of keys is refused.

use thiserror::Error;

/// Why a JWT is refused. Only the variants from `BadClaim` on, which follow a valid signature, reveal claims or
/// settings.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum JwtError {
    #[error("the JWT is longer than {limit} bytes; have the issuer put fewer claims in it")]
    TooLong { limit: usize },
    #[error(
        "the token is not a signed JWT; send header, claims and signature in base64url, separated by dots"
    )]
    Malformed,
    #[error(
        "the JWT's algorithm is not accepted; use RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384 or EdDSA"
    )]
    UnsupportedAlgorithm,
    #[error(
        "the JWT has a `crit` header, and no extension is supported; have the issuer leave it out"
    )]
    CriticalHeader,
    #[error(
        "no key fits the JWT's `kid` and algorithm; check that `jwt_keys` gives the issuer's current keys"
    )]
    UnknownKey,
    #[error(
        "the JWT's signature is invalid; check that `jwt_keys` gives the issuer's current keys"
    )]
    BadSignature,
    #[error("the JWT's claim `{claim}` is missing or is not {wanted}; have the issuer set it")]
    BadClaim { claim: String, wanted: &'static str },
    #[error("the JWT expired {seconds} s ago; get a new one")]
    Expired { seconds: u64 },
    #[error("the JWT becomes valid in {seconds} s; check the clocks of the issuer and the broker")]
    NotYetValid { seconds: u64 },
    /// `found` is the claim as JSON, shortened.
    #[error("the JWT's issuer is {found}, not {wanted:?}; use that issuer or change `jwt_issuer`")]
    WrongIssuer { found: String, wanted: String },
    /// `found` is the claim as JSON, shortened.
    #[error(
        "the JWT's audience is {found}, not {wanted:?}; request that audience, or change `jwt_audience` or \
         `jwt_audience_claim`"
    )]
    WrongAudience { found: String, wanted: String },
}

/// Why an issuer's keys are refused.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum JwtKeysError {
    #[error(
        "it is not a JWKS (line {line}, column {column}); use the document at the issuer's `jwks_uri`, \
         a JSON object with the list `keys`"
    )]
    BadJwks { line: usize, column: usize },
    #[error("PEM block {block} of the file is truncated or damaged; copy it again")]
    BadPem { block: usize },
    #[error(
        "it has no usable key; give a JWKS, or public keys or certificates in PEM, with a signing key of type \
         RSA (2048 to 8192 bits), P-256, P-384 or Ed25519"
    )]
    NoUsableKey,
    #[error(
        "it has {found} keys, the limit is {limit}; remove those that the issuer no longer uses"
    )]
    TooManyKeys { found: usize, limit: usize },
}
