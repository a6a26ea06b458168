//! Searches and sorts topics by their cluster-wide sizes and rates.

use model::Timestamp;
use rpc::v1;

use super::Admin;
use super::summaries::{SummaryList, SummaryRates};
use crate::call_error::CallError;
use crate::unary::MonitorApi;
use crate::wire::{self, Problem};

/// Selects topics. The default selects all, sorted by name.
#[derive(Clone, Debug, Default)]
pub struct TopicSearch {
    /// Only names that contain this text, ignoring case.
    pub contains: String,
    /// Only topics in this state.
    pub state: Option<TopicSearchState>,
    /// Only topics with a replica on this broker. Records and bytes then count the replicas there.
    pub broker: Option<i32>,
    /// The order.
    pub order: TopicSearchOrder,
    /// Reverses the order of the known values.
    pub reverse: bool,
    /// The maximum number of topics.
    pub limit: Option<usize>,
}

/// A state that selects topics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TopicSearchState {
    /// Something is wrong with a partition.
    Troubled,
    /// Being written to.
    Written,
    /// Read by no group.
    Unread,
    /// Without records.
    Empty,
}

/// The order of topics. Names ascend and the other values descend; unknown values come last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum TopicSearchOrder {
    /// By name.
    #[default]
    Name,
    /// By the number of partitions.
    Partitions,
    /// By the number of records.
    Records,
    /// By bytes.
    Size,
    /// By records written per second.
    Rate,
    /// By the largest timestamp.
    LastRecord,
    /// By the number of groups.
    Groups,
}

/// A topic's size and traffic. A sum is `None` unless every partition's leader has reported.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct TopicUsage {
    /// The topic's name.
    pub name: String,
    /// Number of partitions.
    pub partitions: u64,
    /// Replicas per partition.
    pub replication_factor: u64,
    /// Its records, without markers, aborted records and those that compaction has removed.
    pub records: Option<u64>,
    /// Whether `records` is only an upper bound, because some offsets are not examined yet.
    pub is_records_bound: bool,
    /// The bytes of the leaders' logs.
    pub bytes: Option<u64>,
    /// Its traffic.
    pub rates: Option<SummaryRates>,
    /// The largest timestamp of its records.
    pub last_record: Option<Timestamp>,
    /// Number of groups that have an offset or an assignment in it.
    pub groups: Option<u64>,
    /// What is wrong, in a few words; empty if nothing is.
    pub trouble: String,
}

impl Admin {
    /// Searches and sorts topics, with their sizes and rates.
    pub async fn search_topics(
        &self,
        search: &TopicSearch,
    ) -> Result<SummaryList<TopicUsage>, CallError> {
        let filter = match search.state {
            None => v1::TopicFilter::All,
            Some(TopicSearchState::Troubled) => v1::TopicFilter::Troubled,
            Some(TopicSearchState::Written) => v1::TopicFilter::Written,
            Some(TopicSearchState::Unread) => v1::TopicFilter::Unread,
            Some(TopicSearchState::Empty) => v1::TopicFilter::Empty,
        };
        let order = match search.order {
            TopicSearchOrder::Name => v1::TopicOrder::Name,
            TopicSearchOrder::Partitions => v1::TopicOrder::Partitions,
            TopicSearchOrder::Records => v1::TopicOrder::Records,
            TopicSearchOrder::Size => v1::TopicOrder::Size,
            TopicSearchOrder::Rate => v1::TopicOrder::Rate,
            TopicSearchOrder::LastRecord => v1::TopicOrder::LastRecord,
            TopicSearchOrder::Groups => v1::TopicOrder::Groups,
        };
        let page = |page_token: String, page_size: i32| async move {
            let request = v1::ListTopicSummariesRequest {
                contains: search.contains.clone(),
                filter: filter.into(),
                broker: search.broker,
                order: order.into(),
                reverse: search.reverse,
                page_size,
                page_token,
            };
            let answer = self
                .idempotent(request, MonitorApi::list_topic_summaries)
                .await;
            answer.map(|answer| (answer.topics, answer.position, answer.coverage))
        };
        self.summary_pages(search.limit, read_topic, page).await
    }

    /// Returns a topic's size and rates over all brokers.
    pub async fn topic_usage(&self, topic: &str) -> Result<TopicUsage, CallError> {
        let topic = topic.to_owned();
        let request = v1::GetTopicSummaryRequest { topic };
        let answer = self
            .idempotent(request, MonitorApi::get_topic_summary)
            .await?;
        let topic = self.checked(answer.topic.ok_or("the topic is missing"))?;
        self.checked(read_topic(topic))
    }
}

fn read_topic(info: v1::TopicSummary) -> Result<TopicUsage, Problem> {
    Ok(TopicUsage {
        name: info.name,
        partitions: wire::count("partitions", info.partitions.into())?,
        replication_factor: wire::count("replication_factor", info.replication_factor.into())?,
        records: wire::known_count("records", info.records)?,
        is_records_bound: info.is_records_bound,
        bytes: wire::known_count("bytes", info.bytes)?,
        rates: info.rates.map(SummaryRates::read),
        last_record: info.last_record_ms.map(Timestamp::from_millis),
        groups: wire::known_count("groups", info.groups.map(i64::from))?,
        trouble: info.trouble,
    })
}
