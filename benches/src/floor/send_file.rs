//! The floor of catch-up fetch: the kernel sends a file that user space never reads.

use std::fs::File;
use std::net::TcpListener;
use std::path::Path;

use anyhow::{Context, Result};

use crate::harness::announce;

/// Sends the whole file to each connection, one at a time.
pub(super) fn serve(listener: &TcpListener, path: &Path) -> Result<()> {
    let file = File::open(path).with_context(|| format!("opening {}", path.display()))?;
    let length = file.metadata()?.len();
    announce(listener.local_addr()?)?;
    for connection in listener.incoming() {
        let connection = connection?;
        let mut sent = 0;
        while sent < length {
            let rest = usize::try_from(length - sent)?;
            // `sendfile` advances `sent`.
            rustix::fs::sendfile(&connection, &file, Some(&mut sent), rest)?;
        }
    }
    Ok(())
}
