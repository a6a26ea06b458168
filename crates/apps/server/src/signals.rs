//! SIGTERM and SIGINT: the first stops the broker, the second ends the process.

use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};

/// Exit code after a second signal.
const AT_ONCE_EXIT_CODE: i32 = 1;

/// Handlers for the signals that stop a broker.
pub(crate) struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    /// Installs the handlers. Needs a runtime.
    pub(crate) fn catch() -> io::Result<Self> {
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    /// Waits for the first signal. A second one then exits the process at once, which loses no acknowledged data.
    pub(crate) async fn first(mut self) {
        let name = self.next().await;
        tracing::info!(
            signal = name,
            "stopping; a second signal ends the process at once"
        );
        tokio::spawn(async move {
            let name = self.next().await;
            tracing::warn!(signal = name, "second signal, exiting at once");
            std::process::exit(AT_ONCE_EXIT_CODE);
        });
    }

    async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
        }
    }
}
