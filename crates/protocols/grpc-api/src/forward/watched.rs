//! Breaks a connection to a broker that has fallen silent, so that every call on it fails and its client can go on.
//!
//! HTTP/2 pings alone would need a timeout so short that a busy leader misses it.

use std::io;
use std::pin::Pin;
use std::sync::Weak;
use std::task::{Context, Poll};
use std::time::Duration;

use broker::Broker;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::BrokerId;
use tls::{BrokerTls, Socket};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::sleep;

/// Also the grace period of a new connection: a broker that has just returned answers its first pulse meanwhile.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// A socket whose reads fail once the other broker is silent.
pub(super) struct WatchedSocket {
    socket: Socket,
    /// `None` once it has resolved.
    silence: Option<BoxFuture<'static, ()>>,
}

impl WatchedSocket {
    pub(super) async fn dial(
        tls: &BrokerTls,
        address: &str,
        (here, to): (Weak<Broker>, BrokerId),
    ) -> io::Result<Self> {
        let mut silence = falls_silent(here, to).boxed();
        let socket = tokio::select! {
            socket = tls.dial_broker(address) => socket?,
            () = &mut silence => return Err(silent()),
        };
        let silence = Some(silence);
        Ok(Self { socket, silence })
    }
}

async fn falls_silent(here: Weak<Broker>, to: BrokerId) {
    loop {
        sleep(CHECK_INTERVAL).await;
        if here.upgrade().is_none_or(|here| here.has_fallen_silent(to)) {
            return;
        }
    }
}

fn silent() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "it does not answer this broker")
}

impl AsyncRead for WatchedSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.socket).poll_read(context, buffer);
        if read.is_ready() {
            return read;
        }
        (self.silence).take_if(|silence| silence.poll_unpin(context).is_ready());
        match self.silence {
            Some(_) => Poll::Pending,
            None => Poll::Ready(Err(silent())),
        }
    }
}

impl AsyncWrite for WatchedSocket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.silence.is_none() {
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}
