//! Tracks advertised broker addresses that this client cannot reach. Requests go through other brokers, which forward
//! them. A background task probes each address, so no record waits for a probe.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

/// Interval between probes of an address.
const PROBE_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct UnreachableAddresses {
    around: Arc<Mutex<BTreeSet<String>>>,
    connect_timeout: Duration,
    /// Whether every address counts as unreachable and none is probed.
    is_all: bool,
}

impl UnreachableAddresses {
    pub(crate) fn new(connect_timeout: Duration) -> Self {
        Self {
            around: Arc::default(),
            connect_timeout,
            is_all: false,
        }
    }

    /// For a client of the admin socket.
    pub(crate) fn all() -> Self {
        Self {
            is_all: true,
            ..Self::new(Duration::ZERO)
        }
    }

    /// Whether `address` is marked unreachable.
    pub(crate) fn contains(&self, address: &str) -> bool {
        self.is_all || locked(&self.around).contains(address)
    }

    /// Marks `address` unreachable until a probe connects. Requires a tokio runtime.
    pub(crate) fn mark(&self, address: &str) {
        if self.is_all || !locked(&self.around).insert(address.to_owned()) {
            return;
        }
        let (around, address) = (Arc::downgrade(&self.around), address.to_owned());
        let connect_timeout = self.connect_timeout;
        tokio::spawn(async move {
            loop {
                sleep(PROBE_INTERVAL).await;
                // The client was dropped.
                if around.strong_count() == 0 {
                    return;
                }
                if connects(&address, connect_timeout).await {
                    break;
                }
            }
            if let Some(around) = around.upgrade() {
                locked(&around).remove(&address);
            }
        });
    }
}

pub(crate) async fn connects(address: &str, within: Duration) -> bool {
    matches!(
        timeout(within, TcpStream::connect(address)).await,
        Ok(Ok(_))
    )
}

fn locked(around: &Mutex<BTreeSet<String>>) -> MutexGuard<'_, BTreeSet<String>> {
    around.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_address_is_reachable_again_once_a_probe_connects() {
        // Only this test uses this IP address, so the port stays free.
        let listener = TcpListener::bind("127.77.1.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        drop(listener);
        let detours = UnreachableAddresses::new(Duration::from_secs(5));
        detours.mark(&address);
        sleep(10 * PROBE_INTERVAL).await;
        assert!(detours.contains(&address));
        let _listener = TcpListener::bind(&address).await.unwrap();
        while detours.contains(&address) {
            sleep(PROBE_INTERVAL).await;
        }
    }
}
