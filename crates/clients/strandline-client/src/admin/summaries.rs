//! What the summaries of topics, groups and brokers share: coverage, rates and paging.

use model::{BrokerId, Timestamp};
use rpc::v1;

use super::Admin;
use crate::call_error::CallError;
use crate::wire::{self, Problem};

const PAGE_SIZE_MAX: usize = 1000;

/// How current and how complete a summary is. Brokers take a sample every 10 s.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SummaryCoverage {
    /// When the oldest sample was taken.
    pub as_of: Timestamp,
    /// The brokers whose samples are missing: they did not respond.
    pub missing_brokers: Vec<BrokerId>,
    /// Those of them that are reachable, but took more than 1 s.
    pub slow_brokers: Vec<BrokerId>,
    /// Whether some groups are missing because they have no coordinator.
    pub lacks_coordinator: bool,
}

/// Records and bytes per second, averaged over the last 10 to 20 s. Bytes count as stored.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct SummaryRates {
    /// Records written.
    pub written_records: f64,
    /// Bytes written.
    pub written_bytes: f64,
    /// Records fetched.
    pub read_records: f64,
    /// Bytes fetched.
    pub read_bytes: f64,
}

/// The result of a search. It is fetched in pages of 1,000, so an entry whose sort value changes meanwhile may be
/// missing or appear twice.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SummaryList<T> {
    /// In the requested order.
    pub entries: Vec<T>,
    /// The number of matches, including those beyond the limit.
    pub total: u64,
    /// In a search for queues by state, those left out because their counts are unknown.
    pub uncounted: u64,
    /// How current and complete they are.
    pub coverage: SummaryCoverage,
}

impl SummaryCoverage {
    /// Whether no broker and no group is missing.
    pub fn is_complete(&self) -> bool {
        self.missing_brokers.is_empty() && !self.lacks_coordinator
    }

    pub(super) fn read(info: Option<v1::SampleCoverage>) -> Result<Self, Problem> {
        let info = info.ok_or("the coverage is missing")?;
        Ok(Self {
            as_of: Timestamp::from_millis(info.as_of_ms),
            missing_brokers: wire::brokers(info.missing_brokers)?,
            slow_brokers: wire::brokers(info.slow_brokers)?,
            lacks_coordinator: info.lacks_coordinator,
        })
    }

    fn include(&mut self, earlier: Self) {
        self.as_of = self.as_of.min(earlier.as_of);
        for (brokers, more) in [
            (&mut self.missing_brokers, earlier.missing_brokers),
            (&mut self.slow_brokers, earlier.slow_brokers),
        ] {
            brokers.extend(more);
            brokers.sort_unstable();
            brokers.dedup();
        }
        self.lacks_coordinator |= earlier.lacks_coordinator;
    }
}

impl SummaryRates {
    pub(super) fn read(info: v1::TrafficRates) -> Self {
        Self {
            written_records: info.written_records,
            written_bytes: info.written_bytes,
            read_records: info.read_records,
            read_bytes: info.read_bytes,
        }
    }
}

/// One response's entries, position and coverage.
type SummaryResponseParts<W> = (Vec<W>, Option<v1::PagePosition>, Option<v1::SampleCoverage>);

impl Admin {
    /// Calls `page` with each page's token and size, until the list ends or has `limit` entries.
    pub(super) async fn summary_pages<W, T, F>(
        &self,
        limit: Option<usize>,
        read: fn(W) -> Result<T, Problem>,
        page: impl Fn(String, i32) -> F,
    ) -> Result<SummaryList<T>, CallError>
    where
        F: Future<Output = Result<SummaryResponseParts<W>, CallError>>,
    {
        let limit = limit.unwrap_or(usize::MAX);
        let (mut entries, mut token, mut earlier) = (Vec::new(), String::new(), None);
        loop {
            let wanted = limit - entries.len();
            let size = wire::small_field(wanted.clamp(1, PAGE_SIZE_MAX));
            let (found, position, coverage) = page(token.clone(), size).await?;
            for entry in found.into_iter().take(wanted) {
                entries.push(self.checked(read(entry))?);
            }
            let position = self.checked(position.ok_or("the position is missing"))?;
            let mut coverage = self.checked(SummaryCoverage::read(coverage))?;
            if let Some(earlier) = earlier {
                coverage.include(earlier);
            }
            if position.next_page_token.is_empty() || entries.len() == limit {
                return Ok(SummaryList {
                    entries,
                    uncounted: 0,
                    total: self.checked(wire::count("total", position.total))?,
                    coverage,
                });
            }
            if position.next_page_token == token {
                let problem = "the next page token repeats the current one";
                return Err(self.client.malformed(problem));
            }
            token = position.next_page_token;
            earlier = Some(coverage);
        }
    }
}
