//! Leadership transfer after a disk failure. openraft cannot do the transfer, because a failed append stops the
//! instance, at once if appends are in flight. So this module sends openraft's transfer request itself, which names the
//! next leader and releases the other voters from the lease.

use std::time::Duration;

use futures_util::future::join_all;
use model::ReplicaId;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::TransferLeaderRequest;
use peers::RequestKind;

use super::network::Network;
use super::types::{RaftLogId, Vote};
use crate::modes::{Dormant, Instance};

pub(crate) struct Handover {
    vote: Vote,
    heir: u64,
    /// The last entry that the next leader is known to have.
    matched: Option<RaftLogId>,
    voters: Vec<u64>,
}

impl Handover {
    /// Picks the voter with the longest known log; `None` unless the instance led other voters.
    pub(crate) fn of(raft: &Instance, replica: ReplicaId) -> Option<Self> {
        let metrics = raft.data_metrics();
        let metrics = metrics.borrow_watched();
        let known = raft.server_metrics().borrow_watched().vote;
        if known.leader_id.voted_for != replica.get() {
            return None;
        }
        let mut voters: Vec<u64> = raft.voter_ids().collect();
        voters.retain(|voter| *voter != replica.get());
        let followers = metrics.replication.as_ref()?.iter();
        let others = followers.filter(|(id, _)| voters.contains(id));
        let (heir, matched) = others.max_by_key(|(_, matched)| **matched)?;
        Some(Self {
            vote: Vote::new_committed(known.leader_id.term, replica.get()),
            heir: *heir,
            matched: *matched,
            voters,
        })
    }

    /// Picks the follower with the longest log, then the latest contact; `None` without followers.
    pub(crate) fn of_dormant(dormant: &Dormant) -> Option<Self> {
        let followers = dormant.followers().iter();
        let heir = followers
            .clone()
            .max_by_key(|one| (one.matched(), one.heard()))?;
        Some(Self {
            vote: dormant.vote(),
            heir: heir.contact.replica.get(),
            matched: heir.matched(),
            voters: followers.map(|one| one.contact.replica.get()).collect(),
        })
    }

    /// The replica that is to lead.
    pub(crate) fn heir(&self) -> ReplicaId {
        ReplicaId::new(self.heir)
    }

    /// Notifies all voters and waits for the reachable ones.
    pub(crate) async fn send(self, network: &Network, timeout: Duration) {
        let request = TransferLeaderRequest::new(self.vote, self.heir, self.matched);
        let calls = self.voters.into_iter().map(|voter| {
            let mut client = network.client(voter, RequestKind::Append);
            let request = request.clone();
            let option = RPCOption::new(timeout);
            async move { client.transfer_leader(request, option).await }
        });
        for outcome in join_all(calls).await {
            if let Err(error) = outcome {
                tracing::debug!(%error, "leadership transfer not delivered to a voter");
            }
        }
    }
}
