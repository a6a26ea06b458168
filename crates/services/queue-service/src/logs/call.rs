//! Sends a request to a log's leader: this broker or a peer.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::{GroupId, ReplicaId};
use queues::QueueNumber;
use replication::{ServiceCallError, ServiceMessage};
use tokio::time::{Instant, sleep};
use topology::{DEFAULT_VHOST, QueueDefinition, QueuePath};

use super::protocol::{
    LeaderFault, LeaderRequest, LeaderResult, LeaderWrite, QueueCall, decode_answer, encode_batch,
    encode_call,
};
use super::{ANSWER_WAIT_MAX, QueueLogId, service};
use crate::freshness::CUT_OFF_WAIT_MAX;
use crate::{QueueError, QueueService};

/// How long a peer may take to answer, in addition to the wait that the request asks for.
const CALL_WAIT_MAX: Duration = Duration::from_secs(10);

/// Like [`CALL_WAIT_MAX`], for a poll. The limit is short, so that a lost poll is resent well before the leader times
/// the session out.
const POLL_CALL_WAIT_MAX: Duration = Duration::from_secs(2);

/// How often an unanswered request checks whether another broker leads by now.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(200);

const RETRY_PAUSE_MIN: Duration = Duration::from_millis(2);
const RETRY_PAUSE_MAX: Duration = Duration::from_millis(200);

/// A pause that doubles with each failure.
#[derive(Default)]
pub(super) struct RetryPause(Duration);

impl RetryPause {
    pub(super) async fn wait(&mut self) {
        self.0 = (self.0 * 2).clamp(RETRY_PAUSE_MIN, RETRY_PAUSE_MAX);
        sleep(self.0).await;
    }
}

/// Sends a request once, ordered after the requests of all earlier calls that have returned. The returned future
/// resolves to the answer.
pub(super) async fn send(
    service: &Arc<QueueService>,
    log: &QueueLogId,
    request: LeaderRequest,
    write: LeaderWrite,
) -> BoxFuture<'static, LeaderResult> {
    let leader = match leader_of(service, log) {
        Ok(leader) => leader,
        Err(fault) => return ready(Err(fault)).boxed(),
    };
    let begun = match leader == service.broker.replica() {
        true => service::begin(service, log, request, write).await,
        false => call(service, leader, log, request, write).await,
    };
    let answer = match begun {
        Ok(answer) => answer,
        Err(fault) => return ready(Err(fault)).boxed(),
    };
    let service = service.clone();
    let log = log.clone();
    Box::pin(async move {
        tokio::select! {
            biased;
            answer = answer => answer,
            fault = leader_replaced(&service, &log, leader) => Err(fault),
        }
    })
}

async fn call(
    service: &QueueService,
    leader: ReplicaId,
    log: &QueueLogId,
    request: LeaderRequest,
    write: LeaderWrite,
) -> Result<BoxFuture<'static, LeaderResult>, LeaderFault> {
    let fault = |error: ServiceCallError| match error.is_without_effect() {
        true => LeaderFault::Unavailable(error.to_string()),
        false => LeaderFault::Unknown(error.to_string()),
    };
    let wait = request.wait();
    let is_poll = matches!(request, LeaderRequest::Poll { .. });
    let call = QueueCall::Log {
        log: log.clone(),
        request,
    };
    let message = ServiceMessage {
        head: encode_call(&call, write.priority),
        bodies: encode_batch(write.batch),
    };
    let replication = service.broker.replication();
    // A poll keeps its session alive, so it must not wait behind the rounds of a slow log.
    let queued = match is_poll {
        true => replication.call_service_urgently(leader, message, wait + POLL_CALL_WAIT_MAX),
        false => replication.call_service(leader, message, wait + CALL_WAIT_MAX),
    };
    // Queuing the request can block, because the send queue to an unreachable peer may be full.
    let reply = tokio::select! {
        biased;
        reply = queued => reply.map_err(fault)?,
        fault = leader_replaced(service, log, leader) => return Err(fault),
    };
    Ok(Box::pin(async move {
        decode_answer(&reply.await.map_err(fault)?)
    }))
}

fn leader_of(service: &QueueService, log: &QueueLogId) -> Result<ReplicaId, LeaderFault> {
    if let Ok(found) = service.broker.find_partition(&log.topic, log.partition)
        && found.check_id(Some(log.id)).is_ok()
        && service.broker.own_leadership(&found.partition).is_some()
    {
        return Ok(service.broker.replica());
    }
    if service.broker.state(|state| state.was_deleted(log.id)) {
        return Err(LeaderFault::TopicDeleted);
    }
    let topic = &log.topic;
    let partition = log.partition;
    let group = GroupId::Log {
        topic: log.id,
        partition,
    };
    let view = service.broker.leader_view(topic, group);
    let leader = view.map(|view| view.leader);
    // A request to a broker that does not answer would have an unknown outcome, so fail before sending it.
    let is_heard = |other| other != service.broker.replica() && service.broker.hears(other);
    if let Some(reason) = service.cut_off_reason()
        && !leader.is_some_and(is_heard)
    {
        return Err(LeaderFault::Unavailable(reason.to_owned()));
    }
    leader.ok_or_else(|| {
        LeaderFault::Unavailable(format!(
            "partition {partition} of topic `{topic}` has no leader; see `strand topic describe {topic}`"
        ))
    })
}

/// Whether this broker is cut off both from a majority of the brokers and from the log's leader.
fn is_out_of_reach(service: &QueueService, log: &QueueLogId) -> bool {
    service.cut_off_reason().is_some()
        && matches!(leader_of(service, log), Err(LeaderFault::Unavailable(_)))
}

/// How long an operation may wait for this log. The limit is much shorter while the log is out of reach.
pub(super) fn answer_wait_max(service: &QueueService, log: &QueueLogId) -> Duration {
    match is_out_of_reach(service, log) {
        true => CUT_OFF_WAIT_MAX,
        false => ANSWER_WAIT_MAX,
    }
}

impl QueueService {
    /// Fails while this broker is cut off from all logs of a queue. Nothing has been sent then, so the client can
    /// safely retry at another broker.
    pub fn check_in_reach(&self, queue: &QueueDefinition) -> Result<(), QueueError> {
        match self.cut_off_reason() {
            Some(reason)
                if self
                    .logs_of(queue)?
                    .iter()
                    .all(|log| is_out_of_reach(self, log)) =>
            {
                Err(QueueError::unavailable(reason))
            }
            _ => Ok(()),
        }
    }
}

/// Resolves once a request to `asked` is no longer worth waiting for.
async fn leader_replaced(
    service: &QueueService,
    log: &QueueLogId,
    asked: ReplicaId,
) -> LeaderFault {
    loop {
        sleep(LEADER_CHECK_INTERVAL).await;
        match leader_of(service, log) {
            Ok(leader) if leader != asked => {
                return LeaderFault::Unknown("the log's leader has changed".to_owned());
            }
            Err(LeaderFault::TopicDeleted) => return LeaderFault::TopicDeleted,
            Err(fault) if service.cut_off_reason().is_some() => {
                return LeaderFault::Unknown(fault.to_string());
            }
            _ if service.broker.is_stopping() => {
                return LeaderFault::Unknown("the broker is shutting down".to_owned());
            }
            _ => {}
        }
    }
}

/// Retries a request until a leader answers it, for 30 s at most. The request must be safe to repeat.
pub(super) async fn ask(
    service: &Arc<QueueService>,
    log: &QueueLogId,
    request: LeaderRequest,
) -> LeaderResult {
    let began = Instant::now();
    let mut pause = RetryPause::default();
    loop {
        // Boxing erases the future's type, which would nest too deeply for the compiler in the listeners' futures.
        match send(service, log, request.clone(), LeaderWrite::NOTHING)
            .boxed()
            .await
            .await
        {
            Err(LeaderFault::Unavailable(reason) | LeaderFault::Unknown(reason)) => {
                if began.elapsed() >= answer_wait_max(service, log) || service.broker.is_stopping()
                {
                    return Err(LeaderFault::Unavailable(reason));
                }
                pause.wait().await;
            }
            answer => return answer,
        }
    }
}

/// Converts a failed request's fault to the client's error. A request for a stream has no `queue`.
pub(super) fn error_of(
    service: &QueueService,
    log: &QueueLogId,
    queue: Option<QueueNumber>,
    fault: LeaderFault,
) -> QueueError {
    match fault {
        LeaderFault::Unavailable(reason) => QueueError::Unavailable { reason },
        LeaderFault::Unknown(reason) => QueueError::OutcomeUnknown { reason },
        LeaderFault::NoSpace(reason) => QueueError::NoSpace { reason },
        LeaderFault::Refused(reason) => QueueError::Refused { reason },
        LeaderFault::TooLarge { bytes, limit } => QueueError::TooLarge { bytes, limit },
        LeaderFault::TopicDeleted => {
            let known = queue.and_then(|queue| {
                service.topology(|topology| Some(topology.queue_by_number(queue)?.path().clone()))
            });
            let queue = known.unwrap_or_else(|| QueuePath::new(DEFAULT_VHOST, log.topic.as_str()));
            QueueError::Deleted { queue }
        }
    }
}
