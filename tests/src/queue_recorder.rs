//! Records the history of one queue in tokio's time, which a simulation controls.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use checker::queues::{Outcome, QueueHistory, Sent};
use tokio::time::Instant;

/// Clones share the history.
#[derive(Clone, Debug)]
pub struct QueueRecorder {
    began: Instant,
    history: Arc<Mutex<QueueHistory>>,
}

impl Default for QueueRecorder {
    fn default() -> Self {
        Self {
            began: Instant::now(),
            history: Arc::default(),
        }
    }
}

impl QueueRecorder {
    /// The history's time.
    pub fn now(&self) -> Duration {
        self.began.elapsed()
    }

    /// The history so far.
    pub fn history(&self) -> MutexGuard<'_, QueueHistory> {
        self.history.lock().expect("no client has panicked")
    }

    /// Records a send. Its outcome stays unknown if this is cancelled.
    pub async fn send(&self, value: &str, sending: impl Future<Output = Outcome>) -> Outcome {
        let index = {
            let mut history = self.history();
            history.sends.push(Sent {
                value: value.to_owned(),
                began: self.now(),
                outcome: Outcome::Unknown,
            });
            history.sends.len() - 1
        };
        let outcome = sending.await;
        self.history().sends[index].outcome = outcome;
        outcome
    }

    /// How many sends are confirmed.
    pub fn confirmed(&self) -> usize {
        let history = self.history();
        let sends = history.sends.iter();
        sends.filter(|sent| sent.outcome.is_done()).count()
    }
}
