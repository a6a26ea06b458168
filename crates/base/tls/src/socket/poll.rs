//! [`AsyncRead`] and [`AsyncWrite`] for [`Socket`].

use std::io::{self, ErrorKind, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::task::coop;

use super::Socket;

impl AsyncRead for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { tcp, layer } = self.get_mut();
        let Some(session) = layer.session()? else {
            return Pin::new(tcp).poll_read(context, buffer);
        };
        let read = |tcp: &TcpStream| session.read(tcp, buffer).map(drop);
        poll_until_done(tcp, context, TcpStream::poll_read_ready, read)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.layer.session()?.is_none() {
            return Pin::new(&mut self.get_mut().tcp).poll_write(context, bytes);
        }
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let Self { tcp, layer } = self.get_mut();
        let Some(session) = layer.session()? else {
            return Pin::new(tcp).poll_write_vectored(context, pieces);
        };
        let write = |tcp: &TcpStream| session.write(tcp, pieces);
        poll_until_done(tcp, context, TcpStream::poll_write_ready, write)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Some(session) = self.layer.session()? else {
            return Poll::Ready(Ok(()));
        };
        let flush = |tcp: &TcpStream| session.flush(tcp);
        poll_until_done(&self.tcp, context, TcpStream::poll_write_ready, flush)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self { tcp, layer } = self.get_mut();
        if let Some(session) = layer.session()? {
            let close = |tcp: &TcpStream| session.close(tcp);
            ready!(poll_until_done(
                tcp,
                context,
                TcpStream::poll_write_ready,
                close
            ))?;
        }
        Pin::new(tcp).poll_shutdown(context)
    }
}

/// Repeats `attempt` while it would block and the stream is ready. The attempt comes first, because the session may
/// hold data of which the stream knows nothing.
fn poll_until_done<T>(
    tcp: &TcpStream,
    context: &mut Context<'_>,
    poll_ready: fn(&TcpStream, &mut Context<'_>) -> Poll<io::Result<()>>,
    mut attempt: impl FnMut(&TcpStream) -> io::Result<T>,
) -> Poll<io::Result<T>> {
    // A connection that is always ready must still yield to the other tasks of its core.
    let budget = ready!(coop::poll_proceed(context));
    loop {
        match attempt(tcp) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                ready!(poll_ready(tcp, context))?
            }
            done => {
                budget.made_progress();
                return Poll::Ready(done);
            }
        }
    }
}
