//! ListGroupSummaries and GetGroupHistory.

use broker::GroupError;
use futures_util::FutureExt;
use grpc_api::access::GrpcCaller;
use grpc_api::forward::{ForwardTarget, Forwarder};
use grpc_api::group::coordinator_failure;
use model::access::{Operation, Resource};
use model::{GroupName, TopicName};
use rpc::v1;

use super::name_of;
use super::progress::is_behind;
use crate::monitor::MonitorService;
use crate::monitor::listing::{NameSearch, SortedPage, choice, sort_value};
use crate::monitor::series::history_span;

impl MonitorService {
    pub(in crate::monitor) async fn group_summaries(
        &self,
        caller: &GrpcCaller,
        request: v1::ListGroupSummariesRequest,
    ) -> Result<v1::ListGroupSummariesResponse, v1::Error> {
        caller.check_admitted()?;
        let filter = choice("filter", request.filter, "a GroupFilter")?;
        let order = choice("order", request.order, "a GroupOrder")?;
        let (size, token) = (request.page_size, &request.page_token);
        let page = SortedPage::new(request.order, request.reverse, size, token)?;
        if !request.topic.is_empty() {
            let topic = TopicName::new(&request.topic)?;
            caller
                .check(Operation::Describe, Resource::topic(topic.as_str()))
                .await?;
        }
        let all = self.all_groups().await;
        let search = NameSearch::new(&request.contains);
        let (mut counts, mut entries) = (v1::GroupCounts::default(), Vec::new());
        for group in &all.groups {
            let name = name_of(group);
            let is_reader =
                request.topic.is_empty() || group.topics.binary_search(&request.topic).is_ok();
            if is_reader
                && search.matches(name)
                && may_describe_group(caller, name)
                && count_and_select(&mut counts, group, filter)
            {
                entries.push(((order_value(caller, group, order), name), group));
            }
        }
        let (groups, position) = page.select(entries);
        let groups = groups
            .into_iter()
            .map(|group| visible_summary(caller, group));
        let response = v1::ListGroupSummariesResponse {
            groups: groups.collect(),
            position: Some(position),
            counts: Some(counts),
            coverage: Some(all.coverage.clone()),
        };
        caller.check_still_admitted()?;
        Ok(response)
    }

    pub(in crate::monitor) async fn group_history(
        &self,
        caller: &GrpcCaller,
        request: v1::GetGroupHistoryRequest,
    ) -> Result<v1::GetGroupHistoryResponse, v1::Error> {
        let group = GroupName::new(&request.group)?;
        caller
            .check(Operation::Describe, Resource::group(group.as_str()))
            .await?;
        let span = history_span(request.span)?;
        // Only the coordinator gets past this, and only for a group that exists.
        if let Err(error) = self.broker.describe_group(group.clone()).await {
            if let GroupError::NotCoordinator {
                coordinator: Some(coordinator),
                ..
            } = &error
                && let Some(forward) = self.forward.for_caller(caller)
                && let Some(target) = forward.broker(*coordinator)
            {
                return history_there(&forward, &target, request).await;
            }
            return Err(self.groups.service.failure(&error));
        }
        let mut sample = self.own_groups().await;
        if sample.find(&group).is_none() {
            sample = self.groups.own.fill(self.requested_sample()).await;
        }
        let Some(summary) = sample.find(&group) else {
            // It was deleted meanwhile, or this broker is no longer its coordinator.
            let error = match self.broker.describe_group(group.clone()).await {
                Ok(_) => GroupError::NotCoordinator {
                    group,
                    coordinator: None,
                },
                Err(error) => error,
            };
            return Err(self.groups.service.failure(&error));
        };
        let mut points = Vec::new();
        if sees_all_topics(caller, summary) {
            let tracker = self.groups.tracker.lock().await;
            points = tracker.points(&group, span, sample.as_of_ms);
        }
        let summary = visible_summary(caller, summary);
        caller.check_still_admitted()?;
        Ok(v1::GetGroupHistoryResponse {
            summary: Some(summary),
            points,
            as_of_ms: sample.as_of_ms,
        })
    }
}

/// The coordinator applies the caller's rights. The caller's deadline cancels the call.
async fn history_there(
    forward: &Forwarder,
    target: &ForwardTarget,
    request: v1::GetGroupHistoryRequest,
) -> Result<v1::GetGroupHistoryResponse, v1::Error> {
    let mut api = forward.monitor(target)?;
    let answer = api
        .get_group_history(forward.request(request, None))
        .boxed()
        .await;
    answer
        .map(tonic::Response::into_inner)
        .map_err(|status| coordinator_failure(target, &status))
}

pub(in crate::monitor) fn may_describe_group(caller: &GrpcCaller, group: &str) -> bool {
    caller
        .identity
        .may(Operation::Describe, Resource::group(group))
}

fn visible_summary(caller: &GrpcCaller, group: &v1::GroupSummary) -> v1::GroupSummary {
    without_hidden_topics(group, |topic| caller.may_describe(topic))
}

/// A copy without the topics that are not visible. The totals count those too, so they become unknown.
pub(in crate::monitor) fn without_hidden_topics(
    group: &v1::GroupSummary,
    is_visible: impl Fn(&str) -> bool,
) -> v1::GroupSummary {
    let mut shown = group.clone();
    shown.topics.retain(|topic| is_visible(topic));
    shown.missed.retain(|missed| is_visible(&missed.topic));
    if shown.topics.len() < group.topics.len() {
        (shown.lag_records, shown.lag_seconds) = (None, None);
        shown.last_hour.clear();
        shown.stuck = shown.stuck.take().filter(|stuck| is_visible(&stuck.topic));
    }
    shown
}

fn sees_all_topics(caller: &GrpcCaller, group: &v1::GroupSummary) -> bool {
    group.topics.iter().all(|topic| caller.may_describe(topic))
}

/// Adds a group to the counts, and returns whether `filter` selects it.
fn count_and_select(
    counts: &mut v1::GroupCounts,
    group: &v1::GroupSummary,
    filter: v1::GroupFilter,
) -> bool {
    let (is_idle, is_behind) = (
        group.progress() == v1::GroupProgress::Idle,
        is_behind(group),
    );
    counts.all += 1;
    counts.active += i64::from(!is_idle);
    counts.behind += i64::from(is_behind);
    counts.idle += i64::from(is_idle);
    match filter {
        v1::GroupFilter::All => true,
        v1::GroupFilter::Active => !is_idle,
        v1::GroupFilter::Behind => is_behind,
        v1::GroupFilter::Idle => is_idle,
    }
}

/// The sort value. Page tokens hold it, so it is unknown wherever the caller may not see it.
fn order_value(
    caller: &GrpcCaller,
    group: &v1::GroupSummary,
    order: v1::GroupOrder,
) -> Option<i64> {
    let lag = match order {
        v1::GroupOrder::Name => None,
        v1::GroupOrder::Members => return group.info.as_ref().map(|info| i64::from(info.members)),
        v1::GroupOrder::LagSeconds => group.lag_seconds.map(sort_value),
        v1::GroupOrder::LagRecords => group.lag_records,
    };
    lag.filter(|_| sees_all_topics(caller, group))
}
