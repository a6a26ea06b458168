//! Ties a stream's `Hello` to its certificate, and reports peers whose cluster key is missing or different.

use std::collections::HashMap;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;

use model::BrokerId;
use model::access::ClientCertificate;
use parking_lot::Mutex;
use tls::Socket;
use tokio::time::{Instant, sleep};

use crate::{Hello, PeerSettings};

/// A refusal is logged once in this time.
const REPEAT_AFTER: Duration = Duration::from_secs(60);
/// Limit on the distinct refusals that are logged in that time.
const LOGGED_MAX: usize = 32;

/// The broker of the other end's certificate; `None` in plaintext.
pub(crate) fn certified_broker(socket: &Socket) -> Option<BrokerId> {
    match socket.certificate()? {
        ClientCertificate::Broker(broker) => Some(*broker),
        ClientCertificate::User { .. } => None,
    }
}

/// Refuses a `Hello` that names another broker than its connection's certificate.
pub(crate) fn check_certified(certified: Option<BrokerId>, hello: &Hello) -> Result<(), String> {
    match certified {
        Some(broker) if broker != hello.broker => Err(format!(
            "broker {} connects with the certificate of broker {broker}; check what else holds the cluster key",
            hello.broker
        )),
        Some(_) | None => Ok(()),
    }
}

/// Resolves once a peer with a plain stream accepts the cluster key. A key file can be corrected without a restart, and
/// nothing else would end that stream.
pub(crate) async fn until_tls_works(
    settings: &PeerSettings,
    broker: BrokerId,
    address: SocketAddr,
) {
    let address = address.to_string();
    let mut has_warned = false;
    while let Err(error) = settings.tls.dial_broker_encrypted(&address).await {
        if error.kind() == ErrorKind::PermissionDenied && !has_warned {
            has_warned = true;
            tracing::warn!(%broker, reason = %error, "connected without the cluster key");
        }
        sleep(settings.limits.refused_wait).await;
    }
}

/// Logs the connections that the peer port refuses before their `Hello`, at a bounded rate.
#[derive(Default)]
pub(crate) struct KeyRefusalLog(Mutex<HashMap<String, Instant>>);

impl KeyRefusalLog {
    /// `reason` names the host but not the port, which differs with each attempt.
    pub(crate) fn log(&self, reason: String) {
        if self.admit(&reason, Instant::now()) {
            tracing::warn!(reason, "a connection to the peer port was refused");
        }
    }

    fn admit(&self, reason: &str, now: Instant) -> bool {
        let mut logged = self.0.lock();
        logged.retain(|_, at| now.duration_since(*at) < REPEAT_AFTER);
        let is_admitted = logged.len() < LOGGED_MAX && !logged.contains_key(reason);
        if is_admitted {
            logged.insert(reason.to_owned(), now);
        }
        is_admitted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_are_logged_once_a_minute_and_only_a_few_of_them() {
        let (log, now) = (KeyRefusalLog::default(), Instant::now());
        assert!(log.admit("no key", now));
        assert!(!log.admit("no key", now));
        let others = (0..1_000).filter(|host| log.admit(&format!("host {host}"), now));
        assert_eq!(others.count(), LOGGED_MAX - 1);
        assert!(log.admit("no key", now + REPEAT_AFTER));
    }
}
