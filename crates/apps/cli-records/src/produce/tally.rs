//! Collects and prints batch results, and reports the first unacknowledged line.

use std::collections::VecDeque;

use model::Durability;
use serde::Serialize;
use strandline_client::{Acknowledgement, BatchDelivery, Delivered, ProduceError};

use crate::failure::CliError;
use crate::output::{quantity, write_json};

/// An acknowledged batch as JSON. The names are part of the command line's contract.
#[derive(Serialize)]
struct AcknowledgedJson {
    partition: u32,
    base_offset: u64,
    records: u64,
    durability: &'static str,
}

#[derive(Debug, Default)]
pub(super) struct Tally {
    waiting: VecDeque<PendingLines>,
    prints_json: bool,
    acknowledged: u64,
    sent: u64,
    durability: Option<Durability>,
    /// The first failure, and the first line that was not acknowledged.
    failure: Option<CliError>,
    first_missing: Option<u64>,
}

#[derive(Debug)]
struct PendingLines {
    first_line: u64,
    records: u64,
    delivery: BatchDelivery,
}

impl Tally {
    /// With `prints_json`, prints each acknowledged batch as JSON.
    pub(super) fn new(prints_json: bool) -> Self {
        Self {
            prints_json,
            ..Self::default()
        }
    }

    /// Records a sent batch.
    pub(super) fn expect(&mut self, first_line: u64, records: u64, delivery: BatchDelivery) {
        self.waiting.push_back(PendingLines {
            first_line,
            records,
            delivery,
        });
    }

    /// Stops waiting. Pending batches may or may not be written.
    pub(super) fn abandon(&mut self) {
        if let Some(first) = self.waiting.front() {
            self.leave_out(first.first_line);
        }
        self.waiting.clear();
    }

    /// Whether any batch has no result yet.
    pub(super) fn waits(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(super) fn has_failed(&self) -> bool {
        self.failure.is_some()
    }

    /// Waits for the oldest pending batch's result. Cancel safe.
    pub(super) async fn settle_next(&mut self) -> Result<(), CliError> {
        let Some(first) = self.waiting.front_mut() else {
            return Ok(());
        };
        let result = (&mut first.delivery).await;
        let (first_line, records) = (first.first_line, first.records);
        self.waiting.pop_front();
        self.settle(first_line, records, result)
    }

    fn settle(
        &mut self,
        first_line: u64,
        records: u64,
        result: Result<Delivered, ProduceError>,
    ) -> Result<(), CliError> {
        match result {
            Ok(Delivered::Acknowledged(acknowledgement)) => {
                self.acknowledged += records;
                self.durability = Some(acknowledgement.durability);
                self.print(&acknowledgement)
            }
            Ok(Delivered::Sent) => {
                self.sent += records;
                Ok(())
            }
            Err(error) => {
                self.miss(first_line, error.into());
                Ok(())
            }
        }
    }

    /// Records that a line, and possibly later ones, was not acknowledged.
    pub(super) fn miss(&mut self, line: u64, failure: CliError) {
        self.failure.get_or_insert(failure);
        self.leave_out(line);
    }

    /// Records that a line was not sent.
    pub(super) fn leave_out(&mut self, line: u64) {
        self.first_missing = Some(self.first_missing.map_or(line, |first| first.min(line)));
    }

    fn print(&self, acknowledgement: &Acknowledgement) -> Result<(), CliError> {
        if !self.prints_json {
            return Ok(());
        }
        write_json(&AcknowledgedJson {
            partition: acknowledgement.partition.get(),
            base_offset: acknowledgement.base_offset.get(),
            records: acknowledgement.records,
            durability: acknowledgement.durability.as_str(),
        })
    }

    /// Returns the summary, or the failure with the acknowledged count and the first missing line.
    pub(super) fn conclude(self) -> Result<String, CliError> {
        let Some(failure) = self.failure else {
            return Ok(match self.durability {
                Some(durability) => {
                    format!(
                        "{} acknowledged ({durability})",
                        quantity(self.acknowledged, "record")
                    )
                }
                None if self.sent > 0 => {
                    format!(
                        "{} sent, no acknowledgement asked for",
                        quantity(self.sent, "record")
                    )
                }
                None => "no record".to_owned(),
            });
        };
        let (acknowledged, line) = (self.acknowledged, self.first_missing.unwrap_or(1));
        let missing = format!(
            "acknowledged before: {}; line {line} is the first that was not",
            quantity(acknowledged, "record"),
        );
        Err(failure
            .followed_by(&missing)
            .with("acknowledged", acknowledged)
            .with("first_unacknowledged_line", line))
    }
}

#[cfg(test)]
mod tests {
    use model::{Offset, PartitionIndex};

    use super::*;
    use crate::failure::ExitKind;

    fn acknowledged(records: u64) -> Result<Delivered, ProduceError> {
        Ok(Delivered::Acknowledged(Acknowledgement {
            partition: PartitionIndex::new(0),
            base_offset: Offset::ZERO,
            records,
            durability: Durability::Fsync,
            duplicate: false,
        }))
    }

    #[test]
    fn all_acknowledged_is_success() {
        let mut tally = Tally::new(false);
        tally.settle(1, 3, acknowledged(3)).unwrap();
        tally.settle(4, 2, acknowledged(2)).unwrap();
        assert_eq!(tally.conclude().unwrap(), "5 records acknowledged (fsync)");
    }

    #[test]
    fn one_batch_without_acknowledgement_is_failure_and_the_first_line_of_all_is_named() {
        let mut tally = Tally::new(false);
        tally.settle(1, 3, acknowledged(3)).unwrap();
        let unknown = ProduceError::OutcomeUnknown {
            cause: "cut".to_owned(),
            refusal: None,
        };
        tally.settle(6, 2, Err(unknown)).unwrap();
        tally.settle(4, 2, Err(ProduceError::Abandoned)).unwrap();
        tally.leave_out(8);
        let failure = tally.conclude().unwrap_err();
        assert_eq!(
            (failure.exit(), failure.reason()),
            (ExitKind::Unavailable, "OUTCOME_UNKNOWN")
        );
        assert!(
            failure
                .message()
                .ends_with("acknowledged before: 3 records; line 4 is the first that was not")
        );
    }
}
