//! What a leader keeps in its cache for a follower.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use model::{Durability, GroupId, LogIndex, ReplicaId};
use openraft::entry::RaftEntry;
use openraft::network::{RPCOption, RaftNetworkV2};
use openraft::raft::AppendEntriesRequest;
use peers::{NoPeers, RequestKind};
use segment_log::disk::SimulatedDisk;

use super::super::network::Network;
use super::super::types::{RaftLogEntry, Vote};
use super::harness::{id, simulated};

#[tokio::test]
async fn a_follower_that_needs_the_snapshot_pins_no_entries_despite_late_answers() {
    let store = simulated(&SimulatedDisk::new(1), Durability::Fsync);
    let shared = &store.shared;
    let _replay = shared.links.replay.begin(id(1, 1), vec![ReplicaId::new(1)]);
    shared.links.not_sent_below.store(5, Ordering::Release);
    let requests =
        [vec![], vec![RaftLogEntry::new_blank(id(1, 2))]].map(|entries| AppendEntriesRequest {
            vote: Vote::new_committed(1, 0),
            prev_log_id: Some(id(1, 1)),
            entries,
            leader_commit: None,
        });
    let network = Network::new(GroupId::METADATA, Arc::new(NoPeers), shared);
    let mut client = network.client(1, RequestKind::Append);
    let answers = client.stream_append(stream::iter(requests), RPCOption::new(Duration::ZERO));
    let answers: Vec<_> = answers.await.unwrap().map(|it| it.is_ok()).collect().await;
    assert_eq!(answers, [true, false]);
    assert_eq!(shared.links.unsent.first_below(LogIndex::new(9)).get(), 9);
}
