//! Proposes a command, locally or through the leader, and waits for its result.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use bytes::Bytes;
use model::ReplicaId;
use peers::{PeerCallError, PeerRequest, RequestKind};
use tokio::sync::oneshot::{self, error::RecvError};

use super::RaftGroup;
use crate::ByteShare;
use crate::error::ProposeError;
use crate::raft::proposal::{ApplyResult, Proposal};
use crate::raft::responder::{Proposer, WriteOutcome};
use crate::state_group::forward;

/// Overhead of a command entry: header and kind.
pub(crate) const COMMAND_ENTRY_BYTES: u64 = 64;

const FORWARD_TIMEOUT: Duration = Duration::from_secs(10);

impl RaftGroup {
    /// Submits a proposal and waits for its result.
    pub(crate) async fn write_and_wait(
        &self,
        term: u64,
        proposal: Proposal,
        bytes: ByteShare,
    ) -> Result<ApplyResult, ProposeError> {
        let (answer, answered) = oneshot::channel();
        self.write(term, proposal, Proposer::Caller { answer, bytes })
            .await;
        apply_result(answered.await)
    }

    /// Proposes a command locally or, if another replica leads, forwards it to that leader once.
    #[boxed]
    pub(crate) async fn propose_anywhere(
        self: &Arc<Self>,
        command: Bytes,
    ) -> Result<Bytes, ProposeError> {
        match self.propose_command(command.clone()).await {
            Err(ProposeError::NotLeader {
                leader: Some(leader),
            }) => self.forward(leader, command).await,
            outcome => outcome,
        }
    }

    async fn forward(&self, leader: ReplicaId, command: Bytes) -> Result<Bytes, ProposeError> {
        let request = PeerRequest {
            group: self.id,
            kind: RequestKind::Propose,
            head: Bytes::new(),
            entries: vec![command],
        };
        let called = self.peers.call(leader, request, FORWARD_TIMEOUT);
        let replied = async { called.await?.await };
        match replied.await {
            Ok(reply) => forward::decode(&reply).unwrap_or(Err(ProposeError::Unknown)),
            Err(PeerCallError::Refused { reason, .. }) => Err(ProposeError::Stopped { reason }),
            Err(error) if error.is_without_effect() => {
                tracing::debug!(%leader, %error, "command not forwarded");
                Err(ProposeError::NotLeader { leader: None })
            }
            Err(error) => {
                tracing::debug!(%leader, %error, "the outcome of a forwarded command is unknown");
                Err(ProposeError::Unknown)
            }
        }
    }

    /// Proposes a command, if this replica leads, and waits for its answer.
    #[boxed]
    pub(crate) async fn propose_command(
        self: &Arc<Self>,
        command: Bytes,
    ) -> Result<Bytes, ProposeError> {
        let bytes = command.len() as u64 + COMMAND_ENTRY_BYTES;
        let (term, uncommitted) = self.admit_now(bytes)?;
        let space = self.reserve_command(&command, bytes)?;
        let proposal = Proposal::Command { command, space };
        command_result(self.write_and_wait(term, proposal, uncommitted).await)
    }
}

/// Converts an entry's outcome to its proposer's result. A dropped channel means that the outcome is unknown.
pub(crate) fn apply_result(
    outcome: Result<WriteOutcome, RecvError>,
) -> Result<ApplyResult, ProposeError> {
    match outcome {
        Ok(WriteOutcome::Applied(result)) => Ok(result),
        Ok(WriteOutcome::NotLeader(leader)) => Err(ProposeError::NotLeader { leader }),
        Ok(WriteOutcome::NoQuorum) => Err(ProposeError::NoQuorum),
        Ok(WriteOutcome::Unknown) | Err(_) => Err(ProposeError::Unknown),
    }
}

/// Extracts the state machine's answer from a command's result.
pub(crate) fn command_result(
    result: Result<ApplyResult, ProposeError>,
) -> Result<Bytes, ProposeError> {
    match result? {
        ApplyResult::Command(answer) => Ok(answer),
        _ => Err(ProposeError::Unknown),
    }
}
