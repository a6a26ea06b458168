//! The executor and the queue of sole writers that the groups of one data directory share on each core.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::runtime::{self, Handle};

use crate::core_tasks::CoreTasks;
use crate::modes::sole::SoleCore;

#[derive(Default)]
pub(crate) struct HomeCores {
    started: Mutex<HashMap<runtime::Id, HomeCore>>,
    family: Arc<()>,
}

#[derive(Clone)]
pub(crate) struct HomeCore {
    pub(crate) tasks: Arc<CoreTasks>,
    pub(crate) sole_core: Arc<SoleCore>,
}

impl HomeCores {
    pub(crate) fn of(&self, home: &Handle) -> HomeCore {
        let start = || {
            let tasks = CoreTasks::start(home);
            let sole_core = SoleCore::start(&tasks, self.family.clone());
            HomeCore {
                tasks: Arc::new(tasks),
                sole_core,
            }
        };
        self.started
            .lock()
            .entry(home.id())
            .or_insert_with(start)
            .clone()
    }
}
