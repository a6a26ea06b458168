//! Sequence numbers, retries and ordering of one partition's pending batches. Pure: no I/O, no clock.
//!
//! A batch gets its sequence number when first sent and keeps it on retries, so the broker writes it once (KIP-98). At
//! most [`IN_FLIGHT_MAX`] batches are in flight, and only one until the first is acknowledged, because a partition
//! accepts any first sequence from an unknown producer. After a failed attempt, sending pauses until every in-flight
//! batch has a result; then all are resent in order.
//!
//! A batch that fails without being written leaves a gap, after which the broker accepts nothing. Once nothing is in
//! flight, the next batch reuses its sequence number if every attempt of it and of all later batches was refused.
//! Otherwise the epoch is bumped and sequences restart at 0 (KIP-360). A batch that may have been written is never
//! renumbered, which could write it twice; its outcome is unknown. After the last epoch nothing is sent, because the
//! broker would treat a reused number as a duplicate.
//!
//! A transaction brings its own epoch, and the next epoch is that of the next transaction. So its batches are never
//! renumbered: the first failure stops the queue.

use std::collections::VecDeque;

use model::batch::ProducerStamp;
use model::{ProducerId, ProducerIdAndEpoch};
use rpc::{Reason, v1};
use tokio::time::Instant;

use super::super::delivery::{Delivered, read_result};
use super::super::error::ProduceError;
use super::super::in_flight::InFlight;
use crate::call_error::CallError;
use crate::refusal::Refusal;
use crate::wire::Problem;

/// Maximum in-flight batches per partition: as many as the broker remembers for deduplication.
const IN_FLIGHT_MAX: usize = 5;

/// One partition's batches that have no result yet.
#[derive(Debug, Default)]
pub(super) struct SequencedQueue {
    /// In order, in-flight batches first.
    batches: VecDeque<SequencedBatch>,
    next_id: u64,
    /// The producer of the last transaction.
    transaction: Option<ProducerIdAndEpoch>,
    epoch: i16,
    next_sequence: i32,
    /// Whether the partition has acknowledged a batch of this epoch.
    is_known: bool,
    /// Sending is paused until every in-flight batch has a result.
    is_stalled: bool,
    /// A sequenced batch was not written, so later ones must be renumbered.
    gap: Option<SequenceGap>,
    /// Whether a failed batch also fails all later ones.
    stops_at_failure: bool,
    has_stopped: bool,
    /// The epochs are exhausted.
    is_used_up: bool,
}

/// What is known about the sequence numbers from a gap onward.
#[derive(Clone, Copy, Debug)]
enum SequenceGap {
    /// No sequence from this one onward was written.
    From(i32),
    /// Some may have been written.
    Unknown,
}

#[derive(Debug)]
struct SequencedBatch {
    id: u64,
    in_flight: InFlight,
    stamp: Option<(i16, i32)>,
    is_under_way: bool,
    /// An attempt has an unknown outcome.
    may_be_written: bool,
}

impl SequencedQueue {
    pub(super) fn new(stops_at_failure: bool) -> Self {
        Self {
            stops_at_failure,
            ..Self::default()
        }
    }

    pub(super) fn push(&mut self, in_flight: InFlight) {
        // Only a transaction whose batches were all acknowledged is followed by another.
        if let Some(next) = &in_flight.batch.transaction
            && self.transaction != Some(next.producer)
        {
            *self = Self {
                next_id: self.next_id,
                transaction: Some(next.producer),
                epoch: next.producer.epoch,
                ..Self::new(true)
            };
        }
        if self.is_used_up {
            return in_flight.complete(Err(ProduceError::UsedUp));
        }
        if self.has_stopped {
            return in_flight.complete(Err(ProduceError::BehindFailed));
        }
        let id = self.next_id;
        self.next_id += 1;
        self.batches.push_back(SequencedBatch {
            id,
            in_flight,
            stamp: None,
            is_under_way: false,
            may_be_written: false,
        });
    }

    pub(super) fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    pub(super) fn has_in_flight(&self) -> bool {
        self.batches.iter().any(|batch| batch.is_under_way)
    }

    /// Whether an attempt has failed while others are still in flight.
    pub(super) fn is_stalled(&self) -> bool {
        self.is_stalled
    }

    /// The earliest delivery deadline.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.batches
            .iter()
            .map(|batch| batch.in_flight.deadline)
            .min()
    }

    /// Returns the id and message of the next batch; `None` if nothing may be sent now.
    pub(super) fn send(&mut self, producer: ProducerId) -> Option<(u64, v1::ProduceStreamRequest)> {
        let under_way = self
            .batches
            .iter()
            .filter(|batch| batch.is_under_way)
            .count();
        let most = if self.is_known { IN_FLIGHT_MAX } else { 1 };
        if self.is_stalled || under_way >= most {
            return None;
        }
        let (epoch, sequence) = (self.epoch, self.next_sequence);
        let batch = self.batches.iter_mut().find(|batch| !batch.is_under_way)?;
        if batch.stamp.is_none() {
            batch.stamp = Some((epoch, sequence));
            batch.in_flight.batch.stamp(ProducerStamp {
                id: self.transaction.map_or(producer, |granted| granted.id),
                epoch,
                base_sequence: sequence,
            });
            let records = batch.in_flight.batch.records();
            self.next_sequence = sequence.wrapping_add(records) & i32::MAX;
        }
        batch.is_under_way = true;
        Some((batch.id, batch.in_flight.batch.message(model::Acks::Quorum)))
    }

    /// Handles a batch's result. Returns whether the attempt failed with a retryable error. Fails if the result is
    /// malformed.
    pub(super) fn settle(&mut self, id: u64, result: v1::ProduceResult) -> Result<bool, Problem> {
        let Some(at) = self.batches.iter().position(|batch| batch.id == id) else {
            // The batch already expired; later ones may continue.
            self.recover();
            return Ok(false);
        };
        let read = read_result(result)?;
        let failed = match read {
            Ok(acknowledged) => {
                self.is_known = true;
                self.record_written();
                self.finish(at, Ok(Delivered::Acknowledged(acknowledged)));
                false
            }
            Err(refusal) => self.refuse(at, refusal),
        };
        self.recover();
        Ok(failed)
    }

    fn refuse(&mut self, at: usize, refusal: Refusal) -> bool {
        let is_out_of_order = refusal.is(Reason::OutOfOrderSequence);
        let is_behind_another = at > 0 || self.is_stalled;
        let Some(batch) = self.batches.get_mut(at) else {
            return false;
        };
        batch.is_under_way = false;
        if refusal.outcome_is_unknown() || refusal.is_transient() {
            batch.may_be_written |= refusal.outcome_is_unknown();
            batch.in_flight.last_error = Some(CallError::Refused(refusal));
            self.is_stalled = true;
            return true;
        }
        if is_out_of_order && (is_behind_another || self.transaction.is_none()) {
            // The previous batch was not written: either it is retried or there is a gap.
            batch.in_flight.last_error = Some(CallError::Refused(refusal));
            self.is_stalled = true;
            if !is_behind_another {
                self.gap = Some(SequenceGap::Unknown);
            }
            return false;
        }
        let was_written = refusal.is(Reason::DuplicateSequence);
        let is_unknown = was_written || batch.may_be_written;
        let error = if is_unknown {
            ProduceError::OutcomeUnknown {
                cause: refusal.message.clone(),
                refusal: Some(refusal),
            }
        } else {
            ProduceError::Refused(refusal)
        };
        if was_written {
            self.record_written();
        } else {
            let begins = batch.stamp.filter(|_| !is_unknown);
            let gap = begins.map_or(SequenceGap::Unknown, |(_, sequence)| {
                SequenceGap::From(sequence)
            });
            // Later batches could not have been written, so the gap starts at the first failure.
            self.gap = match (self.gap, gap) {
                (Some(SequenceGap::From(first)), SequenceGap::From(_)) => {
                    Some(SequenceGap::From(first))
                }
                (None, gap) => Some(gap),
                _ => Some(SequenceGap::Unknown),
            };
        }
        self.is_stalled = true;
        self.has_stopped |= self.stops_at_failure;
        self.finish(at, Err(error));
        false
    }

    /// Records that a batch was written, possibly after a gap: a partition that has forgotten the producer accepts any
    /// sequence. The numbers from the gap onward then cannot be reused.
    fn record_written(&mut self) {
        if let Some(gap) = &mut self.gap {
            *gap = SequenceGap::Unknown;
        }
    }

    /// Handles a broken stream. `had_left` says which in-flight batches were passed to the network.
    pub(super) fn handle_disconnect(&mut self, had_left: impl Fn(u64) -> bool, cause: &CallError) {
        for batch in self.batches.iter_mut().filter(|batch| batch.is_under_way) {
            batch.is_under_way = false;
            batch.may_be_written |= had_left(batch.id);
            batch.in_flight.last_error = Some(cause.clone());
        }
        self.is_stalled = true;
        self.recover();
    }

    /// Fails every batch with a permanent refusal. None may be in flight.
    pub(super) fn refuse_all(&mut self, refusal: &Refusal) {
        for _ in 0..self.batches.len() {
            if self
                .batches
                .front()
                .is_some_and(|batch| batch.stamp.is_some())
            {
                self.refuse(0, refusal.clone());
            } else {
                self.has_stopped |= self.stops_at_failure;
                self.finish(0, Err(ProduceError::Refused(refusal.clone())));
            }
        }
        self.recover();
    }

    /// Records `cause` as the last error of the unsent batches.
    pub(super) fn set_last_error(&mut self, cause: &CallError) {
        for batch in self.batches.iter_mut().filter(|batch| !batch.is_under_way) {
            batch.in_flight.last_error = Some(cause.clone());
        }
    }

    /// Fails the batches past their deadline. Returns whether any was in flight.
    pub(super) fn expire(&mut self, now: Instant, silence: &CallError) -> bool {
        let mut was_under_way = false;
        while let Some(at) = self
            .batches
            .iter()
            .position(|batch| batch.in_flight.deadline <= now)
        {
            let Some(batch) = self.batches.remove(at) else {
                break;
            };
            was_under_way |= batch.is_under_way;
            if batch.stamp.is_some() {
                self.gap = Some(SequenceGap::Unknown);
                self.is_stalled = true;
            }
            // Later batches fail with it, even if it was never sent.
            self.is_stalled |= self.stops_at_failure;
            self.has_stopped |= self.stops_at_failure;
            if batch.is_under_way || batch.may_be_written {
                let cause = match batch.in_flight.last_error.as_ref() {
                    Some(setback) => setback.to_string(),
                    None => "no result within the delivery timeout".to_owned(),
                };
                batch.in_flight.complete(Err(ProduceError::unknown(cause)));
            } else {
                batch.in_flight.expire(silence);
            }
        }
        self.recover();
        was_under_way
    }

    /// Once nothing is in flight, resolves any gap and resumes sending.
    fn recover(&mut self) {
        if !self.is_stalled || self.has_in_flight() {
            return;
        }
        self.is_stalled = false;
        if self.has_stopped {
            for batch in self.batches.drain(..) {
                let error = match batch.may_be_written {
                    true => ProduceError::unknown("an earlier batch failed"),
                    false => ProduceError::BehindFailed,
                };
                batch.in_flight.complete(Err(error));
            }
        }
        let Some(gap) = self.gap.take() else { return };
        let is_certain = !self.batches.iter().any(|batch| batch.may_be_written);
        for batch in std::mem::take(&mut self.batches) {
            if batch.may_be_written {
                let cause = "an attempt got no response, and an earlier batch was not written";
                batch.in_flight.complete(Err(ProduceError::unknown(cause)));
            } else {
                self.batches.push_back(SequencedBatch {
                    stamp: None,
                    ..batch
                });
            }
        }
        match (gap, self.epoch.checked_add(1)) {
            (SequenceGap::From(sequence), _) if is_certain => self.next_sequence = sequence,
            (_, Some(epoch)) => {
                self.epoch = epoch;
                self.next_sequence = 0;
                self.is_known = false;
            }
            (_, None) => {
                self.is_used_up = true;
                for batch in self.batches.drain(..) {
                    batch.in_flight.complete(Err(ProduceError::UsedUp));
                }
            }
        }
    }

    fn finish(&mut self, at: usize, result: Result<Delivered, ProduceError>) {
        if let Some(batch) = self.batches.remove(at) {
            batch.in_flight.complete(result);
        }
    }
}

#[cfg(test)]
mod tests;
