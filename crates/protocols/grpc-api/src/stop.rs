//! Ends streams and long polls at shutdown.

use std::time::Duration;

use rpc::{Reason, v1};
use tokio::sync::watch;

/// How long a disconnected client's batch may still wait, mainly for capacity in its partition.
pub(crate) const DISCONNECT_GRACE: Duration = Duration::from_secs(5);

/// Signals every stream and long poll to end.
#[derive(Debug, Default)]
pub struct StreamStopper(watch::Sender<bool>);

impl StreamStopper {
    /// Makes streams finish the requests they have accepted and end with UNAVAILABLE.
    pub fn stop(&self) {
        self.0.send_replace(true);
    }

    pub(crate) fn signal(&self) -> StopSignal {
        StopSignal(self.0.subscribe())
    }
}

#[derive(Clone, Debug)]
pub(crate) struct StopSignal(watch::Receiver<bool>);

impl StopSignal {
    /// Waits until the API stops. Never resolves if [`StreamStopper`] is dropped first.
    pub(crate) async fn stopped(&mut self) {
        if self.0.wait_for(|stopped| *stopped).await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

pub(crate) fn shutting_down() -> v1::Error {
    v1::Error::new(
        Reason::ShuttingDown,
        "the broker is shutting down; retry at another broker, or in a moment",
    )
}
