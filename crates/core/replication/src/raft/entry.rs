//! Converts stored batches to openraft entries.

use std::io;

use bytes::BytesMut;
use model::LogIndex;
use model::batch::control::{self, ControlKind};
use model::batch::{Batch, BatchHeader, TransactionMarker};
use openraft::entry::RaftPayload;
use segment_log::{HeaderAt, Log};

use super::membership;
use super::payload::Whole;
use super::persist::PersistFailure;
use super::proposal::{Proposal, Stored};
use super::shared::HEADERS_AT_ONCE;
use super::types::{Payload, RaftLogEntry, RaftLogId, to_raft};

/// Builds an entry from a stored header. The payload is included only for a control batch.
///
/// # Errors
/// An internal entry of a kind, or with a payload, that this version does not know.
pub(crate) fn from_header(at: HeaderAt) -> io::Result<RaftLogEntry> {
    let payload = match control_batch(&at)? {
        None => Payload::Normal(Proposal::Stored(Stored::Header(at.header))),
        Some(batch) => control_payload(&batch)?,
    };
    entry(at.index, &at.header, payload)
}

/// Visits the entries from `first` to the log's end, as [`from_header`] makes them. Blocks.
pub(crate) fn for_each_from(
    log: &Log,
    first: LogIndex,
    mut visit: impl FnMut(RaftLogEntry) -> io::Result<()>,
) -> Result<(), PersistFailure> {
    let ends = log.ends();
    let mut next = first.max(ends.first_index);
    while next < ends.end_index {
        let headers = log.read_headers(next..ends.end_index, HEADERS_AT_ONCE)?;
        let unreadable = || io::Error::other(format!("entry {next} cannot be read"));
        next = headers.last().ok_or_else(unreadable)?.index.next();
        for header in headers {
            visit(from_header(header)?)?;
        }
    }
    Ok(())
}

/// Like [`from_header`], for a batch in memory.
pub(crate) fn to_apply(index: LogIndex, batch: &Batch) -> io::Result<RaftLogEntry> {
    let payload = match batch.header().is_control() {
        true => control_payload(batch)?,
        false => Payload::Normal(Proposal::Stored(Stored::Header(*batch.header()))),
    };
    entry(index, batch.header(), payload)
}

/// Like [`from_header`], with the entry's body.
pub(crate) fn from_batch(index: LogIndex, batch: Batch) -> io::Result<RaftLogEntry> {
    let header = *batch.header();
    let members = match header.is_control() {
        true => control_payload(&batch)?.get_membership(),
        false => None,
    };
    entry(index, &header, Payload::Whole(Whole { batch, members }))
}

/// Reassembles the internal entry or marker whose payload was read with its header; `None` for a record batch.
pub(crate) fn control_batch(at: &HeaderAt) -> io::Result<Option<Batch>> {
    let Some(payload) = &at.payload else {
        return Ok(None);
    };
    let mut whole = BytesMut::from(&at.header.as_bytes()[..]);
    whole.extend_from_slice(payload);
    Batch::parse(whole.freeze())
        .map(Some)
        .map_err(io::Error::other)
}

/// The entry's id, if it is a membership change.
pub(crate) fn change_of_members(at: &HeaderAt) -> io::Result<Option<RaftLogId>> {
    let Some(batch) = control_batch(at)?.filter(|it| it.header().is_internal()) else {
        return Ok(None);
    };
    let (kind, _) = control::decode(&batch).map_err(io::Error::other)?;
    let changes = kind == ControlKind::Membership;
    changes.then(|| log_id(at.index, &at.header)).transpose()
}

pub(crate) fn marker_in(batch: &Batch) -> io::Result<TransactionMarker> {
    TransactionMarker::decode(batch).ok_or_else(|| io::Error::other("malformed transaction marker"))
}

fn control_payload(batch: &Batch) -> io::Result<Payload> {
    if batch.header().is_marker() {
        marker_in(batch)?;
        return Ok(Payload::Normal(Proposal::Stored(Stored::Marker(
            batch.clone(),
        ))));
    }
    let (kind, payload) = control::decode(batch).map_err(io::Error::other)?;
    Ok(match kind {
        ControlKind::Blank => Payload::Blank,
        ControlKind::Membership => {
            let members = membership::decode(&mut &payload[..])
                .ok_or_else(|| io::Error::other("malformed membership entry"))?;
            Payload::Membership(members)
        }
        ControlKind::LogStart | ControlKind::Answer | ControlKind::Command | ControlKind::Clean => {
            Payload::Normal(Proposal::Stored(Stored::Internal(kind, payload)))
        }
    })
}

fn entry(index: LogIndex, header: &BatchHeader, payload: Payload) -> io::Result<RaftLogEntry> {
    let log_id = log_id(index, header)?;
    Ok(openraft::Entry { log_id, payload })
}

fn log_id(index: LogIndex, header: &BatchHeader) -> io::Result<RaftLogId> {
    let unstamped = || io::Error::other(format!("entry {index} has no term"));
    let term = header.term().ok_or_else(unstamped)?;
    Ok(to_raft(model::LogId { term, index }))
}
