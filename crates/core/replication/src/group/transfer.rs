//! Leadership transfer.

use std::sync::Arc;

use model::ReplicaId;

use super::RaftGroup;
use crate::error::{ProposeError, TransferError};
use crate::process;

impl RaftGroup {
    /// Transfers leadership; `Ok` means that another replica leads. After an election timeout it gives up and restarts
    /// the instance, because openraft never cancels a transfer and sends no heartbeats during one.
    pub(crate) async fn transfer_leadership(
        self: &Arc<Self>,
        to: ReplicaId,
    ) -> Result<(), TransferError> {
        let this = self.clone();
        // Spawned so that it completes even if the caller is cancelled.
        let handed_over = process::spawn_on(&self.home, async move {
            let _alone = this.changing.try_lock().map_err(|_| TransferError::Busy)?;
            this.hand_over(to).await
        });
        handed_over.await.unwrap_or_else(|error| {
            Err(TransferError::Stopped {
                reason: error.to_string().into(),
            })
        })
    }

    /// Like [`RaftGroup::transfer_leadership`]; the caller holds `changing`.
    pub(super) async fn hand_over(&self, to: ReplicaId) -> Result<(), TransferError> {
        // Waking takes only a moment, but a restart after a failed transfer may wait for disk space, hence the timeout.
        let ready = tokio::time::timeout(
            self.settings.heartbeat_interval,
            self.instances.wait_for_replacement(),
        );
        if ready.await.is_err() {
            return Err(TransferError::Busy);
        }
        let term = self.serving_term().map_err(|error| match error {
            ProposeError::NotLeader { leader } => TransferError::NotLeader { leader },
            other => TransferError::Stopped {
                reason: other.to_string().into(),
            },
        })?;
        if to == self.replica {
            return Ok(());
        }
        if !self.members().voters.contains(&to) {
            return Err(TransferError::NotVoter { to });
        }
        let limit = self.settings.in_sync_lag_max;
        let followers = self.followers();
        let target = followers.iter().find(|follower| follower.replica == to);
        let lag = target.map_or(u64::MAX, |target| target.lag);
        if lag > limit {
            return Err(TransferError::TooFarBehind { to, lag, limit });
        }
        let stopped = |error: &dyn std::fmt::Display| TransferError::Stopped {
            reason: error.to_string().into(),
        };
        let mut leadership = self.leadership.clone();
        // The guard is held until the transfer ends, because hibernation would discard the transfer.
        let raft = self.instances.awake().await;
        let raft = raft.map_err(|error| stopped(&error))?;
        let triggered = raft.trigger().transfer_leader(to.get()).await;
        triggered.map_err(|error| stopped(&error))?;
        let waited = self.settings.election_timeout;
        let another = leadership.wait_for(|now| {
            now.leader.is_some_and(|leader| leader != self.replica) && now.term > term
        });
        match tokio::time::timeout(waited, another).await {
            Ok(Ok(_)) => return Ok(()),
            Ok(Err(error)) => return Err(stopped(&error)),
            Err(_) => {}
        }
        let still = {
            let now = self.leadership.borrow();
            now.leader == Some(self.replica) && now.term == term
        };
        if still {
            tracing::warn!(log = %self.shared.log.path().display(), %to, "leadership transfer timed out, restarting the Raft instance");
            // On a full disk the restart waits for space. It continues in the background, so the caller returns in
            // time.
            let replaced = tokio::time::timeout(waited, self.instances.replace()).await;
            if let Ok(Err(error)) = replaced {
                return Err(stopped(&error));
            }
        }
        Err(TransferError::Failed { to, waited })
    }
}
