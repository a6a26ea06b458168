use broker::{AccessChange, HeaderLogins, LoginError, SaslStep};
use model::access::{FindingKind, Principal};

use super::{basic, change, findings, origin, put_user, start, with_key};

#[tokio::test]
async fn a_plaintext_password_is_reported_while_open_and_ends_its_session_at_closing() {
    let node = start(with_key(false)).await;
    let broker = &node.broker;
    put_user(broker, "app", Some("right")).await;
    let mut exchange = broker.sasl("PLAIN", &origin(false)).unwrap();
    let Ok(SaslStep::Done { caller, .. }) = exchange.step(b"\0app\0right").await else {
        panic!("an open cluster takes the password");
    };
    let detail = "send a password or token over kafka without TLS".to_owned();
    assert_eq!(findings(broker, FindingKind::NotAllowed), [(detail, 1)]);
    caller.for_request("Fetch").unwrap();

    change(broker, AccessChange::SetClosed(true)).await;
    let ended = caller.for_request("Fetch");
    assert!(matches!(ended, Err(LoginError::SessionEnded { .. })));
    node.stop().await;
}

#[tokio::test]
async fn a_closed_cluster_takes_a_plaintext_password_only_with_the_setting_that_it_names() {
    let node = start(with_key(true)).await;
    let broker = &node.broker;
    put_user(broker, "app", Some("right")).await;
    let log_in = async |password| {
        let logins = HeaderLogins::new(origin(false));
        let header = basic("app", password);
        logins.caller(broker, Some(&header), "Fetch").await
    };
    let refusal = log_in("right").await.unwrap_err().to_string();
    assert!(refusal.contains("--allow-plaintext-passwords"), "{refusal}");
    assert!(broker.sasl("PLAIN", &origin(false)).is_none());

    broker.allow_plaintext_passwords();
    assert!(log_in("right").await.unwrap().is_private());
    assert_eq!(log_in("wrong").await.unwrap_err(), LoginError::Failed);
    assert!(broker.sasl("PLAIN", &origin(false)).is_some());
    assert_eq!(findings(broker, FindingKind::NotAllowed), []);
    node.stop().await;
}

#[tokio::test]
async fn an_open_cluster_serves_a_plaintext_call_whose_header_cannot_be_verified_now() {
    let node = start(with_key(false)).await;
    // Without its provider's keys, the broker is too busy for every JWT.
    drop(node.broker.jwt_key_requests());
    let principal = async |is_encrypted| {
        let logins = HeaderLogins::new(origin(is_encrypted));
        let caller = logins.caller(&node.broker, Some(b"Bearer a.b.c"), "Fetch");
        caller.await.map(|caller| caller.principal().clone())
    };
    assert_eq!(principal(false).await, Ok(Principal::Anonymous));
    assert_eq!(principal(true).await, Err(LoginError::Busy));
    node.stop().await;
}
