//! A cluster that formed closed: forwarding, failover, and what its peer port refuses.

use std::io::{Read, Write};

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use rcgen::{CertificateParams, Issuer, KeyPair, SanType};
use rpc::v1::Error;
use strandline_tests::harness::{Cluster, Login, batch_of, eventually, new_cluster_key};

use super::{ClosedCluster, add_app, admin, catch_up};
use crate::cluster::lines::{all_there, produce};

const TOPIC: &str = "orders";

#[test]
#[ignore = "long"]
fn forwarding_keeps_the_clients_rights_and_a_topic_fails_over_with_tls() {
    let mut closed = ClosedCluster::start();
    for topic in [TOPIC, "private", "survivor"] {
        closed.cluster.create_topic(topic, 1, 3, &[]).ok();
    }
    let app = closed.tls().bearer(&add_app(&closed.cluster, TOPIC));
    // The test holds the cluster key, and so can forward as a broker does: the receiver checks again.
    let for_app = STANDARD_NO_PAD.encode("User:app 127.0.0.1");
    let forwarder = (closed.tls().certificate(&broker_certificate(&closed.key)))
        .header("strandline-forwarded", "0")
        .header("strandline-for-bin", &for_app);
    let cluster = &mut closed.cluster;
    for id in cluster.ids() {
        eventually("a record through each broker", || {
            write(&app, &cluster.grpc(id), TOPIC).ok()
        });
        for login in [&app, &forwarder] {
            let refusal = write(login, &cluster.grpc(id), "private");
            assert_eq!(refusal.unwrap_err(), "NOT_ALLOWED", "broker {id}");
        }
    }
    eventually("a forwarded record", || {
        write(&forwarder, &cluster.grpc(cluster.leader(TOPIC, 0)?), TOPIC).ok()
    });
    admin(cluster, &format!("security revoke app write topic {TOPIC}"));
    for id in cluster.ids() {
        eventually("a refusal by each broker", || {
            let refusal = write(&app, &cluster.grpc(id), TOPIC).err()?;
            (refusal == "NOT_ALLOWED").then_some(())
        });
    }

    produce(cluster, "survivor", 0, 100);
    let leader = cluster.await_leader("survivor", 0);
    cluster.kill(leader);
    produce(cluster, "survivor", 100, 200);
    cluster.restart(leader);
    all_there(cluster, "survivor", 200);
}

#[test]
#[ignore = "long"]
fn only_a_broker_with_the_key_gets_in_also_at_a_member_that_has_just_restarted() {
    let mut closed = ClosedCluster::start();
    let user = admin(&closed.cluster, "security cert operator");
    let (user, anonymous) = (closed.tls().certificate(&user), closed.tls());
    let broker = closed.tls().certificate(&broker_certificate(&closed.key));
    let ClosedCluster { cluster, files, .. } = &mut closed;
    let check_peer_port = |cluster: &Cluster| {
        let address = cluster.peer(0);
        eventually("the peer port", || {
            is_answered(&broker, &address).then_some(())
        });
        for refused in [&user, &anonymous, &Login::default()] {
            assert!(!is_answered(refused, &address), "{refused:?}");
        }
    };
    check_peer_port(cluster);

    let other_key = files.write("other.pem", &new_cluster_key());
    let without_key = cluster.add(&[]);
    let with_other_key = cluster.add(&["--cluster-key", &other_key]);
    for id in 0..3 {
        cluster.kill(id);
    }
    // Alone, broker 0 cannot register, and knows only from its data directory that the cluster is closed.
    let logged = cluster.log(0).len();
    for id in [without_key, with_other_key, 0] {
        cluster.launch(id);
    }
    for refusal in ["has no cluster key", "has another cluster key"] {
        eventually(refusal, || {
            cluster.log(0)[logged..].contains(refusal).then_some(())
        });
    }
    check_peer_port(cluster);
    for id in [1, 2] {
        cluster.launch(id);
    }
    for id in 0..3 {
        cluster.await_ready(id);
    }
    catch_up(cluster);
    assert_eq!(members(cluster), 3);

    cluster.kill(without_key);
    cluster.give_flag(
        without_key,
        format!("--cluster-key={}", files.path("0.pem")),
    );
    cluster.restart(without_key);
    assert_eq!(members(cluster), 4);
    assert_eq!(cluster.readiness(with_other_key).unwrap().status, 503);
}

#[test]
fn closing_names_the_broker_that_has_not_confirmed() {
    let mut closed = ClosedCluster::start();
    let cluster = &mut closed.cluster;
    assert_eq!(cluster.terminate(2).code, Some(0));
    eventually("a closing that broker 2 alone has not confirmed", || {
        let ran = cluster.admin_at(0, &["security", "close", "--yes", "--json"]);
        let error = ran.exits(5).json_error().to_string();
        error.contains("from broker 2, which").then_some(())
    });
    let denied = eventually("a rule", || {
        let ran = cluster.admin_at(0, &["security", "deny", "operator", "read", "topic", "t"]);
        (ran.code == 0).then_some(ran)
    });
    assert!(
        denied.stderr.contains("no confirmation from broker 2;"),
        "{denied}"
    );
}

/// Writes one record over a new connection. The error is the refusal's reason.
fn write(login: &Login, address: &str, topic: &str) -> Result<(), String> {
    let batch = batch_of(topic, 0, ["record"]);
    let answer = login.call(address, async move |mut api| api.produce(batch).await);
    match answer.expect("the broker accepts the connection") {
        Ok(result) => result.error.map_or(Ok(()), |error| Err(error.reason)),
        Err(status) => Err(Error::from_status(&status).reason),
    }
}

/// Whether a port answers the beginning of an HTTP/2 connection.
fn is_answered(login: &Login, address: &str) -> bool {
    const PREFACE_AND_SETTINGS: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
    login.connect(address).is_ok_and(|mut connection| {
        connection.write_all(PREFACE_AND_SETTINGS).is_ok()
            && connection.read_exact(&mut [0; 9]).is_ok()
    })
}

/// A certificate and its key as PEM, signed by a cluster key for a broker.
fn broker_certificate(cluster_key: &str) -> String {
    let start = cluster_key.find("-----BEGIN PRIVATE KEY").unwrap();
    let (authority, signing_key) = cluster_key.split_at(start);
    let signing_key = KeyPair::from_pem(signing_key).unwrap();
    let issuer = Issuer::from_ca_cert_pem(authority, signing_key).unwrap();
    let mut params = CertificateParams::default();
    params.subject_alt_names = vec![SanType::URI("strandline:broker:0".try_into().unwrap())];
    let key = KeyPair::generate().unwrap();
    params.signed_by(&key, &issuer).unwrap().pem() + &key.serialize_pem()
}

#[track_caller]
fn members(cluster: &Cluster) -> usize {
    let described = cluster.admin_at(0, &["cluster", "describe", "--json"]);
    described.ok().json()["brokers"].as_array().unwrap().len()
}
