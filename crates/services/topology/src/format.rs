//! The stored form of changes and answers. `state/snapshot.rs` draws that of the whole topology.
//!
//! ```text
//! change, answer  u8 version, the value in postcard's encoding
//! ```
//! Version 2 adds hash exchanges, the settings of vhosts, and policies that are kept from topics.
//! Other changes are written as version 1.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{TopologyAnswer, TopologyChange};

const VERSION_MAX: u8 = 2;

impl TopologyChange {
    /// Whether a broker that reads only version 1 could not apply it.
    pub fn needs_second_format(&self) -> bool {
        match self {
            Self::DeclareExchange(exchange) => exchange.is_hashing(),
            Self::SetPolicy(policy) => policy.is_kept_from_topics(),
            other => matches!(other, Self::ConfigureVhost(..)),
        }
    }

    /// The change as a log entry.
    pub fn encode(&self) -> Bytes {
        put(start(self.needs_second_format()), self).into()
    }

    /// Reads what [`Self::encode`] wrote.
    pub fn decode(bytes: &[u8]) -> Result<Self, String> {
        decode_whole(bytes).map_err(|cause| format!("malformed topology change: {cause}"))
    }
}

/// An answer as the result of a log entry.
pub fn encode_topology_answer(answer: &TopologyAnswer) -> Bytes {
    put(start(false), answer).into()
}

/// Reads what [`encode_topology_answer`] wrote.
pub fn decode_topology_answer(bytes: &[u8]) -> Option<TopologyAnswer> {
    decode_whole(bytes).ok()
}

pub(crate) fn start(is_second: bool) -> Vec<u8> {
    vec![1 + u8::from(is_second)]
}

pub(crate) fn put(out: Vec<u8>, value: &impl Serialize) -> Vec<u8> {
    // postcard fails only on a sequence of unknown length, and no type here has one.
    postcard::to_extend(value, out).unwrap_or_default()
}

pub(crate) fn after_version(bytes: &[u8]) -> Result<&[u8], String> {
    match bytes.split_first() {
        Some((1..=VERSION_MAX, rest)) => Ok(rest),
        Some((other, _)) => Err(format!(
            "it has format {other}, this broker reads up to {VERSION_MAX}; upgrade the broker"
        )),
        None => Err("it is empty".to_owned()),
    }
}

pub(crate) fn take<T: DeserializeOwned>(input: &mut &[u8]) -> Result<T, String> {
    let (value, rest) = postcard::take_from_bytes(input).map_err(|error| error.to_string())?;
    *input = rest;
    Ok(value)
}

pub(crate) fn expect_end(input: &[u8]) -> Result<(), String> {
    match input.len() {
        0 => Ok(()),
        left => Err(format!("{left} bytes follow its end")),
    }
}

fn decode_whole<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    let mut input = after_version(bytes)?;
    let value = take(&mut input)?;
    expect_end(input)?;
    Ok(value)
}
