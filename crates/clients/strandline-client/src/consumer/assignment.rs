//! Applies the group's assignment: releases revoked partitions once they are processed and committed, and starts new
//! ones. Other partitions continue meanwhile.

use std::collections::BTreeSet;
use std::time::Duration;

use super::Consumer;
use super::lookup::{StartOffset, StartOffsetLookup, is_resolved_by_assignment};
use crate::admin::OffsetsError;
use crate::batch_consumer::ConsumeError;
use crate::call_error::CallError;
use crate::topic_partition::TopicPartition;

impl Consumer {
    /// Applies the latest membership state.
    pub(super) fn apply_assignment(&mut self) -> Result<(), ConsumeError> {
        if let Some(member) = &mut self.member
            && member.has_changed()
        {
            let state = member.snapshot();
            self.certain_until = Some(state.certain_until);
            if state.losses != self.losses {
                self.losses = state.losses;
                self.release_all();
            }
            self.assigned = state.grant.map(|grant| grant.assigned).unwrap_or_default();
            self.stop_revoked(&state.holds);
            self.look_up_new_partitions(Duration::ZERO);
            if let Some(trouble) = state.trouble {
                return Err(trouble.into());
            }
        }
        if std::mem::take(&mut self.transaction.needs_lookup) {
            self.look_up_new_partitions(Duration::ZERO);
        }
        self.release_revoked();
        Ok(())
    }

    /// Releases all partitions after a membership loss. Their new owners read uncommitted records again.
    fn release_all(&mut self) {
        let mut held = self.assignment();
        held.extend(
            self.lookup
                .take()
                .into_iter()
                .flat_map(|lookup| lookup.wanted),
        );
        self.release(&held);
    }

    fn stop_revoked(&mut self, holds: &BTreeSet<TopicPartition>) {
        let held = self.assignment();
        for partition in &held {
            if !self.assigned.contains(partition) && self.leaving.insert(partition.clone()) {
                tracing::debug!(%partition, "partition revoked, reading stops");
                self.stop_reading(partition);
            }
        }
        self.lookup
            .take_if(|lookup| !lookup.wanted.is_subset(&self.assigned));
        let sought = self.lookup.as_ref().map(|lookup| &lookup.wanted);
        let is_idle = |of: &&TopicPartition| {
            !self.progress.contains(of) && sought.is_none_or(|sought| !sought.contains(*of))
        };
        let idle: BTreeSet<_> = holds.iter().filter(is_idle).cloned().collect();
        self.release(&idle);
    }

    /// Commits and releases the revoked partitions whose returned records are all processed.
    pub(super) fn release_revoked(&mut self) {
        if self.leaving.is_empty() || self.commits.is_in_flight() {
            return;
        }
        let leaving = self.leaving.iter();
        let finished =
            leaving.filter(|of| self.progress.is_finished(of) && !self.transaction.has_read(of));
        let finished: BTreeSet<_> = finished.cloned().collect();
        let commits = !finished.is_empty() && self.settings.commit_interval.is_some();
        if !commits || !self.begin_commit(|of| finished.contains(of)) {
            self.release(&finished);
        }
    }

    /// Drops partitions and returns them to the group.
    pub(super) fn release(&mut self, partitions: &BTreeSet<TopicPartition>) {
        if partitions.is_empty() {
            return;
        }
        for partition in partitions {
            self.end(partition);
        }
        if let Some(member) = &self.member {
            member.release(partitions);
        }
    }

    /// Starts looking up the committed offsets of newly assigned partitions.
    pub(super) fn look_up_new_partitions(&mut self, after: Duration) {
        let is_new = |of: &&TopicPartition| !self.progress.contains(of);
        let new: BTreeSet<_> = self.assigned.iter().filter(is_new).cloned().collect();
        let is_sought = |lookup: &StartOffsetLookup| lookup.wanted == new;
        let Some(member) = &self.member else { return };
        if new.is_empty() || self.lookup.as_ref().is_some_and(is_sought) {
            return;
        }
        // Claim them first, so that no other member commits to them.
        let Some((grant, taken)) = member.take(&new) else {
            return;
        };
        let (who, settings) = ((member.group.clone(), grant), self.settings.clone());
        self.lookup = Some(StartOffsetLookup::begin(who, settings, taken, after));
    }

    /// Starts reading a partition at the offset that the lookup found.
    pub(super) fn start_from_lookup(
        &mut self,
        found: Option<Result<StartOffset, ConsumeError>>,
    ) -> Result<(), ConsumeError> {
        match found {
            None => self.lookup = None,
            Some(Ok(start)) => self.begin(start.partition, start.at, start.committed),
            Some(Err(
                ConsumeError::Partition { refusal, .. }
                | ConsumeError::Call(CallError::Refused(refusal)),
            )) if is_resolved_by_assignment(&refusal) => {}
            Some(Err(error)) => return Err(error),
        }
        Ok(())
    }

    /// Commits the processed records (if automatic commits are enabled) and leaves the group, which reassigns the
    /// partitions at once. A [static member](super::ConsumerSettings::instance) does not leave: the group waits for it
    /// to restart.
    ///
    /// The last returned record does not count as processed; if it is, call [`Consumer::commit`] first.
    ///
    /// # Errors
    /// If the commit fails, other members read some records again. If leaving fails, the group detects the departure by
    /// itself.
    pub async fn close(mut self) -> Result<(), ConsumeError> {
        let committed = match self.settings.commit_interval {
            Some(_) => self.commit_all().await,
            None => Ok(()),
        };
        let left = match self.member.take() {
            Some(member) if self.settings.instance.is_none() => member.leave().await,
            _ => Ok(()),
        };
        committed?;
        left.or_else(|error| match error {
            // Already removed from the group.
            CallError::Refused(refusal) if refusal.is(rpc::Reason::UnknownMember) => Ok(()),
            error => Err(error.into()),
        })
    }
}

impl From<OffsetsError> for ConsumeError {
    fn from(error: OffsetsError) -> Self {
        match error {
            OffsetsError::Call(error) => Self::Call(error),
            OffsetsError::Partition { partition, refusal } => {
                Self::Partition { partition, refusal }
            }
        }
    }
}
