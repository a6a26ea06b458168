//! One task on each core runs the rounds of all its sole replicas.

use std::sync::{Arc, Weak};

use tokio::sync::mpsc;

use super::SoleWriter;
use crate::core_tasks::CoreTasks;

const ROUNDS_AT_ONCE: usize = 32;

/// The queue of one core. A writer is in it at most once.
#[derive(Clone)]
pub(crate) struct SoleCore(mpsc::UnboundedSender<Weak<SoleWriter>>);

impl SoleCore {
    /// The task ends after its last writer.
    pub(crate) fn start(tasks: &CoreTasks) -> Self {
        let (sender, scheduled) = mpsc::unbounded_channel();
        tasks.spawn(run(scheduled));
        Self(sender)
    }

    pub(super) fn schedule(&self, writer: &Arc<SoleWriter>) {
        // Cores stop after their groups, which have then answered every proposal.
        let _ = self.0.send(Arc::downgrade(writer));
    }
}

async fn run(mut scheduled: mpsc::UnboundedReceiver<Weak<SoleWriter>>) {
    let mut writers = Vec::new();
    while scheduled.recv_many(&mut writers, ROUNDS_AT_ONCE).await > 0 {
        for writer in writers.drain(..).filter_map(|writer| writer.upgrade()) {
            if let Err(reason) = writer.run_round() {
                writer.stop(&reason);
            }
        }
        if !scheduled.is_empty() {
            // A round may write megabytes, so tokio's budget of 128 would hold up the core's sockets and timers.
            tokio::task::yield_now().await;
        }
    }
}
