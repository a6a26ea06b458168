//! The cluster's own tokens. They are random, so a plain digest protects them.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use model::access::{Secret, TokenId};
use ring::digest::SHA256;
use subtle::ConstantTimeEq;

use crate::random::{RandomError, random_bytes};

/// Tells tokens from passwords and JWTs, and lets secret scanners find them.
const PREFIX: &str = "strand_";

const RANDOM_BYTES: usize = 32;

/// The length of the random bytes in base64.
const ENCODED_BYTES: usize = (RANDOM_BYTES * 4).div_ceil(3);

/// A new token.
///
/// # Errors
/// The operating system supplies no random numbers.
pub fn generate() -> Result<Secret, RandomError> {
    let encoded = URL_SAFE_NO_PAD.encode(random_bytes::<RANDOM_BYTES>()?);
    Ok(Secret::new(format!("{PREFIX}{encoded}")))
}

/// Makes `token` name the token that it ends with. The digest covers that id, so a holder cannot remove it.
pub fn with_parent(token: &Secret, parent: TokenId) -> Secret {
    Secret::new(format!("{}.{parent}", token.expose()))
}

/// The id that [`with_parent`] has added.
pub fn parent(text: &str) -> Option<TokenId> {
    text.split_once('.')?.1.parse().ok()
}

/// SHA-256 of the whole text; `None` unless it has the form of a token.
pub fn digest(text: &str) -> Option<[u8; 32]> {
    let own = match text.split_once('.') {
        Some((own, _)) => parent(text).map(|_| own)?,
        None => text,
    };
    let encoded = own.strip_prefix(PREFIX)?;
    let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    if encoded.len() != ENCODED_BYTES || !encoded.bytes().all(is_base64) {
        return None;
    }
    let hash = ring::digest::digest(&SHA256, text.as_bytes());
    <[u8; 32]>::try_from(hash.as_ref()).ok()
}

/// Compares secrets. The time depends only on their lengths.
pub fn is_same(a: &[u8], b: &[u8]) -> bool {
    bool::from(a.ct_eq(b))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_tokens_differ_and_have_digests() {
        let [first, second] =
            [generate(), generate()].map(|token| digest(token.unwrap().expose()).unwrap());
        assert!(is_same(&first, &first));
        assert!(!is_same(&first, &second));
        assert!(!is_same(&first, &first[..31]));
    }

    #[test]
    fn only_a_text_in_the_form_of_a_token_has_a_digest() {
        let token = format!("strand_{}", "A".repeat(43));
        // Stored digests depend on this value.
        assert_eq!(digest(&token).unwrap()[..4], [0x16, 0x71, 0xed, 0xe3]);
        for text in [
            token[1..].to_owned(),
            format!("{token}A"),
            token.replace('A', "."),
        ] {
            assert_eq!(digest(&text), None);
        }
    }
}
