//! The background task that occupies a group's slot during recovery.

use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::task::TaskTracker;

use crate::process;

/// A background task that is started once, and can be stopped at any time.
pub(crate) struct RecoveryTask {
    /// The task's name in log lines.
    name: &'static str,
    stop: watch::Sender<bool>,
    running: Mutex<Option<JoinHandle<()>>>,
}

impl RecoveryTask {
    pub(crate) fn new(name: &'static str) -> Self {
        Self {
            name,
            stop: watch::Sender::new(false),
            running: Mutex::default(),
        }
    }

    /// Spawns `task` on `home`. After it and its blocking calls have finished or stopped, calls `close`, which may
    /// block. Then calls `done` with the result, unless the task was stopped.
    pub(crate) fn begin<T: Send>(
        &self,
        home: &Handle,
        task: impl Future<Output = T> + Send + 'static,
        close: impl FnOnce() + Send + 'static,
        done: impl FnOnce(T) + Send + 'static,
    ) {
        let mut stopped = self.stop.subscribe();
        let name = self.name;
        let running = process::spawn_on(home, async move {
            let calls = TaskTracker::new();
            let ended = tokio::select! {
                ended = process::counting_calls(calls.clone(), task) => Some(ended),
                _ = stopped.wait_for(|stop| *stop) => None,
            };
            // A blocking call outlives its dropped future, and would race with the slot's next owner.
            calls.close();
            calls.wait().await;
            if let Err(error) = process::blocking(close).await {
                tracing::error!(%error, "{name} was not closed");
            }
            if let Some(ended) = ended {
                done(ended);
            }
        });
        *self.running.lock() = Some(running);
    }

    /// Stops the task and waits for it.
    pub(crate) async fn stop(&self) {
        self.stop.send_replace(true);
        let running = self.running.lock().take();
        if let Some(running) = running
            && let Err(error) = running.await
        {
            tracing::error!(%error, "{} has crashed", self.name);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::mpsc;

    use super::*;

    #[tokio::test]
    async fn a_call_in_flight_has_ended_when_the_task_is_stopped() {
        let stand_in = RecoveryTask::new("a test");
        let (begun, mut has_begun) = watch::channel(false);
        let (resume, resumed) = mpsc::channel::<()>();
        let order = Arc::new(Mutex::new(Vec::new()));
        let in_call = order.clone();
        let in_close = order.clone();
        let task = async move {
            let call = process::blocking(move || {
                begun.send_replace(true);
                resumed.recv().unwrap();
                in_call.lock().push("call");
            });
            call.await.unwrap();
        };
        let close = move || in_close.lock().push("close");
        let done = |()| panic!("it was stopped");
        stand_in.begin(&Handle::current(), task, close, done);
        has_begun.wait_for(|begun| *begun).await.unwrap();
        let stopping = stand_in.stop();
        tokio::pin!(stopping);
        // `stop` waits for the call in flight.
        assert!(futures_util::poll!(&mut stopping).is_pending());
        tokio::task::yield_now().await;
        assert!(futures_util::poll!(&mut stopping).is_pending());
        resume.send(()).unwrap();
        stopping.await;
        assert_eq!(*order.lock(), ["call", "close"]);
    }
}
