//! A connection in plaintext or TLS, with the readiness-based interface of [`TcpStream`].

mod poll;
mod session;

use std::fmt;
use std::io::{self, ErrorKind, IoSlice};
use std::sync::Arc;

use bytes::BufMut;
use model::access::ClientCertificate;
use rustls::Connection;
use tokio::net::TcpStream;

use crate::certified_sockets::CertifiedEnd;
use crate::plain_sockets::SocketCutoff;
pub(crate) use session::NonBlockingTcp;
use session::TlsSession;

/// TCP or TLS. One reader and one writer may use it at the same time through `&self`.
///
/// Over TLS, written bytes may stay in a bounded buffer until [`Socket::flushed`] or `poll_flush` completes.
pub struct Socket {
    tcp: TcpStream,
    layer: SocketLayer,
}

/// A [`Socket`] that belongs to no runtime.
pub struct DetachedSocket {
    tcp: std::net::TcpStream,
    layer: SocketLayer,
}

enum SocketLayer {
    Plain,
    /// Plaintext between brokers, until the cluster is closed.
    UntilClosed(Arc<SocketCutoff>),
    Tls(Box<TlsSession>),
}

impl Socket {
    /// A socket without TLS.
    pub fn plain(stream: TcpStream) -> Self {
        Self {
            tcp: stream,
            layer: SocketLayer::Plain,
        }
    }

    pub(crate) fn with_cutoff(tcp: TcpStream, cutoff: Arc<SocketCutoff>) -> Self {
        let layer = SocketLayer::UntilClosed(cutoff);
        Self { tcp, layer }
    }

    pub(crate) fn encrypted(
        tcp: TcpStream,
        connection: Connection,
        other_end: Option<Arc<CertifiedEnd>>,
    ) -> Self {
        let layer = SocketLayer::Tls(Box::new(TlsSession::new(connection, other_end)));
        Self { tcp, layer }
    }

    /// The underlying stream, for addresses and options. Reading or writing it directly breaks a TLS connection.
    pub fn tcp(&self) -> &TcpStream {
        &self.tcp
    }

    /// Whether the connection uses TLS.
    pub fn is_encrypted(&self) -> bool {
        matches!(self.layer, SocketLayer::Tls(_))
    }

    /// The owner of the other end's verified certificate. `None` if it showed none, or one that names no valid user.
    pub fn certificate(&self) -> Option<&ClientCertificate> {
        self.other_end().map(|end| &end.owner)
    }

    /// Whether the other end's certificate is valid, but names no user.
    pub(crate) fn has_nameless_certificate(&self) -> bool {
        self.other_end().is_none()
            && matches!(&self.layer, SocketLayer::Tls(session) if session.has_chain())
    }

    pub(crate) fn other_end(&self) -> Option<&Arc<CertifiedEnd>> {
        match &self.layer {
            SocketLayer::Tls(session) => session.other_end.as_ref(),
            SocketLayer::Plain | SocketLayer::UntilClosed(_) => None,
        }
    }

    /// Waits until a read may make progress. Cancel safe.
    pub async fn readable(&self) -> io::Result<()> {
        match self.layer.session()? {
            None => self.tcp.readable().await,
            Some(session) => self.decrypted(session).await.map(drop),
        }
    }

    /// Reads what has arrived, or fails with `WouldBlock`. `Ok(0)` is the end, with or without TLS's `close_notify`:
    /// the protocols above detect truncated messages themselves.
    pub fn try_read(&self, mut buffer: &mut [u8]) -> io::Result<usize> {
        match self.layer.session()? {
            None => self.tcp.try_read(buffer),
            Some(session) => session.read(&self.tcp, &mut buffer),
        }
    }

    /// Like [`Socket::try_read`], into the buffer's spare capacity.
    pub fn try_read_buf<B: BufMut>(&self, buffer: &mut B) -> io::Result<usize> {
        match self.layer.session()? {
            None => self.tcp.try_read_buf(buffer),
            Some(session) => session.read(&self.tcp, buffer),
        }
    }

    /// Waits for data, which it does not consume (true), or for the end of the connection (false). Cancel safe.
    pub async fn has_more(&self) -> io::Result<bool> {
        match self.layer.session()? {
            None => Ok(self.tcp.peek(&mut [0]).await? > 0),
            Some(session) => self.decrypted(session).await,
        }
    }

    /// Waits until a write may make progress. Cancel safe.
    pub async fn writable(&self) -> io::Result<()> {
        self.tcp.writable().await
    }

    /// Accepts a prefix of `pieces`, or fails with `WouldBlock`. Call [`Socket::flushed`] after the last write.
    pub fn try_write_vectored(&self, pieces: &[IoSlice<'_>]) -> io::Result<usize> {
        match self.layer.session()? {
            None => self.tcp.try_write_vectored(pieces),
            Some(session) => session.write(&self.tcp, pieces),
        }
    }

    /// Waits until the kernel has all accepted bytes. Cancel safe.
    pub async fn flushed(&self) -> io::Result<()> {
        let Some(session) = self.layer.session()? else {
            return Ok(());
        };
        loop {
            match session.flush(&self.tcp) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                done => return done,
            }
            self.tcp.writable().await?;
        }
    }

    /// Tells a TLS client that no more data follows, if that is possible without waiting. OpenSSL reports an error for
    /// a connection that ends without this. `poll_shutdown` includes it.
    pub fn notify_close(&self) {
        if let SocketLayer::Tls(session) = &self.layer {
            let _ = session.close(&self.tcp);
        }
    }

    /// Leaves the current runtime. Buffered data moves along.
    pub fn detach(self) -> io::Result<DetachedSocket> {
        Ok(DetachedSocket {
            tcp: self.tcp.into_std()?,
            layer: self.layer,
        })
    }

    async fn decrypted(&self, session: &TlsSession) -> io::Result<bool> {
        loop {
            match session.has_plaintext(&self.tcp) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                done => return done,
            }
            self.tcp.readable().await?;
        }
    }
}

impl DetachedSocket {
    /// Joins the current runtime.
    pub fn attach(self) -> io::Result<Socket> {
        Ok(Socket {
            tcp: TcpStream::from_std(self.tcp)?,
            layer: self.layer,
        })
    }
}

impl SocketLayer {
    /// `None` for plaintext; an error if the socket has been cut.
    #[inline]
    fn session(&self) -> io::Result<Option<&TlsSession>> {
        match self {
            Self::Plain => Ok(None),
            Self::UntilClosed(cutoff) => cutoff.check().map(|()| None),
            Self::Tls(session) => {
                (session.other_end.as_deref()).map_or(Ok(()), CertifiedEnd::check)?;
                Ok(Some(&**session))
            }
        }
    }
}

impl fmt::Debug for Socket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Socket")
            .field("tcp", &self.tcp)
            .field("is_encrypted", &self.is_encrypted())
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for DetachedSocket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DetachedSocket")
            .field("tcp", &self.tcp)
            .finish_non_exhaustive()
    }
}
