//! Connections over TLS, and whom their certificates name.

use kafka_wire::ErrorCode;
use model::batch::HEADER_BYTES;

use crate::fetching::fetch;
use crate::stage::{Client, Stage, batch};
use crate::users::{PASSWORD, add_user, encrypted, handshake, log_in_plain};

#[tokio::test]
async fn batches_come_back_unchanged_across_a_move_to_another_core() {
    let stage = Stage::closed().await;
    let app = add_user(&stage, "app").await;
    let mut client = encrypted(&stage, Some(&app)).await;
    // The connection moves after 64 batches. Without TLS these would be sent from their file.
    let sent = batch(&[&"x".repeat(20_000)]).to_bytes();
    for offset in 0..100 {
        let answer = client.produce("t", sent.clone()).await;
        assert_eq!((answer.error_code, answer.base_offset), (0, offset));
    }
    let mut next = 0;
    while next < 100 {
        for found in fetch(&mut client, next, 10 << 20).await {
            assert_eq!(found.to_bytes()[HEADER_BYTES..], sent[HEADER_BYTES..]);
            next += 1;
        }
    }
}

#[tokio::test]
async fn a_first_login_replaces_the_user_of_a_certificate() {
    let stage = Stage::closed().await;
    let proxy = add_user(&stage, "proxy").await;
    add_user(&stage, "app").await;
    let mut client = encrypted(&stage, Some(&proxy)).await;
    assert_eq!(
        log_in_plain(&mut client, "app", PASSWORD).await.error_code,
        0
    );
    let back = log_in_plain(&mut client, "proxy", PASSWORD).await;
    assert_eq!(
        back.error_code,
        i16::from(ErrorCode::SaslAuthenticationFailed)
    );
}

#[tokio::test]
async fn a_broker_needs_no_rule_and_cannot_log_in_as_a_user() {
    let stage = Stage::closed().await;
    let address = stage.address.to_string();
    let mut client = Client::new(stage.tls.dial_broker(&address).await.unwrap());
    assert_eq!(
        client
            .produce("t", batch(&["a"]).to_bytes())
            .await
            .error_code,
        0
    );
    let refused = client.ask(&handshake("PLAIN"), 1).await;
    assert_eq!(refused.error_code, i16::from(ErrorCode::IllegalSaslState));
}

#[tokio::test]
async fn the_address_probe_reaches_a_closed_broker() {
    let stage = Stage::closed().await;
    stage.tls.set_closed(true);
    assert_eq!(
        stage.kafka.probe_address(&stage.address.to_string()).await,
        Ok(())
    );
}
