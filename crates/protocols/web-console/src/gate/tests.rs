//! Tests of the gate's verdicts.

use axum::http::{Extensions, Request};

use super::GateRefusal::{NotLocal, OtherSite, UnknownHost};
use super::*;

const HOST: (&str, &str) = ("host", "localhost:7702");

fn verdict(
    (audience, is_cluster_closed): (ConsoleAudience, bool),
    peer: &str,
    method: &str,
    headers: &[(&str, &str)],
) -> Option<GateRefusal> {
    let settings = ConsoleSettings {
        audience,
        host_names: vec!["broker-0".to_owned(), "*.example.org".to_owned()],
        cluster_name: "harbour".to_owned(),
        broker: 0,
        has_tls: false,
        allows_plaintext_passwords: false,
    };
    let connection = ConsoleConnection {
        peer: peer.parse().unwrap(),
        is_encrypted: false,
        has_certificate: false,
        is_cluster_closed,
        cluster: None,
        origin: Extensions::new(),
        responses: Default::default(),
    };
    let mut request = Request::builder().method(method);
    for (name, value) in headers {
        request = match *name {
            ":authority" => request.uri(format!("http://{value}/")),
            _ => request.header(*name, *value),
        };
    }
    let (head, ()) = request.body(()).unwrap().into_parts();
    check(&settings, &connection, &head).err()
}

fn local(method: &str, headers: &[(&str, &str)]) -> Option<GateRefusal> {
    verdict(
        (ConsoleAudience::Local, false),
        "127.0.0.1",
        method,
        headers,
    )
}

#[test]
fn an_open_cluster_answers_only_this_machine_unless_everyone_is_admitted() {
    let get = |state, peer| verdict(state, peer, "GET", &[HOST]);
    for peer in ["127.0.0.1", "127.8.0.1", "::1", "::ffff:127.0.0.1"] {
        assert_eq!(get((ConsoleAudience::Local, false), peer), None, "{peer}");
    }
    for peer in ["192.0.2.1", "::ffff:192.0.2.1", "2001:db8::1"] {
        assert_eq!(get((ConsoleAudience::Local, false), peer), Some(NotLocal));
        assert_eq!(get((ConsoleAudience::Everyone, false), peer), None);
        assert_eq!(get((ConsoleAudience::Local, true), peer), None);
    }
    for name in ["Forwarded", "X-Forwarded-For", "X-Real-IP", "Via"] {
        assert_eq!(local("GET", &[HOST, (name, "127.0.0.1")]), Some(NotLocal));
    }
}

#[test]
fn the_host_is_an_address_or_a_known_name() {
    for host in [
        "192.0.2.1",
        "127.0.0.1:1",
        "[::1]",
        "[::1]:7702",
        "LocalHost.:80",
        "Broker-0:7702",
        "a.example.org",
    ] {
        assert_eq!(local("GET", &[("host", host)]), None, "{host}");
    }
    for host in [
        "",
        "other.test",
        "localhost.other.test",
        "127.0.0.1.other.test:7702",
        "localhost:7702@other.test",
        "[other.test]",
        "example.org",
        "a.b.example.org",
        "other/.example.org",
    ] {
        assert_eq!(local("GET", &[("host", host)]), Some(UnknownHost), "{host}");
    }
    assert_eq!(local("GET", &[]), Some(UnknownHost));
}

#[test]
fn a_post_must_come_from_the_console() {
    let own = ("origin", "http://localhost:7702");
    assert_eq!(
        local("POST", &[HOST, ("sec-fetch-site", "same-origin")]),
        None
    );
    assert_eq!(local("POST", &[HOST, own]), None);
    assert_eq!(
        local("POST", &[HOST, ("origin", "https://localhost:7702")]),
        None
    );
    assert_eq!(local("POST", &[HOST]), Some(OtherSite));
    for origin in [
        "null",
        "http://localhost:8080",
        "http://localhost",
        "localhost:7702",
    ] {
        assert_eq!(local("POST", &[HOST, ("origin", origin)]), Some(OtherSite));
    }
    for site in ["same-site", "cross-site", "none"] {
        assert_eq!(
            local("POST", &[HOST, own, ("sec-fetch-site", site)]),
            Some(OtherSite)
        );
    }
}

#[test]
fn other_sites_may_link_to_a_page_but_not_load_it() {
    for site in ["same-site", "cross-site"] {
        let get = |mode, target| {
            local(
                "GET",
                &[
                    HOST,
                    ("sec-fetch-site", site),
                    ("sec-fetch-mode", mode),
                    ("sec-fetch-dest", target),
                ],
            )
        };
        assert_eq!(get("navigate", "document"), None);
        assert_eq!(get("navigate", "iframe"), Some(OtherSite));
        assert_eq!(get("no-cors", "image"), Some(OtherSite));
        assert_eq!(get("cors", "empty"), Some(OtherSite));
    }
    assert_eq!(
        local("GET", &[HOST, ("origin", "http://other.test")]),
        Some(OtherSite)
    );
}

#[test]
fn the_authority_of_http2_stands_for_the_host() {
    assert_eq!(local("GET", &[(":authority", "127.0.0.1:7702")]), None);
    let foreign = local("GET", &[(":authority", "other.example")]);
    assert_eq!(foreign, Some(UnknownHost));
}
