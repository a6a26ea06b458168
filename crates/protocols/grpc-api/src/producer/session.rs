//! The produce pipeline shared by unary and streaming calls. Results keep the order of the batches.
//!
//! Every batch takes one of the broker's result slots, even if it is rejected or forwarded. If the client stops reading
//! results, the slots run out, the submitter stops reading requests, and HTTP/2 flow control applies backpressure.

use std::iter::repeat_n;
use std::sync::Arc;

use broker::{Broker, Destination, ProduceResults, ProduceSession};
use model::batch::Batch;
use model::{Acks, Offset, PartitionIndex, TopicName};
use rpc::v1;
use tonic::Status;
use transaction_service::{BatchTicket, Enlistment, TicketSession};

use super::answer::{ProduceSlotTag, blank_result, failed};
use super::leader_streams::{LeaderStreams, outgoing};
use super::prepare::{Prepared, Preparer};
use super::transactional::BatchOwner;
use crate::access::{GrpcCaller, ends_call};
use crate::forward::{ForwardTarget, LeaderHints};

/// Most results in one message.
const RESULTS_MAX: usize = 1_000;

/// A transaction's batches are held back up to these limits, so that they share one request to its coordinator.
const HELD_BATCHES_MAX: usize = 256;
const HELD_BYTES_MAX: usize = 1 << 20;

/// Opens a session at the broker.
pub(super) fn open(
    broker: &Arc<Broker>,
    preparer: &Preparer,
    passer: Option<LeaderStreams>,
    caller: GrpcCaller,
) -> (Submitter, ProduceResultReceiver) {
    let (mut session, results) = broker.produce_session();
    session.set_caller(caller.identity.clone(), caller.client_id());
    let submitter = Submitter {
        session,
        broker: Arc::clone(broker),
        tickets: TicketSession::default(),
        held: None,
        preparer: preparer.clone(),
        passer,
        caller,
    };
    let answers = ProduceResultReceiver {
        results,
        broken: None,
        hints: LeaderHints::new(Arc::clone(broker)),
    };
    (submitter, answers)
}

pub(super) struct Submitter {
    session: ProduceSession<ProduceSlotTag>,
    broker: Arc<Broker>,
    tickets: TicketSession,
    held: Option<HeldBatches>,
    preparer: Preparer,
    passer: Option<LeaderStreams>,
    caller: GrpcCaller,
}

/// Successive batches of one transaction, which have no result slots yet.
struct HeldBatches {
    owner: BatchOwner,
    batches: Vec<(TopicName, RoutedBatch)>,
    bytes: usize,
}

struct RoutedBatch {
    partition: PartitionIndex,
    /// `None` if it is not forwarded.
    leader: Option<ForwardTarget>,
    batch: Batch,
    expected: Option<Offset>,
    acks: Acks,
    asked: v1::ProduceResult,
}

impl Submitter {
    /// Submits one batch; waits while there is no slot for it, or no memory. Fails, and queues no result, only if the
    /// caller may do nothing any more, or an earlier batch has found no memory to be forwarded. A transactional batch may
    /// be held until [`Submitter::flush`].
    pub(super) async fn submit(
        &mut self,
        position: usize,
        batch: v1::ProduceBatch,
        acks: Acks,
    ) -> Result<(), v1::Error> {
        if let Some(overload) = self.passer.as_ref().and_then(|it| it.overload.clone()) {
            return Err(overload);
        }
        let asked = blank_result(position, &batch);
        let Prepared {
            topic,
            parts,
            expected,
            mut owner,
        } = match self.preparer.prepare(&self.caller, batch, acks).await {
            Ok(prepared) => prepared,
            Err(error) if ends_call(&error) => return Err(error),
            Err(error) => {
                self.refuse(asked, error).await;
                return Ok(());
            }
        };
        if self
            .held
            .as_ref()
            .is_some_and(|held| Some(&held.owner) != owner.as_ref())
        {
            self.flush().await;
        }
        let asked = repeat_n(asked, parts.len());
        for ((partition, batch), mut asked) in parts.into_iter().zip(asked) {
            asked.partition = rpc::wire_partition(partition);
            let leader = self.remote_leader(&topic, partition).await;
            let routed = RoutedBatch {
                partition,
                leader,
                batch,
                expected,
                acks,
                asked,
            };
            // A transactional batch has one part.
            let Some(owner) = owner.take() else {
                self.send(&topic, routed, None, None).await;
                continue;
            };
            let held = self.held.get_or_insert(HeldBatches {
                owner,
                batches: Vec::new(),
                bytes: 0,
            });
            held.bytes += routed.batch.total_bytes();
            held.batches.push((topic.clone(), routed));
            if held.batches.len() >= HELD_BATCHES_MAX || held.bytes >= HELD_BYTES_MAX {
                self.flush().await;
            }
        }
        Ok(())
    }

    pub(super) fn holds_batches(&self) -> bool {
        self.held.is_some()
    }

    /// Submits the held batches.
    pub(super) async fn flush(&mut self) {
        if let Some(held) = self.held.take() {
            // Boxed, so that it does not enlarge the future of every batch.
            Box::pin(self.send_held(held)).await;
        }
    }

    async fn send_held(&mut self, HeldBatches { owner, batches, .. }: HeldBatches) {
        let mut wanted = Vec::new();
        for (topic, routed) in batches.iter().filter(|(_, it)| it.leader.is_none()) {
            wanted.push(owner.ticket_request(topic, routed.partition));
        }
        let tickets = self
            .tickets
            .tickets(&self.broker, &owner.id, Enlistment::Implicit, &wanted);
        let mut tickets = tickets.await.into_iter();
        for (topic, routed) in batches {
            let ticket = match routed.leader {
                Some(_) => None,
                None => tickets.next(),
            };
            self.send(&topic, routed, Some(&owner), ticket.as_ref())
                .await;
        }
    }

    async fn send(
        &mut self,
        topic: &TopicName,
        routed: RoutedBatch,
        owner: Option<&BatchOwner>,
        ticket: Option<&BatchTicket>,
    ) {
        let RoutedBatch {
            partition,
            leader,
            batch,
            expected,
            acks,
            asked,
        } = routed;
        // The failure of a forwarded batch without acknowledgement is not reported, so its client would stay at a broker
        // that is cut off. The local replica refuses it instead.
        let leader =
            leader.filter(|it| acks != Acks::None || !self.broker.has_fallen_silent(it.broker));
        if let Some((passer, leader)) = self.passer.as_mut().zip(leader) {
            let request = outgoing(topic, partition, &batch, owner, expected, acks);
            passer
                .forward_batch(&mut self.session, asked, leader, request)
                .await;
            return;
        }
        let to = Destination {
            transaction: ticket.map(|it| &it.ticket),
            topic,
            id: ticket.and_then(|it| it.topic),
            partition,
            offset: expected,
        };
        let asked = ProduceSlotTag::Pending(asked);
        self.session.submit_to(to, batch, acks, asked).await;
    }

    /// The remote leader to forward to, if there is one and forwarding is allowed.
    async fn remote_leader(
        &mut self,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Option<ForwardTarget> {
        let passer = self.passer.as_ref()?;
        if self.session.is_known_to_lead(topic, partition) {
            return None;
        }
        // Auto-create the topic first: its leader may be remote. The submit reports any failure.
        let _ = self.caller.partitions_or_create(topic).await;
        passer.remote_leader(topic, partition)
    }

    /// Fails a batch without submitting it.
    pub(super) async fn refuse(&mut self, asked: v1::ProduceResult, error: v1::Error) {
        self.flush().await;
        answer(
            &mut self.session,
            ProduceSlotTag::Final(failed(asked, error)),
        )
        .await;
    }

    /// Resolves when the result receiver is dropped.
    pub(super) fn abandoned(&self) -> impl Future<Output = ()> + use<> {
        self.session.abandoned()
    }

    /// Ends the session after the forwarded batches. The client's next stream could overtake those without a result.
    pub(super) async fn finish(mut self) {
        if let Some(passer) = self.passer.take() {
            tokio::select! {
                () = passer.finish() => {}
                () = self.abandoned() => {}
            }
        }
    }

    /// Ends the session with a status, after the results of submitted batches.
    pub(super) async fn end(mut self, status: Status) {
        self.flush().await;
        answer(&mut self.session, ProduceSlotTag::Broken(status)).await;
    }
}

/// Queues a result that is already known.
pub(super) async fn answer(session: &mut ProduceSession<ProduceSlotTag>, answer: ProduceSlotTag) {
    drop(session.own_slot(answer).await);
}

pub(super) struct ProduceResultReceiver {
    results: ProduceResults<ProduceSlotTag>,
    /// The stream ends with this.
    broken: Option<Status>,
    hints: LeaderHints,
}

impl ProduceResultReceiver {
    /// Waits for a result and returns it with all that are ready after it. `None` once the session has ended and is
    /// drained. Cancel safe.
    pub(super) async fn next(&mut self) -> Option<Result<Vec<v1::ProduceResult>, Status>> {
        if let Some(status) = self.broken.take() {
            return Some(Err(status));
        }
        let mut ready = Vec::new();
        if !self.results.next_up_to(RESULTS_MAX, &mut ready).await {
            return None;
        }
        let mut answered = Vec::with_capacity(ready.len());
        for slot in ready {
            match ProduceSlotTag::result(slot, &self.hints) {
                Ok(result) => answered.push(result),
                Err(status) if answered.is_empty() => return Some(Err(status)),
                Err(status) => self.broken = Some(status),
            }
        }
        Some(Ok(answered))
    }

    /// Stops waiting and returns the pending batches' results; unfinished ones have an unknown outcome.
    pub(super) fn abandon(mut self) -> Vec<v1::ProduceResult> {
        let mut left = Vec::new();
        self.results.give_up(usize::MAX, &mut left);
        let results = left.into_iter();
        let results = results.filter_map(|slot| ProduceSlotTag::result(slot, &self.hints).ok());
        results.collect()
    }
}
