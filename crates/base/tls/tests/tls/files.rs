//! Loading, reloading and renewal.

use tls::{BrokerTls, ClusterKey, TlsSettings};

use crate::fixture::*;

fn with_pair(files: &Files, certificate: &str, key: &str) -> TlsSettings {
    TlsSettings {
        certificate: files.write("tls.crt", certificate),
        key: files.write("tls.key", key),
        ..TlsSettings::default()
    }
}

fn expired(ca: &OperatorCa) -> (String, String) {
    let mut params = for_localhost();
    params.not_after = rcgen::date_time_ymd(2001, 1, 1);
    ca.sign(&params)
}

#[tokio::test]
async fn a_brokers_certificate_is_renewed_when_old_or_from_the_future() {
    let (files, key) = (Files::new(), new_key());
    for issued in [now().minus(31 * DAY), now().plus(2 * DAY)] {
        let tls = BrokerTls::load(files.settings(0, &key), issued).unwrap();
        assert!(!is_trusted_by(&tls, &key).await);
        // A bad file does not stop renewal.
        files.write("cluster-0.pem", "damaged");
        tls.reload(now());
        assert!(is_trusted_by(&tls, &key).await);
    }
}

#[tokio::test]
async fn a_half_replaced_or_expired_pair_leaves_the_old_one_in_force() {
    let (files, old, new) = (Files::new(), OperatorCa::new("old"), OperatorCa::new("new"));
    let (certificate, key) = old.server();
    let tls = BrokerTls::load(with_pair(&files, &certificate, &key), now()).unwrap();
    let (new_certificate, new_key) = new.server();
    let (expired_certificate, expired_key) = expired(&new);
    for (certificate, key) in [
        (&new_certificate[..], &key[..]),
        (&new_certificate[..100], &new_key[..]),
        (&expired_certificate[..], &expired_key[..]),
        ("", ""),
    ] {
        with_pair(&files, certificate, key);
        tls.reload(now());
        assert!(is_trusted_by(&tls, &old.pem).await);
    }
    with_pair(&files, &new_certificate, &new_key);
    tls.reload(now());
    assert!(is_trusted_by(&tls, &new.pem).await);
}

#[test]
fn an_expired_certificate_does_not_prevent_a_start() {
    let (files, (certificate, key)) = (Files::new(), expired(&OperatorCa::new("operator")));
    let tls = BrokerTls::load(with_pair(&files, &certificate, &key), now()).unwrap();
    assert!(tls.is_enabled() && !tls.has_cluster_key());
}

#[tokio::test]
async fn files_are_read_as_editors_and_shells_save_them() {
    let (files, ca) = (Files::new(), OperatorCa::new("operator"));
    let (certificate, key) = ca.server();
    let windows = format!("\u{feff}{key}subject: é\n{certificate}end").replace('\n', "\r\n");
    let utf16 = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let indented = format!("{certificate}{key}").replace('\n', " \n  ");
    for contents in [windows.into_bytes(), utf16, indented.into_bytes()] {
        let settings = TlsSettings {
            certificate: files.write("both.pem", contents),
            ..TlsSettings::default()
        };
        let tls = BrokerTls::load(settings, now()).unwrap();
        assert!(is_trusted_by(&tls, &ca.pem).await);
    }
}

#[test]
fn a_block_in_a_second_encoding_is_not_skipped() {
    let (files, ca) = (Files::new(), OperatorCa::new("operator"));
    let (certificate, key) = ca.server();
    let own = format!("{key}{certificate}");
    let wide = |text: &str| Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    for contents in [
        [own.clone().into_bytes(), wide(&ca.pem)],
        [wide(&format!("\u{feff}{own}")), ca.pem.clone().into_bytes()],
    ] {
        let settings = TlsSettings {
            certificate: files.write("both.pem", contents.concat()),
            ..TlsSettings::default()
        };
        assert!(BrokerTls::load(settings, now()).is_err());
    }
}

#[test]
fn an_error_names_the_file_and_the_problem_but_no_secret() {
    let (files, ca) = (Files::new(), OperatorCa::new("operator"));
    let (certificate, key) = ca.server();
    let (nameless, nameless_key) = ca.sign(&rcgen::CertificateParams::default());
    let encrypted = key.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
    let (other_key, one_line) = (ca.server().1, key.replace('\n', ""));
    let huge = "#".repeat((1 << 20) + 1);
    let secret = key.lines().nth(2).unwrap();
    for (certificate, key, problem) in [
        (&key, &key, "no certificate"),
        (&certificate, &certificate, "no private key"),
        (&certificate, &other_key, "does not belong"),
        (&certificate, &encrypted, "is encrypted"),
        (&certificate, &one_line, "incomplete or damaged"),
        (&nameless, &nameless_key, "no subject alternative name"),
        (&huge, &key, "more than 1048576 bytes"),
    ] {
        let loaded = BrokerTls::load(with_pair(&files, certificate, key), now());
        let error = loaded.unwrap_err().to_string();
        assert!(error.contains(problem) && error.contains("tls."), "{error}");
        assert!(!error.contains(secret));
    }
}

#[test]
fn a_cluster_key_is_a_ca_with_its_private_key() {
    let key = new_key();
    let public = ClusterKey::parse(key.as_bytes()).unwrap();
    let public = public.certificate_authority();
    let (certificate, private) = OperatorCa::new("operator").server();
    for wrong in [String::new(), public + &new_key(), certificate + &private] {
        let error = ClusterKey::parse(wrong.as_bytes()).unwrap_err();
        assert!(error.to_string().contains("not a cluster key"), "{error}");
    }
}
