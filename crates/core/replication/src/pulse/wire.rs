//! A pulse between brokers; its answer has the same form. Big-endian.
//!
//! ```text
//! u64 session, u8 1 if the sender had no such session before, then a u64 per enrolment that has ended at the sender
//! ```

use bytes::{Buf, BufMut, Bytes};

/// A pulse, or its answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Pulse {
    pub(crate) session: u64,
    /// Whether the sender had no such session before. If a pulse and its answer disagree on this, one side has
    /// restarted and has none of the enrolments.
    pub(crate) is_first: bool,
    pub(crate) ended: Vec<u64>,
}

impl Pulse {
    pub(crate) fn encode(&self) -> Bytes {
        let mut bytes = Vec::new();
        bytes.put_u64(self.session);
        bytes.put_u8(u8::from(self.is_first));
        self.ended
            .iter()
            .for_each(|enrolment| bytes.put_u64(*enrolment));
        bytes.into()
    }

    pub(crate) fn decode(mut bytes: &[u8]) -> Option<Self> {
        let session = bytes.try_get_u64().ok()?;
        let is_first = bytes.try_get_u8().ok().filter(|flag| *flag <= 1)? == 1;
        let (ended, []) = bytes.as_chunks() else {
            return None;
        };
        Some(Self {
            session,
            is_first,
            ended: ended.iter().copied().map(u64::from_be_bytes).collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_bytes_round_trip_and_half_a_field_is_refused() {
        let pulse = Pulse {
            session: 0x0102,
            is_first: true,
            ended: vec![7],
        };
        let bytes = [0, 0, 0, 0, 0, 0, 1, 2, 1, 0, 0, 0, 0, 0, 0, 0, 7];
        assert_eq!(pulse.encode()[..], bytes);
        assert_eq!(Pulse::decode(&bytes), Some(pulse));
        for cut in (0..bytes.len()).filter(|cut| *cut != 9) {
            assert_eq!(Pulse::decode(&bytes[..cut]), None, "{cut} bytes");
        }
    }
}
