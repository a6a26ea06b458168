//! A thread of low priority for the console or the monitor's samples, so that neither delays clients or health checks.

use std::io;

use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

/// A current-thread runtime on a thread of its own. Dropping it cancels its tasks.
pub(crate) struct BackgroundThread {
    runtime: Handle,
    stop: oneshot::Sender<()>,
    ended: oneshot::Receiver<()>,
}

impl BackgroundThread {
    pub(crate) async fn start(name: &str) -> io::Result<Self> {
        let (started, runtime) = oneshot::channel();
        let (stop, stopped) = oneshot::channel::<()>();
        let (end, ended) = oneshot::channel::<()>();
        let run = move || {
            lower_priority();
            // Built here, because a runtime must not be dropped in async code. A failed send means a cancelled start.
            match Builder::new_current_thread().enable_all().build() {
                Ok(runtime) => {
                    let _ = started.send(Ok(runtime.handle().clone()));
                    let _ = runtime.block_on(stopped);
                }
                Err(error) => drop(started.send(Err(error))),
            }
            drop(end);
        };
        std::thread::Builder::new()
            .name(name.to_owned())
            .spawn(run)?;
        let runtime = runtime.await.map_err(io::Error::other)??;
        Ok(Self {
            runtime,
            stop,
            ended,
        })
    }

    pub(crate) fn runtime(&self) -> &Handle {
        &self.runtime
    }

    /// Cancels the tasks, and waits until they are dropped and their blocking work is done.
    pub(crate) async fn stop(self) {
        drop(self.stop);
        // The sender is only ever dropped.
        let _ = self.ended.await;
    }
}

/// Only Linux has a nice value per thread; elsewhere it would slow the whole process.
fn lower_priority() {
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::process::nice(5) {
        tracing::debug!(%error, "cannot lower the priority of the background thread");
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[tokio::test]
    async fn stopping_drops_tasks_that_would_never_end() {
        let thread = BackgroundThread::start("test").await.unwrap();
        let held = Arc::new(());
        let (in_task, (running, is_running)) = (held.clone(), oneshot::channel());
        thread.runtime().spawn(async move {
            let _held = in_task;
            running.send(std::thread::current().id()).unwrap();
            std::future::pending::<()>().await;
        });
        assert_ne!(is_running.await.unwrap(), std::thread::current().id());
        thread.stop().await;
        assert_eq!(Arc::strong_count(&held), 1);
    }
}
