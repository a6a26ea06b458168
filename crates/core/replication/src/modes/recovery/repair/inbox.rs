//! The inbox of a replica under repair: serves reads of intact data and refuses all other requests.

use model::{LogIndex, ReplicaId};
use peers::{GroupInbox, PeerReply, PeerRequest, ReplySlot, RequestKind};

use super::serve::ENTRIES_BYTES_MAX;
use super::task::UnderRepair;
use super::wire::{Entries, RecoveryRequest, SnapshotReply};
use crate::modes::recovery::settled;
use crate::process;

pub(super) struct RepairInbox {
    pub(super) repair: UnderRepair,
    pub(super) home: tokio::runtime::Handle,
}

impl GroupInbox for RepairInbox {
    fn deliver(&self, _from: Option<ReplicaId>, request: PeerRequest, reply: ReplySlot) {
        let ask = match request.kind {
            RequestKind::ReadEntries => RecoveryRequest::decode(&request.head),
            _ => return reply.refuse("this replica is damaged, and stopped until it is repaired"),
        };
        let repair = self.repair.clone();
        process::spawn_on(&self.home, async move {
            reply.respond(match ask {
                Some(RecoveryRequest::Entries { first, end }) => entries(repair, first, end).await,
                Some(RecoveryRequest::Snapshot { from }) => snapshot(repair, from).await,
                Some(RecoveryRequest::Settled(wanted)) => {
                    let files = process::blocking(move || repair.lock().as_mut()?.settled().ok());
                    settled::serve(files.await.ok().flatten(), wanted, |_| {}).await
                }
                Some(RecoveryRequest::LeaderSummary | RecoveryRequest::LocalSummary) | None => {
                    Err("this replica is damaged, and says nothing of the group".to_owned())
                }
            });
        });
    }
}

async fn entries(repair: UnderRepair, first: LogIndex, end: LogIndex) -> Result<PeerReply, String> {
    let read = process::blocking(move || {
        let mut repair = repair.lock();
        repair
            .as_mut()
            .map(|repair| repair.read_entries(first..end, ENTRIES_BYTES_MAX))
    });
    match read.await {
        Ok(Some(Ok(read))) if !read.is_empty() => {
            let batches = read.into_iter().map(|(_, batch)| batch).collect();
            Ok(Entries { first, batches }.encode())
        }
        Ok(Some(Err(error))) => Err(error.to_string()),
        _ => Err(format!("entry {first} is not here")),
    }
}

/// Serves the stored snapshot, which is usable even while entries after it are missing here.
async fn snapshot(repair: UnderRepair, from: u64) -> Result<PeerReply, String> {
    let read = process::blocking(move || {
        let repair = repair.lock();
        let sound = repair
            .as_ref()
            .filter(|repair| repair.lost_snapshot().is_none());
        sound.and_then(|repair| repair.read_snapshot().ok().flatten())
    });
    match read.await {
        Ok(Some(bytes)) => Ok(SnapshotReply(bytes).encode_from(from)),
        _ => Err("no snapshot is here".to_owned()),
    }
}
