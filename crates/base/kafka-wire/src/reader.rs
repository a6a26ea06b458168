//! A cursor over a received message.

use bytes::{Buf, Bytes, TryGetError};

use crate::error::ReadError;

/// Payload bits per varint byte.
const VARINT_BITS: u32 = 7;

/// The unread part of a message.
#[derive(Clone, Debug)]
pub struct WireReader {
    bytes: Bytes,
    /// The remaining memory budget for lists, in bytes.
    memory_left: usize,
}

impl WireReader {
    /// Reads these bytes.
    pub const fn new(bytes: Bytes) -> Self {
        Self {
            bytes,
            memory_left: usize::MAX,
        }
    }

    /// Limits the total memory of decoded lists to `bytes`. A one-byte element may take far more in memory.
    #[must_use]
    pub fn with_memory_max(self, bytes: usize) -> Self {
        Self {
            memory_left: bytes,
            ..self
        }
    }

    /// How many bytes are left.
    pub const fn left(&self) -> usize {
        self.bytes.len()
    }

    /// Checks that no bytes remain.
    pub const fn end(&self) -> Result<(), ReadError> {
        match self.left() {
            0 => Ok(()),
            left => Err(ReadError::Trailing { left }),
        }
    }

    /// The next bytes, not copied.
    pub(crate) fn take(&mut self, count: usize) -> Result<Bytes, ReadError> {
        if count > self.left() {
            let (needed, left) = (count, self.left());
            return Err(ReadError::Truncated { needed, left });
        }
        Ok(self.bytes.split_to(count))
    }

    /// Checks a list's count against the remaining bytes (at least one per element) and charges the memory budget.
    pub(crate) fn begin_list<T>(&mut self, count: usize) -> Result<(), ReadError> {
        let left = self.left();
        if count > left {
            return Err(ReadError::Count { count, left });
        }
        let needed = count.saturating_mul(size_of::<T>());
        let memory = self.memory_left.checked_sub(needed);
        self.memory_left = memory.ok_or(ReadError::Memory { count })?;
        Ok(())
    }

    /// All that is left.
    pub fn rest(self) -> Bytes {
        self.bytes
    }

    /// A number of a fixed size, as `get` reads it.
    pub(crate) fn number<T>(
        &mut self,
        get: impl FnOnce(&mut Bytes) -> Result<T, TryGetError>,
    ) -> Result<T, ReadError> {
        get(&mut self.bytes).map_err(|short| ReadError::Truncated {
            needed: short.requested,
            left: short.available,
        })
    }

    /// Reads an unsigned varint of one to five bytes.
    pub(crate) fn varint(&mut self) -> Result<u32, ReadError> {
        let mut value = 0;
        for shift in (0..u32::BITS).step_by(VARINT_BITS as usize) {
            let byte = u32::from(self.number(Buf::try_get_u8)?);
            let bits = byte & 0x7f;
            if bits > u32::MAX >> shift {
                return Err(ReadError::Varint);
            }
            value |= bits << shift;
            if byte == bits {
                return Ok(value);
            }
        }
        Err(ReadError::Varint)
    }
}
