//! openraft's network interface on top of the peer transport.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt, Stream, StreamExt};
use model::{GroupId, ReplicaId};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, StreamAppendError,
    StreamAppendResult, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{AnyError, EmptyNode};
use peers::{PeerCallError, PeerReply, PeerRequest, Peers, RequestKind};

use super::acknowledgements::Acknowledgements;
use super::pipeline::Pipeline;
use super::replay::Replay;
use super::shared::{GroupShared, blocking};
use super::types::{RaftLogId, RaftSnapshot, Types, Vote};
use super::unsent::{SendPosition, UnsentEntries};
use super::wire::{self, SnapshotPart};
use crate::log_group::FollowerReads;
use crate::modes::EstablishedReplicas;

/// How long a follower may take to answer an append: its disk may be slow, and a retry makes it no faster.
const APPEND_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a follower may take to receive a snapshot part, or to install the snapshot.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for installing a snapshot grows by one second for every this many bytes.
const SNAPSHOT_BYTES_PER_SECOND: u64 = 4 << 20;
/// How much of a snapshot is sent in one message.
const SNAPSHOT_PART_BYTES: usize = 1 << 20;
/// Backoff bounds for an unreachable replica. A retry is cheap, because the transport knows whether it is connected.
const BACKOFF_MIN: Duration = Duration::from_millis(10);
const BACKOFF_MAX: Duration = Duration::from_millis(320);

pub(crate) fn snapshot_timeout(installed_bytes: u64) -> Duration {
    SNAPSHOT_TIMEOUT + Duration::from_secs(installed_bytes / SNAPSHOT_BYTES_PER_SECOND)
}

/// The information that a leader without a quorum withholds from its remaining followers.
#[derive(Default)]
pub(crate) struct Withheld {
    /// Whether heartbeats are withheld, including those that confirm a read, so that another leader can be elected.
    pub(crate) heartbeats: AtomicBool,
    /// Whether the commit index is withheld. A follower that had applied up to it would serve consumers, although
    /// another leader may have committed more.
    ///
    /// A backlog, an append whose entries are all committed, still carries the index. Otherwise a follower would take
    /// the entries for uncommitted, and spend its disk reserve on them. For that reason a backlog never makes a
    /// follower current.
    pub(crate) commit_index: AtomicBool,
}

/// The state that a group shares with its links to other replicas. It does not keep the log open.
#[derive(Default)]
pub(crate) struct GroupLinks {
    /// Entries below this index are no longer sent; followers that lack them get the snapshot.
    pub(crate) not_sent_below: AtomicU64,
    pub(crate) established: EstablishedReplicas,
    pub(crate) acknowledgements: Acknowledgements,
    pub(crate) replay: Replay,
    pub(crate) withheld: Withheld,
    pub(crate) unsent: UnsentEntries,
    pub(crate) follower_reads: FollowerReads,
}

/// Creates the clients for one group's replicas.
pub(crate) struct Network {
    group: GroupId,
    peers: Arc<dyn Peers>,
    links: Arc<GroupLinks>,
    shared: Weak<GroupShared>,
}

impl Network {
    pub(crate) fn new(group: GroupId, peers: Arc<dyn Peers>, shared: &Arc<GroupShared>) -> Self {
        Self {
            group,
            peers,
            links: shared.links.clone(),
            shared: Arc::downgrade(shared),
        }
    }

    pub(super) fn client(&self, target: u64, appends: RequestKind) -> ReplicaClient {
        ReplicaClient {
            link: ReplicaLink {
                group: self.group,
                peers: self.peers.clone(),
                to: ReplicaId::new(target),
                shared: self.links.clone(),
                missed: AtomicU64::default(),
            },
            shared: self.shared.clone(),
            appends,
            acknowledged: None,
            position: None,
        }
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = ReplicaClient;

    async fn new_client(&mut self, target: u64, _node: &EmptyNode) -> ReplicaClient {
        self.client(target, RequestKind::Append)
    }

    async fn new_heartbeat_client(&mut self, target: u64, _node: &EmptyNode) -> ReplicaClient {
        self.client(target, RequestKind::Heartbeat)
    }
}

/// One group's link to one replica.
pub(super) struct ReplicaLink {
    pub(super) group: GroupId,
    peers: Arc<dyn Peers>,
    pub(super) to: ReplicaId,
    pub(super) shared: Arc<GroupLinks>,
    /// One past the index of the acknowledged entry that the replica was last found to lack.
    missed: AtomicU64,
}

impl ReplicaLink {
    /// Records that the replica lacks an entry that it acknowledged. Returns false for a repeat.
    pub(super) fn misses(&self, missing: RaftLogId) -> bool {
        let end = missing.index + 1;
        self.missed.swap(end, Ordering::Relaxed) != end
    }

    pub(super) fn send(
        &self,
        kind: RequestKind,
        head: Bytes,
        entries: Vec<Bytes>,
        timeout: Duration,
    ) -> peers::Called {
        let request = PeerRequest {
            group: self.group,
            kind,
            head,
            entries,
        };
        self.peers.call(self.to, request, timeout)
    }

    async fn ask(
        &self,
        kind: RequestKind,
        head: Bytes,
        entries: Vec<Bytes>,
        timeout: Duration,
    ) -> Result<PeerReply, Unreachable<Types>> {
        let called = async { self.send(kind, head, entries, timeout).await?.await };
        called.await.map_err(unreachable)
    }

    pub(super) fn is_of_a_log(&self) -> bool {
        matches!(self.group, GroupId::Log { .. })
    }

    /// Whether an entry is due to be purged. openraft delays the purge while it is being sent.
    pub(super) fn is_due_for_purge(&self, index: u64) -> bool {
        index < self.shared.not_sent_below.load(Ordering::Acquire)
    }

    pub(super) fn invalid_response(&self, what: &str) -> Unreachable<Types> {
        let to = self.to;
        Unreachable::new(&AnyError::error(format!(
            "invalid response from replica {to}: {what}"
        )))
    }
}

/// Maps every error to one that openraft retries with backoff.
pub(super) fn unreachable(error: PeerCallError) -> Unreachable<Types> {
    Unreachable::new(&error)
}

/// openraft's client for one replica. Heartbeats and appends use separate clients.
pub(crate) struct ReplicaClient {
    link: ReplicaLink,
    shared: Weak<GroupShared>,
    appends: RequestKind,
    /// The newest entry that the replica has acknowledged to this client.
    acknowledged: Option<RaftLogId>,
    /// The follower's send position. `Some` from a successful append until the next failure.
    position: Option<SendPosition>,
}

impl RaftNetworkV2<Types> for ReplicaClient {
    type SnapshotData = Bytes;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<Types>, RPCError<Types>> {
        let input = futures_util::stream::iter([rpc]);
        let answer = self.stream_append(input, option).await?.next().await;
        match answer {
            Some(Ok(Ok(_))) => Ok(AppendEntriesResponse::Success),
            Some(Ok(Err(StreamAppendError::Conflict(_)))) => Ok(AppendEntriesResponse::Conflict),
            Some(Ok(Err(StreamAppendError::HigherVote(vote)))) => {
                Ok(AppendEntriesResponse::HigherVote(vote))
            }
            Some(Err(error)) => Err(error),
            None => Err(self.link.invalid_response("empty append stream").into()),
        }
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<
        's,
        Result<BoxStream<'s, Result<StreamAppendResult<Types>, RPCError<Types>>>, RPCError<Types>>,
    >
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        let timeout = match self.appends {
            RequestKind::Heartbeat => option.hard_ttl(),
            _ => APPEND_TIMEOUT,
        };
        let pipeline = Pipeline::new(
            &self.link,
            self.appends,
            timeout,
            input,
            &mut self.acknowledged,
            &mut self.position,
        );
        let answers: BoxStream<'s, _> = Box::pin(pipeline);
        async { Ok(answers) }.boxed()
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.ask_vote(RequestKind::Vote, rpc, option).await
    }

    // openraft's default grants every pre-vote.
    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.ask_vote(RequestKind::PreVote, rpc, option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: RaftSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            installed = self.send_snapshot(vote, snapshot.snapshot) => Ok(installed?),
            closed = cancel => Err(closed.into()),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let head = wire::encode_transfer(&request);
        let sent = self.link.ask(
            RequestKind::TransferLeader,
            head,
            Vec::new(),
            option.hard_ttl(),
        );
        let reply = sent.await?;
        let handed = wire::decode_transfer_response(&reply.head);
        Ok(handed.ok_or_else(|| {
            self.link
                .invalid_response("malformed leadership transfer result")
        })?)
    }

    fn backoff(&self) -> Option<Backoff> {
        let waits = std::iter::successors(Some(BACKOFF_MIN), |wait| {
            Some(wait.saturating_mul(2).min(BACKOFF_MAX))
        });
        Some(Backoff::new(waits))
    }
}

impl ReplicaClient {
    /// Sends a snapshot in parts; the receiver installs it after the last.
    async fn send_snapshot(
        &self,
        vote: Vote,
        mut rest: Bytes,
    ) -> Result<SnapshotResponse<Types>, Unreachable<Types>> {
        if rest.is_empty() {
            rest = self.read_snapshot().await?;
        }
        let mut part = SnapshotPart {
            vote,
            checksum: crc32fast::hash(&rest),
            bytes: rest.len() as u64,
            at: 0,
        };
        loop {
            let next = rest.split_to(rest.len().min(SNAPSHOT_PART_BYTES));
            let bytes = next.len() as u64;
            let head = part.encode();
            let installed_bytes = if rest.is_empty() { part.bytes } else { 0 };
            let timeout = snapshot_timeout(installed_bytes);
            let sent = self
                .link
                .ask(RequestKind::Snapshot, head, vec![next], timeout);
            let reply = sent.await?;
            if rest.is_empty() {
                let installed = wire::decode_installed(&reply.head);
                return installed
                    .ok_or_else(|| self.link.invalid_response("malformed snapshot result"));
            }
            part.at += bytes;
        }
    }

    /// Reads a snapshot that is only on disk. It may be newer than the one that openraft names; the receiver goes by
    /// the position in its bytes.
    async fn read_snapshot(&self) -> Result<Bytes, Unreachable<Types>> {
        let shared = self.shared.clone();
        let read = blocking(move || shared.upgrade().map_or(Ok(None), |it| it.snapshot_bytes()));
        let bytes = read.await.map_err(|error| Unreachable::new(&error))?;
        bytes.ok_or_else(|| Unreachable::new(&AnyError::error("there is no snapshot")))
    }

    async fn ask_vote(
        &self,
        kind: RequestKind,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let head = wire::encode_vote_request(&request);
        let sent = self.link.ask(kind, head, Vec::new(), option.hard_ttl());
        let reply = sent.await?;
        let asked = wire::decode_vote_response(&reply.head);
        Ok(asked.ok_or_else(|| self.link.invalid_response("malformed vote"))?)
    }
}
