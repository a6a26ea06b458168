//! The checksummed frame around the content of small files: term table, log start, index, checkpoint and snapshot.
//!
//! ```text
//!  0  magic    4 bytes, names the kind and version of the payload
//!  4  length   u32      bytes of payload
//!  8  crc      u32      CRC-32 of magic, length and payload
//! 12  payload
//! ```
//! All numbers are big-endian. This module does not know what a payload means.

use thiserror::Error;

/// Size of the header before the payload.
pub(crate) const FRAME_BYTES: usize = 12;

/// Why a small file is invalid.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub(crate) enum SmallFileError {
    /// Another kind of file, or a newer version of it.
    #[error("it starts with {found:?}, expected {expected:?}")]
    WrongMagic { expected: [u8; 4], found: Vec<u8> },
    #[error("it should have {expected} bytes, it has {found}")]
    WrongLength { expected: usize, found: usize },
    #[error("its checksum is {stored:#010x}, its bytes give {computed:#010x}")]
    WrongChecksum { stored: u32, computed: u32 },
    #[error("its payload is malformed")]
    Malformed,
}

/// Puts a payload into its frame.
pub(crate) fn encode(magic: [u8; 4], payload: &[u8]) -> Vec<u8> {
    let mut frame = Vec::with_capacity(FRAME_BYTES + payload.len());
    frame.extend_from_slice(&[0; FRAME_BYTES]);
    frame.extend_from_slice(payload);
    fill_head(magic, &mut frame);
    frame
}

/// Fills in the header of a frame whose payload follows [`FRAME_BYTES`] reserved bytes.
pub(crate) fn fill_head(magic: [u8; 4], frame: &mut [u8]) {
    let Some((head, payload)) = frame.split_first_chunk_mut::<FRAME_BYTES>() else {
        return;
    };
    *head = head_of(magic, &[payload]);
}

/// The header of a frame whose payload is these parts.
pub(crate) fn head_of(magic: [u8; 4], payload: &[&[u8]]) -> [u8; FRAME_BYTES] {
    let length: usize = payload.iter().map(|part| part.len()).sum();
    let length = u32::try_from(length).unwrap_or(u32::MAX).to_be_bytes();
    let sum = checksum(magic, length, payload).to_be_bytes();
    let filled = magic.into_iter().chain(length).chain(sum);
    let mut head = [0; FRAME_BYTES];
    head.iter_mut()
        .zip(filled)
        .for_each(|(to, from)| *to = from);
    head
}

/// Validates a frame and returns its payload.
pub(crate) fn decode(magic: [u8; 4], bytes: &[u8]) -> Result<&[u8], SmallFileError> {
    let Some((head, payload)) = bytes.split_first_chunk::<FRAME_BYTES>() else {
        return Err(SmallFileError::WrongLength {
            expected: FRAME_BYTES,
            found: bytes.len(),
        });
    };
    let [m0, m1, m2, m3, l0, l1, l2, l3, c0, c1, c2, c3] = *head;
    let found = [m0, m1, m2, m3];
    let length = [l0, l1, l2, l3];
    if found != magic {
        return Err(SmallFileError::WrongMagic {
            expected: magic,
            found: found.to_vec(),
        });
    }
    let expected = u32::from_be_bytes(length) as usize;
    if payload.len() != expected {
        return Err(SmallFileError::WrongLength {
            expected: expected.saturating_add(FRAME_BYTES),
            found: bytes.len(),
        });
    }
    let stored = u32::from_be_bytes([c0, c1, c2, c3]);
    let computed = checksum(magic, length, &[payload]);
    if stored != computed {
        return Err(SmallFileError::WrongChecksum { stored, computed });
    }
    Ok(payload)
}

/// The length of the frame at the start of `bytes`, according to its header.
pub(crate) fn framed_length(bytes: &[u8]) -> Option<usize> {
    let length = bytes.get(4..)?.first_chunk::<4>()?;
    (u32::from_be_bytes(*length) as usize).checked_add(FRAME_BYTES)
}

/// A frame that matches its checksum.
pub(crate) struct ValidFrame<'a> {
    pub(crate) payload: &'a [u8],
    /// The size of the frame, including its header.
    pub(crate) length: usize,
}

/// The frame at the start of `bytes`, if it is valid.
pub(crate) fn first_frame(magic: [u8; 4], bytes: &[u8]) -> Option<ValidFrame<'_>> {
    let length = framed_length(bytes)?;
    let payload = decode(magic, bytes.get(..length)?).ok()?;
    Some(ValidFrame { payload, length })
}

/// Whether the frame's last byte is zero, and some other value there would match the checksum. This indicates a write
/// that was torn just before its end.
pub(crate) fn lacks_last_byte(frame: &[u8]) -> bool {
    let Some((head, [payload @ .., 0])) = frame.split_first_chunk::<FRAME_BYTES>() else {
        return false;
    };
    let (covered, stored) = head.split_at(8);
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(covered);
    hasher.update(payload);
    (1..=u8::MAX).any(|last| {
        let mut hasher = hasher.clone();
        hasher.update(&[last]);
        hasher.finalize().to_be_bytes() == stored
    })
}

fn checksum(magic: [u8; 4], length: [u8; 4], payload: &[&[u8]]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&magic);
    hasher.update(&length);
    payload.iter().for_each(|part| hasher.update(part));
    hasher.finalize()
}

/// Reads numbers off the front of a payload; `None` where it ends too early.
pub(crate) struct PayloadReader<'a> {
    /// The bytes that are not read yet.
    pub(crate) rest: &'a [u8],
}

impl<'a> PayloadReader<'a> {
    pub(crate) fn new(payload: &'a [u8]) -> Self {
        Self { rest: payload }
    }

    pub(crate) fn u64(&mut self) -> Option<u64> {
        let (head, rest) = self.rest.split_first_chunk::<8>()?;
        self.rest = rest;
        Some(u64::from_be_bytes(*head))
    }

    pub(crate) fn i64(&mut self) -> Option<i64> {
        self.u64().map(u64::cast_signed)
    }

    pub(crate) fn u8(&mut self) -> Option<u8> {
        let (head, rest) = self.rest.split_first()?;
        self.rest = rest;
        Some(*head)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_bytes() {
        let bytes = encode(*b"SLt1", b"abc");
        assert_eq!(&bytes[..8], b"SLt1\0\0\0\x03");
        assert_eq!(
            &bytes[8..12],
            &crc32fast::hash(b"SLt1\0\0\0\x03abc").to_be_bytes()
        );
        assert_eq!(&bytes[12..], b"abc");
    }

    #[test]
    fn every_cut_and_every_flipped_bit_is_noticed() {
        let bytes = encode(*b"SLt1", b"payload");
        assert_eq!(decode(*b"SLt1", &bytes), Ok(&b"payload"[..]));
        for cut in 0..bytes.len() {
            assert!(decode(*b"SLt1", &bytes[..cut]).is_err(), "cut at {cut}");
        }
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(decode(*b"SLt1", &flipped).is_err(), "bit {bit}");
        }
    }
}
