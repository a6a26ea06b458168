//! Searches and sorts consumer groups by their lag, and returns its history.

use model::{Offset, Timestamp};
use rpc::v1;

use super::Admin;
use super::groups::{GroupListing, read_listing};
use super::summaries::SummaryList;
use crate::call_error::CallError;
use crate::consumer::read_topic_partition;
use crate::topic_partition::TopicPartition;
use crate::unary::MonitorApi;
use crate::wire::{self, Problem};

/// Selects groups. The default selects all, sorted by name.
#[derive(Clone, Debug, Default)]
pub struct GroupSearch {
    /// Only names that contain this text, ignoring case.
    pub contains: String,
    /// Only groups in this state.
    pub state: Option<GroupSearchState>,
    /// Only groups that have an offset or an assignment in this topic; empty for all.
    pub topic: String,
    /// The order.
    pub order: GroupSearchOrder,
    /// Reverses the order of the known values.
    pub reverse: bool,
    /// The maximum number of groups.
    pub limit: Option<usize>,
}

/// A state that selects groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum GroupSearchState {
    /// Not idle.
    Active,
    /// Behind, catching up, falling back, stuck or abandoned.
    Behind,
    /// Not behind, and without members or recent commits.
    Idle,
}

/// The order of groups. Names ascend and the other values descend; unknown values come last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum GroupSearchOrder {
    /// By name.
    #[default]
    Name,
    /// By the age of the oldest unread record.
    LagSeconds,
    /// By the number of unread records.
    LagRecords,
    /// By the number of members.
    Members,
}

/// Whether a group keeps up. A group is *behind* if its oldest unread record has waited for more than 60 s.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConsumerProgress {
    /// Not behind.
    KeepsUp,
    /// Behind, without a clear trend.
    Behind,
    /// Behind, and the lag in seconds has shrunk over five minutes.
    CatchingUp,
    /// Behind, and the lag in seconds has grown over five minutes.
    FallingBack,
    /// Behind in a partition whose committed offset has not moved for 60 s.
    Stuck,
    /// Not behind, without members, and no commit for 60 s.
    Idle,
    /// Behind, without members, and no commit for 60 s.
    Abandoned,
    /// Not behind, and without members, but with a commit in the last 60 s.
    NoMembers,
}

/// A group's lag over all its topics. `None` is unknown unless a field says otherwise.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct GroupLagSummary {
    /// The group.
    pub listing: GroupListing,
    /// Whether it keeps up.
    pub progress: Option<ConsumerProgress>,
    /// Number of unread records.
    pub lag: Option<u64>,
    /// Age of the oldest unread record, in seconds.
    pub lag_seconds: Option<f64>,
    /// Since when it has been behind; `None` if it is not.
    pub behind_since: Option<Timestamp>,
    /// Whether it was already behind in the coordinator's first sample, and so may have been for longer.
    pub is_since_bound: bool,
    /// The topics that it has an offset or an assignment in, sorted.
    pub topics: Vec<String>,
    /// The first unread record of the stuck partition that is furthest behind; `None` if none is stuck.
    pub stuck_at: Option<(TopicPartition, Offset)>,
}

/// How far back a history of lag goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum GroupLagSpan {
    /// One hour, with a point every 10 s.
    Hour,
    /// One day, with the largest lag of every 5 minutes.
    Day,
}

impl GroupLagSpan {
    pub(super) fn field(self) -> v1::HistorySpan {
        match self {
            Self::Hour => v1::HistorySpan::Hour,
            Self::Day => v1::HistorySpan::Day,
        }
    }
}

/// A group's lag over time. The coordinator keeps it in memory, from when it took over the group.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct GroupLagHistory {
    /// The latest sample.
    pub summary: GroupLagSummary,
    /// When that was taken.
    pub as_of: Timestamp,
    /// Oldest first. Times with an unknown lag have no point.
    pub points: Vec<GroupLagPoint>,
}

/// A group's lag at one time.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct GroupLagPoint {
    /// The time.
    pub time: Timestamp,
    /// Number of unread records.
    pub lag: u64,
    /// Age of the oldest, in seconds.
    pub lag_seconds: f64,
}

impl Admin {
    /// Searches and sorts consumer groups, with their lag.
    pub async fn search_groups(
        &self,
        search: &GroupSearch,
    ) -> Result<SummaryList<GroupLagSummary>, CallError> {
        let filter = match search.state {
            None => v1::GroupFilter::All,
            Some(GroupSearchState::Active) => v1::GroupFilter::Active,
            Some(GroupSearchState::Behind) => v1::GroupFilter::Behind,
            Some(GroupSearchState::Idle) => v1::GroupFilter::Idle,
        };
        let order = match search.order {
            GroupSearchOrder::Name => v1::GroupOrder::Name,
            GroupSearchOrder::LagSeconds => v1::GroupOrder::LagSeconds,
            GroupSearchOrder::LagRecords => v1::GroupOrder::LagRecords,
            GroupSearchOrder::Members => v1::GroupOrder::Members,
        };
        let page = |page_token: String, page_size: i32| async move {
            let request = v1::ListGroupSummariesRequest {
                contains: search.contains.clone(),
                filter: filter.into(),
                topic: search.topic.clone(),
                order: order.into(),
                reverse: search.reverse,
                page_size,
                page_token,
            };
            let answer = self
                .idempotent(request, MonitorApi::list_group_summaries)
                .await;
            answer.map(|answer| (answer.groups, answer.position, answer.coverage))
        };
        self.summary_pages(search.limit, read_summary, page).await
    }

    /// Returns a group's lag over time.
    pub async fn group_history(
        &self,
        group: &str,
        span: GroupLagSpan,
    ) -> Result<GroupLagHistory, CallError> {
        let request = v1::GetGroupHistoryRequest {
            group: group.to_owned(),
            span: span.field().into(),
        };
        let answer = self
            .idempotent(request, MonitorApi::get_group_history)
            .await?;
        self.checked(read_history(answer))
    }
}

impl ConsumerProgress {
    /// The progress as a machine-readable word.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::KeepsUp => "keeps-up",
            Self::Behind => "behind",
            Self::CatchingUp => "catching-up",
            Self::FallingBack => "falling-back",
            Self::Stuck => "stuck",
            Self::Idle => "idle",
            Self::Abandoned => "abandoned",
            Self::NoMembers => "no-members",
        }
    }

    fn read(number: i32) -> Option<Self> {
        match v1::GroupProgress::try_from(number).unwrap_or_default() {
            v1::GroupProgress::Unspecified => None,
            v1::GroupProgress::KeepsUp => Some(Self::KeepsUp),
            v1::GroupProgress::Behind => Some(Self::Behind),
            v1::GroupProgress::CatchingUp => Some(Self::CatchingUp),
            v1::GroupProgress::FallingBack => Some(Self::FallingBack),
            v1::GroupProgress::Stuck => Some(Self::Stuck),
            v1::GroupProgress::Idle => Some(Self::Idle),
            v1::GroupProgress::Abandoned => Some(Self::Abandoned),
            v1::GroupProgress::NoMembers => Some(Self::NoMembers),
        }
    }
}

fn read_history(answer: v1::GetGroupHistoryResponse) -> Result<GroupLagHistory, Problem> {
    let read = |point: v1::LagPoint| -> Result<_, Problem> {
        Ok(GroupLagPoint {
            time: Timestamp::from_millis(point.time_ms),
            lag: wire::count("records", point.records)?,
            lag_seconds: point.seconds,
        })
    };
    let points = answer.points.into_iter().map(read);
    Ok(GroupLagHistory {
        summary: read_summary(answer.summary.ok_or("the summary is missing")?)?,
        as_of: Timestamp::from_millis(answer.as_of_ms),
        points: points.collect::<Result<_, _>>()?,
    })
}

fn read_summary(summary: v1::GroupSummary) -> Result<GroupLagSummary, Problem> {
    let stuck_at = |stuck: v1::StuckPartition| -> Result<_, Problem> {
        let partition = read_topic_partition(&stuck.topic, stuck.partition)?;
        Ok((partition, wire::offset("offset", stuck.offset)?))
    };
    Ok(GroupLagSummary {
        listing: read_listing(summary.info.ok_or("the group is missing")?)?,
        progress: ConsumerProgress::read(summary.progress),
        lag: wire::known_count("lag_records", summary.lag_records)?,
        lag_seconds: summary.lag_seconds,
        behind_since: summary.behind_since_ms.map(Timestamp::from_millis),
        is_since_bound: summary.is_since_bound,
        topics: summary.topics,
        stuck_at: summary.stuck.map(stuck_at).transpose()?,
    })
}
