//! Tests of the constraints between security settings, and of the default admin socket.

use std::path::{Path, PathBuf};

use web_console::ConsoleAudience;

use super::Given;
use crate::settings::print::print_config;
use crate::settings::security::admin_socket_by;

fn given(flags: &[(&str, &str)]) -> Given {
    let flags = flags.iter();
    flags.fold(Given::default(), |given, (name, value)| {
        given.flag(name, value)
    })
}

const OWN_CERTIFICATE: [(&str, &str); 2] = [("tls_certificate", "c.pem"), ("tls_key", "k.pem")];
const JWT: [(&str, &str); 3] = [
    ("jwt_keys", "keys.json"),
    ("jwt_issuer", "https://example.com/"),
    ("jwt_audience", "strandline"),
];

#[test]
fn a_security_setting_that_lacks_another_is_refused_with_both_names() {
    let cases: [(&[(&str, &str)], &str); 13] = [
        (&OWN_CERTIFICATE[..1], "tls_certificate needs tls_key"),
        (&OWN_CERTIFICATE[1..], "tls_key needs tls_certificate"),
        (&[("tls_client_ca", "ca.pem")], "tls_client_ca needs TLS"),
        (&[("require_tls", "true")], "require_tls needs TLS"),
        (&[("tls_names", "a")], "tls_names needs cluster_key"),
        (&JWT, "jwt_issuer needs TLS"),
        (&JWT[..2], "jwt_keys needs jwt_issuer and jwt_audience"),
        (&JWT[1..2], "jwt_issuer needs jwt_audience"),
        (&JWT[2..], "jwt_audience needs jwt_issuer"),
        (
            &[("jwt_issuer", "joe"), JWT[2]],
            "jwt_issuer needs jwt_keys",
        ),
        (
            &[("jwt_keys", "http://example.com/keys"), JWT[1], JWT[2]],
            "jwt_keys needs a file, or an https URL",
        ),
        (&[("jwt_ca", "ca.pem")], "jwt_ca needs JWT keys"),
        (
            &[("jwt_ca", "ca.pem"), JWT[0], JWT[1], JWT[2]],
            "jwt_ca needs JWT keys",
        ),
    ];
    for (flags, expected) in cases {
        let refusal = given(flags).refusal();
        assert!(refusal.starts_with(expected), "{refusal}");
    }
}

#[test]
fn require_tls_needs_the_cluster_key_only_where_brokers_forward_to_each_other() {
    let alone = given(&OWN_CERTIFICATE).flag("require_tls", "true");
    assert!(alone.settings().is_ok());
    let refusal = alone.flag("cluster_peers", "a:1,b:1").refusal();
    assert!(
        refusal.starts_with("require_tls needs cluster_key"),
        "{refusal}"
    );
}

#[test]
fn a_key_given_in_place_of_its_path_is_refused_without_being_repeated() {
    for key in [
        "-----BEGIN PRIVATE KEY-----\nsecret\n",
        "LS0tLS1CRUdJTiBsecret",
    ] {
        let given = Given::default().variable("STRAND_CLUSTER_KEY", key);
        let refusal = given.refusal();
        assert!(
            refusal.contains("STRAND_CLUSTER_KEY") && !refusal.contains("secret"),
            "{refusal}"
        );
    }
}

#[test]
fn the_console_is_local_by_default_and_its_settings_are_read_back() {
    let default = Given::default().settings().unwrap();
    assert_eq!(default.console, Some(ConsoleAudience::Local));
    for (word, audience) in [("everyone", Some(ConsoleAudience::Everyone)), ("off", None)] {
        let given = given(&[("console", word), ("console_hosts", "a, b")]);
        let again = Given::default().file(&given.read(print_config).unwrap());
        let settings = again.settings().unwrap();
        assert_eq!(settings.console, audience);
        assert_eq!(settings.console_hosts, ["a", "b"]);
    }
}

#[test]
fn printed_security_settings_are_read_back() {
    let given = given(&JWT)
        .flag("session_lifetime_max", "1h")
        .file("cluster_key = 'cluster.pem'\ntls_names = ['*.example.com', '::1']");
    let again = Given::default().file(&given.read(print_config).unwrap());
    let security = again.settings().unwrap().security;
    assert_eq!(security, given.settings().unwrap().security);
    assert_eq!(security.tls_names, ["*.example.com", "::1"]);
}

#[test]
fn the_default_admin_socket_is_that_of_a_broker_started_without_flags() {
    let socket = |given: &Given| admin_socket_by(&|name| given.variables.get(name).cloned());
    let at = |path: &str| Some(PathBuf::from(path));
    assert_eq!(
        socket(&Given::default()),
        at("./strandline-data/admin.sock")
    );
    let file = Given::default().file("data = '/of/file'");
    let path = Path::new(&file.flags["config"]).to_str().unwrap();
    let given = Given::default().variable("STRAND_CONFIG", path);
    assert_eq!(socket(&given), at("/of/file/admin.sock"));
    let given = given.variable("STRAND_DATA", "/data");
    assert_eq!(socket(&given), at("/data/admin.sock"));
    let given = given.variable("STRAND_ADMIN_SOCKET", "/run/admin");
    assert_eq!(socket(&given), at("/run/admin"));
    assert_eq!(
        socket(&given.variable("STRAND_CONFIG", "/no/such/file")),
        None
    );
}
