//! The `Group` service. Forwards requests to the group's coordinator, one hop at most.

mod lag;
pub(crate) mod requests;
mod reset;
mod responses;
pub(crate) mod rights;
mod routing;
mod share;
mod stable;

use std::sync::Arc;

use broker::{Broker, FetchOffsets, GroupProtocol, LeaveGroup};
use futures_util::FutureExt;
use model::access::{Operation, Resource};
use model::{Clock, GroupName, MemberId};
use queue_service::QueueService;
use rpc::v1;
use rpc::v1::group_server::Group;
use tonic::{Request, Response, Status};

use crate::codec_jobs::CodecJobs;
use crate::consumer::ConsumerService;
use crate::forward::Forwarder;
use crate::meters::Meter;
use crate::{GrpcApiSettings, StreamStopper};
use routing::GroupRpcCall;

pub use lag::{LagAmount, UnreadRecord, query as offset_query};
pub use responses::listing as group_info;
pub use routing::coordinator_failure;

/// The `Group` service.
pub struct GroupService {
    broker: Arc<Broker>,
    queues: Arc<QueueService>,
    clock: Arc<dyn Clock>,
    /// Looks up end offsets at the partition leaders.
    consumer: Arc<ConsumerService>,
    forward: Forwarder,
    meters: GroupRpcMeters,
}

struct GroupRpcMeters {
    join: Meter,
    heartbeat: Meter,
    leave: Meter,
    commit: Meter,
    fetch: Meter,
    list: Meter,
    describe: Meter,
    reset: Meter,
    delete: Meter,
}

impl GroupService {
    /// An instance that serves no client, with codec jobs of its own: for looking up the lag of groups.
    pub fn standalone(
        queues: &Arc<QueueService>,
        clock: Arc<dyn Clock>,
        forward: Forwarder,
        stop: &StreamStopper,
        settings: &GrpcApiSettings,
    ) -> Self {
        let (broker, jobs) = (
            Arc::clone(queues.broker()),
            CodecJobs::new(settings.codec_jobs_max),
        );
        let consumer = ConsumerService::new(broker, jobs, forward.clone(), stop.signal(), settings);
        Self::new(Arc::clone(queues), clock, Arc::new(consumer), forward)
    }

    pub(crate) fn new(
        queues: Arc<QueueService>,
        clock: Arc<dyn Clock>,
        consumer: Arc<ConsumerService>,
        forward: Forwarder,
    ) -> Self {
        Self {
            broker: Arc::clone(queues.broker()),
            queues,
            clock,
            consumer,
            forward,
            meters: GroupRpcMeters {
                join: Meter::of("JoinGroup"),
                heartbeat: Meter::of("Heartbeat"),
                leave: Meter::of("LeaveGroup"),
                commit: Meter::of("CommitOffsets"),
                fetch: Meter::of("FetchOffsets"),
                list: Meter::of("ListGroups"),
                describe: Meter::of("DescribeGroup"),
                reset: Meter::of("ResetOffsets"),
                delete: Meter::of("DeleteGroup"),
            },
        }
    }

    async fn join(
        &self,
        mut call: GroupRpcCall<v1::JoinGroupRequest>,
    ) -> Result<v1::JoinGroupResponse, v1::Error> {
        if call.message.member.is_empty() {
            // Assign the id before forwarding, so that a repeated forward joins the same member.
            call.message.member = requests::new_member();
        }
        let wanted = requests::join(&call)?;
        let caller = call.caller.clone();
        let group = rights::allowed_group(&caller, Operation::Read, &call.message.group).await?;
        rights::check_subscription(&caller, &wanted.settings.subscription).await?;
        let member = wanted.member.clone();
        let here = async {
            let joined = self.broker.join_group(wanted.clone()).await?;
            Ok(responses::joined(&member, joined, self.coordinator_here()))
        };
        let joined = self.at_coordinator(&group, call, here, |mut api, request| async move {
            api.join_group(request).await
        });
        let joined = joined.await?;
        rights::check_assignment(&caller, &group, &joined.assigned)?;
        Ok(joined)
    }

    async fn heartbeat(
        &self,
        call: GroupRpcCall<v1::HeartbeatRequest>,
    ) -> Result<v1::HeartbeatResponse, v1::Error> {
        let wanted = requests::heartbeat(&call)?;
        let caller = call.caller.clone();
        let group = rights::allowed_group(&caller, Operation::Read, &call.message.group).await?;
        rights::check_described(&caller, &call.message.holds).await?;
        let here = async {
            let assignment = self.broker.heartbeat_group(wanted.clone()).await?;
            Ok(responses::heartbeat(assignment, self.coordinator_here()))
        };
        let answer = self.at_coordinator(&group, call, here, |mut api, request| async move {
            api.heartbeat(request).await
        });
        let answer = answer.await?;
        rights::check_assignment(&caller, &group, &answer.assigned)?;
        Ok(answer)
    }

    async fn leave(
        &self,
        call: GroupRpcCall<v1::LeaveGroupRequest>,
    ) -> Result<v1::LeaveGroupResponse, v1::Error> {
        let group =
            rights::allowed_group(&call.caller, Operation::Read, &call.message.group).await?;
        let member = MemberId::new(&call.message.member)?;
        let here = async {
            let (group, member) = (group.clone(), member.clone());
            self.broker
                .leave_group(LeaveGroup { group, member })
                .await?;
            Ok(v1::LeaveGroupResponse {})
        };
        self.at_coordinator(&group, call, here, |mut api, request| async move {
            api.leave_group(request).await
        })
        .await
    }

    /// Commits where the caller may read; the other partitions get their errors.
    async fn commit(
        &self,
        mut call: GroupRpcCall<v1::CommitOffsetsRequest>,
    ) -> Result<v1::CommitOffsetsResponse, v1::Error> {
        rights::allowed_group(&call.caller, Operation::Read, &call.message.group).await?;
        let (caller, offsets) = (&call.caller, &mut call.message.offsets);
        let refused = caller.take_refused(Operation::Read, offsets, |part| part.topic.as_str());
        let refused = refused.await?;
        let results = match refused.is_everything() {
            true => Vec::new(),
            false => self.commit_unchecked(call).boxed().await?.results,
        };
        let results = refused.merge(results, |part, error| v1::CommitResult {
            topic: part.topic,
            partition: part.partition,
            error: Some(error),
        });
        Ok(v1::CommitOffsetsResponse { results })
    }

    async fn commit_unchecked(
        &self,
        call: GroupRpcCall<v1::CommitOffsetsRequest>,
    ) -> Result<v1::CommitOffsetsResponse, v1::Error> {
        let wanted = requests::commit(&call.message)?;
        let group = wanted.group.clone();
        let here = async {
            let results = self.broker.commit_offsets(wanted.clone()).await?;
            Ok(responses::committed(&wanted, results))
        };
        self.at_coordinator(&group, call, here, |mut api, request| async move {
            api.commit_offsets(request).await
        })
        .await
    }

    async fn fetch(
        &self,
        call: GroupRpcCall<v1::FetchOffsetsRequest>,
    ) -> Result<v1::FetchOffsetsResponse, v1::Error> {
        let caller = call.caller.clone();
        rights::allowed_group(&caller, Operation::Describe, &call.message.group).await?;
        rights::check_described(&caller, &call.message.partitions).await?;
        let names_none = call
            .message
            .partitions
            .iter()
            .all(|topic| topic.partitions.is_empty());
        let mut found = self.fetch_unchecked(call).boxed().await?;
        if names_none {
            found.offsets.retain(|one| caller.may_describe(&one.topic));
            caller.check_still_admitted()?;
        }
        Ok(found)
    }

    async fn fetch_unchecked(
        &self,
        call: GroupRpcCall<v1::FetchOffsetsRequest>,
    ) -> Result<v1::FetchOffsetsResponse, v1::Error> {
        let group = GroupName::new(&call.message.group)?;
        let asked = requests::topic_partitions("partitions", &call.message.partitions)?;
        let partitions = (!asked.is_empty()).then_some(asked);
        let (deadline, require_stable) = (call.deadline, call.message.require_stable);
        let here = async {
            let (group, partitions) = (group.clone(), partitions.clone());
            let request = FetchOffsets { group, partitions };
            match require_stable {
                true => stable::offsets(&self.broker, request, deadline).await,
                false => self
                    .broker
                    .committed_offsets(request)
                    .await
                    .map(responses::offsets),
            }
        };
        self.at_coordinator(&group, call, here, |mut api, request| async move {
            api.fetch_offsets(request).await
        })
        .await
    }

    async fn describe(
        &self,
        call: GroupRpcCall<v1::DescribeGroupRequest>,
    ) -> Result<v1::DescribeGroupResponse, v1::Error> {
        let (caller, deadline) = (call.caller.clone(), call.deadline);
        let group =
            rights::allowed_group(&caller, Operation::Describe, &call.message.group).await?;
        let here = async {
            let mut found = self.broker.describe_group(group.clone()).await?;
            let partitions = match found.listing.kind {
                GroupProtocol::Share => {
                    self.describe_share_group(&mut found, deadline)
                        .boxed()
                        .await
                }
                _ => self.lags(&found, deadline).await,
            };
            Ok(responses::description(
                found,
                partitions,
                self.coordinator_here(),
            ))
        };
        let found = self.at_coordinator(&group, call, here, |mut api, request| async move {
            api.describe_group(request).await
        });
        let found = rights::visible(&caller, found.await?);
        caller.check_still_admitted()?;
        Ok(found)
    }

    async fn delete(
        &self,
        call: GroupRpcCall<v1::DeleteGroupRequest>,
    ) -> Result<v1::DeleteGroupResponse, v1::Error> {
        let caller = call.caller.clone();
        let group = rights::allowed_group(&caller, Operation::Delete, &call.message.group).await?;
        let change = caller.begin_change(format!("deleted {}", Resource::group(group.as_str())));
        let here = async {
            self.queues.delete_group(group.clone()).await?;
            Ok(v1::DeleteGroupResponse {})
        };
        let deleted = self.at_coordinator(&group, call, here, |mut api, request| async move {
            api.delete_group(request).await
        });
        change.finish_with(deleted.await)
    }
}

macro_rules! calls {
    ($($rpc:ident($request:ident) -> $response:ident = $work:ident, $meter:ident, $call:ident;)*) => {
        #[boxed::boxed]
        impl Group for GroupService {
            $(async fn $rpc(
                &self,
                request: Request<v1::$request>,
            ) -> Result<Response<v1::$response>, Status> {
                let call = GroupRpcCall::of(request, &self.forward)?;
                let deadline = call.deadline;
                // Boxed here and in callees: the future types are otherwise too deep for the compiler.
                let work = deadline.or_fail(self.$work(call).boxed());
                self.meters.$meter.$call(&self.broker, work).await
            })*
        }
    };
}

calls! {
    join_group(JoinGroupRequest) -> JoinGroupResponse = join, join, call_joined;
    heartbeat(HeartbeatRequest) -> HeartbeatResponse = heartbeat, heartbeat, call_joined;
    leave_group(LeaveGroupRequest) -> LeaveGroupResponse = leave, leave, call_joined;
    commit_offsets(CommitOffsetsRequest) -> CommitOffsetsResponse = commit, commit, call_joined;
    fetch_offsets(FetchOffsetsRequest) -> FetchOffsetsResponse = fetch, fetch, call_joined;
    list_groups(ListGroupsRequest) -> ListGroupsResponse = list, list, call_joined;
    describe_group(DescribeGroupRequest) -> DescribeGroupResponse = describe, describe, call_refreshed;
    reset_offsets(ResetOffsetsRequest) -> ResetOffsetsResponse = reset, reset, call_refreshed;
    delete_group(DeleteGroupRequest) -> DeleteGroupResponse = delete, delete, call_joined;
}
