//! Parses messages from a stream that arrives in arbitrary parts.

use bytes::{Buf, Bytes, BytesMut};
use thiserror::Error;

use super::{COPIED_BYTES_MAX, PREFIX_BYTES};

/// The parser does not keep the buffer of a larger message for the next one.
const REUSED_BYTES_MAX: usize = 16 << 20;

/// Tracks message boundaries in a stream. Buffers only an incomplete prefix.
///
/// It stops after each prefix, so that the caller can reserve memory for the message before accepting more bytes.
#[derive(Debug, Default)]
pub struct MessageBounds {
    prefix: [u8; PREFIX_BYTES],
    prefix_bytes: usize,
    missing: usize,
}

/// A decoded message prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Prefix {
    /// Whether the message is compressed.
    pub is_compressed: bool,
    /// The length of the message, without the prefix.
    pub message_bytes: u32,
}

impl MessageBounds {
    /// Advances over the rest of the current message, or else over a prefix, as far as `bytes` reaches. Returns the
    /// bytes consumed and the prefix, if one was completed.
    pub fn step(&mut self, bytes: &[u8]) -> (usize, Option<Prefix>) {
        if self.missing > 0 {
            let taken = self.missing.min(bytes.len());
            self.missing -= taken;
            return (taken, None);
        }
        let open = self.prefix.iter_mut().skip(self.prefix_bytes);
        let taken = open.zip(bytes).map(|(to, byte)| *to = *byte).count();
        self.prefix_bytes += taken;
        if self.prefix_bytes < PREFIX_BYTES {
            return (taken, None);
        }
        let [flag, length @ ..] = self.prefix;
        let message_bytes = u32::from_be_bytes(length);
        self.prefix_bytes = 0;
        self.missing = message_bytes as usize;
        let prefix = Prefix {
            is_compressed: flag != 0,
            message_bytes,
        };
        (taken, Some(prefix))
    }

    /// The bytes that the current message still lacks; 0 between messages.
    pub fn missing(&self) -> usize {
        self.missing
    }
}

/// Extracts messages from a stream. A large message within one part is a slice of that part. Small messages and those
/// that span parts are copied.
#[derive(Debug)]
pub struct MessageParser {
    bounds: MessageBounds,
    /// What is left of the last part.
    rest: Bytes,
    /// The beginning of a message that crosses parts.
    partial: BytesMut,
    is_in_message: bool,
    pub(crate) message_bytes_max: usize,
    reserves_whole: bool,
}

/// A framing error. The stream cannot be parsed past it.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum BadMessage {
    #[error("the message has {bytes} bytes, the limit is {limit}")]
    TooLarge { bytes: u32, limit: usize },
    /// Message compression is never negotiated.
    #[error("the message is compressed")]
    Compressed,
    #[error("the stream ends inside a message")]
    CutShort,
}

impl MessageParser {
    /// Creates a parser whose buffer grows with the bytes received, not with the declared length.
    pub fn new(message_bytes_max: usize) -> Self {
        Self {
            bounds: MessageBounds::default(),
            rest: Bytes::new(),
            partial: BytesMut::new(),
            is_in_message: false,
            message_bytes_max,
            reserves_whole: false,
        }
    }

    /// Allocates the full length of a message that spans parts up front. For streams whose caller has already reserved
    /// that memory.
    #[must_use]
    pub fn reserving_whole_messages(mut self) -> Self {
        self.reserves_whole = true;
        self
    }

    /// Continues with the next part, once [`MessageParser::take`] has returned `None`.
    pub fn feed(&mut self, part: Bytes) {
        debug_assert!(self.rest.is_empty(), "the last part is not parsed yet");
        self.rest = part;
    }

    /// Returns the next message without its prefix, or `None` if it needs another part. Fails as soon as a bad prefix
    /// is complete.
    pub fn take(&mut self) -> Result<Option<Bytes>, BadMessage> {
        if !self.is_in_message {
            let (stepped, prefix) = self.bounds.step(&self.rest);
            self.rest.advance(stepped);
            let Some(prefix) = prefix else {
                return Ok(None);
            };
            self.check(prefix)?;
            self.is_in_message = true;
        }
        let missing = self.bounds.missing();
        let content = self.rest.split_to(missing.min(self.rest.len()));
        self.bounds.step(&content);
        let is_complete = content.len() == missing;
        if is_complete && self.partial.is_empty() {
            self.is_in_message = false;
            return Ok(Some(if missing <= COPIED_BYTES_MAX {
                Bytes::copy_from_slice(&content)
            } else {
                content
            }));
        }
        if self.reserves_whole && !content.is_empty() {
            self.partial.reserve(missing);
        }
        self.partial.extend_from_slice(&content);
        self.is_in_message = !is_complete;
        Ok(is_complete.then(|| match self.partial.len() {
            ..=REUSED_BYTES_MAX => self.partial.split().freeze(),
            _ => std::mem::take(&mut self.partial).freeze(),
        }))
    }

    /// Checks that the stream is at a message boundary.
    pub fn end(&self) -> Result<(), BadMessage> {
        if self.is_in_message || self.bounds.prefix_bytes > 0 {
            return Err(BadMessage::CutShort);
        }
        Ok(())
    }

    fn check(&self, prefix: Prefix) -> Result<(), BadMessage> {
        let (bytes, limit) = (prefix.message_bytes, self.message_bytes_max);
        if prefix.is_compressed {
            return Err(BadMessage::Compressed);
        }
        if bytes as usize > limit {
            return Err(BadMessage::TooLarge { bytes, limit });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
