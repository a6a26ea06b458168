//! Checks a partition's acknowledgement batches and converts them to settlements.

use std::time::Duration;

use kafka_wire::messages::share_acknowledge::AcknowledgementBatch;
use queue_service::{LeaseClaim, LeaseRun, MessageId, MessageRun, OwnerTag, Settlement};

/// Acknowledge types.
const GAP: i8 = 0;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;

/// The most offsets that one request acknowledges: far more than a fetch acquires.
const OFFSETS_MAX: u32 = 100_000;

type RunsBySettlement = Vec<(Settlement, Vec<LeaseRun>)>;

/// Reads the acknowledgements of one request.
pub(super) struct AcknowledgementReader {
    owner: OwnerTag,
    /// The request's `is_renew_ack`.
    may_renew: bool,
    offsets_left: u32,
}

impl AcknowledgementReader {
    pub(super) const fn new(owner: OwnerTag, may_renew: bool) -> Self {
        Self {
            owner,
            may_renew,
            offsets_left: OFFSETS_MAX,
        }
    }

    /// A renewal lasts for `lease`. The error is a message for the client.
    pub(super) fn read(
        &mut self,
        batches: &[AcknowledgementBatch],
        lease: Duration,
    ) -> Result<RunsBySettlement, String> {
        let (mut settlements, mut next) = (RunsBySettlement::new(), 0);
        for batch in batches {
            let MessageRun { first, count } = self.offsets(batch, next)?;
            next = first.0;
            let types = &batch.acknowledge_types;
            // One type stands for all offsets.
            let each = if types.len() == 1 { count } else { 1 };
            if types.len() != (count / each) as usize {
                let types = types.len();
                return Err(format!(
                    "{count} offsets have {types} acknowledge types; send one for all, or one for each"
                ));
            }
            for same in types.chunk_by(|left, right| left == right) {
                let how = self.settlement(same.first().copied().unwrap_or(GAP), lease)?;
                let count = same.len() as u32 * each;
                let first = MessageId(next);
                next += u64::from(count);
                let run = LeaseRun {
                    messages: MessageRun { first, count },
                    claim: LeaseClaim::Owner(self.owner),
                };
                match settlements.iter_mut().find(|(known, _)| *known == how) {
                    Some((_, runs)) => runs.push(run),
                    None => settlements.push((how, vec![run])),
                }
            }
        }
        Ok(settlements)
    }

    /// A batch's offsets, which must not start below `lowest`.
    fn offsets(&mut self, batch: &AcknowledgementBatch, lowest: u64) -> Result<MessageRun, String> {
        let (first, last) = (batch.first_offset, batch.last_offset);
        let start = u64::try_from(first).ok();
        let Some(start) = start.filter(|start| *start >= lowest && first <= last) else {
            return Err(format!(
                "offsets {first} to {last} cannot be acknowledged here; send ascending ranges that do not overlap"
            ));
        };
        let count = u32::try_from(last.abs_diff(first) + 1).ok();
        let Some(count) = count.filter(|count| *count <= self.offsets_left) else {
            return Err(format!(
                "the request acknowledges more than {OFFSETS_MAX} offsets; send fewer at a time"
            ));
        };
        self.offsets_left -= count;
        let first = MessageId(start);
        Ok(MessageRun { first, count })
    }

    fn settlement(&self, kind: i8, lease: Duration) -> Result<Settlement, String> {
        match kind {
            GAP | ACCEPT => Ok(Settlement::Accept),
            RELEASE => Ok(Settlement::Fail(None)),
            REJECT => Ok(Settlement::Reject),
            RENEW if self.may_renew => Ok(Settlement::Extend(lease)),
            RENEW => Err("a renewal needs version 2 and IsRenewAck".to_owned()),
            other => Err(format!("there is no acknowledge type {other}; use 0 to 4")),
        }
    }
}
