//! A group's state as of its last applied entry, and how one more entry is applied to it. No I/O.

use std::io;
use std::sync::{Arc, LazyLock};

use bytes::{Bytes, BytesMut};
use model::batch::control::{self, ControlKind};
use model::batch::{BatchHeader, TransactionMarker};
use segment_log::REPAIR_ADVICE;

use super::checkpoint::AppliedPosition;
use super::entry::marker_in;
use super::machine::{Machine, append_in_place};
use super::payload::Whole;
use super::proposal::{ApplyResult, LogStartChange, Proposal, Stored};
use super::types::{Payload, RaftLogEntry, StoredMembership};
use crate::CleaningOrder;
use crate::answer::{self, ProduceOutcome};
use crate::status::GroupEnds;

/// A checkpoint's bytes. An attached machine is encoded at the first access, which must be on a blocking thread.
pub(crate) type FrozenState = Arc<LazyLock<Bytes, Box<dyn FnOnce() -> Bytes + Send>>>;

/// The payload of [`repair_fence`](crate::offline::repair_fence). It does not decode as a valid answer entry.
pub(crate) const REPAIR_FENCE: &[u8] = b"repair";

/// The state built from a replica's applied entries.
pub(crate) struct Applied {
    pub(crate) position: AppliedPosition,
    pub(crate) machine: Machine,
}

impl Applied {
    pub(crate) fn new(machine: Machine) -> Self {
        Self {
            position: AppliedPosition::default(),
            machine,
        }
    }

    /// Applies the next entry and returns its result. Fails if this version cannot decode it.
    pub(crate) fn apply(&mut self, entry: &RaftLogEntry) -> io::Result<ApplyResult> {
        self.apply_counting(entry, &mut 0)
    }

    /// Like [`Applied::apply`], and adds the producers that the entry evicts to `evicted`.
    pub(crate) fn apply_counting(
        &mut self,
        entry: &RaftLogEntry,
        evicted: &mut usize,
    ) -> io::Result<ApplyResult> {
        // A replaced instance may still have had entries queued.
        if let Some(last) = self
            .position
            .last
            .filter(|last| last.index >= entry.log_id.index)
        {
            let text = format!(
                "entry {} is already applied, the last applied entry is {last}",
                entry.log_id
            );
            return Err(io::Error::other(text));
        }
        let answer = match &entry.payload {
            Payload::Blank => ApplyResult::Nothing,
            Payload::Membership(members) => {
                self.position.membership =
                    StoredMembership::new(Some(entry.log_id), members.clone());
                ApplyResult::Nothing
            }
            Payload::Normal(Proposal::Stored(Stored::Header(header))) => {
                self.batch(header, None, evicted)?
            }
            Payload::Normal(Proposal::Stored(Stored::Marker(batch))) => {
                self.batch(batch.header(), Some(marker_in(batch)?), evicted)?
            }
            Payload::Normal(Proposal::Stored(Stored::Internal(kind, payload))) => {
                self.internal(*kind, payload)?
            }
            Payload::Whole(Whole { batch, members }) => {
                if let Some(members) = members {
                    self.position.membership =
                        StoredMembership::new(Some(entry.log_id), members.clone());
                }
                if batch.header().is_internal() {
                    let (kind, payload) = control::decode(batch).map_err(io::Error::other)?;
                    self.internal(kind, &payload)?
                } else {
                    // A whole entry has already been validated, so a marker in it always decodes.
                    self.batch(batch.header(), TransactionMarker::decode(batch), evicted)?
                }
            }
            Payload::Normal(unstored) => {
                let text = format!("{unstored} was never in the log and cannot be applied");
                return Err(io::Error::other(text));
            }
        };
        self.position.last = Some(entry.log_id);
        Ok(answer)
    }

    fn batch(
        &mut self,
        header: &BatchHeader,
        marker: Option<TransactionMarker>,
        evicted: &mut usize,
    ) -> io::Result<ApplyResult> {
        let unstamped = || io::Error::other("a stored batch has no term");
        let term = header.term().ok_or_else(unstamped)?;
        self.position.high_watermark = header.end_offset();
        *evicted += self.machine.batch(header, marker);
        Ok(ApplyResult::Produced(ProduceOutcome::Appended {
            base_offset: header.base_offset(),
            records: u32::try_from(header.end_offset().since(header.base_offset()))
                .unwrap_or(u32::MAX),
            term,
        }))
    }

    fn internal(&mut self, kind: ControlKind, payload: &Bytes) -> io::Result<ApplyResult> {
        let malformed = || io::Error::other(format!("malformed {kind:?} entry"));
        Ok(match kind {
            ControlKind::Blank | ControlKind::Membership => ApplyResult::Nothing,
            ControlKind::Answer if payload == REPAIR_FENCE => {
                let text = format!("the checkpoint of an earlier repair is lost; {REPAIR_ADVICE}");
                return Err(io::Error::other(text));
            }
            ControlKind::Answer => {
                ApplyResult::Produced(answer::decode(payload).ok_or_else(malformed)?)
            }
            ControlKind::LogStart => {
                let start = LogStartChange::decode(payload).ok_or_else(malformed)?;
                let high_watermark = self.position.high_watermark;
                ApplyResult::LogStart(self.machine.log_start(start, high_watermark))
            }
            ControlKind::Clean => {
                let order = CleaningOrder::decode(&payload[..]).ok_or_else(malformed)?;
                ApplyResult::Cleaning(self.machine.clean(order, self.position.high_watermark))
            }
            ControlKind::Command => {
                let result = self.machine.command(payload, self.position.high_watermark);
                ApplyResult::Command(result.map_err(io::Error::other)?)
            }
        })
    }

    /// The state in bytes: a checkpoint or snapshot.
    pub(crate) fn encode(&self) -> Bytes {
        Bytes::clone(&self.freeze())
    }

    /// Captures the state without encoding an attached machine, which may be large.
    pub(crate) fn freeze(&self) -> FrozenState {
        let mut bytes = BytesMut::new();
        self.position.encode(&mut bytes);
        self.machine.encode(&mut bytes);
        let attached = self.machine.attached().map(|attached| attached.freeze());
        Arc::new(LazyLock::new(Box::new(move || {
            if let Some(encode) = attached {
                append_in_place(&mut bytes, encode());
            }
            bytes.freeze()
        })))
    }

    /// Replaces the state with an encoded one. The entries that it covers may be purged. Fails on malformed bytes.
    pub(crate) fn restore(&mut self, mut bytes: &[u8]) -> Result<(), String> {
        let position = AppliedPosition::decode(&mut bytes).ok_or("malformed position")?;
        self.machine.restore(bytes)?;
        self.position = position;
        Ok(())
    }

    pub(crate) fn readable(&self) -> GroupEnds {
        let log_start = self.machine.first_offset();
        let high_watermark = self.position.high_watermark;
        let producers = self.machine.producers();
        let last_stable = producers.map_or(high_watermark, |it| it.last_stable(high_watermark));
        GroupEnds {
            log_start,
            last_stable: last_stable.max(log_start),
            high_watermark,
        }
    }
}
