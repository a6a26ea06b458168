//! Connection counts per core. Moving to a busier core would save a hop but add queueing.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::runtime::{Handle, Id};

/// The connections of each core, by its runtime.
#[derive(Clone, Debug, Default)]
pub(crate) struct CoreLoad(Arc<Mutex<HashMap<Id, usize>>>);

/// Counts a connection on its core until dropped.
pub(crate) struct CoreLoadGuard {
    load: CoreLoad,
    core: Id,
}

impl CoreLoad {
    /// Counts a connection on this core.
    pub(crate) fn serve_here(&self) -> CoreLoadGuard {
        let core = Handle::current().id();
        *self.0.lock().entry(core).or_default() += 1;
        CoreLoadGuard {
            load: self.clone(),
            core,
        }
    }

    fn of(&self, core: Id) -> usize {
        self.0.lock().get(&core).copied().unwrap_or(0)
    }
}

impl CoreLoadGuard {
    /// Whether another core serves fewer connections than this one.
    pub(crate) fn is_emptier(&self, core: Id) -> bool {
        core != self.core && self.load.of(core) < self.load.of(self.core)
    }
}

impl Drop for CoreLoadGuard {
    fn drop(&mut self) {
        if let Some(count) = self.load.0.lock().get_mut(&self.core) {
            *count = count.saturating_sub(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::runtime::Builder;

    use super::*;

    #[test]
    fn a_core_is_emptier_only_while_it_serves_fewer_connections() {
        let cores = [(); 2].map(|()| Builder::new_current_thread().build().unwrap());
        let [here, other] = &cores;
        let load = CoreLoad::default();
        let serve_on = |core: &tokio::runtime::Runtime| core.block_on(async { load.serve_here() });
        let first = serve_on(here);
        assert!(first.is_emptier(other.handle().id()));
        assert!(!first.is_emptier(here.handle().id()));
        let second = serve_on(other);
        assert!(!first.is_emptier(other.handle().id()));
        drop(second);
        assert!(first.is_emptier(other.handle().id()));
    }
}
