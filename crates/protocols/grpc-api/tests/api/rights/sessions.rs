//! A user without any rule exchanges a password or a token for a session.

use std::time::Duration;

use broker::{AccessChange, UserChange, UserExpectation};
use model::access::{Operation, ResourceType};
use rpc::v1;
use tonic::{Request, Status};

use super::{Client, FOUND, app, change, closed_stage, open_stage, rule, set_rules};
use crate::stage::{Stage, reason};

/// `app:right`
const PASSWORD: &str = "Basic YXBwOnJpZ2h0";

fn authorized<T>(client: &Client, header: &str, message: T) -> Request<T> {
    let mut request = client.request(message);
    let headers = request.metadata_mut();
    headers.insert("authorization", header.parse().unwrap());
    request
}

fn bearer(secret: &str) -> String {
    format!("Bearer {secret}")
}

async fn set_password(stage: &Stage, password: Option<&str>) {
    let admin = Client::admin(stage);
    let request = admin.request(v1::UpdateUserRequest {
        name: "app".to_owned(),
        password: password.map(str::to_owned),
        remove_password: password.is_none(),
        ..Default::default()
    });
    admin.security().update_user(request).await.unwrap();
}

/// A closed cluster, a connection without a certificate, and the secret of an ordinary token of `app`.
async fn stage() -> (Stage, Client, String) {
    let stage = closed_stage(&[]).await;
    set_password(&stage, Some("right")).await;
    let admin = stage.broker.admin_caller();
    let created = stage.broker.create_token(&admin, app(), None).await;
    let (client, token) = (Client::with(&stage, None), created.unwrap().1);
    (stage, client, token.expose().to_owned())
}

async fn create(client: &Client, header: &str) -> Result<v1::CreateSessionResponse, Status> {
    let request = authorized(client, header, v1::CreateSessionRequest {});
    Ok(client
        .security()
        .create_session(request)
        .await?
        .into_inner())
}

async fn logs_in(client: &Client, secret: &str) -> bool {
    let request = authorized(client, &bearer(secret), v1::WhoAmIRequest {});
    match client.security().who_am_i(request).await {
        Ok(answer) => answer.into_inner().principal == "User:app",
        refused => {
            assert_eq!(reason(refused), "NOT_PROVEN");
            false
        }
    }
}

#[tokio::test]
async fn a_session_is_a_listed_token_for_twelve_hours() {
    let (stage, client, _) = stage().await;
    let session = create(&client, PASSWORD).await.unwrap();
    assert!(logs_in(&client, &session.secret).await);
    let token = session.token.unwrap();
    assert_eq!(token.expires_ms, Some(token.created_ms + 12 * 3_600_000));
    let admin = Client::admin(&stage);
    let request = admin.request(v1::ListTokensRequest::default());
    let listed = admin.security().list_tokens(request).await.unwrap();
    let mut listed = listed.into_inner().tokens;
    assert_eq!(listed.len(), 2);
    listed.retain(|token| token.is_session);
    assert_eq!(listed, [token]);
}

#[tokio::test]
async fn the_session_of_a_token_does_not_outlive_it() {
    let (stage, client, _) = stage().await;
    let (admin, hour) = (stage.broker.admin_caller(), Duration::from_secs(3_600));
    let created = stage.broker.create_token(&admin, app(), Some(hour)).await;
    let (record, token) = created.unwrap();
    let session = create(&client, &bearer(token.expose())).await.unwrap();
    let expires_ms = record.expires.map(|at| at.as_millis());
    assert_eq!(session.token.unwrap().expires_ms, expires_ms);
    assert!(!session.secret.contains(token.expose()));
    assert!(logs_in(&client, &session.secret).await);
    let (without_parent, _) = session.secret.split_once('.').unwrap();
    assert!(!logs_in(&client, without_parent).await);
    change(&stage, AccessChange::DeleteToken(record.id())).await;
    assert!(!logs_in(&client, &session.secret).await);
}

#[tokio::test]
async fn neither_a_session_nor_a_certificate_creates_a_session() {
    let (stage, client, token) = stage().await;
    for header in [PASSWORD, &bearer(&token)] {
        let secret = create(&client, header).await.unwrap().secret;
        assert_eq!(
            reason(create(&client, &bearer(&secret)).await),
            "NOT_ALLOWED"
        );
    }
    for other in [Client::app(&stage), Client::admin(&stage)] {
        let request = other.request(v1::CreateSessionRequest {});
        assert_eq!(
            reason(other.security().create_session(request).await),
            "NOT_ALLOWED"
        );
    }
    // An open cluster serves a wrong password as anonymous.
    let open = open_stage(&[]).await;
    let refused = create(&Client::with(&open, None), PASSWORD).await;
    assert_eq!(reason(refused), "NOT_PROVEN");
}

#[tokio::test]
async fn a_changed_or_removed_password_ends_the_sessions_but_not_the_tokens() {
    let (stage, client, token) = stage().await;
    for next in [Some("right"), None] {
        let session = create(&client, PASSWORD).await.unwrap();
        assert!(logs_in(&client, &session.secret).await);
        set_password(&stage, next).await;
        assert!(!logs_in(&client, &session.secret).await);
        assert!(logs_in(&client, &token).await);
    }
}

#[tokio::test]
async fn the_seventeenth_session_ends_the_first() {
    let (_stage, client, _) = stage().await;
    let mut secrets = Vec::new();
    for _ in 0..17 {
        secrets.push(create(&client, PASSWORD).await.unwrap().secret);
    }
    for (number, secret) in secrets.iter().enumerate() {
        assert_eq!(logs_in(&client, secret).await, number > 0);
    }
}

#[tokio::test]
async fn deleting_ends_only_a_session_of_the_caller() {
    let (stage, client, token) = stage().await;
    let session = create(&client, PASSWORD).await.unwrap().secret;
    let admin = Client::admin(&stage);
    for (caller, secret, ends) in [
        (&admin, session.as_str(), false),
        (&client, token.as_str(), false),
        (&client, "nonsense", false),
        (&client, session.as_str(), true),
    ] {
        let secret = secret.to_owned();
        let request = authorized(
            caller,
            &bearer(&session),
            v1::DeleteSessionRequest { secret },
        );
        caller.security().delete_session(request).await.unwrap();
        assert_eq!(logs_in(&client, &session).await, !ends);
    }
    assert!(logs_in(&client, &token).await);
}

#[tokio::test]
async fn a_session_that_ends_while_a_list_is_filtered_gets_an_error_and_no_shorter_list() {
    // With these hidden topics before it, the list yields before it reaches the visible one.
    let stage = closed_stage(&["a", "b", "c"]).await;
    for polls in 1.. {
        set_rules(
            &stage,
            &[rule(Operation::Describe, ResourceType::Topic, FOUND)],
        )
        .await;
        let client = Client::app(&stage);
        let mut topics = client.topics();
        let mut listing =
            std::pin::pin!(topics.list_topics(client.request(v1::ListTopicsRequest {
                page_size: 1,
                ..Default::default()
            })));
        for _ in 0..polls {
            if let std::task::Poll::Ready(listed) = futures_util::poll!(&mut listing) {
                assert_eq!(listed.unwrap().into_inner().topics.len(), 1);
                assert!(polls > 1, "the list has never waited");
                return;
            }
            tokio::task::yield_now().await;
        }
        change(&stage, AccessChange::DeleteUser(app())).await;
        match listing.await {
            Ok(listed) => assert_eq!(listed.into_inner().topics.len(), 1, "after {polls} polls"),
            refused => assert_eq!(reason(refused), "NOT_PROVEN"),
        }
        let again = UserChange::new(app(), UserExpectation::Missing);
        change(&stage, AccessChange::PutUser(again)).await;
    }
}
