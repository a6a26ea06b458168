//! Encrypts and decrypts an established connection, without ever waiting.
//!
//! `WouldBlock` always comes from the TCP stream, and from the direction that was asked for. So the stream's readiness
//! is the only thing to wait for, and reader and writer never need to wake each other. What reading makes rustls send,
//! such as the reply to a key update, is bounded and leaves with the next write.

use std::io::{self, BufRead, ErrorKind, IoSlice, Read, Write};
use std::sync::Arc;

use bytes::{Buf, BufMut, BytesMut};
use parking_lot::Mutex;
use rustls::Connection;
use tokio::net::TcpStream;

use crate::certified_sockets::CertifiedEnd;

/// Ciphertext per read from the kernel. rustls alone would read 4 KiB at a time.
const RECEIVE_BYTES: usize = 64 << 10;
/// Plaintext per write, in several records. A connection whose reader stalls holds this much.
const SEND_BYTES: usize = 128 << 10;

pub(super) struct TlsSession {
    pub(super) other_end: Option<Arc<CertifiedEnd>>,
    state: Mutex<TlsSessionState>,
}

struct TlsSessionState {
    connection: Connection,
    /// Ciphertext that rustls has not taken yet. An idle connection holds no allocation here.
    received: BytesMut,
    /// Reported by every read once the plaintext before it is consumed.
    failure: Option<io::Error>,
}

impl TlsSession {
    pub(super) fn new(mut connection: Connection, other_end: Option<Arc<CertifiedEnd>>) -> Self {
        connection.set_buffer_limit(Some(SEND_BYTES));
        let state = Mutex::new(TlsSessionState {
            connection,
            received: BytesMut::new(),
            failure: None,
        });
        Self { other_end, state }
    }

    /// Whether the other end has shown a certificate, whomever it names.
    pub(super) fn has_chain(&self) -> bool {
        let state = self.state.lock();
        (state.connection.peer_certificates()).is_some_and(|chain| !chain.is_empty())
    }

    /// Whether plaintext is waiting (true) or the connection has ended (false).
    pub(super) fn has_plaintext(&self, tcp: &TcpStream) -> io::Result<bool> {
        self.state.lock().decrypt(tcp)
    }

    /// Fills at most the buffer's next chunk, as [`TcpStream::try_read_buf`] does: a growable buffer does not grow.
    pub(super) fn read(&self, tcp: &TcpStream, buffer: &mut impl BufMut) -> io::Result<usize> {
        let capacity = buffer.chunk_mut().len();
        let mut state = self.state.lock();
        let mut read = 0;
        while read < capacity {
            match state.decrypt(tcp) {
                Ok(true) => {}
                Err(error) if read == 0 => return Err(error),
                Ok(false) | Err(_) => break,
            }
            let mut reader = state.connection.reader();
            let plaintext = reader.fill_buf()?;
            let bytes = plaintext.len().min(capacity - read);
            buffer.put_slice(&plaintext[..bytes]);
            reader.consume(bytes);
            read += bytes;
        }
        Ok(read)
    }

    /// Accepts plaintext only once all earlier ciphertext is sent.
    pub(super) fn write(&self, tcp: &TcpStream, pieces: &[IoSlice<'_>]) -> io::Result<usize> {
        let mut state = self.state.lock();
        state.send(tcp)?;
        let accepted = state.connection.writer().write_vectored(pieces)?;
        match state.send(tcp) {
            Err(error) if error.kind() != ErrorKind::WouldBlock => Err(error),
            Ok(()) | Err(_) => Ok(accepted),
        }
    }

    pub(super) fn flush(&self, tcp: &TcpStream) -> io::Result<()> {
        self.state.lock().send(tcp)
    }

    /// Queues `close_notify` once, and flushes.
    pub(super) fn close(&self, tcp: &TcpStream) -> io::Result<()> {
        let mut state = self.state.lock();
        state.connection.send_close_notify();
        state.send(tcp)
    }
}

impl TlsSessionState {
    /// Decrypts until there is plaintext (true) or the connection has ended (false).
    fn decrypt(&mut self, tcp: &TcpStream) -> io::Result<bool> {
        loop {
            match self.connection.reader().into_first_chunk() {
                Ok(plaintext) => return Ok(!plaintext.is_empty()),
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Ok(false),
                Err(_) => {}
            }
            if let Some(failure) = &self.failure {
                return Err(io::Error::new(failure.kind(), failure.to_string()));
            }
            match self.receive(tcp) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Err(error),
                outcome => self.failure = outcome.err(),
            }
        }
    }

    fn receive(&mut self, tcp: &TcpStream) -> io::Result<()> {
        let buffer = &mut self.received;
        self.connection.read_tls(&mut ReadAhead { tcp, buffer })?;
        if let Err(error) = self.connection.process_new_packets() {
            // The alert is a courtesy: the connection has failed either way.
            let _ = self.send(tcp);
            return Err(io::Error::new(ErrorKind::InvalidData, error));
        }
        Ok(())
    }

    fn send(&mut self, tcp: &TcpStream) -> io::Result<()> {
        while self.connection.wants_write() {
            if self.connection.write_tls(&mut NonBlockingTcp(tcp))? == 0 {
                return Err(ErrorKind::WriteZero.into());
            }
        }
        Ok(())
    }
}

/// Serves rustls's small reads from one large read.
struct ReadAhead<'a> {
    tcp: &'a TcpStream,
    buffer: &'a mut BytesMut,
}

impl Read for ReadAhead<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.buffer.is_empty() {
            let mut fresh = BytesMut::with_capacity(RECEIVE_BYTES);
            self.tcp.try_read_buf(&mut fresh)?;
            *self.buffer = fresh;
        }
        let bytes = into.len().min(self.buffer.len());
        self.buffer.copy_to_slice(&mut into[..bytes]);
        if self.buffer.is_empty() {
            *self.buffer = BytesMut::new();
        }
        Ok(bytes)
    }
}

/// A stream as rustls reads and writes it: with `WouldBlock` instead of waiting.
pub(crate) struct NonBlockingTcp<'a>(pub(crate) &'a TcpStream);

impl Read for NonBlockingTcp<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.0.try_read(into)
    }
}

impl Write for NonBlockingTcp<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, pieces: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(pieces)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
