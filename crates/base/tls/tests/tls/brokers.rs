//! Connections between brokers: authentication, the fallback to plaintext, rotation and closing.

use std::io::{self, ErrorKind};

use model::BrokerId;
use model::access::ClientCertificate;
use tls::{BROKER_NAME, BrokerTls, Socket, TlsSettings};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::fixture::*;

/// Dials the peer port of `to`, and returns the dialler's and the listener's socket.
async fn dial(from: &BrokerTls, to: &BrokerTls) -> io::Result<(Socket, Socket)> {
    let (listener, address) = listen().await;
    let dialling = async {
        let mut socket = from.dial_broker(&address).await?;
        socket.write_u8(0).await?;
        socket.flush().await?;
        // The answer shows that the other end has accepted the connection.
        socket.read_u8().await?;
        Ok::<_, io::Error>(socket)
    };
    let accepting = async {
        loop {
            let stream = listener.accept().await?.0;
            if let Ok(mut socket) = to.accept_peer(stream).await {
                socket.read_u8().await?;
                socket.write_u8(0).await?;
                socket.flush().await?;
                return Ok::<_, io::Error>(socket);
            }
        }
    };
    tokio::try_join!(dialling, accepting)
}

async fn is_encrypted(from: &BrokerTls, to: &BrokerTls) -> bool {
    dial(from, to).await.unwrap().0.is_encrypted()
}

fn broker(id: u32) -> ClientCertificate {
    ClientCertificate::Broker(BrokerId::new(id))
}

#[tokio::test]
async fn brokers_with_one_key_learn_each_others_id_on_every_port() {
    let (files, key) = (Files::new(), new_key());
    let (first, second) = (files.broker(0, &key), files.broker(1, &key));
    let (dialled, accepted) = dial(&first, &second).await.unwrap();
    assert_eq!(dialled.certificate(), Some(&broker(1)));
    assert_eq!(accepted.certificate(), Some(&broker(0)));

    let (listener, address) = listen().await;
    let accepting = async { second.accept(listener.accept().await?.0).await };
    let (_dialled, accepted) = tokio::try_join!(first.dial_broker(&address), accepting).unwrap();
    assert_eq!(accepted.certificate(), Some(&broker(0)));
}

#[tokio::test]
async fn the_peer_port_refuses_every_certificate_but_a_brokers() {
    let (files, key, ca) = (Files::new(), new_key(), OperatorCa::new("operator"));
    let settings = TlsSettings {
        client_ca: files.write("ca.pem", &ca.pem),
        ..files.settings(0, &key)
    };
    let tls = BrokerTls::load(settings, now()).unwrap();
    let (user, forged) = (user_identity(&tls, now(), None), ca.forged_broker());
    for identity in [None, Some(user.as_str()), Some(forged.as_str())] {
        let (stream, server) = tcp_pair().await;
        let connecting = handshake(client(&key, identity), BROKER_NAME, stream);
        let (accepted, _client) = tokio::join!(tls.accept_peer(server), connecting);
        assert_eq!(accepted.unwrap_err().kind(), ErrorKind::PermissionDenied);
    }
}

#[tokio::test]
async fn a_broker_does_not_take_a_server_of_the_operators_ca_for_a_broker() {
    let (files, ca) = (Files::new(), OperatorCa::new("operator"));
    let dialler = TlsSettings {
        client_ca: files.write("ca.pem", &ca.pem),
        ..files.settings(0, &new_key())
    };
    let server = TlsSettings {
        certificate: files.write("forged.pem", ca.forged_broker()),
        ..TlsSettings::default()
    };
    let [dialler, server] = [dialler, server].map(|one| BrokerTls::load(one, now()).unwrap());
    dialler.set_closed(true);
    let (listener, address) = listen().await;
    let accepting = async { server.accept(listener.accept().await?.0).await };
    let (dialled, _accepted) = tokio::join!(dialler.dial_broker(&address), accepting);
    assert_eq!(dialled.unwrap_err().kind(), ErrorKind::PermissionDenied);
}

#[tokio::test]
async fn brokers_whose_keys_do_not_fit_use_plaintext_only_while_open() {
    let (files, key) = (Files::new(), new_key());
    let keyed = files.broker(0, &key);
    let others = [
        BrokerTls::default(),
        files.broker(1, &new_key()),
        // It trusts `keyed`, which does not trust it.
        files.broker(2, &(new_key() + &key)),
    ];
    for other in &others {
        keyed.set_closed(false);
        assert!(!is_encrypted(&keyed, other).await && !is_encrypted(other, &keyed).await);
        keyed.set_closed(true);
        let refusal = dial(&keyed, other).await.unwrap_err().to_string();
        assert!(refusal.contains("cluster key"), "{refusal}");
        dial(other, &keyed).await.unwrap_err();
    }
}

#[tokio::test]
async fn a_refusal_says_whether_the_cluster_is_closed_or_only_assumed_to_be() {
    let (keyed, keyless) = (Files::new().broker(0, &new_key()), BrokerTls::default());
    keyed.set_assumed_closed(true);
    let refusal = dial(&keyed, &keyless).await.unwrap_err().to_string();
    assert!(refusal.contains("--insecure"), "{refusal}");
    keyed.set_closed(true);
    let refusal = dial(&keyed, &keyless).await.unwrap_err().to_string();
    assert!(refusal.ends_with("the cluster is closed"), "{refusal}");
    keyed.set_reported_closed(true);
    keyed.set_closed(false);
    assert!(!is_encrypted(&keyed, &keyless).await);
}

#[tokio::test]
async fn an_answer_in_another_protocol_leads_to_plaintext() {
    let tls = Files::new().broker(0, &new_key());
    let (listener, address) = listen().await;
    let old_broker = async {
        let mut stream = listener.accept().await?.0;
        // HTTP/2's SETTINGS frame.
        stream.write_all(&[0, 0, 0, 4, 0, 0, 0, 0, 0]).await?;
        Ok::<_, io::Error>((stream, listener.accept().await?))
    };
    let (dialled, _streams) = tokio::try_join!(tls.dial_broker(&address), old_broker).unwrap();
    assert!(!dialled.is_encrypted());
}

#[tokio::test]
async fn a_key_is_rotated_by_adding_reordering_and_removing() {
    let (files, old, new) = (Files::new(), new_key(), new_key());
    let brokers = [files.broker(0, &old), files.broker(1, &old)];
    let old_user = user_identity(&brokers[0], now(), None);
    let both = old.clone() + &new;
    // The first file lacks its final newline.
    let reordered = new.trim_end().to_owned() + &old;
    for (key, trusts_old) in [(&both, true), (&reordered, true), (&new, false)] {
        for (id, tls) in brokers.iter().enumerate() {
            files.write(&format!("cluster-{id}.pem"), key);
            tls.reload(now());
            assert!(is_encrypted(&brokers[0], &brokers[1]).await);
            assert!(is_encrypted(&brokers[1], &brokers[0]).await);
        }
        let connected = connect(&brokers[0], client(&both, Some(&old_user))).await;
        assert_eq!(connected.is_ok(), trusts_old);
    }
    assert!(is_trusted_by(&brokers[0], &new).await && !is_trusted_by(&brokers[0], &old).await);
}

#[tokio::test]
async fn closing_cuts_plain_sockets_even_if_idle_and_spares_encrypted_ones() {
    let (files, key) = (Files::new(), new_key());
    let (keyed, keyless) = (files.broker(0, &key), BrokerTls::default());
    let (outbound, mut outbound_end) = dial(&keyed, &keyless).await.unwrap();
    let (mut inbound_end, mut inbound) = dial(&keyless, &keyed).await.unwrap();
    let (mut secure, mut secure_end) = dial(&keyed, &files.broker(1, &key)).await.unwrap();
    inbound_end.write_u8(1).await.unwrap();
    assert!(inbound.has_more().await.unwrap());

    let (more, ()) = tokio::join!(biased; outbound.has_more(), async { keyed.set_closed(true) });
    assert!(!more.unwrap_or(false));
    let unread = inbound.read_u8().await.unwrap_err();
    assert_eq!(unread.kind(), ErrorKind::PermissionDenied);
    outbound_end.read_u8().await.unwrap_err();
    inbound_end.read_u8().await.unwrap_err();
    secure.write_u8(2).await.unwrap();
    secure.flush().await.unwrap();
    assert_eq!(secure_end.read_u8().await.unwrap(), 2);
}

#[tokio::test]
async fn removing_a_cluster_key_cuts_the_connections_that_it_has_authenticated() {
    let (files, old, new) = (Files::new(), new_key(), new_key());
    let tls = files.broker(0, &(new.clone() + &old));
    let stale = files.broker(1, &(old + &new));
    let (mut outbound, mut outbound_end) = dial(&tls, &stale).await.unwrap();
    let (mut inbound_end, mut inbound) = dial(&stale, &tls).await.unwrap();
    let (mut kept, mut kept_end) = dial(&tls, &files.broker(2, &new)).await.unwrap();
    inbound_end.write_u8(1).await.unwrap();
    assert!(inbound.has_more().await.unwrap());

    files.write("cluster-0.pem", &new);
    tls.reload(now());
    let unread = inbound.read_u8().await.unwrap_err();
    assert_eq!(unread.kind(), ErrorKind::ConnectionAborted);
    outbound.write_u8(1).await.unwrap_err();
    outbound_end.read_u8().await.unwrap_err();
    inbound_end.read_u8().await.unwrap_err();
    kept.write_u8(2).await.unwrap();
    assert_eq!(kept_end.read_u8().await.unwrap(), 2);
}
