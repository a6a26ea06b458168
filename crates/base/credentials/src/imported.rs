//! Passwords that come as RabbitMQ's hashes.
//!
//! ```text
//! hash       4 bytes of salt, then the SHA-256 or SHA-512 of the salt and the password
//! stretched  PBKDF2-HMAC-SHA-256 of the hash, salted with the user's name
//! ```
//! Only the stretched form is stored. It costs as much to guess as a SCRAM credential, and the same hash always gives the
//! same one, so a repeated import changes nothing. Every function here runs PBKDF2: call it on a blocking thread.

use std::num::NonZeroU32;

use model::access::{ImportedPassword, ScramMechanism, Secret};
use ring::pbkdf2;

use crate::random::{RandomError, random_bytes};
use crate::{scram, token};

/// Part of the stored format.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4_096).unwrap();

/// `None` unless the hash has the size of one by SHA-256 or SHA-512.
pub fn of_hash(user: &str, hash: &[u8]) -> Option<ImportedPassword> {
    let (salt, digest) = hash.split_first_chunk()?;
    let mut functions = ScramMechanism::ALL.iter().copied();
    Some(ImportedPassword {
        function: functions.find(|function| function.key_bytes() == digest.len())?,
        salt: u32::from_be_bytes(*salt),
        stretched: stretch(user, hash),
    })
}

/// Hashes a password as RabbitMQ would. If it is the `current` one, the result equals that.
///
/// # Errors
/// The operating system supplies no random numbers.
pub fn of_password(
    user: &str,
    password: &Secret,
    current: Option<&ImportedPassword>,
) -> Result<ImportedPassword, RandomError> {
    if let Some(current) = current.filter(|current| verify(user, current, password)) {
        return Ok(current.clone());
    }
    let (function, salt) = (ScramMechanism::Sha256, u32::from_be_bytes(random_bytes()?));
    let stretched = stretch(user, &hash(function, salt, password));
    Ok(ImportedPassword {
        function,
        salt,
        stretched,
    })
}

/// Checks a password in constant time. As in RabbitMQ, an empty one is never right.
pub fn verify(user: &str, stored: &ImportedPassword, password: &Secret) -> bool {
    let stretched = stretch(user, &hash(stored.function, stored.salt, password));
    token::is_same(&stretched, &stored.stretched) && !password.expose().is_empty()
}

fn hash(function: ScramMechanism, salt: u32, password: &Secret) -> Vec<u8> {
    let salt = &salt.to_be_bytes()[..];
    let digest = scram::hash(function, &[salt, password.expose().as_bytes()].concat());
    [salt, &digest].concat()
}

fn stretch(user: &str, hash: &[u8]) -> [u8; 32] {
    let mut stretched = [0; 32];
    pbkdf2::derive(
        pbkdf2::PBKDF2_HMAC_SHA256,
        ITERATIONS,
        user.as_bytes(),
        hash,
        &mut stretched,
    );
    stretched
}

#[cfg(test)]
mod tests {
    use base64::prelude::{BASE64_STANDARD, Engine};

    use super::*;

    #[test]
    fn a_hash_admits_only_its_password_and_is_stored_as_ever() {
        for (hash, stretched) in [
            (
                "c2FsdOorEbhS1T9W/KsOby6ERPqJQ342yUTLspM2aOl1JRO4",
                "7kVTpDctvL9WrKqZSf+v4tyUEbmO+peyCwrOnZ52VJk=",
            ),
            (
                "c2FsdAvYK3Jf1p8B5x3bUdrNOs/GIyScSGOUUoL/SU7xSefS07NzR8+b2rW5nuoJ8RKx/5HPIX4HVunNvurLgtJny/0=",
                "Rk0heqDUEsR/Gv4Tnr4UcivTGHHAlJqki5dAs8ivEvA=",
            ),
        ] {
            let stored = of_hash("app", &BASE64_STANDARD.decode(hash).unwrap()).unwrap();
            assert_eq!(BASE64_STANDARD.encode(stored.stretched), stretched);
            let admits = |password| verify("app", &stored, &Secret::new(password));
            assert_eq!(
                ["pässword", "password", hash].map(admits),
                [true, false, false]
            );
        }
        assert_eq!(of_hash("app", &[0; 20]), None);
    }

    #[test]
    fn setting_the_same_password_changes_nothing_and_an_empty_one_admits_no_client() {
        let set = |password, current| of_password("app", &Secret::new(password), current).unwrap();
        let first = set("one", None);
        assert_eq!(set("one", Some(&first)), first);
        assert!(verify(
            "app",
            &set("two", Some(&first)),
            &Secret::new("two")
        ));
        assert!(!verify("app", &set("", None), &Secret::new("")));
    }
}
