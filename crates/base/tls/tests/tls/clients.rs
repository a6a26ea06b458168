//! Client ports: protocols, names and the kinds of certificates.

use rcgen::{BasicConstraints, IsCa, KeyPair};
use rustls::version::{TLS12, TLS13};
use tls::{BROKER_NAME, BrokerTls, HttpsDialer, TlsSettings};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::fixture::*;

#[tokio::test]
async fn one_port_serves_plaintext_and_both_versions_of_tls() {
    let tls = Files::new().broker(0, &new_key());
    let (mut plain, server) = tcp_pair().await;
    plain.write_u8(7).await.unwrap();
    let mut server = tls.accept(server).await.unwrap();
    assert!(!server.is_encrypted());
    assert_eq!(server.read_u8().await.unwrap(), 7);

    let ca = tls.certificate_authority().unwrap();
    assert!(!ca.contains("PRIVATE"));
    for version in [&TLS12, &TLS13] {
        let config = client_of(&[version], &ca, None);
        let (mut server, mut client) = connect(&tls, config).await.unwrap();
        assert!(server.is_encrypted() && server.certificate().is_none());
        let group = client.get_ref().1.negotiated_key_exchange_group().unwrap();
        assert_ne!(group.name(), rustls::NamedGroup::secp384r1, "it is slow");
        client.write_u8(8).await.unwrap();
        client.flush().await.unwrap();
        assert_eq!(server.read_u8().await.unwrap(), 8);
    }
}

#[tokio::test]
async fn without_tls_a_silent_client_is_accepted_at_once() {
    let (_client, server) = tcp_pair().await;
    let server = BrokerTls::default().accept(server).await.unwrap();
    assert!(!server.is_encrypted());
}

#[tokio::test]
async fn no_list_of_application_protocols_fails_a_client() {
    let key = new_key();
    let tls = Files::new().broker(0, &key);
    let offering = |protocols: &[&str]| {
        let mut config = client(&key, None);
        config.alpn_protocols = protocols.iter().map(|p| p.as_bytes().to_vec()).collect();
        config
    };
    let (_, both) = connect(&tls, offering(&["http/1.1", "h2"])).await.unwrap();
    assert_eq!(both.get_ref().1.alpn_protocol(), Some(&b"h2"[..]));
    let (_, other) = connect(&tls, offering(&["kafka"])).await.unwrap();
    assert_eq!(other.get_ref().1.alpn_protocol(), None);

    let (stream, server) = tcp_pair().await;
    let connecting = handshake(offering(&["h2", "http/1.1"]), "localhost", stream);
    let (_server, http) = tokio::join!(tls.accept_http(server), connecting);
    let http = http.unwrap();
    assert_eq!(http.get_ref().1.alpn_protocol(), Some(&b"http/1.1"[..]));
}

#[tokio::test]
async fn a_brokers_certificate_has_its_valid_names() {
    let (files, key) = (Files::new(), new_key());
    let names = ["Kafka.Example.", "[fd00::1]", "0.0.0.0", "not a name", ""];
    let settings = TlsSettings {
        names: names.map(str::to_owned).to_vec(),
        ..files.settings(0, &key)
    };
    let tls = BrokerTls::load(settings, now()).unwrap();
    for (name, is_valid) in [
        ("kafka.example", true),
        ("fd00::1", true),
        ("127.0.0.1", true),
        (BROKER_NAME, true),
        ("0.0.0.0", false),
        ("other.example", false),
    ] {
        let connected = connect_as(&tls, client(&key, None), name).await;
        assert_eq!(connected.is_ok(), is_valid, "{name}");
    }
}

#[tokio::test]
async fn clients_see_the_operators_certificate_and_brokers_the_clusters() {
    let (files, key, ca) = (Files::new(), new_key(), OperatorCa::new("operator"));
    let (certificate, private) = ca.server();
    let settings = TlsSettings {
        certificate: files.write("tls.crt", certificate),
        key: files.write("tls.key", private),
        ..files.settings(0, &key)
    };
    let tls = BrokerTls::load(settings, now()).unwrap();
    assert_eq!(tls.certificate_authority(), None);
    assert!(is_trusted_by(&tls, &ca.pem).await && !is_trusted_by(&tls, &key).await);
    let connected = connect_as(&tls, client(&key, None), BROKER_NAME).await;
    connected.unwrap();
}

#[tokio::test]
async fn a_client_certificate_names_a_user_or_fails_the_handshake() {
    let (files, key, ca) = (Files::new(), new_key(), OperatorCa::new("operator"));
    let settings = TlsSettings {
        client_ca: files.write("ca.pem", &ca.pem),
        ..files.settings(0, &key)
    };
    let tls = BrokerTls::load(settings, now()).unwrap();
    let expired = user_identity(&tls, now().minus(2 * DAY), Some(DAY));
    let foreign = user_identity(&files.broker(1, &new_key()), now(), None);
    let issued = now();
    let current = user_identity(&tls, issued, Some(DAY));
    for (identity, owner) in [
        (current, Some(app(Some(5), issued.plus(DAY)))),
        (ca.forged_broker(), Some(app(None, YEAR_4096))),
        (expired, None),
        (foreign, None),
    ] {
        for version in [&TLS12, &TLS13] {
            let config = client_of(&[version], &key, Some(&identity));
            let connected = connect(&tls, config).await.ok();
            let seen = connected.map(|(server, _)| server.certificate().cloned().unwrap());
            assert_eq!(seen, owner);
        }
    }
}

#[tokio::test]
async fn removing_a_client_ca_cuts_only_its_connections() {
    let (files, key) = (Files::new(), new_key());
    let [removed, kept] = ["removed", "kept"].map(OperatorCa::new);
    let settings = TlsSettings {
        client_ca: files.write("ca.pem", removed.pem.clone() + &kept.pem),
        ..files.settings(0, &key)
    };
    let tls = BrokerTls::load(settings, now()).unwrap();
    let mut connections = Vec::new();
    for identity in [
        Some(removed.forged_broker()),
        Some(kept.forged_broker()),
        None,
    ] {
        connections.push(
            connect(&tls, client(&key, identity.as_deref()))
                .await
                .unwrap(),
        );
    }
    files.write("ca.pem", &kept.pem);
    tls.reload(now());
    let mut are_read = Vec::new();
    for (server, client) in &mut connections {
        client.write_u8(1).await.unwrap();
        client.flush().await.unwrap();
        are_read.push(server.read_u8().await.is_ok());
    }
    assert_eq!(are_read, [false, true, true]);
}

#[tokio::test]
async fn an_outside_server_needs_a_trusted_current_certificate_for_its_name() {
    let (files, ca) = (Files::new(), OperatorCa::new("operator"));
    let self_signed = |last_year| {
        let (mut params, key) = (for_localhost(), KeyPair::generate().unwrap());
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_after = rcgen::date_time_ymd(last_year, 1, 1);
        (params.self_signed(&key).unwrap().pem(), key.serialize_pem())
    };
    let (signed, current, expired) = (ca.server(), self_signed(4000), self_signed(2000));
    for (case, ((certificate, key), trusted, name, is_accepted)) in [
        (&signed, &ca.pem, "localhost", true),
        (&signed, &ca.pem, "other.example", false),
        (&signed, &current.0, "localhost", false),
        (&current, &current.0, "localhost", true),
        (&current, &current.0, "other.example", false),
        (&current, &expired.0, "localhost", false),
        (&expired, &expired.0, "localhost", false),
    ]
    .into_iter()
    .enumerate()
    {
        let settings = TlsSettings {
            certificate: files.write("server.pem", format!("{certificate}{key}")),
            ..TlsSettings::default()
        };
        let server = BrokerTls::load(settings, now()).unwrap();
        let dialer = HttpsDialer::load(files.write("ca.pem", trusted).as_deref()).unwrap();
        let (outbound, inbound) = tcp_pair().await;
        let (dialled, _) = tokio::join!(dialer.handshake(name, outbound), server.accept(inbound));
        assert_eq!(dialled.is_ok(), is_accepted, "{case}");
    }
}
