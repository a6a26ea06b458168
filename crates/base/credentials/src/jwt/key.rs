//! Public keys, and the signature algorithms that fit them (RFC 7518 §3, RFC 8037).

use std::ops::RangeInclusive;

use ring::signature::{
    self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};

/// The sizes of RSA moduli that ring verifies.
const MODULUS_BYTES: RangeInclusive<usize> = 256..=1024;

/// The first byte of an elliptic-curve point with both coordinates (SEC 1 §2.3.3).
pub(super) const UNCOMPRESSED: u8 = 4;

/// The accepted values of `alg`. `none` and HMAC are absent on purpose: the keys are public.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum JwtAlgorithm {
    Rs256,
    Rs384,
    Rs512,
    Ps256,
    Ps384,
    Ps512,
    Es256,
    Es384,
    EdDsa,
}

impl JwtAlgorithm {
    pub(super) fn named(name: &str) -> Option<Self> {
        match name {
            "RS256" => Some(Self::Rs256),
            "RS384" => Some(Self::Rs384),
            "RS512" => Some(Self::Rs512),
            "PS256" => Some(Self::Ps256),
            "PS384" => Some(Self::Ps384),
            "PS512" => Some(Self::Ps512),
            "ES256" => Some(Self::Es256),
            "ES384" => Some(Self::Es384),
            "EdDSA" => Some(Self::EdDsa),
            _ => None,
        }
    }

    fn rsa(self) -> Option<&'static RsaParameters> {
        match self {
            Self::Rs256 => Some(&signature::RSA_PKCS1_2048_8192_SHA256),
            Self::Rs384 => Some(&signature::RSA_PKCS1_2048_8192_SHA384),
            Self::Rs512 => Some(&signature::RSA_PKCS1_2048_8192_SHA512),
            Self::Ps256 => Some(&signature::RSA_PSS_2048_8192_SHA256),
            Self::Ps384 => Some(&signature::RSA_PSS_2048_8192_SHA384),
            Self::Ps512 => Some(&signature::RSA_PSS_2048_8192_SHA512),
            Self::Es256 | Self::Es384 | Self::EdDsa => None,
        }
    }
}

/// One key of the issuer.
#[derive(Clone, Debug)]
pub(super) struct IssuerKey {
    /// Keys from PEM have none.
    pub(super) id: Option<String>,
    /// The only algorithm to use it with, if the JWKS names one.
    pub(super) algorithm: Option<JwtAlgorithm>,
    pub(super) material: PublicKeyMaterial,
}

impl IssuerKey {
    /// Whether to try this key for a token. Ids are compared only if both have one.
    pub(super) fn fits(&self, algorithm: JwtAlgorithm, id: Option<&str>) -> bool {
        self.id
            .as_deref()
            .zip(id)
            .is_none_or(|(ours, theirs)| ours == theirs)
            && self.algorithm.is_none_or(|only| only == algorithm)
            && self.material.fits(algorithm)
    }
}

#[derive(Clone, Debug)]
pub(super) enum PublicKeyMaterial {
    /// Big-endian, without leading zeros.
    Rsa {
        modulus: Vec<u8>,
        exponent: Vec<u8>,
    },
    P256(Vec<u8>),
    P384(Vec<u8>),
    Ed25519(Vec<u8>),
}

impl PublicKeyMaterial {
    pub(super) fn rsa(modulus: &[u8], exponent: &[u8]) -> Self {
        let trim = |number: &[u8]| -> Vec<u8> {
            number
                .iter()
                .copied()
                .skip_while(|byte| *byte == 0)
                .collect()
        };
        Self::Rsa {
            modulus: trim(modulus),
            exponent: trim(exponent),
        }
    }

    /// Whether the key has a size and form that ring accepts.
    pub(super) fn is_usable(&self) -> bool {
        match self {
            Self::Rsa { modulus, exponent } => {
                MODULUS_BYTES.contains(&modulus.len()) && !exponent.is_empty()
            }
            Self::P256(point) => point.len() == 1 + 2 * 32 && point.first() == Some(&UNCOMPRESSED),
            Self::P384(point) => point.len() == 1 + 2 * 48 && point.first() == Some(&UNCOMPRESSED),
            Self::Ed25519(point) => point.len() == signature::ED25519_PUBLIC_KEY_LEN,
        }
    }

    pub(super) fn fits(&self, algorithm: JwtAlgorithm) -> bool {
        match self {
            Self::Rsa { .. } => algorithm.rsa().is_some(),
            Self::P256(_) => algorithm == JwtAlgorithm::Es256,
            Self::P384(_) => algorithm == JwtAlgorithm::Es384,
            Self::Ed25519(_) => algorithm == JwtAlgorithm::EdDsa,
        }
    }

    /// The algorithm must fit the key.
    pub(super) fn verifies(&self, algorithm: JwtAlgorithm, message: &[u8], proof: &[u8]) -> bool {
        let on_curve = |curve: &'static dyn VerificationAlgorithm, point: &[u8]| {
            UnparsedPublicKey::new(curve, point)
                .verify(message, proof)
                .is_ok()
        };
        match self {
            Self::Rsa { modulus, exponent } => {
                let key = RsaPublicKeyComponents {
                    n: modulus,
                    e: exponent,
                };
                let parameters = algorithm.rsa();
                parameters.is_some_and(|parameters| key.verify(parameters, message, proof).is_ok())
            }
            Self::P256(point) => on_curve(&signature::ECDSA_P256_SHA256_FIXED, point),
            Self::P384(point) => on_curve(&signature::ECDSA_P384_SHA384_FIXED, point),
            Self::Ed25519(point) => on_curve(&signature::ED25519, point),
        }
    }
}
