//! Decides who may ask at all, from the connection and the headers alone. Rights are the API's business.

use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use maud::html;
use model::host::is_own_host;

use crate::console::ConsoleConnection;
use crate::layout::BarePage;
use crate::settings::{ConsoleAudience, ConsoleSettings};

/// A proxy adds at least one of these.
const PROXY_HEADERS: [&str; 10] = [
    "forwarded",
    "via",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-proto",
    "x-real-ip",
    "x-client-ip",
    "x-envoy-external-address",
    "cf-connecting-ip",
    "true-client-ip",
];

const PROTECTIVE_HEADERS: [(&str, &str); 5] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    // With `no-referrer`, browsers send `Origin: null` in a POST, and over plain HTTP nothing else names its source.
    ("referrer-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("cache-control", "no-store"),
];

/// Why a request does not pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GateRefusal {
    /// The cluster is open, and the request comes from another machine or through a proxy.
    NotLocal,
    /// The name may be another site's, resolved to this broker (DNS rebinding).
    UnknownHost,
    /// Another site's page has sent it.
    OtherSite,
}

/// Checks a request, and returns its `Host`.
pub(crate) fn check<'a>(
    settings: &ConsoleSettings,
    connection: &ConsoleConnection,
    head: &'a Parts,
) -> Result<&'a str, GateRefusal> {
    let headers = &head.headers;
    let is_local = connection.peer.to_canonical().is_loopback() && !is_proxied(headers);
    if !is_local && !connection.is_cluster_closed && settings.audience == ConsoleAudience::Local {
        return Err(GateRefusal::NotLocal);
    }
    // HTTP/2 has `:authority` in its place (RFC 9113 §8.3.1).
    let host = text(headers, "host").or(head.uri.authority().map(Authority::as_str));
    let host = host.filter(|host| is_own_host(host, &settings.host_names));
    let host = host.ok_or(GateRefusal::UnknownHost)?;
    let is_own_origin = text(headers, "origin").map(|origin| {
        let named = origin
            .strip_prefix("http://")
            .or(origin.strip_prefix("https://"));
        named.is_some_and(|named| named.eq_ignore_ascii_case(host))
    });
    let is_navigation = text(headers, "sec-fetch-mode") == Some("navigate")
        && text(headers, "sec-fetch-dest").is_none_or(|target| target == "document");
    let passes = match (head.method == Method::POST, text(headers, "sec-fetch-site")) {
        (_, Some("same-origin")) | (false, Some("none")) => true,
        (true, Some(_)) => false,
        (true, None) => is_own_origin == Some(true),
        (false, Some(_)) => is_navigation,
        (false, None) => is_own_origin != Some(false),
    };
    passes.then_some(host).ok_or(GateRefusal::OtherSite)
}

pub(crate) fn is_proxied(headers: &HeaderMap) -> bool {
    PROXY_HEADERS.iter().any(|name| headers.contains_key(*name))
}

/// Whether the browser has followed a link on another site, and so has withheld the session cookie.
pub(crate) fn is_from_other_site(headers: &HeaderMap) -> bool {
    text(headers, "sec-fetch-site") == Some("cross-site")
}

/// Over plain HTTP, browsers send `Sec-Fetch-Site` only to loopback.
pub(crate) fn may_be_linked_from_elsewhere(headers: &HeaderMap, host: &str) -> bool {
    match text(headers, "sec-fetch-site") {
        Some(site) => !matches!(site, "same-origin" | "none"),
        None => text(headers, "referer").and_then(|it| it.split('/').nth(2)) != Some(host),
    }
}

/// Adds the headers of every response. One that is already there stays.
pub(crate) fn protect(headers: &mut HeaderMap, is_encrypted: bool) {
    // Browsers complain about this one over plain HTTP.
    let opener = is_encrypted.then_some(("cross-origin-opener-policy", "same-origin"));
    for (name, value) in PROTECTIVE_HEADERS.into_iter().chain(opener) {
        headers
            .entry(name)
            .or_insert(HeaderValue::from_static(value));
    }
}

/// A header's value. One that is not ASCII counts as present and matches nothing.
fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers
        .get(name)
        .map(|value| value.to_str().unwrap_or_default())
}

impl GateRefusal {
    /// Says why, and how to get in. It tells nothing about the cluster.
    pub(crate) fn page(self) -> BarePage {
        let (title, content) = match self {
            Self::NotLocal => (
                "The console answers only its own machine",
                html! {
                    p {
                        "The cluster is open: without a sign-in, any visitor could read and delete everything. "
                        "This request came from another machine, from outside a container, or through a proxy."
                    }
                    p { "Forward the HTTP port, 7702 by default, and open " code { "http://localhost:7702" } ":" }
                    pre tabindex="0" { "ssh -L 7702:127.0.0.1:7702 HOST\nkubectl port-forward POD 7702" }
                    p {
                        "Or close the cluster, so that its users can sign in from anywhere: see "
                        code { "strand security close --help" } ". To admit every client that reaches this port, "
                        "start the broker with " code { "--console everyone" } "."
                    }
                },
            ),
            Self::UnknownHost => (
                "The console does not know this host name",
                html! {
                    p { "Another site could point its own name at this broker, so only known names are served." }
                    p {
                        "Use the broker's IP address or " code { "localhost" } ", or start it with "
                        code { "--console-hosts NAME" } "."
                    }
                },
            ),
            Self::OtherSite => (
                "This request did not come from the console",
                html! {
                    p { "Other sites may link to the console, but not read from it or send its forms. Nothing was changed." }
                    p { "A proxy must pass on the headers " code { "Host" } " and " code { "Origin" } " unchanged." }
                    a.button href="/" { "Open the console" }
                },
            ),
        };
        BarePage::new(StatusCode::FORBIDDEN, title, content)
    }
}

#[cfg(test)]
mod tests;
