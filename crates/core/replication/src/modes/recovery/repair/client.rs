//! Sends recovery requests to the other replicas in turn.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use model::{GroupId, LogIndex, ReplicaId};
use peers::{PeerCallError, PeerReply, PeerRequest, Peers, RequestKind};
use segment_log::{SettledPart, WantedPart};

use super::wire::{
    Entries, RecoveryRequest, ReplicaLogSummary, SnapshotReply, decode_settled, partial_snapshot,
};

const ANSWER_WAIT_MAX: Duration = Duration::from_secs(10);

/// Returns the currently known other replicas of a group.
pub type OtherReplicas = Arc<dyn Fn() -> Vec<ReplicaId> + Send + Sync>;

/// Sends recovery requests to the other replicas of a group.
#[derive(Clone)]
pub(crate) struct RecoveryClient {
    pub(crate) peers: Arc<dyn Peers>,
    pub(crate) group: GroupId,
    pub(crate) replicas: OtherReplicas,
}

impl RecoveryClient {
    /// Entries from `first` on, from one replica.
    pub(crate) async fn entries(
        &self,
        from: ReplicaId,
        first: LogIndex,
        end: LogIndex,
    ) -> Result<Entries, String> {
        let reply = self
            .call(from, RecoveryRequest::Entries { first, end }.encode())
            .await;
        let reply = reply.map_err(|error| error.to_string())?;
        let entries = Entries::decode(&reply).filter(|entries| entries.first == first);
        entries.ok_or_else(|| format!("malformed response from replica {from}"))
    }

    /// Fetches a part of the settled records from the first of `sources` that has it. Sources that fail move to the
    /// back.
    pub(crate) async fn settled(
        &self,
        sources: &mut [ReplicaId],
        wanted: WantedPart,
    ) -> Result<SettledPart, String> {
        let mut reasons = Vec::new();
        while let Some(&from) = sources.first().filter(|_| reasons.len() < sources.len()) {
            let reply = self.call(from, RecoveryRequest::Settled(wanted).encode());
            reasons.push(match reply.await.map(decode_settled) {
                Ok(Some(part)) => return Ok(part),
                Ok(None) => format!("malformed response from replica {from}"),
                Err(error) => error.to_string(),
            });
            sources.rotate_left(1);
        }
        Err(format!(
            "no replica has offset {}: {}",
            wanted.from,
            reasons.join("; ")
        ))
    }

    /// The quorum-confirmed leader and its log summary.
    pub(crate) async fn leader_summary(&self) -> Result<(ReplicaId, ReplicaLogSummary), String> {
        self.first_of(&RecoveryRequest::LeaderSummary, ReplicaLogSummary::decode)
            .await
    }

    /// The first snapshot of any replica, leader or not, that satisfies `is_useful`.
    pub(super) async fn snapshot(
        &self,
        is_useful: impl Fn(&Bytes) -> bool,
    ) -> Result<Bytes, String> {
        let useful = |reply: &PeerReply| {
            let SnapshotReply(bytes) = SnapshotReply::decode(reply)?;
            is_useful(&bytes).then_some(bytes)
        };
        let ask = RecoveryRequest::Snapshot { from: 0 };
        let (_, bytes) = self.first_of(&ask, useful).await?;
        Ok(bytes)
    }

    /// The first response that decodes, and its sender.
    async fn first_of<T>(
        &self,
        ask: &RecoveryRequest,
        decode: impl Fn(&PeerReply) -> Option<T>,
    ) -> Result<(ReplicaId, T), String> {
        let mut reasons = Vec::new();
        for replica in (self.replicas)() {
            match self.call_with_snapshot(replica, ask).await {
                Err(error) => reasons.push(error.to_string()),
                Ok(reply) => match decode(&reply) {
                    Some(answer) => return Ok((replica, answer)),
                    None => reasons.push(format!("unusable response from replica {replica}")),
                },
            }
        }
        if reasons.is_empty() {
            reasons.push("no other replica is known".to_owned());
        }
        Err(reasons.join("; "))
    }

    /// The reachable replica with the most up-to-date log, and its summary. No quorum confirms it.
    pub(crate) async fn best_summary(&self) -> Option<(ReplicaId, ReplicaLogSummary)> {
        let mut most: Option<(ReplicaId, ReplicaLogSummary)> = None;
        for replica in (self.replicas)() {
            let reply = self
                .call_with_snapshot(replica, &RecoveryRequest::LocalSummary)
                .await;
            let summary = reply
                .ok()
                .and_then(|reply| ReplicaLogSummary::decode(&reply));
            let Some(summary) = summary else { continue };
            let known = most.as_ref().and_then(|(_, known)| known.rank());
            if summary.rank() > known {
                most = Some((replica, summary));
            }
        }
        most
    }

    /// Asks for a response that may hold a snapshot, and fetches the rest of a large one. If the snapshot is replaced
    /// meanwhile, its checksum fails and the response does not decode.
    async fn call_with_snapshot(
        &self,
        to: ReplicaId,
        ask: &RecoveryRequest,
    ) -> Result<PeerReply, PeerCallError> {
        let mut reply = self.call(to, ask.encode()).await?;
        let Some((first, length)) = partial_snapshot(&reply) else {
            return Ok(reply);
        };
        let mut whole = first.to_vec();
        while whole.len() < length {
            let from = whole.len() as u64;
            let next = self.call(to, RecoveryRequest::Snapshot { from }.encode());
            match &next.await?.entries[..] {
                [part] if !part.is_empty() => whole.extend_from_slice(part),
                _ => break,
            }
        }
        reply.entries = vec![whole.into()];
        Ok(reply)
    }

    async fn call(&self, to: ReplicaId, head: Bytes) -> Result<PeerReply, PeerCallError> {
        let request = PeerRequest {
            group: self.group,
            kind: RequestKind::ReadEntries,
            head,
            entries: Vec::new(),
        };
        self.peers.call(to, request, ANSWER_WAIT_MAX).await?.await
    }
}
