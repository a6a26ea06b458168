//! Confirms leadership with a quorum: a partitioned or paused leader may not know that it was replaced.

use boxed::boxed;
use openraft::ReadPolicy;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{LinearizableReadError, RaftError};

use model::ReplicaId;
use tokio::time::{Instant, timeout};

use super::RaftGroup;
use crate::error::{ProposeError, ReadIndexError};
use crate::raft::types::Types;

impl RaftGroup {
    /// Asks a quorum to confirm that this replica leads. On success, its applied state is at least as new as anything
    /// that any leader has served before. Does not rely on the lease, because a restarted voter has forgotten it.
    #[boxed]
    pub(crate) async fn confirm(&self) -> Result<(), ReadIndexError> {
        let term = match self.serving_term() {
            Err(ProposeError::NotLeader { leader }) => {
                return Err(ReadIndexError::NotLeader { leader });
            }
            Err(_) => return Err(self.stopped_reading()),
            Ok(term) => term,
        };
        if let Some(dormant) = self.instances.dormant()
            && timeout(self.settings.heartbeat_interval, dormant.confirm()).await == Ok(true)
        {
            return Ok(());
        }
        let raft = self.instances.awake().await;
        let raft = &*raft.map_err(|_| self.stopped_reading())?;
        let began = Instant::now();
        let confirmed = loop {
            let confirmed = raft.get_read_linearizer(ReadPolicy::ReadIndex).await;
            let confirmed = confirmed.map_err(|error| self.read_index_error(error))?;
            // openraft may be satisfied by responses that were given before this call.
            let is_fresh = self.instances.confirmed_at(raft) >= Some(began);
            // Read after the acknowledgements: if the term is unchanged now, they cannot belong to a later term.
            let current_term = raft.server_metrics().borrow_watched().vote.leader_id.term;
            if current_term > term {
                return Err(ReadIndexError::NotLeader { leader: None });
            }
            if is_fresh {
                break confirmed;
            }
        };
        let is_ready = confirmed.await_ready(raft).await;
        is_ready.map(drop).map_err(|_| self.stopped_reading())
    }

    fn stopped_reading(&self) -> ReadIndexError {
        ReadIndexError::Stopped {
            reason: self.stopped().unwrap_or_else(|| "it stops".into()),
        }
    }

    fn read_index_error(
        &self,
        error: RaftError<Types, LinearizableReadError<Types>>,
    ) -> ReadIndexError {
        match error {
            RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)) => {
                ReadIndexError::NotLeader {
                    leader: forward.leader_id.map(ReplicaId::new),
                }
            }
            RaftError::APIError(LinearizableReadError::QuorumNotEnough(error)) => {
                ReadIndexError::NoQuorum {
                    reason: error.to_string(),
                }
            }
            RaftError::Fatal(_) => self.stopped_reading(),
        }
    }
}
