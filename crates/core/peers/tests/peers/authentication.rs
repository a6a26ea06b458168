//! Brokers with the same cluster key, with another one and without one, in open and closed clusters.

use std::fs;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures_util::future::join_all;
use model::{BrokerId, GroupId, Timestamp};
use peers::{Peers, RequestKind};
use tempfile::NamedTempFile;
use tls::{BrokerTls, ClusterKey, TlsSettings};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::admission::{Echo, call, connected, is_connected, members};
use crate::cluster::{Broker, PATIENCE, Running, brokers, until};

fn now() -> Timestamp {
    Timestamp::from_system_time(SystemTime::now())
}

fn new_key() -> NamedTempFile {
    let file = NamedTempFile::new().unwrap();
    fs::write(file.path(), ClusterKey::generate().unwrap().expose()).unwrap();
    file
}

fn tls_of(broker: u32, key: &NamedTempFile) -> BrokerTls {
    let settings = TlsSettings {
        broker,
        cluster_key: Some(key.path().to_owned()),
        ..TlsSettings::default()
    };
    BrokerTls::load(settings, now()).unwrap()
}

fn give(key: &NamedTempFile, brokers: &mut [Broker]) {
    for broker in brokers {
        broker.settings.tls = tls_of(broker.settings.broker.get(), key);
    }
}

fn is_authenticated(running: &Running, broker: u32) -> bool {
    running.network.is_authenticated(BrokerId::new(broker))
}

async fn authenticated(first: &Running, second: &Running) {
    until("brokers 0 and 1 authenticate each other", || {
        is_authenticated(first, 1) && is_authenticated(second, 0)
    })
    .await;
}

async fn reports(running: &Running, text: &str) {
    until(text, || {
        running.network.seed_errors().join("\n").contains(text)
    })
    .await;
}

#[tokio::test]
async fn brokers_with_one_key_form_a_closed_cluster_and_call_each_other() {
    let mut brokers = brokers(2);
    give(&new_key(), &mut brokers);
    (brokers.iter()).for_each(|broker| broker.settings.tls.set_closed(true));
    let first = brokers[0].start();
    let second = brokers[1].start();
    let formed = tokio::join!(first.form(&brokers[0]), second.form(&brokers[1]));
    assert_eq!(formed.0.unwrap().cluster, formed.1.unwrap().cluster);
    join_all([first.stop(), second.stop()]).await;

    let first = brokers[0].start();
    let second = brokers[1].start();
    let _registration = second.network.register(GroupId::METADATA, Arc::new(Echo));
    authenticated(&first, &second).await;
    let answer = call(&first, 1, RequestKind::Append).await;
    assert!(answer.is_ok(), "{answer:?}");
    join_all([first.stop(), second.stop()]).await;
}

#[tokio::test]
async fn a_broker_without_the_key_is_connected_only_while_the_cluster_is_open() {
    let mut brokers = members(3);
    give(&new_key(), &mut brokers[..2]);
    let running: Vec<_> = brokers.iter_mut().map(Broker::start).collect();
    let first = &running[0];
    let second = &running[1];
    let keyless = &running[2];
    connected(&[first, second, keyless]).await;
    authenticated(first, second).await;
    assert!(!is_authenticated(first, 2) && !is_authenticated(keyless, 0));

    let set_closed = |is_closed| {
        for broker in &brokers[..2] {
            broker.settings.tls.set_closed(is_closed);
        }
    };
    set_closed(true);
    until("both directions are cut", || {
        !is_connected(first, 2) && !is_connected(keyless, 0)
    })
    .await;
    reports(first, "it has no cluster key").await;
    reports(
        keyless,
        "this broker is refused because it has no cluster key",
    )
    .await;
    assert!(is_authenticated(first, 1) && !is_connected(first, 2));

    set_closed(false);
    connected(&[first, second, keyless]).await;
    join_all(running.into_iter().map(Running::stop)).await;
}

#[tokio::test]
async fn an_unregistered_broker_refuses_plaintext_while_a_peer_reports_a_closed_cluster() {
    let mut brokers = members(3);
    give(&new_key(), &mut brokers[..2]);
    brokers[1].settings.limits.forget_after = Duration::from_millis(200);
    let [registered, unregistered] = [0, 1].map(|at: usize| brokers[at].settings.tls.clone());
    let is_reported = |tls: &BrokerTls| tls.closed_knowledge().borrow().is_reported;
    registered.set_closed(true);
    let first = brokers[0].start();
    let second = brokers[1].start();
    authenticated(&first, &second).await;
    assert!(is_reported(&unregistered));
    let keyless = brokers[2].start();
    reports(&second, "the cluster is closed").await;
    assert!(!is_connected(&second, 2) && !is_reported(&registered));

    registered.set_closed(false);
    connected(&[&first, &second, &keyless]).await;
    registered.set_closed(true);
    until("plaintext is cut", || !is_connected(&second, 2)).await;
    first.stop().await;
    until("the report has ended", || is_connected(&second, 2)).await;
    join_all([second.stop(), keyless.stop()]).await;
}

#[tokio::test]
async fn plain_streams_are_replaced_once_a_wrong_key_is_corrected() {
    let mut brokers = members(2);
    let key = new_key();
    let wrong = new_key();
    give(&key, &mut brokers[..1]);
    give(&wrong, &mut brokers[1..]);
    let first = brokers[0].start();
    let second = brokers[1].start();
    connected(&[&first, &second]).await;
    assert!(!is_authenticated(&first, 1) && !is_authenticated(&second, 0));
    fs::copy(key.path(), wrong.path()).unwrap();
    brokers[1].settings.tls.reload(now());
    authenticated(&first, &second).await;
    join_all([first.stop(), second.stop()]).await;
}

#[tokio::test]
async fn a_closed_cluster_refuses_a_broker_with_another_key() {
    let mut brokers = members(2);
    give(&new_key(), &mut brokers[..1]);
    give(&new_key(), &mut brokers[1..]);
    brokers[0].settings.tls.set_closed(true);
    let first = brokers[0].start();
    let second = brokers[1].start();
    reports(&first, "has another cluster key").await;
    reports(&second, "has another cluster key").await;
    assert!(first.network.peers().is_empty());
    join_all([first.stop(), second.stop()]).await;
}

#[tokio::test]
async fn a_hello_must_name_the_broker_of_its_certificate() {
    let mut brokers = members(2);
    let key = new_key();
    give(&key, &mut brokers);
    brokers[1].settings.tls = tls_of(7, &key);
    (brokers.iter()).for_each(|broker| broker.settings.tls.set_closed(true));
    let first = brokers[0].start();
    let second = brokers[1].start();
    let reason = "broker 1 connects with the certificate of broker 7";
    reports(&first, reason).await;
    reports(&second, &format!("has refused this broker: {reason}")).await;
    assert!(first.network.peers().is_empty());
    join_all([first.stop(), second.stop()]).await;
}

#[tokio::test]
async fn silent_connections_do_not_keep_a_broker_out() {
    let mut brokers = members(2);
    give(&new_key(), &mut brokers);
    // No deadline passes during the test.
    brokers[0].settings.limits.connect_timeout = Duration::from_secs(600);
    let first = brokers[0].start();
    let mut silent = Vec::new();
    for _ in 0..260 {
        silent.push(TcpStream::connect(brokers[0].address()).await.unwrap());
    }
    let second = brokers[1].start();
    authenticated(&first, &second).await;
    let oldest = timeout(PATIENCE, silent[0].read_u8()).await;
    assert!(oldest.expect("the oldest is closed").is_err());
    join_all([first.stop(), second.stop()]).await;
}
