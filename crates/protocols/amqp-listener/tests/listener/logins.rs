//! Logins in open and closed clusters, and their end.

use amqp_wire::{AmqpMethod, BasicProperties};
use broker::AccessChange;
use model::access::{
    AccessRule, FindingKind, Grantee, Operation, PatternType, Permission, ResourceType,
};

use crate::methods::{publish, table, text};
use crate::stage::{PASSWORD, Stage};

#[tokio::test]
async fn guest_logs_in_by_each_mechanism_while_the_cluster_is_open() {
    let stage = Stage::open().await;
    let amqplain = table(&[("LOGIN", text("guest")), ("PASSWORD", text("guest"))]);
    for (mechanism, response) in [
        ("PLAIN", "\0guest\0guest".into()),
        ("AMQPLAIN", amqplain.as_bytes().clone()),
        ("ANONYMOUS", "".into()),
    ] {
        let mut client = stage.connect().await;
        client.log_in(mechanism, response).await;
        client.opened("/").await.close().await;
    }
}

#[tokio::test]
async fn a_failed_login_is_explained_only_to_a_client_that_has_the_capability() {
    let stage = Stage::open().await;
    for (mechanism, response, code) in [
        ("PLAIN", "\0guest\0wrong", 403),
        ("PLAIN", "guest", 502),
        ("EXTERNAL", "", 503),
    ] {
        let mut client = stage.connect().await;
        client.log_in(mechanism, response).await;
        assert_eq!(client.refusal().await.code, code, "{response:?}");
    }
    let findings = stage.broker.findings().findings;
    let failed = findings
        .iter()
        .filter(|one| one.kind == FindingKind::FailedLogin);
    assert_eq!(failed.count(), 3, "{findings:?}");
    let mut client = stage.connect().await;
    client.capabilities.clear();
    client.log_in("PLAIN", "\0guest\0wrong").await;
    assert_eq!(client.rest().await, "");
}

#[tokio::test]
async fn a_user_named_guest_ends_the_default_password() {
    let stage = Stage::closed().await;
    stage.change(AccessChange::SetClosed(false)).await;
    stage
        .encrypted(None)
        .await
        .opened_as("guest", "guest")
        .await;
    let guest = stage.add_user("guest", &[]).await;
    let mut client = stage.encrypted(None).await;
    client.log_in("PLAIN", "\0guest\0guest").await;
    assert_eq!(client.refusal().await.code, 403);
    stage.client_as(&guest).await;
}

#[tokio::test]
async fn a_closed_cluster_takes_only_its_users_and_only_over_tls() {
    let stage = Stage::closed().await;
    let app = stage.add_user("app", &[]).await;
    stage.client_as(&app).await;
    for (mechanism, response) in [
        ("PLAIN", "\0guest\0guest"),
        ("PLAIN", "\0app\0wrong"),
        ("ANONYMOUS", ""),
    ] {
        let mut client = stage.encrypted(None).await;
        client.log_in(mechanism, response).await;
        assert_eq!(client.refusal().await.code, 403, "{response:?}");
    }
    let mut plaintext = stage.connect().await;
    plaintext
        .log_in("PLAIN", format!("\0app\0{PASSWORD}"))
        .await;
    let refusal = plaintext.refusal().await;
    assert!(
        refusal.code == 403 && refusal.text.ends_with("--allow-plaintext-passwords"),
        "{refusal:?}"
    );
    let reported = format!("{:?}", stage.broker.findings());
    assert!(reported.contains("only over TLS"), "{reported}");
    stage.broker.allow_plaintext_passwords();
    stage.connect().await.opened_as("app", PASSWORD).await;
}

#[tokio::test]
async fn an_open_cluster_admits_an_address_with_a_password_and_reports_it() {
    let stage = Stage::open().await;
    stage.connect().await.opened_as("shop", "secret").await;
    stage.add_user("app", &[]).await;
    stage.connect().await.opened_as("app", PASSWORD).await;
    let reported = format!("{:?}", stage.broker.findings());
    for part in [
        "amqp, unknown user `shop`",
        "password or token over amqp without TLS",
    ] {
        assert!(reported.contains(part), "{reported}");
    }
    let mut client = stage.connect().await;
    client.log_in("PLAIN", "\0app\0wrong").await;
    assert_eq!(client.refusal().await.code, 403);
}

#[tokio::test]
async fn an_unknown_name_is_a_user_id_only_while_the_cluster_is_open() {
    let stage = Stage::closed().await;
    stage.change(AccessChange::SetClosed(false)).await;
    stage.client_of_q().await;
    let mut client = stage.connect().await.opened_as("shop", "secret").await;
    let properties = || BasicProperties {
        user_id: Some("shop".into()),
        ..BasicProperties::default()
    };
    (client.send_message(publish("", "q", false), properties(), b"")).await;
    stage.wait_for_counts("q", 1, 0).await;

    let add = vec![AccessRule {
        grantee: Grantee::Anonymous,
        resource_type: ResourceType::Topic,
        pattern: PatternType::Literal,
        name: "/queues/q".to_owned(),
        host: None,
        operation: Operation::Write,
        permission: Permission::Allow,
    }];
    let remove = Vec::new();
    (stage.change(AccessChange::UpdateRules { add, remove })).await;
    stage.change(AccessChange::SetClosed(true)).await;
    (client.send_message(publish("", "q", false), properties(), b"")).await;
    let refusal = client.refusal().await;
    assert!(
        refusal.text.ends_with("user was 'ANONYMOUS'"),
        "{refusal:?}"
    );
}

#[tokio::test]
async fn a_certificate_logs_in_as_its_user() {
    let stage = Stage::closed().await;
    let app = (stage.add_user("app", &[(Operation::Write, "/queues/q")])).await;
    let mut client = stage.encrypted(Some(&app)).await;
    client.log_in("EXTERNAL", "").await;
    let mut client = client.opened("/").await;
    let properties = BasicProperties {
        user_id: Some("guest".into()),
        ..BasicProperties::default()
    };
    client
        .send_message(publish("", "q", false), properties, b"")
        .await;
    assert!(client.refusal().await.text.ends_with("user was 'app'"));
}

#[tokio::test]
async fn idle_connections_end_with_their_user_and_guests_when_the_cluster_closes() {
    let stage = Stage::closed().await;
    stage.change(AccessChange::SetClosed(false)).await;
    let app = stage.add_user("app", &[]).await;
    let (mut user, mut guest) = (stage.client_as(&app).await, stage.client().await);
    stage.change(AccessChange::DeleteUser(app)).await;
    assert_eq!(user.refusal().await.code, 320);
    guest.round_trip().await;
    stage.change(AccessChange::SetClosed(true)).await;
    assert_eq!(guest.refusal().await.code, 320);
}

#[tokio::test]
async fn a_new_secret_is_verified() {
    let stage = Stage::closed().await;
    let app = stage.add_user("app", &[]).await;
    let mut client = stage.client_as(&app).await;
    let update = |secret: &'static str| AmqpMethod::ConnectionUpdateSecret {
        new_secret: secret.into(),
        reason: "".into(),
    };
    client.channel = 0;
    client.call(update(PASSWORD)).await;
    assert_eq!(client.refused(update("wrong")).await.code, 530);
}

#[tokio::test]
async fn a_user_that_is_deleted_during_the_handshake_opens_no_vhost() {
    let stage = Stage::closed().await;
    let app = stage.add_user("app", &[]).await;
    let mut client = stage.encrypted(None).await;
    client.log_in("PLAIN", format!("\0app\0{PASSWORD}")).await;
    assert_eq!(client.next().await.method.name(), "connection.tune");
    stage.change(AccessChange::DeleteUser(app)).await;
    client.answer_tune(2047, "/").await;
    assert_eq!(client.refusal().await.code, 320);
}
