//! Proposes commands to a partition's attached machine, and reads that machine.

use std::any::Any;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use model::batch::Batch;
use model::{Offset, SpacePriority};
use segment_log::NoSpace;
use tokio::sync::{oneshot, watch};
use tokio::task::coop::unconstrained;

use super::LogGroup;
use crate::attached::AttachedMachine;
use crate::error::ProposeError;
use crate::group::{COMMAND_ENTRY_BYTES, RaftGroup, apply_result, command_result};
use crate::process;
use crate::raft::proposal::{LogStartChange, Proposal};
use crate::raft::responder::{Proposer, WriteOutcome};

/// Resolves to the result of a proposed command. After an error the command was not written, except for
/// [`ProposeError::Unknown`]. Dropping it does not cancel the command.
#[derive(Debug)]
pub struct PendingCommand(oneshot::Receiver<WriteOutcome>);

impl Future for PendingCommand {
    type Output = Result<Bytes, ProposeError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let outcome = Pin::new(&mut self.0).poll(context);
        outcome.map(apply_result).map(command_result)
    }
}

impl LogGroup {
    /// Proposes the batch, if any, and the command back to back, after all earlier calls that have returned. Waits for
    /// the budget of uncommitted bytes like [`LogGroup::admit`].
    ///
    /// Either entry may be committed without the other, and a plain [`LogGroup::propose`] may come between them, so the
    /// command must identify its batch. Both take disk space with `priority`.
    ///
    /// A sole replica commits a transient command without a sync, so a power cut may undo it until a later entry is
    /// synced.
    ///
    /// # Errors
    /// Nothing was written. A command that the attached machine cannot decode is refused as [`ProposeError::Stopped`].
    pub async fn propose_command(
        &self,
        batch: Option<Batch>,
        command: Bytes,
        priority: SpacePriority,
        is_transient: bool,
    ) -> Result<PendingCommand, ProposeError> {
        let group = &self.group;
        let mut blank = group.shared.applied.read().machine.blank();
        if let Err(reason) = blank.command(&command, Offset::ZERO) {
            let reason = format!("the command cannot be read: {reason}").into();
            return Err(ProposeError::Stopped { reason });
        }
        let batch_bytes = batch.as_ref().map_or(0, Batch::total_bytes) as u64;
        let command_bytes = command.len() as u64 + COMMAND_ENTRY_BYTES;
        let ((term, bytes), is_transient) = match group.admit_now(batch_bytes + command_bytes) {
            Ok(admitted) => (admitted, is_transient),
            // The caller judged the command transient by the current state, which may change during this wait. So the
            // command is synced.
            Err(_) => (group.admit(batch_bytes + command_bytes).await?, false),
        };
        let log = self.log();
        let mut before = self.attaching_entries(priority)?;
        if let Some(batch) = batch {
            before.push(Proposal::Batch {
                batch,
                conditions: crate::AppendConditions::default(),
                space: log.reserve_as(priority, batch_bytes)?,
            });
        }
        let space = log.reserve_as(priority, command_bytes)?;
        let (answer, answered) = oneshot::channel();
        let last = Proposal::Command { command, space };
        let proposer = Proposer::Caller { answer, bytes };
        let before = before.into_iter().map(|it| (it, Proposer::unheard()));
        let entries: Vec<_> = before.chain([(last, proposer)]).collect();
        let entries = match group.shared.commands().proposing.try_lock() {
            Ok(_turn) => group.instances.sole.offer(term, entries, is_transient),
            Err(_) => Some(entries),
        };
        if let Some(entries) = entries {
            // On the home core and without yielding, Raft finds all entries queued and appends them with one sync.
            let submit = unconstrained(submit(group.clone(), term, entries));
            // A failed task drops the proposer, which reports an unknown outcome.
            let _ = process::spawn_on(&group.home, submit).await;
        }
        Ok(PendingCommand(answered))
    }

    /// The entries that precede a partition's first command. An empty command attaches the machine, so that it sees the
    /// first batch. A log start entry then gives the machine the same log start on every replica, because a replica's
    /// local log start depends on its snapshot.
    fn attaching_entries(&self, priority: SpacePriority) -> Result<Vec<Proposal>, NoSpace> {
        if self.group.shared.has_attached() {
            return Ok(Vec::new());
        }
        let attach = Proposal::Command {
            command: Bytes::new(),
            space: self.log().reserve_as(priority, COMMAND_ENTRY_BYTES)?,
        };
        let start = Proposal::LogStart(LogStartChange {
            to: self.ends().log_start,
            producers_below: Offset::ZERO,
        });
        Ok(vec![attach, start])
    }

    /// Reads the locally applied machine; `None` before the partition's first command. Keep `look` short: it blocks
    /// applying, and must not call this group.
    pub fn read_attached<M: AttachedMachine, R>(&self, look: impl FnOnce(&M) -> R) -> Option<R> {
        let applied = self.group.shared.applied.read();
        let attached: &dyn Any = applied.machine.attached()?;
        attached.downcast_ref().map(look)
    }

    /// Whether the log has commands, and so an attached machine.
    pub fn has_attached(&self) -> bool {
        let applied = self.group.shared.applied.read();
        applied.machine.attached().is_some()
    }

    /// A receiver that is notified after commands or a log start were applied to the attached machine, and after a
    /// snapshot is installed. For batches, see [`LogGroup::watch`].
    pub fn attached_changes(&self) -> watch::Receiver<u64> {
        self.group.shared.commands().applied.subscribe()
    }
}

async fn submit(group: Arc<RaftGroup>, term: u64, entries: Vec<(Proposal, Proposer)>) {
    let _turn = group.shared.commands().proposing.lock().await;
    for (proposal, proposer) in entries {
        group.write(term, proposal, proposer).await;
    }
}
