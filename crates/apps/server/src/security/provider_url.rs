//! A URL of the identity provider, and one GET of it.

use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;

use axum::body::Bytes;
use axum::http::Uri;

use crate::HttpGet;
pub(super) use crate::http_get::HttpFailure as ProviderFailure;

const BODY_BYTES_MAX: usize = 1 << 20;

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
        let client = HttpGet {
            ca,
            ca_setting: "jwt_ca",
            authorization: None,
            bytes_max: BODY_BYTES_MAX,
        };
        let got = client.get(&self.to_string()).await;
        let got = got.and_then(|body| Ok(body.ok_or("the status is 404 Not Found")?));
        got.map_err(|error| format!("{self}: {error}").into())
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
