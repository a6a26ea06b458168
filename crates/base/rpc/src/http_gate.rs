//! Decides from the connection and the headers whether a request may use the management API or the registry's REST API.
//!
//! An error is the text for the client, which each API sends with status 403 in its own JSON. The console has a gate of
//! its own, because it must admit the requests of its pages.

use model::host::is_own_host;
use tonic::codegen::http::header::{HOST, ORIGIN};
use tonic::codegen::http::request::Parts;

/// Refuses a plaintext connection to a broker that requires TLS.
pub fn check_tls(requires_tls: bool, is_encrypted: bool) -> Result<(), &'static str> {
    if requires_tls && !is_encrypted {
        return Err("this broker requires TLS; use https:// with the same port");
    }
    Ok(())
}

/// Refuses a request that a web page has sent, or whose host is not an IP address, `localhost` or one of `host_names`.
///
/// Neither API serves pages, so any page that calls one belongs to another site.
pub fn check_origin_and_host(head: &Parts, host_names: &[String]) -> Result<(), &'static str> {
    let headers = &head.headers;
    let site = headers.get("sec-fetch-site");
    if headers.contains_key(ORIGIN) || site.is_some_and(|site| site != "none") {
        return Err(
            "web pages cannot use this API; send the request without the headers Origin and Sec-Fetch-Site",
        );
    }
    let host = headers.get(HOST).and_then(|host| host.to_str().ok());
    // HTTP/2 has `:authority` in place of `Host` (RFC 9113 §8.3.1).
    let host = host.or(head.uri.authority().map(|authority| authority.as_str()));
    if !host.is_some_and(|host| is_own_host(host, host_names)) {
        return Err(
            "the broker does not know this host name; use its IP address, or start it with --console-hosts NAME",
        );
    }
    Ok(())
}
