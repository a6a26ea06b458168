//! Copies settled records from other replicas: before a snapshot that relies on them is installed, and after damage.
//! [`SettledCopy`] explains why any replica that has settled far enough is a valid source.

use std::io;
use std::sync::{Arc, Weak};

use peers::PeerReply;
use segment_log::{SettledCopy, SettledEnd, SettledFiles, SettledPart, WantedPart};

use super::RETRY_INTERVAL;
use super::repair::OtherReplicas;
use super::repair::client::RecoveryClient;
use super::repair::wire::encode_settled;
use crate::group::RaftGroup;
use crate::process;
use crate::raft::pace::CatchUpLimiter;
use crate::raft::shared::{GroupShared, blocking};

pub(crate) struct SettledCopier {
    files: Arc<SettledFiles>,
    others: RecoveryClient,
    pace: Arc<CatchUpLimiter>,
    /// Whether the throttle for replica moves applies.
    is_move: bool,
    /// The running group, if any. Its keeper is woken after each part to delete the segments that the copy replaces, or
    /// the copy could not finish on a full disk.
    group: Weak<GroupShared>,
}

impl SettledCopier {
    pub(crate) fn new(
        files: Arc<SettledFiles>,
        others: &RecoveryClient,
        pace: &Arc<CatchUpLimiter>,
    ) -> Self {
        Self {
            files,
            others: others.clone(),
            pace: pace.clone(),
            is_move: false,
            group: Weak::new(),
        }
    }

    /// Creates a copier for a running group. The copier does not keep the group alive: a copy fails once the log is
    /// closed.
    pub(crate) fn of(group: &RaftGroup, replicas: OtherReplicas) -> Self {
        Self {
            files: group.shared.log.settled_or_empty().clone(),
            others: RecoveryClient {
                peers: group.peers.clone(),
                group: group.id,
                replicas,
            },
            pace: group.shared.pace.clone(),
            is_move: group.shared.newcomer.is_new(),
            group: Arc::downgrade(&group.shared),
        }
    }

    /// Returns once the files reach `end`. An error is a readable reason; the caller retries.
    pub(crate) async fn extend_to(&self, end: SettledEnd) -> Result<(), String> {
        match self.files.extend_to(end) {
            Some(copy) => self.run(copy).await,
            None if self.files.reaches(end.offset) => Ok(()),
            None => Err("its settled files are being written".to_owned()),
        }
    }

    /// Runs a copy in the background.
    pub(crate) fn spawn(self, copy: SettledCopy) {
        process::spawn(async move {
            let log = self.files.path().display();
            match self.run(copy).await {
                Ok(()) => tracing::info!(%log, "settled records copied from other replicas"),
                Err(reason) => {
                    tracing::warn!(%log, reason, "settled records not copied, retrying");
                    // Holding the writer delays the next attempt.
                    let _writer = self.files.writer();
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
            }
        });
    }

    async fn run(&self, mut copy: SettledCopy) -> Result<(), String> {
        let mut sources = (self.others.replicas)();
        while let Some(wanted) = copy.wanted() {
            let part = match self.others.settled(&mut sources, wanted).await {
                // In a repair, fall back on the local file: the other replicas may be damaged where it is intact.
                Err(reason) if !wanted.extends => read(Some(self.files.clone()), wanted)
                    .await
                    .map_err(|_| reason)?,
                part => part?,
            };
            let bytes = part.batches.iter().map(|chunk| chunk.len() as u64).sum();
            self.pace.take(bytes).await;
            if self.is_move {
                self.pace.take_throttled(bytes).await;
            }
            let stored = blocking(move || copy.store(part).map_err(io::Error::other)).await;
            if let Some(group) = self.group.upgrade() {
                group.keeper.notify_one();
            }
            copy = stored.map_err(|error| error.to_string())?;
        }
        Ok(())
    }
}

/// Answers another replica's request for settled records. Calls `lent` with the part before returning the reply.
pub(crate) async fn serve(
    files: Option<Arc<SettledFiles>>,
    wanted: WantedPart,
    lent: impl FnOnce(&SettledPart),
) -> Result<PeerReply, String> {
    let part = read(files, wanted).await?;
    lent(&part);
    Ok(encode_settled(part))
}

async fn read(files: Option<Arc<SettledFiles>>, wanted: WantedPart) -> Result<SettledPart, String> {
    let lacks = || format!("the offsets below {} are not settled here", wanted.reach);
    let files = files.ok_or_else(lacks)?;
    let read = blocking(move || files.read_part(wanted).map_err(io::Error::other));
    read.await
        .map_err(|error| error.to_string())?
        .ok_or_else(lacks)
}
