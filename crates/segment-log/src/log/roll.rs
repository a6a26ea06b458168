//! Rolling by age, so that old data in a quiet topic can go too.

use model::Timestamp;

use super::seal::Unsealed;
use super::{Log, LogInner};
use crate::error::SyncFailed;

impl Log {
    /// Seals the active segment if its first append is `segment_age` old; an empty one never is. Blocks.
    /// Says whether it did.
    ///
    /// # Errors
    /// [`SyncFailed`]: the log has stopped.
    pub fn roll_if_due(&self, now: Timestamp) -> Result<bool, SyncFailed> {
        let due = {
            let state = self.inner.state.lock();
            let first = state.active.as_ref().and_then(|a| a.facts.first_append);
            let age = state.settings.segment_age;
            first
                .zip(age)
                .is_some_and(|(first, age)| now >= first.plus(age))
        };
        if due { self.roll() } else { Ok(false) }
    }

    /// Seals the active segment, unless there is none. Blocks.
    ///
    /// # Errors
    /// [`SyncFailed`]: the log has stopped.
    pub fn roll(&self) -> Result<bool, SyncFailed> {
        let inner = &self.inner;
        let _round = inner.round.lock();
        let rolled = match inner.end_active() {
            Ok(None) => Ok(false),
            Ok(Some(unsealed)) => match inner.seal_all(unsealed) {
                // What passes is left for the next round.
                Err(failed) if !failed.is_final => Ok(true),
                sealed => sealed.map(|()| true),
            },
            Err(failed) => Err(failed),
        };
        match &rolled {
            // Not over yet: entries wait for space in it.
            Err(failed) if !failed.is_final => return Ok(false),
            Err(failed) => inner.latch(failed),
            Ok(_) => {}
        }
        rolled
    }
}

impl LogInner {
    /// Ends the active segment, if there is one that has no entries still to be written. Returns what is to be sealed.
    fn end_active(&self) -> Result<Option<Unsealed>, SyncFailed> {
        let mut writer = self.writer.lock();
        self.reopen_file(&mut writer)?;
        self.write_staged(&mut writer)?;
        let mut state = self.state.lock();
        // Entries staged since have their place in this segment: it is not over yet.
        if !state.staged.is_empty() {
            return Ok(None);
        }
        let Some(active) = state.active.take() else {
            return Ok(None);
        };
        state.sealed.push_back(active.seal());
        writer.leave();
        Ok(Some(std::mem::take(&mut writer.unsealed)))
    }
}
