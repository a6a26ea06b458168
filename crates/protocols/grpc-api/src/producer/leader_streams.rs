//! A session's produce streams to remote leaders, each opened by its first batch.

use std::collections::HashMap;

use broker::ProduceSession;
use futures_util::future::join_all;
use model::batch::Batch;
use model::{Acks, BrokerId, Offset, PartitionIndex, TopicName};
use prost::Message as _;
use rpc::{v1, wire_offset};

use super::answer::{ProduceSlotTag, failed, forwarded_result};
use super::forward_window::ForwardWindow;
use super::session::answer;
use super::transactional::BatchOwner;
use crate::forward::{ForwardTarget, Forwarder, LeaderHints, LeaderStream};

pub(super) struct LeaderStreams {
    forward: Forwarder,
    hints: LeaderHints,
    lanes: HashMap<BrokerId, (ForwardTarget, LeaderStream)>,
    window: ForwardWindow,
    /// Why the window has refused a batch. No later one may overtake that.
    pub(super) overload: Option<v1::Error>,
}

impl LeaderStreams {
    pub(super) fn new(forward: Forwarder, hints: LeaderHints, window: ForwardWindow) -> Self {
        Self {
            forward,
            hints,
            lanes: HashMap::new(),
            window,
            overload: None,
        }
    }

    /// Forwards a batch. The leader's result fills a slot of the session.
    pub(super) async fn forward_batch(
        &mut self,
        session: &mut ProduceSession<ProduceSlotTag>,
        asked: v1::ProduceResult,
        leader: ForwardTarget,
        request: v1::ProduceStreamRequest,
    ) {
        let bytes = request.encoded_len() as u64;
        let share = match self.overload.clone() {
            Some(error) => Err(error),
            None => self.window.take(leader.broker, bytes).await,
        };
        self.overload = share.as_ref().err().cloned();
        let hints = self.hints.clone();
        let (share, lane) = match share.and_then(|share| Ok((share, self.lane(&leader)?))) {
            Ok(taken) => taken,
            Err(error) => {
                return answer(session, ProduceSlotTag::Final(failed(asked, error))).await;
            }
        };
        if request.acks == i32::from(v1::Acks::None) {
            return lane.send(&leader, request, None, Some(share));
        }
        let slot = session
            .own_slot(ProduceSlotTag::Pending(asked.clone()))
            .await;
        let from = leader.clone();
        let answered = move |said| {
            slot.answer(ProduceSlotTag::Final(forwarded_result(
                asked, said, &from, &hints,
            )));
            drop(share);
        };
        lane.send(&leader, request, Some(Box::new(answered)), None);
    }

    /// Waits until the leaders have all batches.
    pub(super) async fn finish(self) {
        join_all(self.lanes.into_values().map(|(_, lane)| lane.finish())).await;
    }

    /// The partition's leader, if it is known and remote.
    pub(super) fn remote_leader(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Option<ForwardTarget> {
        self.forward.remote_leader(topic, partition)
    }

    /// Returns the stream to a leader, reopening it if it broke or the address changed.
    fn lane(&mut self, target: &ForwardTarget) -> Result<&LeaderStream, v1::Error> {
        let open = self.lanes.get(&target.broker);
        let is_good = open.is_some_and(|(to, lane)| to == target && !lane.is_broken());
        if !is_good {
            let lane = LeaderStream::open(&self.forward, target)?;
            self.lanes.insert(target.broker, (target.clone(), lane));
        }
        let open = self.lanes.get(&target.broker);
        open.map(|(_, lane)| lane)
            .ok_or_else(|| target.unreachable("it has no connection"))
    }
}

/// Builds the forwarded request without re-encoding the batch.
pub(super) fn outgoing(
    topic: &TopicName,
    partition: PartitionIndex,
    batch: &Batch,
    owner: Option<&BatchOwner>,
    expected: Option<Offset>,
    acks: Acks,
) -> v1::ProduceStreamRequest {
    v1::ProduceStreamRequest {
        batch: Some(v1::ProduceBatch {
            topic: topic.to_string(),
            partition: Some(rpc::wire_partition(partition)),
            payload: Some(match owner {
                Some(owner) => owner.payload(batch),
                None => v1::produce_batch::Payload::Encoded(batch.to_bytes()),
            }),
            expected_base_offset: expected.map(wire_offset),
        }),
        acks: v1::Acks::from(acks).into(),
    }
}
