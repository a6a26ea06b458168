//! Answers librdkafka at a former coordinator. After `NOT_COORDINATOR` or `COORDINATOR_NOT_AVAILABLE`, its consumer never asks
//! again and never fetches, and its admin client crashes. Other clients need those codes to look for the coordinator.

use std::time::Duration;

use kafka_wire::ErrorCode;
use kafka_wire::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
    OffsetFetchResponseTopics,
};
use model::{BrokerId, GroupName};

use super::{OffsetFetchTopics, SEVERAL_SINCE, respond};
use crate::call::KafkaRequestContext;
use crate::closed::KafkaCloseReason;
use crate::forward::forward;
use crate::handlers::encode;
use crate::reply::KafkaReply;

const FORWARD_MAX: Duration = Duration::from_secs(3);

/// Asks the coordinator for the client. If none answers, says that it is loading, which makes a consumer ask again, and closes
/// the connection, which makes it look the coordinator up.
pub(crate) async fn answer(
    request: OffsetFetchRequest,
    call: &KafkaRequestContext,
) -> Result<KafkaReply, KafkaCloseReason> {
    // It names one group at a time. More would each cost a connection.
    let forwards = request.groups.len() <= 1;
    let mut response = respond(request, forwards, call).await;
    let not_retried = [
        ErrorCode::NotCoordinator,
        ErrorCode::CoordinatorNotAvailable,
    ];
    let mut patience = None;
    let codes = response.groups.iter_mut().map(|one| &mut one.error_code);
    for code in codes.chain([&mut response.error_code]) {
        if not_retried.map(i16::from).contains(code) {
            *code = ErrorCode::CoordinatorLoadInProgress.into();
            patience = Some(Duration::ZERO);
        }
    }
    Ok(encode::<OffsetFetchRequest>(response, call)?.with_patience(patience))
}

/// Asks with this broker's rights. The connection names no software, so the request is not forwarded again.
pub(super) async fn ask_coordinator(
    coordinator: BrokerId,
    group: &GroupName,
    asked: Option<OffsetFetchTopics>,
    require_stable: bool,
    call: &KafkaRequestContext,
) -> Option<Vec<OffsetFetchResponseTopics>> {
    let topic = |(name, partition_indexes)| OffsetFetchRequestTopics {
        name,
        partition_indexes,
        ..OffsetFetchRequestTopics::default()
    };
    let request = OffsetFetchRequest {
        groups: vec![OffsetFetchRequestGroup {
            group_id: group.to_string(),
            topics: asked.map(|topics| topics.into_iter().map(topic).collect()),
            ..OffsetFetchRequestGroup::default()
        }],
        require_stable,
        ..OffsetFetchRequest::default()
    };
    let response = forward(call, coordinator, &request, SEVERAL_SINCE, FORWARD_MAX).await;
    let reason = match response.map(|mut response| response.groups.pop()) {
        Ok(Some(answer)) if answer.error_code == 0 => return Some(answer.topics),
        Ok(Some(answer)) => format!("error {}", answer.error_code),
        Ok(None) => "the response has no group".to_owned(),
        Err(reason) => reason,
    };
    tracing::debug!(%group, %coordinator, %reason, "forwarding OffsetFetch failed");
    None
}
