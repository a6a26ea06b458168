//! Ties a stream's `Hello` to its certificate, and reports peers whose cluster key is missing or different.

use std::io::ErrorKind;
use std::net::SocketAddr;

use model::BrokerId;
use model::access::ClientCertificate;
use tls::{RefusalLimiter, Socket};
use tokio::time::sleep;

use crate::{Hello, PeerSettings};

/// The broker named by the peer's certificate; `None` on a plaintext connection.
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

/// Resolves once a peer that is connected in plaintext accepts the cluster key. A key file can be corrected without a
/// restart, and nothing else would end the plaintext stream.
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
pub(crate) struct KeyRefusalLog(RefusalLimiter);

impl KeyRefusalLog {
    /// Logs a refusal. `reason` must name the host but not the port, which differs with each attempt.
    pub(crate) fn log(&self, reason: String) {
        if let Some(skipped) = self.0.admit(&reason) {
            tracing::warn!(reason, skipped, "a connection to the peer port was refused");
        }
    }
}
