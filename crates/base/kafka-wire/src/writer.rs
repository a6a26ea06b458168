//! Encodes a message as a list of buffers.

use bytes::{BufMut, Bytes, BytesMut};

/// The size from which sending a separate buffer is cheaper than copying.
const COPIED_BYTES_MAX: usize = 1 << 10;

/// The allocation size for small fields. Nearly every response without records fits.
const OPEN_BYTES: usize = 256;

/// A message being encoded. Record batches are not copied.
#[derive(Debug, Default)]
pub struct WireWriter {
    pieces: Vec<Bytes>,
    open: BytesMut,
}

impl WireWriter {
    /// The buffers, in send order.
    pub fn into_pieces(mut self) -> Vec<Bytes> {
        self.close();
        self.pieces
    }

    /// How many bytes were written.
    pub fn bytes(&self) -> usize {
        self.pieces.iter().map(Bytes::len).sum::<usize>() + self.open.len()
    }

    /// The buffer for small fields.
    pub(crate) fn put(&mut self) -> &mut BytesMut {
        if self.open.capacity() == 0 {
            self.open.reserve(OPEN_BYTES);
        }
        &mut self.open
    }

    /// Overwrites the first bytes, which must have been written with `put`.
    pub(crate) fn set_first<const N: usize>(&mut self, bytes: [u8; N]) {
        if let Some(first) = self.open.first_chunk_mut() {
            *first = bytes;
        }
    }

    /// Appends bytes, without copying them if they are large.
    pub(crate) fn put_bytes(&mut self, bytes: &Bytes) {
        if bytes.len() <= COPIED_BYTES_MAX {
            self.put().put_slice(bytes);
        } else {
            self.close();
            self.pieces.push(bytes.clone());
        }
    }

    /// Appends another writer's output.
    pub(crate) fn append(&mut self, other: Self) {
        // Most are small, and need no list of pieces.
        if other.pieces.is_empty() && other.open.len() <= COPIED_BYTES_MAX {
            return self.put().put_slice(&other.open);
        }
        for piece in other.into_pieces() {
            self.put_bytes(&piece);
        }
    }

    pub(crate) fn put_varint(&mut self, mut value: u32) {
        let open = self.put();
        while value > 0x7f {
            open.put_u8(value as u8 | 0x80);
            value >>= 7;
        }
        open.put_u8(value as u8);
    }

    fn close(&mut self) {
        if !self.open.is_empty() {
            self.pieces.push(self.open.split().freeze());
        }
    }
}
