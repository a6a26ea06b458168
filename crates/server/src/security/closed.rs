//! Follows the cluster between open and closed, on the peer network and in the data directory.
//!
//! These are two tasks, so that a slow disk does not delay the end of plaintext peer connections.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use broker::Broker;
use tls::BrokerTls;
use tokio::time::timeout;

use crate::data_directory::ClosedFile;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Tells `tls` whether plaintext between brokers is allowed. Never returns.
pub(crate) async fn enforce_closed(broker: Arc<Broker>, tls: BrokerTls) {
    wait_until_followable(&broker).await;
    let mut is_closed = broker.is_closed();
    loop {
        tls.set_closed(is_closed);
        is_closed = broker.closed_changed(is_closed).await;
    }
}

/// Keeps the `closed` file current, and retries while the disk fails. Never returns.
pub(crate) async fn record_closed_changes(broker: Arc<Broker>, file: Arc<ClosedFile>) {
    wait_until_followable(&broker).await;
    let mut is_failing = false;
    loop {
        let is_closed = broker.is_closed();
        let recorded = record_closed(file.clone(), is_closed).await;
        let changed = broker.closed_changed(is_closed);
        let Err(error) = recorded else {
            is_failing = false;
            changed.await;
            continue;
        };
        if !std::mem::replace(&mut is_failing, true) {
            tracing::warn!(
                %error,
                is_closed,
                "cannot record in the data directory whether the cluster is closed, retrying every second"
            );
        }
        // Either a change or the timeout leads to the next attempt.
        let _ = timeout(RETRY_INTERVAL, changed).await;
    }
}

/// Updates the `closed` file on a blocking thread.
pub(crate) async fn record_closed(file: Arc<ClosedFile>, is_closed: bool) -> io::Result<()> {
    let recorded = tokio::task::spawn_blocking(move || file.record(is_closed)).await;
    recorded.map_err(io::Error::other).flatten()
}

/// A broker that catches up may pass through a closed state that has since ended. Without a cluster key, following
/// that state would cut the connections that it needs to learn of the end.
async fn wait_until_followable(broker: &Broker) {
    if !broker.settings().security.has_cluster_key {
        broker.registered().await;
    }
}
