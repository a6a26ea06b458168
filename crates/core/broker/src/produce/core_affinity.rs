//! Finds the home core of the partitions that most of a session's batches go to.

use tokio::runtime::Handle;

/// How many more batches must go to one core than to all others.
const LEAD_MIN: u32 = 64;

/// A majority vote in constant memory (Boyer and Moore).
#[derive(Debug, Default)]
pub(super) struct CoreAffinity {
    core: Option<Handle>,
    lead: u32,
}

impl CoreAffinity {
    /// Counts a batch for a partition whose home is `core`.
    pub(super) fn count(&mut self, core: &Handle) {
        match &self.core {
            Some(home) if home.id() == core.id() => self.lead = (self.lead + 1).min(2 * LEAD_MIN),
            Some(_) if self.lead > 0 => self.lead -= 1,
            _ => {
                self.core = Some(core.clone());
                self.lead = 1;
            }
        }
    }

    /// The leading core, once its lead is at least `LEAD_MIN`.
    pub(super) fn core(&self) -> Option<&Handle> {
        self.core.as_ref().filter(|_| self.lead >= LEAD_MIN)
    }
}

#[cfg(test)]
mod tests {
    use tokio::runtime::{Builder, Runtime};

    use super::*;

    fn runtime() -> Runtime {
        Builder::new_current_thread().build().unwrap()
    }

    #[test]
    fn home_is_where_most_batches_go_and_only_once_that_is_clear() {
        let one = runtime();
        let other = runtime();
        let mut home = CoreAffinity::default();
        for _ in 0..1_000 {
            home.count(one.handle());
            home.count(other.handle());
        }
        assert!(home.core().is_none());
        for _ in 0..LEAD_MIN + 1 {
            home.count(other.handle());
        }
        assert_eq!(home.core().unwrap().id(), other.handle().id());
        for _ in 0..4 * LEAD_MIN {
            home.count(one.handle());
        }
        assert_eq!(home.core().unwrap().id(), one.handle().id());
    }
}
