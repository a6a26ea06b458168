//! One task on each core runs the passes of sole replicas.

use std::cell::RefCell;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use tokio::sync::mpsc;

use super::SoleWriter;
use crate::core_tasks::CoreTasks;

const PASSES_AT_ONCE: usize = 32;

/// A core runs a writer of another core only while fewer than this many writers are in its queue. That many passes cost
/// less than waking a thread.
const NEARBY_WRITERS_MAX: usize = 4;

thread_local! {
    static HERE: RefCell<Weak<SoleCore>> = const { RefCell::new(Weak::new()) };
}

/// One core's queue of sole writers that have work. A writer is in at most one queue, at most once.
pub(crate) struct SoleCore {
    /// Identifies the data directory by pointer equality. The cores of one data directory stop together.
    family: Arc<()>,
    writers: mpsc::UnboundedSender<Weak<SoleWriter>>,
    waiting: AtomicUsize,
}

impl SoleCore {
    /// Creates the queue, and spawns its task. The task ends after the last writer is dropped.
    pub(crate) fn start(tasks: &CoreTasks, family: Arc<()>) -> Arc<Self> {
        let (writers, scheduled) = mpsc::unbounded_channel();
        let waiting = AtomicUsize::new(0);
        let core = Arc::new(Self {
            family,
            writers,
            waiting,
        });
        tasks.spawn(run(Arc::downgrade(&core), scheduled));
        core
    }

    /// The calling thread's core, if it is a different core of the same data directory and has little to do.
    pub(super) fn nearer(&self) -> Option<Arc<Self>> {
        let here = HERE.with_borrow(Weak::upgrade)?;
        let is_nearer = !std::ptr::eq(&*here, self)
            && here.waiting.load(Ordering::Relaxed) < NEARBY_WRITERS_MAX
            && Arc::ptr_eq(&here.family, &self.family);
        is_nearer.then_some(here)
    }

    pub(super) fn schedule(&self, writer: &Arc<SoleWriter>) {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        // Cores stop after their groups, which have then answered every proposal.
        let _ = self.writers.send(Arc::downgrade(writer));
    }
}

async fn run(core: Weak<SoleCore>, mut scheduled: mpsc::UnboundedReceiver<Weak<SoleWriter>>) {
    HERE.set(core.clone());
    let mut writers = Vec::new();
    while scheduled.recv_many(&mut writers, PASSES_AT_ONCE).await > 0 {
        if let Some(core) = core.upgrade() {
            core.waiting.fetch_sub(writers.len(), Ordering::Relaxed);
        }
        for writer in writers.drain(..).filter_map(|writer| writer.upgrade()) {
            if let Err(reason) = writer.run_pass() {
                writer.stop(&reason);
            }
        }
        if !scheduled.is_empty() {
            // Yield explicitly: a pass may write megabytes, so tokio's budget of 128 operations would delay the core's
            // sockets and timers for too long.
            tokio::task::yield_now().await;
        }
    }
}
