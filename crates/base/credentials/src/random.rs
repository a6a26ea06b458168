//! Random bytes for salts, nonces and tokens.

use ring::rand::{SecureRandom, SystemRandom};
use thiserror::Error;

/// The operating system's random number generator failed.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
#[error(
    "the operating system supplied no random numbers; check that the broker may call getrandom"
)]
pub struct RandomError;

pub(crate) fn random_bytes<const N: usize>() -> Result<[u8; N], RandomError> {
    let mut bytes = [0; N];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.map(|()| bytes).map_err(|_| RandomError)
}
