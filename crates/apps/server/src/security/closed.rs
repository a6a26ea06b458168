//! Follows the cluster between open and closed, on the peer network and in the data directory.
//!
//! These are two tasks, so that a slow disk does not delay the end of plaintext peer connections.
//!
//! Both follow the applied state only from registration on. A broker that catches up may pass through a closed state
//! that has since ended, and following it would cut the connections that the broker needs to learn of the end.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use broker::Broker;
use tls::BrokerTls;
use tokio::time::timeout;

use crate::data_directory::ClosedFile;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Aligns what the broker and `tls` assume before registration. Call it before clients are served.
///
/// If the previous start was registered, a closed state on disk was current then, and is no replay: the process may
/// have ended before it wrote the `closed` file.
pub(crate) fn share_assumptions(broker: &Broker, tls: &BrokerTls, was_registered: bool) {
    if was_registered && tls.has_cluster_key() && broker.is_closed() {
        tls.set_assumed_closed(true);
    }
    let known = *tls.closed_knowledge().borrow();
    broker.set_reported_closed(known.is_reported);
}

/// Tells `tls` whether plaintext between brokers is allowed. Never returns.
pub(crate) async fn enforce_closed(broker: Arc<Broker>, tls: BrokerTls) {
    tokio::select! {
        () = broker.registered() => {}
        () = follow_assumptions(&broker, &tls) => {}
    }
    let mut is_closed = broker.is_closed();
    loop {
        tls.set_closed(is_closed);
        is_closed = broker.closed_changed(is_closed).await;
    }
}

/// Keeps the `closed` file current, and retries while the disk fails. Never returns.
pub(crate) async fn record_closed_changes(broker: Arc<Broker>, file: Arc<ClosedFile>) {
    broker.registered().await;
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

/// Passes other brokers' reports on to the broker, and ends an assumption that its state contradicts. Never returns.
async fn follow_assumptions(broker: &Broker, tls: &BrokerTls) {
    let reports = async {
        let mut knowledge = tls.closed_knowledge();
        knowledge.mark_changed();
        // Cannot fail: `tls` owns the sender.
        while knowledge.changed().await.is_ok() {
            let known = *knowledge.borrow_and_update();
            broker.set_reported_closed(known.is_reported);
        }
    };
    let opening = async {
        broker.closed_changed(true).await;
        tls.set_assumed_closed(false);
    };
    tokio::join!(reports, opening);
}

#[cfg(test)]
mod tests {
    use broker_fixture::{Stage, eventually};
    use metadata::{AccessChange, Command};

    use super::*;

    #[tokio::test]
    async fn a_closed_period_that_ends_before_the_registration_cuts_no_connection() {
        let mut stage = Stage::of(3).await;
        let first = stage.broker(0).clone();
        let set_closed = async |is_closed| {
            let command = Command::ChangeAccess(AccessChange::SetClosed(is_closed));
            first.change(command).await.unwrap();
        };
        // The first access command needs every broker.
        set_closed(false).await;
        stage.stop(2).await;
        stage.lose_proposals(2, true);
        stage.start(2).await;
        let (late, tls) = (stage.broker(2).clone(), BrokerTls::default());
        let enforcing = tokio::spawn(enforce_closed(late.clone(), tls.clone()));
        let known = tls.closed_knowledge();
        for is_closed in [true, false] {
            set_closed(is_closed).await;
            eventually("it is applied", async || late.is_closed() == is_closed).await;
            assert_eq!(*known.borrow(), tls::ClosedKnowledge::default());
        }
        stage.lose_proposals(2, false);
        let is_followed = async || known.borrow().applied == Some(false);
        eventually("it follows from the registration on", is_followed).await;
        enforcing.abort();
        for broker in stage.running() {
            stage.stop(broker).await;
        }
    }
}
