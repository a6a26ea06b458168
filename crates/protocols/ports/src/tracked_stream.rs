//! An HTTP server connection that holds a slot, records its activity and fails once evicted.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};

use broker::{ClientOrigin, HeaderLogins};
use tls::Socket;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::transport::server::Connected;

use crate::connections::{ConnectionActivity, ConnectionSlot};

/// The empty line that ends the head of an HTTP/1 request, and the preface of HTTP/2.
const END_OF_HEAD: &[u8] = b"\r\n\r\n";

/// The client of a connection, attached to each of its requests.
#[derive(Clone)]
pub struct ConnectedClient {
    /// The remote address.
    pub address: SocketAddr,
    /// The connection's origin, and the logins of its requests.
    pub logins: Arc<HeaderLogins>,
    /// The connection's counters, through which it can also be evicted.
    pub activity: Arc<ConnectionActivity>,
}

/// A connection, its slot, and a guard `P` that is released with it.
pub struct TrackedStream<P> {
    stream: Socket,
    client: ConnectedClient,
    slot: ConnectionSlot,
    /// Number of consecutive [`END_OF_HEAD`] bytes matched.
    head_end_matched: usize,
    _with: P,
}

impl<P> TrackedStream<P> {
    pub(crate) fn new(
        stream: Socket,
        listener: &'static str,
        slot: ConnectionSlot,
        with: P,
    ) -> Self {
        let origin = ClientOrigin {
            listener,
            host: slot.client.ip().to_canonical(),
            is_encrypted: stream.is_encrypted(),
            certificate: stream.certificate().cloned(),
        };
        let client = ConnectedClient {
            address: slot.client,
            logins: Arc::new(HeaderLogins::new(origin)),
            activity: slot.activity.clone(),
        };
        Self {
            stream,
            client,
            slot,
            head_end_matched: 0,
            _with: with,
        }
    }

    pub(crate) fn client(&self) -> &ConnectedClient {
        &self.client
    }

    /// Fails a wait once the connection is evicted. With TLS, a flush or shutdown waits for the client to read.
    fn unless_evicted(
        &self,
        polled: Poll<io::Result<()>>,
        context: &Context<'_>,
    ) -> Poll<io::Result<()>> {
        if polled.is_pending() {
            self.check_open(context)?;
        }
        polled
    }

    fn check_open(&self, context: &Context<'_>) -> io::Result<()> {
        match self.slot.activity.poll_closed(context) {
            Poll::Ready(()) => Err(io::ErrorKind::ConnectionAborted.into()),
            Poll::Pending => Ok(()),
        }
    }

    fn received(&mut self, bytes: &[u8]) {
        self.slot.activity.touch();
        for byte in bytes {
            match END_OF_HEAD.get(self.head_end_matched) {
                Some(next) => {
                    self.head_end_matched = if byte == next {
                        self.head_end_matched + 1
                    } else {
                        0
                    }
                }
                None => break,
            }
        }
        if self.head_end_matched == END_OF_HEAD.len() {
            self.slot.activity.complete_handshake();
        }
    }

    fn sent(&self, bytes: usize) -> usize {
        self.slot.activity.touch();
        (self.slot.activity.sent_bytes).fetch_add(bytes, Ordering::Relaxed);
        bytes
    }
}

impl<P: Unpin> AsyncRead for TrackedStream<P> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check_open(context)?;
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        self.received(buffer.filled().get(before..).unwrap_or_default());
        Poll::Ready(Ok(()))
    }
}

impl<P: Unpin> AsyncWrite for TrackedStream<P> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[io::IoSlice::new(bytes)])
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(context);
        self.unless_evicted(flushed, context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let shut_down = Pin::new(&mut self.stream).poll_shutdown(context);
        self.unless_evicted(shut_down, context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check_open(context)?;
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, parts);
        written.map_ok(|bytes| self.sent(bytes))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

impl<P> Connected for TrackedStream<P> {
    type ConnectInfo = ConnectedClient;

    fn connect_info(&self) -> ConnectedClient {
        self.client.clone()
    }
}
