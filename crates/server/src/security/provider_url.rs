//! A URL of the identity provider, and one GET of it.

use std::error::Error;
use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;

use axum::body::{Body, to_bytes};
use axum::http::header::{ACCEPT, HOST, LOCATION, USER_AGENT};
use axum::http::{Request, StatusCode, Uri};
use bytes::Bytes;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tls::{HttpsDialer, Socket};
use tokio::net::TcpStream;

const BODY_BYTES_MAX: usize = 1 << 20;

/// Its text is only logged.
pub(super) type ProviderFailure = Box<dyn Error + Send + Sync>;

/// An `https` URL, or an `http` one on loopback, without a user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ProviderUrl(Uri);

impl ProviderUrl {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let url = Self(text.parse().ok()?);
        let (authority, host) = (url.0.authority()?, url.host());
        let is_loopback =
            host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        let is_safe = url.is_https() || (url.0.scheme_str() == Some("http") && is_loopback);
        // This also refuses an invalid port.
        let is_bare = authority.as_str() == authority.host()
            || (authority.port().is_some() && !authority.as_str().contains('@'));
        (is_safe && is_bare && !host.is_empty()).then_some(url)
    }

    pub(super) fn is_https(&self) -> bool {
        self.0.scheme_str() == Some("https")
    }

    /// The body of a response with status 200, of at most 1 MiB. Follows no redirect. The caller bounds the time.
    pub(super) async fn get(&self, ca: Option<PathBuf>) -> Result<Bytes, ProviderFailure> {
        let got = self.request(ca).await;
        got.map_err(|error| format!("{self}: {error}").into())
    }

    async fn request(&self, ca: Option<PathBuf>) -> Result<Bytes, ProviderFailure> {
        let request = Request::get(self.0.path_and_query().map_or("/", |path| path.as_str()))
            .header(HOST, self.0.authority().map_or("", |one| one.as_str()))
            .header(ACCEPT, "application/json")
            .header(USER_AGENT, "strandline")
            .body(Body::empty())?;
        let socket = self.connect(ca).await?;
        let (mut sender, connection) = http1::handshake(TokioIo::new(socket)).await?;
        let exchange = async move {
            let response = sender.send_request(request).await?;
            let status = response.status();
            if status != StatusCode::OK {
                let location = response.headers().get(LOCATION);
                let advice = location.map(|to| {
                    format!("; redirects are not followed, and this one leads to {to:?}")
                });
                return Err(format!("the status is {status}{}", advice.unwrap_or_default()).into());
            }
            let body = to_bytes(Body::new(response.into_body()), BODY_BYTES_MAX).await;
            body.map_err(|_| {
                format!("the response is incomplete, or has more than {BODY_BYTES_MAX} bytes")
                    .into()
            })
        };
        // The connection ends once the exchange has dropped its sender, and passes its errors to the exchange.
        tokio::join!(exchange, connection).0
    }

    /// Reads the CAs each time, so that a new file needs no restart.
    async fn connect(&self, ca: Option<PathBuf>) -> Result<Socket, ProviderFailure> {
        let default_port = if self.is_https() { 443 } else { 80 };
        let address = (self.host(), self.0.port_u16().unwrap_or(default_port));
        if !self.is_https() {
            return Ok(Socket::plain(TcpStream::connect(address).await?));
        }
        let dialer =
            tokio::task::spawn_blocking(move || HttpsDialer::load(ca.as_deref())).await??;
        let secured = dialer
            .handshake(self.host(), TcpStream::connect(address).await?)
            .await;
        secured.map_err(|error| format!("the TLS handshake failed: {error}; check `jwt_ca`").into())
    }

    fn host(&self) -> &str {
        self.0.host().unwrap_or_default().trim_matches(['[', ']'])
    }
}

impl fmt::Display for ProviderUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_needs_https_beyond_loopback_and_has_no_user() {
        for text in [
            "https://id.example",
            "https://id.example:8443/a?b",
            "http://[::1]:1/",
            "http://localhost/a",
        ] {
            assert!(ProviderUrl::parse(text).is_some(), "{text}");
        }
        for text in [
            "id.example/keys",
            "http://id.example/",
            "http://localhost.example/",
            "ftp://127.0.0.1/",
            "https://a:b@id.example/",
            "https://a@id.example:1/",
            "https://id.example:99999/",
        ] {
            assert_eq!(ProviderUrl::parse(text), None, "{text}");
        }
    }
}
