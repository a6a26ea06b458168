//! Follows what the group assigns: lets go what is to be another's once that is processed and committed, and begins with what is
//! new. Meanwhile the rest is read on.

use std::collections::BTreeSet;
use std::time::Duration;

use super::Consumer;
use super::lookup::{Lookup, Start, is_told_by_group};
use crate::admin::OffsetsError;
use crate::batch_consumer::ConsumeError;
use crate::call_error::CallError;
use crate::topic_partition::TopicPartition;

impl Consumer {
    /// Deals with what the group has said.
    pub(super) fn follow(&mut self) -> Result<(), ConsumeError> {
        if let Some(member) = &mut self.member
            && member.has_news()
        {
            let state = member.look();
            self.certain_until = Some(state.certain_until);
            if state.losses != self.losses {
                self.losses = state.losses;
                self.lose_everything();
            }
            self.assigned = state.told.map(|told| told.assigned).unwrap_or_default();
            self.stop_what_is_revoked(&state.holds);
            self.look_up_what_is_new(Duration::ZERO);
            if let Some(trouble) = state.trouble {
                return Err(trouble.into());
            }
        }
        self.let_go();
        Ok(())
    }

    /// Everything is somebody else's: what was not committed is read again there.
    fn lose_everything(&mut self) {
        let mut held = self.assignment();
        held.extend(
            self.lookup
                .take()
                .into_iter()
                .flat_map(|lookup| lookup.wanted),
        );
        self.release(&held);
    }

    fn stop_what_is_revoked(&mut self, holds: &BTreeSet<TopicPartition>) {
        let held = self.assignment();
        for partition in &held {
            if !self.assigned.contains(partition) && self.leaving.insert(partition.clone()) {
                tracing::debug!(%partition, "goes to another member");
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

    /// Lets others go on behind what is processed here, once all is that was handed out.
    fn let_go(&mut self) {
        if self.leaving.is_empty() || self.commits.is_under_way() {
            return;
        }
        let leaving = self.leaving.iter();
        let finished = leaving.filter(|of| self.progress.is_finished(of));
        let finished: BTreeSet<_> = finished.cloned().collect();
        let commits = !finished.is_empty() && self.settings.commit_interval.is_some();
        if !commits || !self.begin_commit(|of| finished.contains(of)) {
            self.release(&finished);
        }
    }

    /// These are no longer this member's.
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

    /// Begins to look where the group has come to in what is new.
    pub(super) fn look_up_what_is_new(&mut self, after: Duration) {
        let is_new = |of: &&TopicPartition| !self.progress.contains(of);
        let new: BTreeSet<_> = self.assigned.iter().filter(is_new).cloned().collect();
        let is_sought = |lookup: &Lookup| lookup.wanted == new;
        let Some(member) = &self.member else { return };
        if new.is_empty() || self.lookup.as_ref().is_some_and(is_sought) {
            return;
        }
        // From now on they are held: nobody else commits anything there.
        let Some((told, taken)) = member.take(&new) else {
            return;
        };
        let (who, settings) = ((member.group.clone(), told), self.settings.clone());
        self.lookup = Some(Lookup::begin(who, settings, taken, after));
    }

    /// Begins where the group has come to.
    pub(super) fn take_up(
        &mut self,
        found: Option<Result<Start, ConsumeError>>,
    ) -> Result<(), ConsumeError> {
        match found {
            None => self.lookup = None,
            Some(Ok(start)) => self.begin(start.partition, start.at, start.committed),
            Some(Err(
                ConsumeError::Partition { refusal, .. }
                | ConsumeError::Call(CallError::Refused(refusal)),
            )) if is_told_by_group(&refusal) => {}
            Some(Err(error)) => return Err(error),
        }
        Ok(())
    }

    /// Commits what is processed (in a group that commits by itself) and leaves the group: its partitions go to others at once.
    /// An [instance](super::ConsumerSettings::instance) does not leave: its next run is waited for.
    ///
    /// The record that was handed out last does not count as processed: call [`Consumer::commit`] before, if it is.
    ///
    /// # Errors
    /// [`ConsumeError`]: others read some records again; or the group finds out by itself that this member is gone.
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
            // It is out already.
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
