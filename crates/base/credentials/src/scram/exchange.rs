//! The four messages of a SCRAM login (RFC 5802 §7). Optional extensions are ignored.
//!
//! ```text
//! client-first   n,,n=USER,r=CLIENT_NONCE
//! server-first   r=NONCE,s=SALT,i=ITERATIONS        NONCE is CLIENT_NONCE, then the server's part
//! client-final   c=biws,r=NONCE,p=PROOF             c is client-first's GS2 header in base64
//! server-final   v=SIGNATURE
//! ```

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use model::access::ScramCredential;
use thiserror::Error;

use super::{is_client_key, sign};
use crate::gs2::{OTHER_AUTHZID, split_header, unescape_name};
use crate::malformed::{MalformedLogin, login_text};
use crate::random::{RandomError, random_bytes};

/// The longest first message, in bytes. An unauthenticated connection keeps it until its login ends.
const FIRST_BYTES_MAX: usize = 4 << 10;

const NONCE_BYTES: usize = 24;

/// Why a SCRAM login failed.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum ScramError {
    #[error(transparent)]
    Malformed(#[from] MalformedLogin),
    /// The password is wrong, or the credential is a decoy.
    #[error("wrong user name or password")]
    WrongProof,
    #[error(transparent)]
    Random(#[from] RandomError),
}

/// The client's first message.
#[derive(Clone, Debug)]
pub struct ClientFirst {
    user: String,
    nonce: String,
    gs2_header: String,
    /// The message after the header, as it came.
    bare: String,
}

impl ClientFirst {
    /// Parses the message.
    ///
    /// # Errors
    /// It is malformed or too long, demands channel binding or an extension, or asks to act as another user.
    pub fn parse(message: &[u8]) -> Result<Self, ScramError> {
        if message.len() > FIRST_BYTES_MAX {
            return Err(MalformedLogin("SCRAM's first message is longer than 4 KiB").into());
        }
        let message = login_text(message)?;
        let (authzid, bare) = split_header(message)?;
        let malformed = MalformedLogin("SCRAM's first message must be `n,,n=USER,r=NONCE`");
        let (user, nonce) = leading_attributes(bare, "n=", "r=").ok_or(malformed)?;
        if !nonce.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(MalformedLogin("a SCRAM nonce must be printable ASCII").into());
        }
        let user = unescape_name(user)?;
        if authzid.is_some_and(|authzid| authzid != user) {
            return Err(OTHER_AUTHZID.into());
        }
        Ok(Self {
            user,
            nonce: nonce.to_owned(),
            gs2_header: message.strip_suffix(bare).ok_or(malformed)?.to_owned(),
            bare: bare.to_owned(),
        })
    }

    /// The user name that the client claims. Escape it in logs.
    pub fn user(&self) -> &str {
        &self.user
    }

    /// Continues with the user's credential or a decoy, and returns the server's first message.
    ///
    /// # Errors
    /// The operating system supplies no random numbers.
    pub fn challenge(
        self,
        credential: ScramCredential,
    ) -> Result<(ScramChallenge, Vec<u8>), ScramError> {
        let server_nonce = URL_SAFE_NO_PAD.encode(random_bytes::<NONCE_BYTES>()?);
        Ok(self.challenge_with(credential, &server_nonce))
    }

    pub(super) fn challenge_with(
        self,
        credential: ScramCredential,
        server_nonce: &str,
    ) -> (ScramChallenge, Vec<u8>) {
        let nonce = format!("{}{server_nonce}", self.nonce);
        let salt = STANDARD.encode(&credential.salt);
        let server_first = format!("r={nonce},s={salt},i={}", credential.iterations);
        let reply = server_first.clone().into_bytes();
        let challenge = ScramChallenge {
            client_first: self,
            server_first,
            nonce,
            credential,
        };
        (challenge, reply)
    }
}

/// A login that waits for the client's proof.
pub struct ScramChallenge {
    client_first: ClientFirst,
    server_first: String,
    nonce: String,
    credential: ScramCredential,
}

impl ScramChallenge {
    /// Verifies the client's final message, and returns the server's.
    ///
    /// # Errors
    /// The proof is wrong, or the message is malformed or belongs to another exchange.
    pub fn finish(self, client_final: &[u8]) -> Result<Vec<u8>, ScramError> {
        let malformed = MalformedLogin("SCRAM's final message must be `c=HEADER,r=NONCE,p=PROOF`");
        let (without_proof, proof) = login_text(client_final)?
            .rsplit_once(",p=")
            .ok_or(malformed)?;
        let (binding, nonce) = leading_attributes(without_proof, "c=", "r=").ok_or(malformed)?;
        let first = &self.client_first;
        if binding != STANDARD.encode(&first.gs2_header) {
            return Err(
                MalformedLogin("SCRAM's `c` differs from the first message's header").into(),
            );
        }
        // librdkafka up to 2.6.0 sends its own nonce twice (confluentinc/librdkafka#4895).
        let is_repeated = nonce.strip_prefix(first.nonce.as_str()) == Some(self.nonce.as_str());
        if nonce != self.nonce && !is_repeated {
            return Err(
                MalformedLogin("the SCRAM nonce is not the one that the broker sent").into(),
            );
        }
        let credential = &self.credential;
        let mechanism = credential.mechanism;
        let proof = STANDARD.decode(proof).map_err(|_| malformed)?;
        if proof.len() != mechanism.key_bytes() {
            return Err(
                MalformedLogin("the size of the SCRAM proof does not fit the mechanism").into(),
            );
        }
        let signed = format!("{},{},{without_proof}", first.bare, self.server_first);
        let signature = sign(mechanism, &credential.stored_key, signed.as_bytes());
        let client_key: Vec<u8> = proof.iter().zip(&signature).map(|(a, b)| a ^ b).collect();
        if !is_client_key(credential, &client_key) {
            return Err(ScramError::WrongProof);
        }
        let signature = sign(mechanism, &credential.server_key, signed.as_bytes());
        Ok(format!("v={}", STANDARD.encode(signature)).into_bytes())
    }
}

/// Hides the salt, which `server_first` contains.
impl fmt::Debug for ScramChallenge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramChallenge")
            .field("user", &self.client_first.user)
            .finish_non_exhaustive()
    }
}

/// The non-empty values of a message's first two attributes, which must have these keys.
fn leading_attributes<'a>(
    message: &'a str,
    first: &str,
    second: &str,
) -> Option<(&'a str, &'a str)> {
    let mut attributes = message.split(',');
    let first = attributes.next()?.strip_prefix(first)?;
    let second = attributes.next()?.strip_prefix(second)?;
    (!first.is_empty() && !second.is_empty()).then_some((first, second))
}
