//! Matches results to the in-flight batches of one stream. Pure: no I/O, no clock.

use std::collections::VecDeque;

use rpc::v1;
use tokio::time::Instant;

use super::delivery::{Delivered, read_result};
use super::error::ProduceError;
use super::in_flight::InFlight;
use crate::call_error::CallError;
use crate::wire::Problem;

/// The batches of one stream that have no result yet, in send order.
#[derive(Debug, Default)]
pub(super) struct InFlightLedger {
    /// Stream index of the first slot.
    first: u64,
    /// `None` for an expired batch.
    slots: VecDeque<Option<InFlight>>,
    /// Number of occupied slots.
    open: usize,
    /// Batches refused with a transient error, in order. They are retried once nothing is in flight.
    refused: Vec<InFlight>,
}

impl InFlightLedger {
    /// Records a sent batch.
    pub(super) fn push(&mut self, in_flight: InFlight) {
        self.slots.push_back(Some(in_flight));
        self.open += 1;
    }

    /// Whether nothing is in flight.
    pub(super) fn is_drained(&self) -> bool {
        self.open == 0
    }

    /// Whether new batches must wait for the retry of a refused one.
    pub(super) fn must_pause(&self) -> bool {
        !self.refused.is_empty()
    }

    /// The batches to send again.
    pub(super) fn take_refused(&mut self) -> Vec<InFlight> {
        std::mem::take(&mut self.refused)
    }

    /// The deadline of the oldest batch.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.slots
            .iter()
            .flatten()
            .map(|in_flight| in_flight.deadline)
            .next()
    }

    /// Whether a batch after the first `sent` ones is past its deadline.
    pub(super) fn has_overdue_after(&self, sent: u64, now: Instant) -> bool {
        let slots = (self.first..).zip(&self.slots);
        let unsent = slots.filter_map(|(number, slot)| slot.as_ref().filter(|_| number >= sent));
        unsent
            .map(|in_flight| in_flight.deadline)
            .any(|deadline| deadline <= now)
    }

    /// Completes a batch with its result. Fails if the result is malformed; the stream is then unusable.
    pub(super) fn settle(&mut self, result: v1::ProduceResult) -> Result<(), Problem> {
        let number = result.batch;
        if u64::try_from(number) != Ok(self.first) {
            return Err(format!(
                "a result for batch {number} where batch {} is next",
                self.first
            ));
        }
        let Some(slot) = self.slots.pop_front() else {
            return Err(format!("a result for batch {number}, which was never sent"));
        };
        self.first += 1;
        let Some(mut in_flight) = slot else {
            return Ok(());
        };
        self.open -= 1;
        match read_result(result) {
            Ok(Ok(acknowledgement)) => {
                self.overtake(&in_flight);
                in_flight.complete(Ok(Delivered::Acknowledged(acknowledgement)));
            }
            Ok(Err(refusal)) if refusal.is_transient() => {
                in_flight.last_error = Some(CallError::Refused(refusal));
                self.refused.push(in_flight);
            }
            Ok(Err(refusal)) => {
                if refusal.outcome_is_unknown() {
                    self.overtake(&in_flight);
                }
                in_flight.complete(Err(refusal.into()));
            }
            Err(problem) => {
                in_flight.complete(Err(ProduceError::unknown(problem.clone())));
                return Err(problem);
            }
        }
        Ok(())
    }

    /// Fails the batches past their deadline with an unknown outcome.
    pub(super) fn expire(&mut self, now: Instant) {
        for slot in &mut self.slots {
            if slot
                .as_ref()
                .is_some_and(|in_flight| in_flight.deadline <= now)
                && let Some(in_flight) = slot.take()
            {
                self.open -= 1;
                in_flight.complete(Err(ProduceError::unknown(
                    "no result within the delivery timeout",
                )));
            }
        }
    }

    /// Handles a broken stream that had passed `sent` batches to the network. Fails those with an unknown outcome and
    /// returns the others for a retry.
    pub(super) fn abandon(mut self, sent: u64, cause: &CallError) -> Vec<InFlight> {
        let mut unsent = Vec::new();
        for (number, slot) in (self.first..).zip(std::mem::take(&mut self.slots)) {
            match slot {
                Some(in_flight) if number < sent => {
                    self.overtake(&in_flight);
                    in_flight.complete(Err(ProduceError::unknown(cause.to_string())));
                }
                Some(mut in_flight) => {
                    in_flight.last_error = Some(cause.clone());
                    unsent.push(in_flight);
                }
                None => {}
            }
        }
        let mut again = self.refused;
        again.append(&mut unsent);
        again
    }

    /// Fails earlier refused batches of the partition that `written` was, or may have been, written to. Retrying them
    /// would change the order.
    fn overtake(&mut self, written: &InFlight) {
        let late = |refused: &mut InFlight| refused.batch.may_share_partition(&written.batch);
        self.refused
            .extract_if(.., late)
            .for_each(InFlight::give_up);
    }
}

#[cfg(test)]
mod tests;
