//! Secrets, and what the cluster stores in their place.

use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use super::named::named_enum;

/// A password, token or private key. `Debug` hides it, and it has no `Display`.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a secret.
    pub fn new(secret: impl Into<String>) -> Self {
        Self(secret.into())
    }

    /// The secret itself. Never log it.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

named_enum! {
    /// SCRAM's hash function.
    ScramMechanism, "SCRAM mechanism":
    Sha256 = 1 "SCRAM-SHA-256",
    Sha512 = 2 "SCRAM-SHA-512",
}

impl ScramMechanism {
    /// The size of the hash, and so of every key.
    pub const fn key_bytes(self) -> usize {
        match self {
            Self::Sha256 => 32,
            Self::Sha512 => 64,
        }
    }
}

/// Verifies a password without revealing it (RFC 5802 §3). `Debug` hides the keys.
#[allow(missing_docs)]
#[derive(Clone, PartialEq, Eq)]
pub struct ScramCredential {
    pub mechanism: ScramMechanism,
    pub iterations: u32,
    pub salt: Vec<u8>,
    pub stored_key: Vec<u8>,
    pub server_key: Vec<u8>,
}

impl ScramCredential {
    /// The allowed PBKDF2 iteration counts: Kafka's bounds.
    pub const ITERATIONS: RangeInclusive<u32> = 4_096..=16_384;
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}({} iterations)", self.mechanism, self.iterations)
    }
}

/// Verifies a password of which only RabbitMQ's hash was known. `Debug` hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct ImportedPassword {
    /// Names the function of RabbitMQ's hash.
    pub function: ScramMechanism,
    /// RabbitMQ's salt, big-endian.
    pub salt: u32,
    /// PBKDF2 of that hash, which itself is too fast to store.
    pub stretched: [u8; 32],
}

impl fmt::Debug for ImportedPassword {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ImportedPassword(..)")
    }
}

/// Names a token in lists and for revocation: 16 hexadecimal digits. It is not secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TokenId(pub u64);

impl TokenId {
    /// The id of the token with this SHA-256 digest: its first eight bytes.
    pub const fn of_digest(digest: &[u8; 32]) -> Self {
        let [a, b, c, d, e, f, g, h, ..] = *digest;
        Self(u64::from_be_bytes([a, b, c, d, e, f, g, h]))
    }
}

impl fmt::Display for TokenId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for TokenId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let id = u64::from_str_radix(text, 16)
            .ok()
            .filter(|_| text.len() == 16);
        id.map(Self).ok_or("a token's id has 16 hexadecimal digits")
    }
}
