//! SASL logins, their renewal, and what a connection may do before and after them.

use std::sync::atomic::Ordering;
use std::time::Duration;

use broker::AccessChange;
use kafka_wire::ErrorCode;
use kafka_wire::messages::api_versions::ApiVersionsRequest;
use kafka_wire::messages::metadata::MetadataRequest;
use kafka_wire::messages::produce::ProduceRequest;
use kafka_wire::messages::sasl_authenticate::SaslAuthenticateRequest;
use kafka_wire::messages::sasl_handshake::SaslHandshakeRequest;
use tokio::io::AsyncWriteExt;
use tokio::time::{sleep, timeout};

use crate::stage::{Client, PATIENCE, Stage, batch, produce_request};
use crate::users::{
    PASSWORD, add_user, change, encrypted, handshake, log_in_plain, log_in_scram, scram_final,
    scram_first, token,
};

async fn write(client: &mut Client) -> i16 {
    client
        .produce("t", batch(&["a"]).to_bytes())
        .await
        .error_code
}

async fn send_bare(client: &mut Client, token: &str) {
    client.stream.write_u32(token.len() as u32).await.unwrap();
    client.stream.write_all(token.as_bytes()).await.unwrap();
    client.stream.flush().await.unwrap();
}

#[tokio::test]
async fn a_login_in_any_version_gives_the_connection_the_users_rights() {
    let stage = Stage::closed().await;
    add_user(&stage, "app").await;
    for version in 0..=2 {
        let mut client = stage.client().await;
        assert_eq!(
            write(&mut client).await,
            i16::from(ErrorCode::TopicAuthorizationFailed)
        );
        let done = log_in_scram(&mut client, "app", version).await;
        assert_eq!((done.error_code, done.session_lifetime_ms), (0, 0));
        assert!(done.auth_bytes.0.starts_with(b"v="));
        assert_eq!(write(&mut client).await, 0);
    }
}

#[tokio::test]
async fn after_handshake_version_0_tokens_have_no_header() {
    let stage = Stage::closed().await;
    add_user(&stage, "app").await;
    let mut client = stage.client().await;
    assert_eq!(
        client.ask(&handshake("SCRAM-SHA-256"), 0).await.error_code,
        0
    );
    send_bare(&mut client, &scram_first("app")).await;
    let challenge = client.next().await.unwrap();
    send_bare(&mut client, &scram_final("app", &challenge)).await;
    assert!(client.next().await.unwrap().starts_with(b"v="));
    assert_eq!(write(&mut client).await, 0);
    for (password, reply_bytes) in [(PASSWORD, Some(0)), ("wrong", None)] {
        let mut client = encrypted(&stage, None).await;
        assert_eq!(client.ask(&handshake("PLAIN"), 0).await.error_code, 0);
        send_bare(&mut client, &format!("\0app\0{password}")).await;
        assert_eq!(client.next().await.map(|reply| reply.len()), reply_bytes);
    }
}

#[tokio::test]
async fn wrong_credentials_get_their_error_and_then_the_connection_closes() {
    let stage = Stage::closed().await;
    add_user(&stage, "app").await;
    for (mechanism, message) in [
        ("PLAIN", "\0app\0wrong"),
        ("PLAIN", "\0nobody\0wrong"),
        ("OAUTHBEARER", "n,,\x01auth=Bearer wrong\x01\x01"),
        ("SCRAM-SHA-512", "nonsense"),
    ] {
        let mut client = encrypted(&stage, None).await;
        assert_eq!(client.ask(&handshake(mechanism), 1).await.error_code, 0);
        let asked = client.send(&token(message.to_owned()), 2).await;
        client.send(&MetadataRequest::default(), 12).await;
        let failed = client.answer::<SaslAuthenticateRequest>(2, asked).await;
        assert_eq!(
            failed.error_code,
            i16::from(ErrorCode::SaslAuthenticationFailed)
        );
        assert!(failed.error_message.is_some());
        assert_eq!(client.next().await, None);
    }
}

#[tokio::test]
async fn plain_is_not_offered_without_tls_in_a_closed_cluster() {
    let stage = Stage::closed().await;
    let mut client = stage.client().await;
    let refused = client.ask(&handshake("PLAIN"), 1).await;
    assert_eq!(
        refused.error_code,
        i16::from(ErrorCode::UnsupportedSaslMechanism)
    );
    assert_eq!(refused.mechanisms.len(), 2, "{refused:?}");
    assert_eq!(client.next().await, None);
    let reported = format!("{:?}", stage.broker.findings());
    assert!(
        reported.contains("--allow-plaintext-passwords"),
        "{reported}"
    );

    stage.broker.allow_plaintext_passwords();
    add_user(&stage, "app").await;
    let done = log_in_plain(&mut stage.client().await, "app", PASSWORD).await;
    assert_eq!(done.error_code, 0);
}

#[tokio::test]
async fn requests_out_of_turn_close_the_connection() {
    let stage = Stage::open().await;
    let (illegal, scram) = (
        i16::from(ErrorCode::IllegalSaslState),
        handshake("SCRAM-SHA-256"),
    );
    let mut client = stage.client().await;
    assert_eq!(
        client.ask(&token(scram_first("app")), 2).await.error_code,
        illegal
    );
    assert_eq!(client.next().await, None);

    let mut client = stage.client().await;
    assert_eq!(client.ask(&scram, 1).await.error_code, 0);
    assert_eq!(client.ask(&scram, 1).await.error_code, illegal);
    assert_eq!(client.next().await, None);

    let mut client = stage.client().await;
    assert_eq!(client.ask(&scram, 1).await.error_code, 0);
    assert!(client.is_closed_by(&MetadataRequest::default(), 12).await);
}

#[tokio::test]
async fn a_session_is_renewed_between_pipelined_requests_but_only_as_the_same_user() {
    let stage = Stage::closed().await;
    add_user(&stage, "app").await;
    add_user(&stage, "other").await;
    let mut client = encrypted(&stage, None).await;
    assert_eq!(
        log_in_plain(&mut client, "app", PASSWORD).await.error_code,
        0
    );
    assert_eq!(write(&mut client).await, 0);
    let request = produce_request("t", -1, vec![batch(&["a"]).to_bytes()]);
    let mut asked = Vec::new();
    for _ in 0..10 {
        asked.push(client.send(&request, 9).await);
    }
    let begun = client.send(&handshake("PLAIN"), 1).await;
    for to in asked {
        let answer = client.answer::<ProduceRequest>(9, to).await;
        assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
    }
    assert_eq!(
        client
            .answer::<SaslHandshakeRequest>(1, begun)
            .await
            .error_code,
        0
    );
    assert_eq!(
        client
            .ask(&token(format!("\0app\0{PASSWORD}")), 2)
            .await
            .error_code,
        0
    );
    assert_eq!(write(&mut client).await, 0);

    let switched = log_in_plain(&mut client, "other", PASSWORD).await;
    assert_eq!(
        switched.error_code,
        i16::from(ErrorCode::SaslAuthenticationFailed)
    );
    assert_eq!(client.next().await, None);
}

#[tokio::test]
async fn an_expired_session_can_only_be_renewed() {
    let stage = Stage::closed_with(Some(Duration::from_secs(2))).await;
    add_user(&stage, "app").await;
    let (mut renewing, mut later) = (stage.client().await, stage.client().await);
    let done = log_in_scram(&mut renewing, "app", 1).await;
    assert!((1..=2_000).contains(&done.session_lifetime_ms), "{done:?}");
    assert_eq!(log_in_scram(&mut later, "app", 1).await.error_code, 0);
    let expired = async {
        while !later.is_closed_by(&MetadataRequest::default(), 12).await {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(PATIENCE, expired).await.unwrap();
    assert_eq!(log_in_scram(&mut renewing, "app", 1).await.error_code, 0);
    assert_eq!(write(&mut renewing).await, 0);
}

#[tokio::test]
async fn a_deleted_user_is_disconnected_at_its_next_request() {
    let stage = Stage::closed().await;
    let app = add_user(&stage, "app").await;
    let (mut writing, mut renewing) = (stage.client().await, stage.client().await);
    for client in [&mut writing, &mut renewing] {
        assert_eq!(log_in_scram(client, "app", 2).await.error_code, 0);
    }
    change(&stage, AccessChange::DeleteUser(app)).await;
    let request = produce_request("t", -1, vec![batch(&["a"]).to_bytes()]);
    assert!(writing.is_closed_by(&request, 9).await);
    assert!(renewing.is_closed_by(&handshake("SCRAM-SHA-256"), 1).await);
}

#[tokio::test]
async fn only_a_client_that_is_admitted_may_send_large_requests() {
    let stage = Stage::closed().await;
    add_user(&stage, "app").await;
    let large = batch(&[&"x".repeat(70_000)]).to_bytes();
    let mut client = stage.client().await;
    let small = client.send(&ApiVersionsRequest::default(), 3).await;
    client
        .send(&produce_request("t", -1, vec![large.clone()]), 9)
        .await;
    client.answer::<ApiVersionsRequest>(3, small).await;
    assert_eq!(client.next().await, None);

    let mut client = stage.client().await;
    assert_eq!(log_in_scram(&mut client, "app", 2).await.error_code, 0);
    assert_eq!(client.produce("t", large).await.error_code, 0);
}

#[tokio::test]
async fn a_client_that_is_not_admitted_counts_as_active_only_once() {
    let stage = Stage::closed().await;
    add_user(&stage, "app").await;
    let mut client = stage.client().await;
    for _ in 0..3 {
        client.ask(&ApiVersionsRequest::default(), 3).await;
    }
    assert_eq!(log_in_scram(&mut client, "app", 2).await.error_code, 0);
    assert_eq!(stage.activity.load(Ordering::Relaxed), 1);
    client.ask(&ApiVersionsRequest::default(), 3).await;
    assert_eq!(stage.activity.load(Ordering::Relaxed), 2);
}
