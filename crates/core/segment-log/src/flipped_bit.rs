//! Locates a single flipped bit from a CRC-32 mismatch.
//!
//! The difference between the stored and the computed checksum depends only on which bits changed. Other damage has the
//! same difference as some single bit with a probability of `bits / 2^32`, so callers must also validate the corrected
//! bytes.

use crate::small_file::{self, FRAME_BYTES, SmallFileError};

/// The reflected polynomials of the small files' CRC-32 and of the batches' CRC-32C.
const CRC_32: u32 = 0xedb8_8320;
pub(crate) const CRC_32C: u32 = 0x82f6_3b78;

/// The position of a single bit in a buffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BitPosition {
    pub(crate) byte: usize,
    mask: u8,
}

impl BitPosition {
    pub(crate) fn flip(self, bytes: &mut [u8]) {
        if let Some(byte) = bytes.get_mut(self.byte) {
            *byte ^= self.mask;
        }
    }
}

/// Finds the flipped bit that explains `difference`, the XOR of the stored and the computed checksum. The buffer's
/// big-endian checksum is at `checksum_at`, and covers everything after itself up to `end`.
pub(crate) fn locate(
    polynomial: u32,
    difference: u32,
    checksum_at: usize,
    end: usize,
) -> Option<BitPosition> {
    if difference.is_power_of_two() {
        let bit = difference.trailing_zeros();
        return Some(BitPosition {
            byte: checksum_at + 3 - bit as usize / 8,
            mask: 1 << (bit % 8),
        });
    }
    let mut effect = 1_u32;
    for byte in (checksum_at + 4..end).rev() {
        for bit in (0..8).rev() {
            effect = (effect >> 1) ^ (polynomial * (effect & 1));
            if effect == difference {
                let mask = 1 << bit;
                return Some(BitPosition { byte, mask });
            }
        }
    }
    None
}

/// Corrects a single flipped bit in the frame at the start of `bytes`, if the frame is then valid and its payload
/// `is_plausible`. Returns the position of the corrected byte; otherwise `bytes` is unchanged.
pub(crate) fn correct_frame(
    magic: [u8; 4],
    bytes: &mut [u8],
    is_plausible: impl Fn(&[u8]) -> bool,
) -> Option<usize> {
    let frame = small_file::framed_length(bytes).and_then(|length| bytes.get(..length));
    let by_checksum = frame.and_then(|frame| match small_file::decode(magic, frame) {
        Err(SmallFileError::WrongChecksum { stored, computed }) => {
            locate(CRC_32, stored ^ computed, FRAME_BYTES - 4, frame.len())
        }
        _ => None,
    });
    let of_magic_and_length = (0..64).map(|bit| BitPosition {
        byte: bit / 8,
        mask: 1 << (bit % 8),
    });
    for bit in by_checksum.into_iter().chain(of_magic_and_length) {
        bit.flip(bytes);
        if small_file::first_frame(magic, bytes).is_some_and(|frame| is_plausible(frame.payload)) {
            return Some(bit.byte);
        }
        bit.flip(bytes);
    }
    None
}
