//! Checks that every message of a publisher arrives exactly once, in any order.
//!
//! ```text
//! body  u64 number from 0, u8 1 in the last message and else 0, padding
//! ```

use anyhow::{Context, Result, ensure};

/// Bounds the memory that a damaged body can claim.
const MESSAGES_MAX: u64 = 1 << 34;

/// Writes the first 9 bytes of a body.
pub(super) fn stamp(body: &mut [u8], number: u64, is_last: bool) {
    body[..8].copy_from_slice(&number.to_be_bytes());
    body[8] = is_last.into();
}

#[derive(Default)]
pub(crate) struct Tally {
    /// One bit per number.
    seen: Vec<u64>,
    arrived: u64,
    /// Known once the last message has arrived.
    published: Option<u64>,
}

impl Tally {
    /// The number in a body.
    pub(crate) fn number(body: &[u8]) -> Result<u64> {
        let number = body.first_chunk().context("a body without a number")?;
        Ok(u64::from_be_bytes(*number))
    }

    pub(super) fn count(&mut self, body: &[u8]) -> Result<()> {
        let number = Self::number(body)?;
        ensure!(number < MESSAGES_MAX, "message {number} was never sent");
        let (word, bit) = ((number / 64) as usize, 1_u64 << (number % 64));
        if word >= self.seen.len() {
            self.seen.resize(word + 1, 0);
        }
        ensure!(self.seen[word] & bit == 0, "message {number} arrived twice");
        self.seen[word] |= bit;
        self.arrived += 1;
        if body.get(8) == Some(&1) {
            self.published = Some(number + 1);
        }
        Ok(())
    }

    pub(super) fn arrived(&self) -> u64 {
        self.arrived
    }

    pub(super) fn is_complete(&self) -> bool {
        self.published == Some(self.arrived)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_is_incomplete_and_a_duplicate_is_an_error() {
        let body = |number| {
            let mut body = [b'x'; 16];
            stamp(&mut body, number, number == 99);
            body
        };
        let mut tally = Tally::default();
        for number in (0..100).rev().filter(|number| *number != 70) {
            tally.count(&body(number)).unwrap();
            assert!(!tally.is_complete());
        }
        assert!(tally.count(&body(6)).is_err());
        tally.count(&body(70)).unwrap();
        assert!(tally.is_complete());
    }
}
