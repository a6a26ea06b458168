//! The server's side of SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677), and its stored credentials.
//!
//! As in Kafka, names and passwords are used as UTF-8 without SASLprep, and there is no channel binding.

mod exchange;

use std::num::NonZeroU32;

use model::access::{ScramCredential, ScramMechanism, Secret};
use ring::{digest, hmac, pbkdf2};

pub use exchange::{ClientFirst, ScramChallenge, ScramError};

use crate::random::{RandomError, random_bytes};
use crate::token::is_same;

/// The size of SHA-256, from which a decoy's salt is made.
const SALT_BYTES: usize = 32;

/// Kafka's default.
const ITERATIONS: u32 = 4_096;

/// The credential for a password, with a random salt. Runs PBKDF2, so call it on a blocking thread.
///
/// # Errors
/// The operating system supplies no random numbers.
pub fn credential(
    mechanism: ScramMechanism,
    password: &Secret,
) -> Result<ScramCredential, RandomError> {
    let salt = random_bytes::<SALT_BYTES>()?.to_vec();
    let salted = salted_password(mechanism, password, &salt, ITERATIONS);
    Ok(from_salted_password(mechanism, salt, ITERATIONS, &salted))
}

/// Whether [`credential`] has made it, and not a Kafka client. The size of the salt tells: Java's client sends about 26
/// bytes, librdkafka 64 and franz-go 24.
pub fn is_salted_here(credential: &ScramCredential) -> bool {
    credential.iterations == ITERATIONS
        && credential.salt.len() == SALT_BYTES
        && !credential.salt.iter().all(u8::is_ascii_graphic)
}

/// The credential for a password that the client has salted itself (KIP-554).
pub fn from_salted_password(
    mechanism: ScramMechanism,
    salt: Vec<u8>,
    iterations: u32,
    salted: &[u8],
) -> ScramCredential {
    ScramCredential {
        mechanism,
        iterations,
        salt,
        stored_key: hash(mechanism, &sign(mechanism, salted, b"Client Key")),
        server_key: sign(mechanism, salted, b"Server Key"),
    }
}

/// Checks a password from PLAIN or Basic in constant time. Runs PBKDF2, so call it on a blocking thread.
pub fn verify_password(credential: &ScramCredential, password: &Secret) -> bool {
    let mechanism = credential.mechanism;
    let salted = salted_password(mechanism, password, &credential.salt, credential.iterations);
    is_client_key(credential, &sign(mechanism, &salted, b"Client Key"))
}

/// A credential for an unknown user, so that its login looks like one with a wrong password. The salt depends only on
/// the arguments; `seed` should be secret and the same on all brokers. No password matches, because no input with the
/// hash zero is known.
pub fn decoy(mechanism: ScramMechanism, user: &str, seed: &[u8]) -> ScramCredential {
    let subject = format!("decoy salt,{mechanism},{user}");
    ScramCredential {
        mechanism,
        iterations: ITERATIONS,
        salt: sign(ScramMechanism::Sha256, seed, subject.as_bytes()),
        stored_key: vec![0; mechanism.key_bytes()],
        server_key: vec![0; mechanism.key_bytes()],
    }
}

fn is_client_key(credential: &ScramCredential, key: &[u8]) -> bool {
    is_same(&hash(credential.mechanism, key), &credential.stored_key)
}

fn salted_password(
    mechanism: ScramMechanism,
    password: &Secret,
    salt: &[u8],
    iterations: u32,
) -> Vec<u8> {
    let algorithm = match mechanism {
        ScramMechanism::Sha256 => pbkdf2::PBKDF2_HMAC_SHA256,
        ScramMechanism::Sha512 => pbkdf2::PBKDF2_HMAC_SHA512,
    };
    let iterations = NonZeroU32::new(iterations).unwrap_or(NonZeroU32::MIN);
    let mut salted = vec![0; mechanism.key_bytes()];
    pbkdf2::derive(
        algorithm,
        iterations,
        salt,
        password.expose().as_bytes(),
        &mut salted,
    );
    salted
}

fn sign(mechanism: ScramMechanism, key: &[u8], message: &[u8]) -> Vec<u8> {
    let algorithm = match mechanism {
        ScramMechanism::Sha256 => hmac::HMAC_SHA256,
        ScramMechanism::Sha512 => hmac::HMAC_SHA512,
    };
    let tag = hmac::sign(&hmac::Key::new(algorithm, key), message);
    tag.as_ref().to_vec()
}

pub(crate) fn hash(mechanism: ScramMechanism, bytes: &[u8]) -> Vec<u8> {
    let algorithm = match mechanism {
        ScramMechanism::Sha256 => &digest::SHA256,
        ScramMechanism::Sha512 => &digest::SHA512,
    };
    digest::digest(algorithm, bytes).as_ref().to_vec()
}

#[cfg(test)]
mod tests;
