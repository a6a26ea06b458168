//! Checks a proposal for duplicates in log order, and converts it to its stored form. No I/O.
//!
//! The tail state is the producer state at the log end, including uncommitted entries.

use std::io;

use model::batch::Batch;
use model::batch::control::{self, ControlKind};
use model::planted::Bug;
use model::{Offset, Term, Timestamp};
use segment_log::{HeaderAt, SpaceReservation};

use super::entry::{control_batch, marker_in};
use super::membership;
use super::payload::Whole;
use super::proposal::{AppendConditions, LogStartChange, Proposal};
use super::types::Payload;
use crate::answer::{self, ProduceRefusal};
use crate::producers::{Producers, Verdict};

#[derive(Clone, Copy, Debug)]
pub(crate) struct EntryPosition {
    pub(crate) offset: Offset,
    pub(crate) term: Term,
}

/// An entry ready to append, and its reserved disk space.
#[derive(Debug)]
pub(crate) struct PreparedEntry {
    pub(crate) batch: Batch,
    pub(crate) space: Option<SpaceReservation>,
}

/// Builds the entry for a proposal and updates `tail`. Fails on a header-only entry, which is a bug.
pub(crate) fn decide(
    tail: &mut Producers,
    payload: Payload,
    position: EntryPosition,
    now: impl Fn() -> Timestamp,
) -> io::Result<PreparedEntry> {
    let internal = |kind, payload: &[u8]| {
        let mut batch = control::encode(kind, payload, now());
        batch.stamp(position.offset, position.term);
        batch
    };
    let mut space = None;
    let batch = match payload {
        Payload::Blank => internal(ControlKind::Blank, &[]),
        Payload::Membership(members) => {
            internal(ControlKind::Membership, &membership::encode(&members))
        }
        Payload::Normal(Proposal::Batch {
            mut batch,
            conditions,
            space: promised,
        }) => {
            space = Some(promised);
            match judge(tail, &batch, conditions, position) {
                Verdict::Append => {
                    batch.stamp(position.offset, position.term);
                    tail.record(batch.header());
                    batch
                }
                verdict => internal(ControlKind::Answer, &answer::encode(&verdict)),
            }
        }
        Payload::Normal(Proposal::Marker {
            mut marker,
            space: promised,
        }) => {
            space = Some(promised);
            match tail.judge_marker(&mut marker) {
                Verdict::Append => {
                    let mut batch = marker.encode(now());
                    batch.stamp(position.offset, position.term);
                    tail.record_marker(&marker, position.offset);
                    batch
                }
                verdict => internal(ControlKind::Answer, &answer::encode(&verdict)),
            }
        }
        Payload::Normal(Proposal::Clean(order)) => internal(ControlKind::Clean, &order.encode()),
        Payload::Normal(Proposal::LogStart(start)) => {
            tail.expire(start.producers_below);
            internal(ControlKind::LogStart, &start.encode())
        }
        Payload::Normal(Proposal::Command {
            command,
            space: promised,
        }) => {
            space = Some(promised);
            internal(ControlKind::Command, &command)
        }
        Payload::Whole(Whole { batch, .. }) => {
            record_batch(tail, &batch)?;
            batch
        }
        Payload::Normal(Proposal::Stored(_)) => {
            return Err(io::Error::other(
                "an entry without its body cannot be appended",
            ));
        }
    };
    Ok(PreparedEntry { batch, space })
}

/// A duplicate is reported as such, regardless of the conditions.
fn judge(
    tail: &Producers,
    batch: &Batch,
    conditions: AppendConditions,
    position: EntryPosition,
) -> Verdict {
    if Bug::AppendDuplicates.is_planted() {
        return Verdict::Append;
    }
    let verdict = tail.judge_in(batch.header(), conditions.transaction);
    match (verdict, conditions.offset) {
        (Verdict::Append, Some(expected)) if expected != position.offset => {
            Verdict::Refuse(ProduceRefusal::LogMovedOn {
                expected,
                actual: position.offset,
            })
        }
        (verdict, _) => verdict,
    }
}

/// Updates `tail` with an entry that is already in the log.
pub(crate) fn record(tail: &mut Producers, at: &HeaderAt) -> io::Result<()> {
    match control_batch(at)? {
        Some(batch) => record_batch(tail, &batch),
        None => {
            tail.record(&at.header);
            Ok(())
        }
    }
}

fn record_batch(tail: &mut Producers, batch: &Batch) -> io::Result<()> {
    if batch.header().is_marker() {
        tail.record_marker(&marker_in(batch)?, batch.header().base_offset());
        return Ok(());
    }
    if !batch.header().is_internal() {
        tail.record(batch.header());
        return Ok(());
    }
    if let (ControlKind::LogStart, payload) = control::decode(batch).map_err(io::Error::other)? {
        let start = LogStartChange::decode(&payload)
            .ok_or_else(|| io::Error::other("malformed log start entry"))?;
        tail.expire(start.producers_below);
    }
    Ok(())
}
