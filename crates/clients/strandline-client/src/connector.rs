//! Opens connections (TCP, TLS or the admin socket) and fails fast on a silent host.
//!
//! If an attempt gets no response within 0.3 s, parallel attempts start (as in RFC 8305): one to the same address,
//! which a load balancer may route elsewhere, and probes of some other brokers. If another broker responds and this one
//! still does not, the connection fails early so that the caller can fail over.

use std::error::Error as StdError;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{Instant, sleep, timeout};
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Channel, Endpoint};

use crate::admin_socket;
use crate::security::{CallHeaders, ClientSecurity, ConnectError, TlsDialer, TokenInUse};

/// Delay before the next parallel attempt.
const HEAD_START: Duration = Duration::from_millis(300);

/// Number of attempts to the address itself, and of other brokers probed.
const ATTEMPTS: u32 = 4;
const OTHERS_MAX: usize = 3;

/// A connection whose calls carry the client's headers.
pub(crate) type BrokerChannel = InterceptedService<Channel, CallHeaders>;

/// An `io::Error`, or a [`Refusal`](crate::Refusal) if another attempt would fail too.
pub(crate) type DialError = Box<dyn StdError + Send + Sync>;

/// A connection of any transport.
pub(crate) trait BrokerIo: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> BrokerIo for T {}

/// How all connections of a client are made.
#[derive(Clone, Debug)]
pub(crate) enum ClientTransport {
    Plain,
    Tls(Arc<TlsDialer>),
    /// Whatever address is dialled.
    AdminSocket(PathBuf),
}

/// Opens connections to brokers.
#[derive(Clone, Debug)]
pub(crate) struct Connector {
    brokers: Arc<Mutex<Vec<String>>>,
    timeout: Duration,
    transport: ClientTransport,
    headers: CallHeaders,
}

impl Connector {
    /// A connector for plaintext without credentials.
    pub(crate) fn new(timeout: Duration) -> Self {
        Self {
            brokers: Arc::default(),
            timeout,
            transport: ClientTransport::Plain,
            headers: CallHeaders::default(),
        }
    }

    /// Headers and transport are set together, so that credentials never travel in plaintext.
    pub(crate) fn secure(
        timeout: Duration,
        security: &ClientSecurity,
    ) -> Result<Self, ConnectError> {
        let headers = CallHeaders::new(security)?;
        let transport = match security.uses_tls() {
            true => ClientTransport::Tls(Arc::new(TlsDialer::new(security)?)),
            false => ClientTransport::Plain,
        };
        Ok(Self {
            transport,
            headers,
            ..Self::new(timeout)
        })
    }

    /// A connector for the admin socket, which needs no credentials.
    pub(crate) fn admin_socket(timeout: Duration, path: PathBuf) -> Self {
        Self {
            transport: ClientTransport::AdminSocket(path),
            ..Self::new(timeout)
        }
    }

    pub(crate) fn transport(&self) -> &ClientTransport {
        &self.transport
    }

    pub(crate) fn token_in_use(&self) -> TokenInUse {
        self.headers.token_in_use()
    }

    /// Sets the brokers to probe.
    pub(crate) fn set_brokers(&self, addresses: Vec<String>) {
        *self.brokers.lock().unwrap_or_else(PoisonError::into_inner) = addresses;
    }

    /// Returns a channel that connects to `address` lazily and reconnects after a failure.
    pub(crate) fn channel(&self, mut endpoint: Endpoint, address: &str) -> BrokerChannel {
        let address = match endpoint.uri().port() {
            Some(_) => address.to_owned(),
            None => format!("{address}:80"),
        };
        // With an https URI in the endpoint itself, tonic might attempt a handshake of its own.
        if let ClientTransport::Tls(_) = self.transport
            && let Ok(origin) = format!("https://{address}").parse()
        {
            endpoint = endpoint.origin(origin);
        }
        let connector = self.clone();
        let channel = endpoint.connect_with_connector_lazy(tower::service_fn(move |_| {
            let (connector, address) = (connector.clone(), address.clone());
            async move { connector.dial(&address).await.map(TokioIo::new) }
        }));
        InterceptedService::new(channel, self.headers.clone())
    }

    async fn dial(&self, address: &str) -> Result<Box<dyn BrokerIo>, DialError> {
        let tls = match &self.transport {
            ClientTransport::AdminSocket(path) => {
                return admin_socket::connect(path).await.map_err(DialError::from);
            }
            ClientTransport::Tls(tls) => Some(tls),
            ClientTransport::Plain => None,
        };
        let began = Instant::now();
        let stream = self.connect(address).await?;
        let Some(tls) = tls else {
            return Ok(Box::new(stream));
        };
        let rest = self.timeout.saturating_sub(began.elapsed());
        let stream = tls.handshake(address, stream, rest).await?;
        Ok(Box::new(stream))
    }

    async fn connect(&self, address: &str) -> io::Result<TcpStream> {
        let attempt = |number| async move {
            if number > 0 {
                sleep(HEAD_START * number).await;
            }
            // A name may resolve to several hosts, or to IPv6 and IPv4; each attempt starts with a different one.
            let mut hosts: Vec<_> = lookup_host(address).await?.collect();
            let first = number as usize % hosts.len().max(1);
            hosts.rotate_left(first);
            TcpStream::connect(&*hosts).await
        };
        let mut attempts: FuturesUnordered<_> = (0..ATTEMPTS).map(attempt).collect();
        let silent = |reason: String| Err(io::Error::new(ErrorKind::TimedOut, reason));
        let stream = tokio::select! {
            biased;
            Some(connected) = attempts.next() => connected,
            other = timeout(self.timeout, self.another_answers(address)) => silent(match other {
                Ok(other) => format!("it does not answer, while {other} does"),
                Err(_) => format!("no answer within {:?}", self.timeout),
            }),
        }?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    /// Returns another broker's address `HEAD_START` after it accepts a connection. Stays pending if none does.
    async fn another_answers(&self, address: &str) -> String {
        sleep(HEAD_START).await;
        let brokers = self
            .brokers
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        let others = brokers.into_iter().filter(|other| other != address);
        let probe = |other: String| async move { TcpStream::connect(&other).await.map(|_| other) };
        let mut probes: FuturesUnordered<_> = others.take(OTHERS_MAX).map(probe).collect();
        while let Some(probed) = probes.next().await {
            if let Ok(other) = probed {
                sleep(HEAD_START).await;
                return other;
            }
        }
        std::future::pending().await
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::{TcpListener, TcpSocket};

    use super::*;

    #[tokio::test]
    async fn a_silent_host_is_given_up_long_before_the_timeout_where_another_answers() {
        // A listener whose backlog is full drops further attempts without an answer.
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let silent = socket.listen(0).unwrap();
        let address = silent.local_addr().unwrap().to_string();
        let other = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let other_address = other.local_addr().unwrap().to_string();
        let connector = Connector::new(Duration::from_secs(60));
        connector.set_brokers(vec![address.clone(), other_address.clone()]);
        let mut queued = Vec::new();
        let error = loop {
            match connector.connect(&address).await {
                Ok(stream) => queued.push(stream),
                Err(error) => break error.to_string(),
            }
        };
        assert_eq!(
            error,
            format!("it does not answer, while {other_address} does")
        );
    }
}
