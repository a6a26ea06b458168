//! Opens TCP connections and fails fast on a silent host.
//!
//! If an attempt gets no response within 0.3 s, parallel attempts start (as in RFC 8305): one to the same address,
//! which a load balancer may route elsewhere, and probes of some other brokers. If another broker responds and this one
//! still does not, the connection fails early so that the caller can fail over.

use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hyper_util::rt::TokioIo;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{sleep, timeout};
use tonic::transport::{Channel, Endpoint};

/// Delay before the next parallel attempt.
const HEAD_START: Duration = Duration::from_millis(300);

/// Number of attempts to the address itself, and of other brokers probed.
const ATTEMPTS: u32 = 4;
const OTHERS_MAX: usize = 3;

/// Opens connections to brokers.
#[derive(Clone, Debug)]
pub(crate) struct Connector {
    brokers: Arc<Mutex<Vec<String>>>,
    timeout: Duration,
}

impl Connector {
    pub(crate) fn new(timeout: Duration) -> Self {
        Self {
            brokers: Arc::default(),
            timeout,
        }
    }

    /// Sets the brokers to probe.
    pub(crate) fn set_brokers(&self, addresses: Vec<String>) {
        *self.brokers.lock().unwrap_or_else(PoisonError::into_inner) = addresses;
    }

    /// Returns a channel that connects to `address` lazily and reconnects after a failure.
    pub(crate) fn channel(&self, endpoint: &Endpoint, address: &str) -> Channel {
        let address = match endpoint.uri().port() {
            Some(_) => address.to_owned(),
            None => format!("{address}:80"),
        };
        let connector = self.clone();
        endpoint.connect_with_connector_lazy(tower::service_fn(move |_| {
            let (connector, address) = (connector.clone(), address.clone());
            async move { connector.connect(&address).await.map(TokioIo::new) }
        }))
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
