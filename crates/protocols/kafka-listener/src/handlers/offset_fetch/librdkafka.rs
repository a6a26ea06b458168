//! Answers librdkafka at a former coordinator. After `NOT_COORDINATOR` or `COORDINATOR_NOT_AVAILABLE`, its consumer never asks
//! again and never fetches, and its admin client crashes. Other clients need those codes to look for the coordinator.

use std::time::Duration;

use broker::{Broker, FetchOffsets, StableOffsets};
use kafka_wire::ErrorCode;
use kafka_wire::messages::offset_fetch::OffsetFetchRequest;
use tokio::time::{Instant, sleep, timeout_at};
use transaction_service::offsets_from_coordinator;

use super::respond;
use crate::call::KafkaRequestContext;
use crate::closed::KafkaCloseReason;
use crate::handlers::encode;
use crate::reply::KafkaReply;

/// No attempt begins later. It outlasts an election, and ends well before the client's `socket.timeout.ms`.
const FORWARD_MAX: Duration = Duration::from_secs(15);

const FORWARD_RETRY: Duration = Duration::from_millis(100);

/// Makes a consumer ask again.
const UNANSWERED: ErrorCode = ErrorCode::CoordinatorLoadInProgress;

/// Asks the coordinator for the client. If none answers, closes the connection, which makes a consumer look it up again.
pub(crate) async fn answer(
    request: OffsetFetchRequest,
    call: &KafkaRequestContext,
) -> Result<KafkaReply, KafkaCloseReason> {
    // It names one group at a time. The replies for more would pile up while the last one waits.
    let deadline = (request.groups.len() <= 1).then(|| Instant::now() + FORWARD_MAX);
    let response = respond(request, deadline, call).await;
    let codes = response.groups.iter().map(|one| one.error_code);
    let is_unanswered =
        (codes.chain([response.error_code])).any(|code| code == i16::from(UNANSWERED));
    let patience = is_unanswered.then_some(Duration::ZERO);
    Ok(encode::<OffsetFetchRequest>(response, call)?.with_patience(patience))
}

/// A group's offsets, from this broker or else from its coordinator, also while that moves.
pub(super) async fn stable_offsets(
    request: FetchOffsets,
    deadline: Instant,
    call: &KafkaRequestContext,
) -> Result<StableOffsets, ErrorCode> {
    let broker = &call.broker;
    if let Ok(offsets) = broker.stable_offsets(request.clone()).await {
        return Ok(offsets);
    }
    let partitions = request.partitions.as_ref().map(Vec::len);
    while call.may_wait && Instant::now() < deadline {
        let coordinator = broker.coordinator_of(&request.group);
        let turn = call.settings.memory.forward(coordinator, partitions);
        let turn = timeout_at(deadline, turn).await.map_err(|_| UNANSWERED)?;
        if coordinator != broker.coordinator_of(&request.group) {
            continue;
        }
        let failure = match offsets_from_coordinator(broker, request.clone()).await {
            Ok(offsets) => return Ok(offsets),
            Err(failure) => failure,
        };
        drop(turn);
        tracing::debug!(group = %request.group, reason = failure.reason, "forwarding OffsetFetch failed");
        if !failure.is_transient || broker.is_stopping() || is_cut_off(broker) {
            break;
        }
        sleep(FORWARD_RETRY).await;
    }
    Err(UNANSWERED)
}

fn is_cut_off(broker: &Broker) -> bool {
    broker.client_patience(&[broker.coordinator_candidates()]) == Some(Duration::ZERO)
}
