//! Runs PBKDF2 and signature checks on blocking threads, a few at a time, so that logins cannot starve the cores.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::LoginError;
use super::origin::network_of;

const RUNNING_MAX: usize = 2;

/// The most logins that may be waiting or running. Further logins are refused.
const QUEUED_MAX: usize = 2048;
const QUEUED_PER_HOST_MAX: usize = QUEUED_MAX / 4;

pub(super) struct LoginQueue {
    running: Arc<Semaphore>,
    queued: Mutex<QueuedLogins>,
}

#[derive(Default)]
struct QueuedLogins {
    total: usize,
    by_network: HashMap<IpAddr, HostLogins>,
}

/// The queued logins of one host.
struct HostLogins {
    count: usize,
    /// Lets only a few of the logins wait ahead of another host's logins.
    turns: Arc<Semaphore>,
}

/// A login's slot in the queue, freed on drop.
struct LoginSlot<'a> {
    queue: &'a LoginQueue,
    network: IpAddr,
    turns: Arc<Semaphore>,
}

impl LoginQueue {
    pub(super) fn new() -> Self {
        Self {
            running: Arc::new(Semaphore::new(RUNNING_MAX)),
            queued: Mutex::default(),
        }
    }

    /// Runs `work` for a client that is not authenticated yet.
    ///
    /// # Errors
    /// [`LoginError::Busy`] if the queue or the host's share of it is full.
    pub(super) async fn verify<T: Send + 'static>(
        &self,
        host: IpAddr,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, LoginError> {
        let slot = self.enter(host).ok_or(LoginError::Busy)?;
        let _turn = slot.turns.acquire().await;
        self.run(work).await.ok_or(LoginError::Busy)
    }

    /// Runs `work` without a bound on the wait. `None` if the runtime is shutting down.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let permit = self.running.clone().acquire_owned().await.ok()?;
        // The thread keeps the permit: its work goes on if the client disconnects.
        let running = replication::process::blocking(move || {
            let _permit = permit;
            work()
        });
        running.await.ok()
    }

    fn enter(&self, host: IpAddr) -> Option<LoginSlot<'_>> {
        let network = network_of(host);
        let mut guard = self.queued.lock();
        let queued = &mut *guard;
        if queued.total >= QUEUED_MAX {
            return None;
        }
        let first = || HostLogins {
            count: 0,
            turns: Arc::new(Semaphore::new(RUNNING_MAX)),
        };
        let of_host = queued.by_network.entry(network).or_insert_with(first);
        if of_host.count >= QUEUED_PER_HOST_MAX {
            return None;
        }
        of_host.count += 1;
        queued.total += 1;
        Some(LoginSlot {
            queue: self,
            network,
            turns: of_host.turns.clone(),
        })
    }
}

impl Drop for LoginSlot<'_> {
    fn drop(&mut self) {
        let mut queued = self.queue.queued.lock();
        queued.total -= 1;
        if let Some(of_host) = queued.by_network.get_mut(&self.network) {
            of_host.count -= 1;
            if of_host.count == 0 {
                queued.by_network.remove(&self.network);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn one_host_cannot_fill_the_queue_and_many_cannot_overfill_it() {
        let queue = LoginQueue::new();
        let host = |number| IpAddr::from([192, 0, 2, number]);
        let flood = |number| std::iter::from_fn(|| queue.enter(host(number))).collect::<Vec<_>>();
        let first = flood(1);
        assert_eq!(first.len(), QUEUED_PER_HOST_MAX);
        assert_eq!(queue.verify(host(1), || 7).await, Err(LoginError::Busy));
        assert_eq!(queue.verify(host(2), || 7).await, Ok(7));
        let others = [2, 3, 4].map(flood);
        assert_eq!(queue.verify(host(5), || 7).await, Err(LoginError::Busy));
        drop((first, others));
        assert!(queue.queued.lock().by_network.is_empty());
        assert_eq!(queue.verify(host(1), || 7).await, Ok(7));
    }
}
