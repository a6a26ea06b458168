//! The error of every login parser, and the checks that they share.

use thiserror::Error;

/// The longest SASL message or `authorization` header, in bytes.
const MESSAGE_BYTES_MAX: usize = 64 << 10;

/// A login message that breaks its protocol. The text is a constant, so it never repeats the client's bytes.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
#[error("malformed login: {0}")]
pub struct MalformedLogin(pub(crate) &'static str);

pub(crate) fn login_text(message: &[u8]) -> Result<&str, MalformedLogin> {
    if message.len() > MESSAGE_BYTES_MAX {
        return Err(MalformedLogin("the message is longer than 64 KiB"));
    }
    str::from_utf8(message).map_err(|_| MalformedLogin("the message is not UTF-8"))
}
