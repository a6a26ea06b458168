//! One current-thread runtime per core: a group's Raft tasks live on one of them and never move.

use std::io;
use std::num::NonZeroUsize;
use std::thread::JoinHandle;

use parking_lot::Mutex;
use tokio::runtime::{Builder, Handle};
use tokio::sync::watch;

/// The runtimes, each on a thread of its own.
pub struct Cores {
    handles: Vec<Handle>,
    stop: watch::Sender<bool>,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

impl Cores {
    /// Starts `count` threads.
    pub fn start(count: NonZeroUsize) -> io::Result<Self> {
        let (stop, _) = watch::channel(false);
        let mut handles = Vec::new();
        let mut threads = Vec::new();
        for number in 0..count.get() {
            let runtime = Builder::new_current_thread().enable_all().build()?;
            handles.push(runtime.handle().clone());
            let mut stopped = stop.subscribe();
            let run = move || {
                runtime.block_on(async move {
                    // A dropped sender also means stop.
                    let _ = stopped.wait_for(|stop| *stop).await;
                });
            };
            let thread = std::thread::Builder::new().name(format!("core-{number}"));
            threads.push(thread.spawn(run)?);
        }
        Ok(Self {
            handles,
            stop,
            threads: Mutex::new(threads),
        })
    }

    /// Uses the caller's runtime as the only core, for simulations. The caller stops it.
    ///
    /// # Panics
    /// Outside of a runtime.
    pub fn here() -> Self {
        Self {
            handles: vec![Handle::current()],
            stop: watch::channel(false).0,
            threads: Mutex::default(),
        }
    }

    /// How many cores there are.
    pub fn len(&self) -> usize {
        self.handles.len()
    }

    /// Always false: there is at least one core.
    pub fn is_empty(&self) -> bool {
        self.handles.is_empty()
    }

    /// The runtimes of all cores.
    pub fn handles(&self) -> &[Handle] {
        &self.handles
    }

    /// The runtime of `core`, modulo the number of cores.
    pub fn handle(&self, core: usize) -> &Handle {
        let count = self.handles.len().max(1);
        // `start` created at least one runtime.
        #[allow(clippy::indexing_slicing)]
        &self.handles[core % count]
    }

    /// Stops the runtimes, drops their tasks and joins the threads. Blocks.
    pub fn shutdown(&self) {
        self.stop.send_replace(true);
        for thread in self.threads.lock().drain(..) {
            if thread.join().is_err() {
                tracing::error!("a core's thread has panicked");
            }
        }
    }
}
