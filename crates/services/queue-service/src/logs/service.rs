//! Receives the requests for the logs led here, from peers and from this broker, and proposes their writes.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use broker::{Destination, ProduceBatchError};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::batch::{Batch, InvalidBatch};
use model::name::QUEUE_LOGS_TOPIC;
use model::{Acks, ReplicaId, SpacePriority};
use parking_lot::Mutex;
use queues::{ActionOutcome, LeaseTerm, MessageTaker, QueueAction, QueueOperation};
use replication::process::spawn_on;
use replication::{PeerService, ProduceRefusal, ServiceMessage, ServiceReply};
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;
use topology::{AmqpMessage, ConnectionOwner};

use super::leader::ServedLog;
use super::protocol::{
    LeaderFault, LeaderReply, LeaderRequest, LeaderResult, LeaderWrite, QueueCall, decode_batch,
    decode_call, encode_answer,
};
use super::{QueueLogId, QueueLogKey, runtime_of};
use crate::QueueService;
use crate::freshness::SPREAD_WAIT_MAX;

pub(crate) struct QueuePeerService(pub(crate) Weak<QueueService>);

/// Keeps each peer's commands for a log in order. The channel closes once the peer's latest command has been proposed,
/// and its next command waits for that.
#[derive(Default)]
pub(super) struct ProposalTurns(Mutex<BTreeMap<(ReplicaId, QueueLogKey), oneshot::Receiver<()>>>);

impl ProposalTurns {
    pub(super) fn forget_finished(&self) {
        (self.0.lock()).retain(|_, turn| turn.try_recv() == Err(TryRecvError::Empty));
    }
}

impl PeerService for QueuePeerService {
    fn request(&self, from: ReplicaId, request: ServiceMessage, reply: ServiceReply) {
        let Some(service) = self.0.upgrade() else {
            return;
        };
        let ServiceMessage { head, bodies } = request;
        let (call, priority) = decode_call(&head).unzip();
        let priority = priority.flatten().unwrap_or(match bodies.is_empty() {
            true => SpacePriority::Consuming,
            false => SpacePriority::Producing,
        });
        let (log, request) = match call {
            Some(QueueCall::Log { log, request }) => (log, request),
            Some(QueueCall::Reply { to, channel }) => {
                let answer = deliver(&service, to, channel, bodies);
                return reply.send(encode_answer(answer));
            }
            Some(QueueCall::AwaitTopology { version }) => {
                return answer_once_applied(service, version, reply);
            }
            None => return reply.send(encode_answer(Err(LeaderFault::malformed()))),
        };
        let runtime = runtime_of(&service, &log);
        let (turn, next) = oneshot::channel::<()>();
        let earlier = match request {
            LeaderRequest::Command(_) => {
                (service.queue_logs.turns.0.lock()).insert((from, log.key()), next)
            }
            _ => None,
        };
        let answering = async move {
            if let Some(earlier) = earlier {
                let _ = earlier.await;
            }
            let write = LeaderWrite::durable(decode_batch(&bodies)?, priority);
            let answer = begin(&service, &log, request, write).await;
            drop(turn);
            answer?.await
        };
        spawn_on(&runtime, async move {
            reply.send(encode_answer(answering.await));
        });
    }
}

fn answer_once_applied(service: Arc<QueueService>, version: u64, reply: ServiceReply) {
    let runtime = service.runtime.clone();
    spawn_on(&runtime, async move {
        if service.await_topology(version, SPREAD_WAIT_MAX).await {
            reply.send(encode_answer(Ok(LeaderReply::Done.into())));
        }
    });
}

fn deliver(
    service: &QueueService,
    to: ConnectionOwner,
    channel: u16,
    bodies: Vec<bytes::Bytes>,
) -> LeaderResult {
    let parts = <[_; 4]>::try_from(bodies).map_err(|_| LeaderFault::malformed())?;
    let [exchange, routing_key, properties, body] = parts;
    let message = AmqpMessage {
        exchange,
        routing_key,
        properties,
        body,
    };
    match service.deliver_reply(to, channel, message) {
        true => Ok(LeaderReply::Done.into()),
        false => Err(LeaderFault::Refused("the connection has closed".into())),
    }
}

/// Begins to serve a request. When this returns, a command has its position in the log's order.
pub(super) async fn begin(
    service: &Arc<QueueService>,
    log: &QueueLogId,
    request: LeaderRequest,
    write: LeaderWrite,
) -> Result<BoxFuture<'static, LeaderResult>, LeaderFault> {
    let served = ServedLog::find(service, log)?;
    served.check_lease().await?;
    Ok(match request {
        LeaderRequest::Command(action) => command(&served, action, write).await?,
        LeaderRequest::Poll {
            session,
            after,
            applied,
            wait,
        } => served.poll(session, after, applied, wait).boxed(),
        LeaderRequest::Read {
            queue,
            runs,
            bytes_max,
        } => served.read_leased(queue, runs, bytes_max).boxed(),
        LeaderRequest::Takeable { queue, by, wait } => served.takeable(queue, by, wait).boxed(),
        LeaderRequest::Counts(queues) => served.counts(queues).boxed(),
        LeaderRequest::Dead {
            queue,
            from,
            count,
            bytes_max,
        } => served.dead(queue, from, count, bytes_max).boxed(),
        LeaderRequest::Fetch {
            from,
            bytes_max,
            wait,
        } => served.fetch(from, bytes_max, wait).boxed(),
        LeaderRequest::Offset(at) => served.offset(at).boxed(),
        LeaderRequest::Peek(query) => served.peek(query).boxed(),
        LeaderRequest::Loads { queue, consumers } => {
            std::future::ready(Ok(served.loads(queue, &consumers).into())).boxed()
        }
        LeaderRequest::Append => {
            let batch = write.batch.ok_or_else(LeaderFault::malformed)?;
            append(served, batch, write.priority).boxed()
        }
    })
}

async fn command(
    served: &ServedLog,
    mut action: QueueAction,
    write: LeaderWrite,
) -> Result<BoxFuture<'static, LeaderResult>, LeaderFault> {
    if write.batch.is_some() && served.id.topic.as_str() != QUEUE_LOGS_TOPIC {
        let reason = format!("topic `{}` holds no lists", served.id.topic);
        return Err(LeaderFault::Refused(reason));
    }
    let led = served.lead();
    match &action {
        QueueAction::Open(session) => led.heard(*session),
        QueueAction::Round(round) => led.heard(round.session),
        _ => {}
    }
    if let QueueAction::Round(round) = &action
        && served.has_lost(round.session, 0, round.events_seen).await?
    {
        // The round's replies would get an event number that the link has seen already.
        let ended = LeaderReply::Outcome(ActionOutcome::SessionEnded);
        return Ok(Box::pin(async move { Ok(ended.into()) }));
    }
    skip_deleted(&served.service, &mut action);
    shrink_takes(served, &mut action);
    let outcome = led.propose(action, write).await?;
    Ok(Box::pin(async move {
        Ok(LeaderReply::Outcome(outcome.await?).into())
    }))
}

/// Keeps a round from recreating a queue that this broker knows to be deleted.
pub(super) fn skip_deleted(service: &QueueService, action: &mut QueueAction) {
    let QueueAction::Round(round) = action else {
        return;
    };
    for (queue, operation) in &mut round.operations {
        if matches!(operation, QueueOperation::Configure { .. })
            && service.topology(|topology| topology.was_deleted(*queue))
        {
            *operation = QueueOperation::Skip;
        }
    }
}

/// Lowers the count of a `Take` with timed leases if the next messages have failed often, so that a bad message ends up
/// failing alone. Commands in flight may change what the `Take` gets, so the link checks the result again.
fn shrink_takes(served: &ServedLog, action: &mut QueueAction) {
    let QueueAction::Round(round) = action else {
        return;
    };
    for (queue, operation) in &mut round.operations {
        if let QueueOperation::Take {
            count,
            taker: MessageTaker::Request(LeaseTerm::Timed(_), _),
        } = operation
        {
            *count = served
                .engine(|engine| engine.take_size(*queue, *count))
                .unwrap_or(*count);
        }
    }
}

/// Produces a batch as any client would, under the topic's limits and configs.
async fn append(served: ServedLog, batch: Batch, priority: SpacePriority) -> LeaderResult {
    let to = Destination {
        topic: &served.id.topic,
        id: Some(served.id.id),
        partition: served.id.partition,
        offset: None,
        transaction: None,
    };
    let (mut session, mut results) = served.service.broker.produce_session::<()>();
    session.set_priority(priority);
    session.exempt_from_producers_max();
    session.submit_to(to, batch, Acks::Quorum, ()).await;
    drop(session);
    let mut taken = Vec::new();
    results.next_ready(&mut taken).await;
    let failed = match taken.pop().and_then(|result| result.outcome) {
        Some(Ok(_)) => return Ok(LeaderReply::Done.into()),
        Some(Err(failed)) => failed,
        None => return Err(LeaderFault::Unknown("the batch was not answered".into())),
    };
    let reason = failed.to_string();
    Err(match failed.error {
        ProduceBatchError::Refused(ProduceRefusal::DuplicateSequence { .. }) => {
            return Ok(LeaderReply::Done.into());
        }
        ProduceBatchError::Invalid {
            reason: InvalidBatch::TooLarge { bytes, limit },
        } => LeaderFault::TooLarge { bytes, limit },
        ProduceBatchError::Invalid { .. }
        | ProduceBatchError::Refused(_)
        | ProduceBatchError::Transaction(_)
        | ProduceBatchError::Unfit { .. }
        | ProduceBatchError::InternalTopic => LeaderFault::Refused(reason),
        ProduceBatchError::Partition(_)
        | ProduceBatchError::NotCreated { .. }
        | ProduceBatchError::TooManyProducers(_)
        | ProduceBatchError::NotValidated { .. } => LeaderFault::Unavailable(reason),
        ProduceBatchError::NoSpace { .. } => LeaderFault::NoSpace(reason),
        ProduceBatchError::OutcomeUnknown => LeaderFault::Unknown(reason),
    })
}
