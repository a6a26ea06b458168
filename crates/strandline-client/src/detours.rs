//! Addresses that brokers name and that could not be reached from here: others are asked instead, for any of them passes
//! a request on. Whether one can be reached by now is tried beside that, so that no record waits for it.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

/// How often an address is tried.
const TRIED_EVERY: Duration = Duration::from_secs(10);

/// The addresses that are out of reach.
#[derive(Debug)]
pub(crate) struct Detours {
    around: Arc<Mutex<BTreeSet<String>>>,
    connect_timeout: Duration,
}

impl Detours {
    /// None yet. A connection may take so long.
    pub(crate) fn new(connect_timeout: Duration) -> Self {
        Self {
            around: Arc::default(),
            connect_timeout,
        }
    }

    /// Whether to go around this address.
    pub(crate) fn lead_around(&self, address: &str) -> bool {
        locked(&self.around).contains(address)
    }

    /// Goes around this address until a connection can be made. Runs inside a tokio runtime.
    pub(crate) fn begin(&self, address: &str) {
        if !locked(&self.around).insert(address.to_owned()) {
            return;
        }
        let (around, address) = (Arc::downgrade(&self.around), address.to_owned());
        let connect_timeout = self.connect_timeout;
        tokio::spawn(async move {
            loop {
                sleep(TRIED_EVERY).await;
                // Nobody asks any more where the client is gone.
                if around.strong_count() == 0 {
                    return;
                }
                let connected = timeout(connect_timeout, TcpStream::connect(&address)).await;
                if matches!(connected, Ok(Ok(_))) {
                    break;
                }
            }
            if let Some(around) = around.upgrade() {
                locked(&around).remove(&address);
            }
        });
    }
}

fn locked(around: &Mutex<BTreeSet<String>>) -> MutexGuard<'_, BTreeSet<String>> {
    around.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_detour_ends_once_somebody_listens_there() {
        // Of this test alone, so that the port stays free.
        let listener = TcpListener::bind("127.77.1.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        drop(listener);
        let detours = Detours::new(Duration::from_secs(5));
        detours.begin(&address);
        sleep(10 * TRIED_EVERY).await;
        assert!(detours.lead_around(&address));
        let _listener = TcpListener::bind(&address).await.unwrap();
        while detours.lead_around(&address) {
            sleep(TRIED_EVERY).await;
        }
    }
}
