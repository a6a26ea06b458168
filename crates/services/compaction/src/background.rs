//! Runs the cleaner's work at a low priority, so that clients get the processors first.

use std::sync::mpsc::{Sender, channel};
use std::{io, thread};

use replication::process::{blocking, is_simulated};

type CleanerJob = Box<dyn FnOnce() + Send>;

/// A thread that starts with its first job, and ends when this is dropped. A pool's thread could not raise its priority again,
/// and a thread for each job would leave freed buffers in all of glibc's arenas.
#[derive(Default)]
pub(crate) struct CleanerThread(Option<Sender<CleanerJob>>);

impl CleanerThread {
    pub(crate) async fn run<T: Send + 'static>(
        &mut self,
        act: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        if is_simulated() {
            return Ok(blocking(act).await?);
        }
        // Kept here, so that the next job waits for one whose caller has given up.
        let jobs = self.0.take().map_or_else(start, Ok)?;
        let jobs = self.0.insert(jobs).clone();
        // The runtime's shutdown waits for a blocking call, and so for the job.
        let done = blocking(move || {
            let (reply, result) = channel();
            jobs.send(Box::new(move || drop(reply.send(act())))).ok()?;
            result.recv().ok()
        });
        done.await?.ok_or_else(|| {
            self.0 = None;
            io::Error::other("the cleaner has crashed")
        })
    }
}

fn start() -> io::Result<Sender<CleanerJob>> {
    let (jobs, queue) = channel::<CleanerJob>();
    thread::Builder::new()
        .name("cleaner".to_owned())
        .spawn(|| {
            // Only Linux has a nice value per thread.
            #[cfg(target_os = "linux")]
            if let Err(error) = rustix::process::nice(10) {
                tracing::debug!(%error, "cannot lower the priority of the cleaner");
            }
            queue.into_iter().for_each(|job| job());
        })?;
    Ok(jobs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn jobs_share_a_thread_until_one_crashes() {
        let (mut background, id) = (CleanerThread::default(), || thread::current().id());
        let first = background.run(id).await.unwrap();
        let (release, released) = channel::<()>();
        let abandoned =
            futures_util::FutureExt::now_or_never(background.run(move || released.recv()));
        assert!(abandoned.is_none());
        drop(release);
        assert_eq!(background.run(id).await.unwrap(), first);
        assert!(background.run::<()>(|| panic!("a bug")).await.is_err());
        assert_ne!(background.run(id).await.unwrap(), first);
    }
}
