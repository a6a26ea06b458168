//! The signals that end a long-running command.

use boxed::boxed;
use tokio::signal::unix::{SignalKind, signal};

/// Completes at Ctrl-C or SIGTERM.
#[boxed]
pub async fn interrupted() {
    let terminated = async {
        match signal(SignalKind::terminate()) {
            Ok(mut signal) => drop(signal.recv().await),
            Err(_) => std::future::pending().await,
        }
    };
    tokio::select! {
        _ = tokio::signal::ctrl_c() => {}
        () = terminated => {}
    }
}
