//! Finds out which records a reader of committed records gets, by reading the same offsets in both ways.

use maud::{Markup, html};
use rpc::v1::{self, IsolationLevel};

use super::read::fetch;
use crate::api::VisitorApi;
use crate::reply::PageError;

/// Whether a reader of committed records gets a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordVisibility {
    Committed,
    Aborted,
    /// At or after the start of an open transaction.
    Undecided,
}

impl RecordVisibility {
    /// Precedes the value in a row.
    pub(super) fn mark(self) -> Markup {
        match self {
            Self::Committed => html! {},
            Self::Aborted => html! { b.bad { "Aborted" } " " },
            Self::Undecided => html! { b.warn { "Undecided" } " " },
        }
    }

    /// An entry of a `dl.about`.
    pub(super) fn fact(self) -> Markup {
        let explanation = match self {
            Self::Committed => return html! {},
            Self::Aborted => "Readers of committed records never get it.",
            Self::Undecided => "It belongs to an open transaction, or waits behind one.",
        };
        html! { dt { "Transaction" } dd { (self.mark()) (explanation) } }
    }
}

/// What [`fetch_marked`] knows about the records that it returns.
pub(super) enum FetchVisibility {
    All(RecordVisibility),
    /// The sorted offsets of the committed records; the others are aborted.
    Decided(Vec<i64>),
}

impl FetchVisibility {
    pub(super) fn of(&self, offset: i64) -> RecordVisibility {
        match self {
            Self::All(visibility) => *visibility,
            Self::Decided(committed) if committed.binary_search(&offset).is_ok() => {
                RecordVisibility::Committed
            }
            Self::Decided(_) => RecordVisibility::Aborted,
        }
    }
}

/// Fetches from `offset` on. The committed records are read first, so that one which compaction removes in between
/// does not pass for aborted.
pub(super) async fn fetch_marked(
    api: &VisitorApi,
    wanted: v1::FetchPartition,
    bytes_max: usize,
    isolation: IsolationLevel,
) -> Result<(v1::FetchResult, FetchVisibility), PageError> {
    let committed = fetch(
        api,
        wanted.clone(),
        bytes_max,
        IsolationLevel::ReadCommitted,
    )
    .await?;
    if isolation == IsolationLevel::ReadCommitted || committed.error.is_some() {
        return Ok((committed, FetchVisibility::All(RecordVisibility::Committed)));
    }
    let is_undecided = wanted.offset >= committed.last_stable_offset;
    let mut all = fetch(api, wanted, bytes_max, isolation).await?;
    if is_undecided {
        return Ok((all, FetchVisibility::All(RecordVisibility::Undecided)));
    }
    all.next_offset = all.next_offset.min(committed.next_offset);
    all.records
        .retain(|record| record.offset() < committed.next_offset);
    let offsets = committed.records.iter().map(v1::Record::offset);
    Ok((all, FetchVisibility::Decided(offsets.collect())))
}
