//! Explains and logs what goes wrong in handshakes with clients, which learn only the number of an alert.

use std::io::{self, ErrorKind};
use std::net::IpAddr;

use crate::handshake::TlsHandshakeError;
use crate::{RefusalLimiter, Socket};

const CERTIFICATE_REMEDY: &str = "; a client's certificate must be X.509 version 3, current, fit for client \
                                  authentication, and signed by the cluster key or by `tls_client_ca`";
const ALERT_REMEDY: &str =
    "; check that the client trusts this broker's CA and uses a name in its certificate";

/// Certificates have a limit of their own, so that port scanners do not hide them.
#[derive(Default)]
pub(crate) struct ClientFailureLog {
    certificates: RefusalLimiter,
    others: RefusalLimiter,
}

impl ClientFailureLog {
    /// Passes on the outcome of a handshake with `host` on this broker's `port`. A client that disconnects is not logged.
    pub(crate) fn report(
        &self,
        host: IpAddr,
        port: u16,
        accepted: Result<Socket, TlsHandshakeError>,
    ) -> io::Result<Socket> {
        use rustls::Error::{AlertReceived, InvalidCertificate};
        let error = match accepted {
            Ok(socket) => {
                if socket.has_nameless_certificate() {
                    self.log_nameless(host, port);
                }
                return Ok(socket);
            }
            Err(TlsHandshakeError::Io(error)) => return Err(error),
            Err(error) => error,
        };
        let (limiter, remedy) = match error {
            TlsHandshakeError::Tls(InvalidCertificate(_)) => {
                (&self.certificates, CERTIFICATE_REMEDY)
            }
            TlsHandshakeError::Tls(AlertReceived(_)) => (&self.others, ALERT_REMEDY),
            _ => (&self.others, ""),
        };
        let reason = format!("{error}{remedy}");
        // The text about an expired certificate has the current time.
        let kind = error.to_string().replace(char::is_numeric, "");
        if let Some(skipped) = limiter.admit(&format!("{host} {port} {kind}")) {
            tracing::warn!(%host, port, reason, skipped, "a client's TLS handshake failed");
        }
        let reason = format!("the TLS handshake failed: {reason}");
        Err(io::Error::new(ErrorKind::InvalidData, reason))
    }

    fn log_nameless(&self, host: IpAddr, port: u16) {
        if let Some(skipped) = self.certificates.admit(&format!("{host} {port}")) {
            tracing::warn!(
                %host,
                port,
                skipped,
                "a client's certificate names no user, so it is ignored; its subject needs exactly one common name"
            );
        }
    }
}
