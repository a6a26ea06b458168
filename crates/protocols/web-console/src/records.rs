//! Reads, searches and shows records.
//!
//! ```text
//! selection ── which partitions and records an address asks for
//!   ├─ read ── fetches within a budget ── merge: the order of a page and where the next begins
//!   └─ follow ── the live stream
//! visibility ── committed, aborted or undecided     count ── the records in a range of offsets
//! decode ── framed records as JSON, and the jq filter
//! row ── one record ── value: text or hex ── json: a tree
//! draft ── a record as the fields of a form
//! ```

pub(crate) mod count;
pub(crate) mod decode;
pub(crate) mod draft;
pub(crate) mod follow;
pub(crate) mod json;
pub(crate) mod merge;
pub(crate) mod read;
pub(crate) mod row;
pub(crate) mod selection;
pub(crate) mod value;
pub(crate) mod visibility;

use std::sync::Arc;
use std::time::Duration;

use maud::{Markup, html};
use rpc::v1;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tonic::Code;

use crate::reply::PageError;
use crate::visit::Visit;
pub(crate) use draft::parse_headers;
use merge::{PageMerge, ReadDirection};
use row::RowContext;
use selection::RecordFilter;
use value::{LIST_LIMITS, ValuePart};

const PAGES_MAX: usize = 4;
const SLOT_WAIT: Duration = Duration::from_secs(2);
pub(crate) const LIVE_READERS_MAX: usize = 16;

/// Limits how many pages and live streams read records at a time.
#[derive(Clone)]
pub(crate) struct ReadSlots {
    pages: Arc<Semaphore>,
    live: Arc<Semaphore>,
}

impl Default for ReadSlots {
    fn default() -> Self {
        Self {
            pages: Arc::new(Semaphore::new(PAGES_MAX)),
            live: Arc::new(Semaphore::new(LIVE_READERS_MAX)),
        }
    }
}

impl ReadSlots {
    pub(crate) async fn page(&self) -> Result<SemaphorePermit<'_>, PageError> {
        let slot = tokio::time::timeout(SLOT_WAIT, self.pages.acquire()).await;
        slot.ok().and_then(Result::ok).ok_or_else(|| {
            let message = format!(
                "the console reads records for at most {PAGES_MAX} pages at a time; try again in a moment"
            );
            PageError::new(Code::ResourceExhausted, message)
        })
    }

    pub(crate) fn live(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.live).try_acquire_owned().ok()
    }
}

/// The first records of the offsets `from..to` as a list. A single record is open.
pub(crate) async fn excerpt(
    visit: &Visit,
    topic: &str,
    partition: i32,
    from: i64,
    to: i64,
    count_max: usize,
) -> Result<Markup, PageError> {
    let _slot = visit.slots.page().await?;
    let kept = read::kept_offsets(&visit.api, topic, partition).await?;
    let lane = (partition, kept.start..kept.end.min(to), from);
    let mut merge = PageMerge::new(ReadDirection::Later, count_max, vec![lane]);
    let report = read::fill(&visit.api, topic, &RecordFilter::default(), &mut merge).await;
    if let Some(error) = report.failures.into_values().next() {
        return Err(error);
    }
    let (context, rows) = (RowContext::of(visit, topic), &merge.rows);
    Ok(html! {
        @if rows.is_empty() {
            p.quiet { "The partition has no records at these offsets." }
        } @else {
            div.records {
                (row::columns())
                @for record in rows { (context.row(record, rows.len() == 1)) }
            }
        }
    })
}

/// A value in one short line.
pub(crate) fn value_line(value: Option<&[u8]>) -> Markup {
    let part = value.map(|value| ValuePart::of(value, value::LINE_BYTES, b""));
    value::line(part.as_ref(), b"", "no value")
}

/// A value as a JSON tree, text or hex, cut for a list.
pub(crate) fn value_body(value: Option<&[u8]>) -> Markup {
    let part = value.map(|value| ValuePart::of(value, LIST_LIMITS.value_bytes, b""));
    value::body(part.as_ref(), None, &LIST_LIMITS, b"").1
}

/// Headers, one per line, cut for a list.
pub(crate) fn header_list(headers: &[v1::Header]) -> Markup {
    value::headers(headers, &LIST_LIMITS, b"")
}
