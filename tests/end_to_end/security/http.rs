//! The HTTP port of a closed cluster: health for every client, metrics by right.

use strandline_tests::harness::{Login, SecuredBroker, eventually, get_as};

#[test]
fn metrics_need_describe_on_the_cluster_and_health_needs_nothing() {
    let secured = SecuredBroker::with(&[]);
    let password = secured.add_user("monitor");
    let get = |path: &str, login: &Login| get_as(secured.broker.http(), path, login).unwrap();
    let (plain, tls) = (Login::default(), secured.tls());
    for path in ["/healthz", "/startedz", "/readyz"] {
        for anonymous in [&plain, &tls] {
            eventually(path, || (get(path, anonymous).status == 200).then_some(()));
        }
    }

    let monitor = tls.clone().basic("monitor", &password);
    for path in ["/metrics", "/metrics/partitions"] {
        let challenge = get(path, &tls);
        assert_eq!(challenge.status, 401, "{path}");
        assert!(
            challenge.headers.contains("www-authenticate: basic"),
            "{challenge:?}"
        );
        assert_eq!(get(path, &monitor).status, 403, "{path}");
    }
    secured.admin("security allow monitor describe cluster");
    let page = get("/metrics", &monitor);
    assert_eq!(page.status, 200);
    assert!(page.body.contains("strandline_leaders"), "{page:?}");
    for refused in [
        plain.clone(),
        plain.clone().basic("monitor", &password),
        tls.basic("monitor", "wrong"),
    ] {
        assert_eq!(get("/metrics", &refused).status, 401);
    }

    secured.admin("security allow anonymous describe topic /metrics");
    assert_eq!(get("/metrics", &plain).status, 200);
    let listed = secured.broker.typed("security user list --json");
    assert_eq!(listed.exits(4).json_error()["reason"], "NOT_ALLOWED");
}
