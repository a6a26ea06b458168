//! Encodes messages as a list of buffers, without copying large byte fields.
//!
//! Protobuf allows any field order, so byte fields are written last.

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint, encoded_len_varint, key_len};

use super::{COPIED_BYTES_MAX, PREFIX_BYTES, Pieces};

/// Gathers messages into [`Pieces`].
#[derive(Debug, Default)]
pub struct MessageWriter {
    pieces: Pieces,
    /// What follows the last piece.
    head: BytesMut,
    bytes: usize,
    messages: usize,
}

impl MessageWriter {
    /// The bytes of all messages begun so far, with their prefixes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The messages begun so far.
    pub fn messages(&self) -> usize {
        self.messages
    }

    /// Writes a message.
    pub fn message(&mut self, message: &impl Message) {
        self.begin(message.encoded_len());
        self.fields(message);
    }

    /// Writes a message prefix. The caller must then write exactly `message_bytes` bytes of fields.
    pub fn begin(&mut self, message_bytes: usize) {
        self.messages += 1;
        self.bytes += PREFIX_BYTES + message_bytes;
        // Large fields are not copied, so they need no capacity here.
        let head_bytes = PREFIX_BYTES + message_bytes.min(COPIED_BYTES_MAX);
        self.head.reserve(head_bytes);
        self.head.put_u8(0);
        // Senders bound their messages far below 4 GiB.
        self.head
            .put_u32(u32::try_from(message_bytes).unwrap_or(u32::MAX));
    }

    /// Writes all fields of `message` into the current one.
    pub fn fields(&mut self, message: &impl Message) {
        message.encode_raw(&mut self.head);
    }

    /// Begins a nested message field. The caller must then write its `message_bytes` bytes.
    pub fn nested(&mut self, field: u32, message_bytes: usize) {
        encode_key(field, WireType::LengthDelimited, &mut self.head);
        encode_varint(message_bytes as u64, &mut self.head);
    }

    /// Writes a field of bytes; not copied where it is large.
    pub fn bytes_field(&mut self, field: u32, content: Bytes) {
        self.nested(field, content.len());
        if content.len() <= COPIED_BYTES_MAX {
            self.head.put_slice(&content);
        } else {
            self.pieces.push_back(self.head.split().freeze());
            self.pieces.push_back(content);
        }
    }

    /// All messages.
    pub fn finish(mut self) -> Pieces {
        if !self.head.is_empty() {
            self.pieces.push_back(self.head.freeze());
        }
        debug_assert_eq!(
            self.pieces.iter().map(Bytes::len).sum::<usize>(),
            self.bytes,
            "a message has another length than its prefix says"
        );
        self.pieces
    }
}

/// The encoded size of a length-delimited field with `content` bytes, including its key.
pub fn field_bytes(field: u32, content: usize) -> usize {
    key_len(field) + encoded_len_varint(content as u64) + content
}
