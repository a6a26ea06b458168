//! Handles a group request locally or forwards it to the coordinator.

use broker::GroupError;
use futures_util::FutureExt;
use futures_util::future::join_all;
use model::GroupName;
use model::access::{Operation, Resource};
use rpc::v1;
use rpc::v1::group_client::GroupClient;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use super::{GroupService, responses};
use crate::access::GrpcCaller;
use crate::deadline::Deadline;
use crate::failure;
use crate::forward::{ForwardTarget, Forwarder};

/// Carries the client's host in a forwarded request.
const CLIENT_HEADER: &str = "strandline-client";

pub(super) struct GroupRpcCall<T> {
    pub(super) message: T,
    pub(super) caller: GrpcCaller,
    pub(super) deadline: Deadline,
    /// Empty if unknown.
    pub(super) client_host: String,
    /// `None` if the request was already forwarded.
    forward: Option<Forwarder>,
}

impl<T> GroupRpcCall<T> {
    pub(super) fn of(request: Request<T>, forward: &Forwarder) -> Result<Self, Status> {
        let caller = GrpcCaller::of(&request)?;
        let reported = request.metadata().get(CLIENT_HEADER);
        let reported = reported
            .filter(|_| caller.may_report_host())
            .and_then(|host| host.to_str().ok())
            .map(str::to_owned);
        let seen = || caller.identity.host().map(|host| host.to_string());
        Ok(Self {
            deadline: Deadline::of(request.metadata()),
            client_host: reported.or_else(seen).unwrap_or_default(),
            forward: forward.for_caller(&caller),
            message: request.into_inner(),
            caller,
        })
    }

    /// A step of this call, which is authorised already. The coordinator serves it with this broker's rights.
    pub(super) fn with<U>(&self, message: U) -> GroupRpcCall<U> {
        GroupRpcCall {
            message,
            caller: self.caller.clone(),
            deadline: self.deadline,
            client_host: self.client_host.clone(),
            forward: self.forward.as_ref().map(Forwarder::for_broker),
        }
    }
}

impl GroupService {
    /// Runs `here` if this broker is the coordinator or cannot forward. Otherwise calls the coordinator with `there`.
    pub(super) async fn at_coordinator<T, R, F>(
        &self,
        group: &GroupName,
        call: GroupRpcCall<T>,
        here: impl Future<Output = Result<R, GroupError>> + Send,
        there: impl FnOnce(GroupClient<Channel>, Request<T>) -> F + Send,
    ) -> Result<R, v1::Error>
    where
        F: Future<Output = Result<Response<R>, Status>> + Send,
    {
        let known = self.broker.coordinator_of(group);
        let elsewhere = |coordinator| call.forward.as_ref()?.broker(coordinator);
        let mut target = known.and_then(elsewhere);
        if target.is_none() {
            let error = match here.await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            target = match &error {
                GroupError::NotCoordinator { coordinator, .. } => coordinator.and_then(elsewhere),
                _ => None,
            };
            if target.is_none() {
                return Err(self.failure(&error));
            }
        }
        let (Some(target), Some(forward)) = (target, &call.forward) else {
            return Err(failure::no_coordinator());
        };
        let mut request = forward.request(call.message, call.deadline.left());
        if let Ok(host) = call.client_host.parse() {
            request.metadata_mut().insert(CLIENT_HEADER, host);
        }
        // Boxed: the future type is otherwise too deep for the compiler.
        let answer = there(forward.group(&target)?, request).boxed().await;
        let answer = answer.map(Response::into_inner);
        answer.map_err(|status| coordinator_failure(&target, &status))
    }

    /// Maps an error, and names the group's coordinator if that is another broker.
    pub fn failure(&self, error: &GroupError) -> v1::Error {
        let said = failure::group(error);
        match error {
            GroupError::NotCoordinator {
                coordinator: Some(coordinator),
                ..
            } => {
                let address = self
                    .broker
                    .grpc_address_of(*coordinator)
                    .unwrap_or_default();
                said.with("leader", coordinator)
                    .with("leader_address", address)
            }
            _ => said,
        }
    }

    /// This broker, for a response's `coordinator` field.
    pub(super) fn coordinator_here(&self) -> Option<v1::Leader> {
        let broker = self.broker.settings().identity.broker;
        let address = self.broker.grpc_address_of(broker)?;
        ForwardTarget { broker, address }.to_leader()
    }

    /// The groups that the caller may describe.
    pub(super) async fn list(
        &self,
        call: GroupRpcCall<v1::ListGroupsRequest>,
    ) -> Result<v1::ListGroupsResponse, v1::Error> {
        call.caller.check_admitted()?;
        let mut listed = self.list_all(call.with(call.message)).boxed().await?;
        let caller = &call.caller.identity;
        listed
            .groups
            .retain(|one| caller.may(Operation::Describe, Resource::group(&one.group)));
        call.caller.check_still_admitted()?;
        Ok(listed)
    }

    /// The groups of all coordinators.
    async fn list_all(
        &self,
        call: GroupRpcCall<v1::ListGroupsRequest>,
    ) -> Result<v1::ListGroupsResponse, v1::Error> {
        let own = self.broker.list_groups().await;
        let mut groups: Vec<_> = own
            .map_err(|error| rpc_errors::change(&error))?
            .iter()
            .map(responses::listing)
            .collect();
        let Some(forward) = &call.forward else {
            return Ok(v1::ListGroupsResponse {
                groups,
                errors: Vec::new(),
            });
        };
        let coordinators = self.broker.coordinators();
        let mut errors = Vec::new();
        if coordinators.contains(&None) {
            errors.push(failure::no_coordinator());
        }
        let mut others: Vec<_> = coordinators.into_iter().flatten().collect();
        others.sort_unstable();
        others.dedup();
        let targets: Vec<_> = others
            .into_iter()
            .filter_map(|broker| forward.broker(broker))
            .collect();
        let asked = targets.iter().map(|target| async {
            let mut api = forward.group(target)?;
            let request = forward.request(call.message, call.deadline.left());
            let answer = api.list_groups(request).boxed().await;
            answer
                .map(|answer| answer.into_inner().groups)
                .map_err(|status| coordinator_failure(target, &status))
        });
        for answer in join_all(asked).await {
            match answer {
                Ok(more) => groups.extend(more),
                Err(error) => errors.push(error),
            }
        }
        groups.sort_by(|left, right| left.group.cmp(&right.group));
        // During a failover, both coordinators may list the same group.
        groups.dedup_by(|left, right| left.group == right.group);
        Ok(v1::ListGroupsResponse { groups, errors })
    }
}

/// Maps a failed call to the coordinator. The request may have been applied.
pub fn coordinator_failure(target: &ForwardTarget, status: &Status) -> v1::Error {
    let error = v1::Error::from_status(status);
    if error.reason.is_empty() {
        failure::coordinator_unreachable(target, status.message())
    } else {
        target.unless_unauthenticated(error)
    }
}
