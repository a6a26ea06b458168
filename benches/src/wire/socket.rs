//! A blocking TCP connection with a buffer for each direction.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::BytesMut;

/// A server that is silent for this long has failed, or has lost a message.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(40);
const READ_BYTES: usize = 64 << 10;

pub(crate) struct Socket {
    stream: TcpStream,
    chunk: Vec<u8>,
    /// Read and not yet parsed.
    pub(crate) input: BytesMut,
    /// Not yet written.
    pub(crate) output: BytesMut,
}

impl Socket {
    pub(crate) fn open(server: SocketAddr) -> Result<Self> {
        let stream = TcpStream::connect(server).context("connecting")?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(SILENCE_MAX))?;
        stream.set_write_timeout(Some(SILENCE_MAX))?;
        Ok(Self {
            stream,
            chunk: vec![0; READ_BYTES],
            input: BytesMut::new(),
            output: BytesMut::new(),
        })
    }

    /// Writes the output.
    pub(crate) fn flush(&mut self) -> Result<()> {
        self.stream.write_all(&self.output).context("writing")?;
        self.output.clear();
        Ok(())
    }

    /// Writes the output, then waits for more input.
    pub(crate) fn exchange(&mut self) -> Result<()> {
        self.flush()?;
        let read = self.stream.read(&mut self.chunk);
        let bytes = read.with_context(|| format!("reading, for at most {SILENCE_MAX:?}"))?;
        ensure!(bytes > 0, "the server closed the connection");
        self.input.extend_from_slice(&self.chunk[..bytes]);
        Ok(())
    }
}
