//! Rolls segments by age, so that retention also works on idle topics.

use model::Timestamp;

use super::seal::Unsealed;
use super::{Log, LogInner};
use crate::error::SyncFailed;

impl Log {
    /// Seals a non-empty active segment whose first append is `segment_age` old. Returns whether it did. An error means
    /// that the log has stopped. Blocks.
    pub fn roll_if_due(&self, now: Timestamp) -> Result<bool, SyncFailed> {
        let due = {
            let state = self.inner.state.lock();
            let first = state.active.as_ref().and_then(|a| a.summary.first_append);
            let age = state.settings.segment_age;
            first
                .zip(age)
                .is_some_and(|(first, age)| now >= first.plus(age))
        };
        if due { self.roll() } else { Ok(false) }
    }

    /// Seals the active segment, if there is one. An error means that the log has stopped. Blocks.
    pub fn roll(&self) -> Result<bool, SyncFailed> {
        let inner = &self.inner;
        let _flushing = inner.flushing.lock();
        let rolled = match inner.end_active() {
            Ok(None) => Ok(false),
            Ok(Some(unsealed)) => match inner.seal_all(unsealed) {
                // The next flush retries after a transient failure.
                Err(failed) if !failed.is_final => Ok(true),
                sealed => sealed.map(|()| true),
            },
            Err(failed) => Err(failed),
        };
        match &rolled {
            // The segment stays active: its entries are waiting for space.
            Err(failed) if !failed.is_final => return Ok(false),
            Err(failed) => inner.latch(failed),
            Ok(_) => {}
        }
        rolled
    }
}

impl LogInner {
    /// Ends the active segment unless it has unwritten entries. Returns the segments to seal.
    fn end_active(&self) -> Result<Option<Unsealed>, SyncFailed> {
        let mut writer = self.writer.lock();
        self.reopen_file(&mut writer)?;
        self.write_staged(&mut writer, true)?;
        let mut state = self.state.lock();
        // Entries staged in the meantime belong to this segment, so it stays active.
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
