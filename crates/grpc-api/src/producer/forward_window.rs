//! Bounds the batches that are on their way to other brokers: those of one session, and those of all.

use std::time::Duration;

use broker::{ByteBudget, ByteShare};
use rpc::{Reason, v1};
use tokio::time::timeout;

use crate::settings::GrpcApiSettings;

/// A waiting batch holds memory for requests, which batches from other brokers need. Without a timeout, two brokers that
/// forward to each other could wait for ever.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// One session's window. A larger batch passes alone.
pub(super) struct ForwardWindow {
    own: ByteBudget,
    all: ByteBudget,
}

impl ForwardWindow {
    /// The first window of a broker.
    pub(super) fn new(settings: &GrpcApiSettings) -> Self {
        Self {
            own: ByteBudget::new(settings.forwarded_bytes_max as u64),
            all: ByteBudget::new(settings.all_forwarded_bytes_max),
        }
    }

    /// The window of another session.
    pub(super) fn sibling(&self) -> Self {
        Self {
            own: ByteBudget::new(self.own.bytes_max()),
            all: self.all.clone(),
        }
    }

    /// Takes the session's share first, so that waiting for it holds nothing of the other sessions.
    pub(super) async fn take(&self, bytes: u64) -> Result<[ByteShare; 2], v1::Error> {
        let own = self.own.take(bytes).await;
        let common = timeout(WAIT_MAX, self.all.take(bytes)).await.map_err(|_| {
            let limit = self.all.bytes_max();
            let message = format!(
                "the batches that this broker forwards to their leaders have reached its produce_bytes_in_flight_max \
                 of {limit}; retry later, or send the batch to its leader"
            );
            v1::Error::new(Reason::Overloaded, message).with("limit", limit)
        })?;
        Ok([own, common])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_session_waits_for_its_own_window_and_is_refused_when_others_keep_the_brokers() {
        let first = ForwardWindow::new(&GrpcApiSettings {
            forwarded_bytes_max: 10,
            all_forwarded_bytes_max: 15,
            ..GrpcApiSettings::new("test")
        });
        let (second, held) = (first.sibling(), first.take(10).await.unwrap());
        assert!(timeout(2 * WAIT_MAX, first.take(1)).await.is_err());
        let refusal = second.take(10).await.unwrap_err();
        assert_eq!(refusal.known_reason(), Some(Reason::Overloaded));
        let release = async {
            tokio::time::sleep(WAIT_MAX / 2).await;
            drop(held);
        };
        assert!(tokio::join!(second.take(10), release).0.is_ok());
    }
}
