//! Runs the cleaner's work at a low priority, so that clients get the processors first.

use std::{io, thread};

use replication::process::{blocking, is_simulated};

/// Runs `act` on a thread of its own: a pool's thread could not raise its priority again.
pub(crate) async fn in_background<T: Send + 'static>(
    act: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    if is_simulated() {
        return Ok(blocking(act).await?);
    }
    let lowered = || {
        // Only Linux has a nice value per thread.
        #[cfg(target_os = "linux")]
        if let Err(error) = rustix::process::nice(10) {
            tracing::debug!(%error, "cannot lower the priority of the cleaner");
        }
        act()
    };
    let run = || {
        let thread = thread::Builder::new()
            .name("cleaner".to_owned())
            .spawn(lowered)?;
        thread
            .join()
            .map_err(|_| io::Error::other("the cleaner has crashed"))
    };
    blocking(run).await?
}
