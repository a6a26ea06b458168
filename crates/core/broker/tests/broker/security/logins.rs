use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use broker::{AccessChange, Broker, Caller, HeaderLogins, LoginError, SaslStep, SecuritySettings};
use broker_fixture::START;
use credentials::{JwtSettings, JwtVerifier};
use futures_util::future::join_all;
use model::access::{ClientCertificate, FindingKind, Operation, Principal, Resource};
use ring::signature::{Ed25519KeyPair, KeyPair};
use ring::{digest, hmac, pbkdf2};

use super::{
    basic, certified, certified_until, change, findings, origin, plain, put_user, sasl, start,
    user, with_key,
};

const MINUTE: Duration = Duration::from_secs(60);

fn app() -> Principal {
    Principal::User(user("app"))
}

fn has_ended(caller: &Caller) -> bool {
    matches!(
        caller.for_request("Fetch"),
        Err(LoginError::SessionEnded { .. })
    )
}

async fn bearer(broker: &Arc<Broker>, token: &str) -> Result<Caller, LoginError> {
    let message = format!("n,,\x01auth=Bearer {token}\x01\x01");
    sasl(broker, "OAUTHBEARER", &message).await
}

/// A client's SCRAM-SHA-256 exchange: the salt that it is shown, and the outcome.
async fn scram(
    broker: &Arc<Broker>,
    name: &str,
    password: &str,
) -> (Vec<u8>, Result<Caller, LoginError>) {
    let mut exchange = broker.sasl("SCRAM-SHA-256", &origin(false)).unwrap();
    let bare = format!("n={name},r=nonce");
    let first = format!("n,,{bare}");
    let Ok(SaslStep::Continue(challenge)) = exchange.step(first.as_bytes()).await else {
        panic!("every name gets a challenge");
    };
    let challenge = String::from_utf8(challenge).unwrap();
    let fields: Vec<&str> = challenge.split(',').map(|field| &field[2..]).collect();
    let salt = BASE64_STANDARD.decode(fields[1]).unwrap();
    let iterations: NonZeroU32 = fields[2].parse().unwrap();
    let algorithm = pbkdf2::PBKDF2_HMAC_SHA256;
    let mut salted = [0; 32];
    pbkdf2::derive(
        algorithm,
        iterations,
        &salt,
        password.as_bytes(),
        &mut salted,
    );
    let sign = |key: &[u8], text: &str| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes())
    };
    let key = sign(&salted, "Client Key");
    let unsigned = format!("c=biws,r={}", fields[0]);
    let stored = digest::digest(&digest::SHA256, key.as_ref());
    let signature = sign(stored.as_ref(), &format!("{bare},{challenge},{unsigned}"));
    let pairs = key.as_ref().iter().zip(signature.as_ref());
    let proof: Vec<u8> = pairs.map(|(left, right)| left ^ right).collect();
    let last = format!("{unsigned},p={}", BASE64_STANDARD.encode(proof));
    let outcome = exchange.step(last.as_bytes()).await.map(|step| match step {
        SaslStep::Done { caller, .. } => caller,
        SaslStep::Continue(_) => panic!("SCRAM has two steps"),
    });
    (salt, outcome)
}

#[tokio::test]
async fn an_unknown_user_looks_like_a_wrong_password() {
    let node = start(with_key(true)).await;
    let broker = &node.broker;
    put_user(broker, "app", Some("right")).await;
    let (salt, caller) = scram(broker, "app", "right").await;
    assert_eq!(*caller.unwrap().principal(), app());
    let (decoy, _) = scram(broker, "ghost", "right").await;
    assert_eq!(decoy.len(), salt.len());
    for (name, salt) in [("app", salt), ("ghost", decoy)] {
        let (shown, outcome) = scram(broker, name, "hunter2").await;
        assert_eq!((shown, outcome.unwrap_err()), (salt, LoginError::Failed));
        let outcome = plain(broker, name, "hunter2").await;
        assert_eq!(outcome.unwrap_err(), LoginError::Failed);
    }
    assert_eq!(findings(broker, FindingKind::FailedLogin).len(), 4);
    assert!(!format!("{:?}", broker.findings()).contains("hunter2"));
    assert!(broker.sasl("PLAIN", &origin(false)).is_none());
    assert!(broker.sasl("OAUTHBEARER", &origin(false)).is_none());
    node.stop().await;
}

#[tokio::test]
async fn a_session_ends_with_what_it_logged_in_by_and_with_its_user() {
    let node = start(with_key(true)).await;
    let broker = &node.broker;
    let admin = node.broker.admin_caller();
    put_user(broker, "app", Some("old")).await;
    let (token, secret) = broker
        .create_token(&admin, user("app"), None)
        .await
        .unwrap();
    let as_other = plain(broker, "other", secret.expose()).await;
    assert_eq!(as_other.unwrap_err(), LoginError::Failed);
    let sessions = [
        plain(broker, "app", "old").await.unwrap(),
        plain(broker, "app", secret.expose()).await.unwrap(),
        bearer(broker, secret.expose()).await.unwrap(),
        broker.caller(&certified("app")),
    ];
    let ended = || sessions.each_ref().map(has_ended);
    assert_eq!(ended(), [false; 4]);
    put_user(broker, "app", Some("new")).await;
    assert_eq!(ended(), [true, false, false, false]);
    change(broker, AccessChange::DeleteToken(token.id())).await;
    assert_eq!(ended(), [true, true, true, false]);
    change(broker, AccessChange::DeleteUser(user("app"))).await;
    put_user(broker, "app", Some("old")).await;
    assert_eq!(ended(), [true; 4]);
    let refused = sessions[3].check(Operation::Read, Resource::topic("orders"));
    assert!(refused.unwrap_err().is_unauthenticated());
    node.stop().await;
}

#[tokio::test]
async fn sessions_expire_with_their_token_and_only_sasl_ones_by_the_setting() {
    let node = start(SecuritySettings {
        session_lifetime_max: Some(2 * MINUTE),
        ..with_key(true)
    })
    .await;
    let broker = &node.broker;
    let admin = node.broker.admin_caller();
    put_user(broker, "app", Some("right")).await;
    let created = broker.create_token(&admin, user("app"), Some(MINUTE)).await;
    let (_, secret) = created.unwrap();
    let logins = HeaderLogins::new(origin(true));
    let header = basic("app", "right");
    let sessions = [
        bearer(broker, secret.expose()).await.unwrap(),
        plain(broker, "app", "right").await.unwrap(),
        logins.caller(broker, Some(&header), "Fetch").await.unwrap(),
    ];
    let lifetimes = sessions.each_ref().map(Caller::session_lifetime);
    assert_eq!(lifetimes, [Some(MINUTE), Some(2 * MINUTE), None]);
    node.clock.advance(MINUTE);
    assert_eq!(sessions.each_ref().map(has_ended), [true, false, false]);
    let late = bearer(broker, secret.expose()).await;
    assert!(matches!(late, Err(LoginError::Rejected { .. })));
    node.clock.advance(MINUTE);
    assert_eq!(sessions.each_ref().map(has_ended), [true, true, false]);
    node.stop().await;
}

#[tokio::test]
async fn a_certificate_counts_once_its_user_exists_and_not_for_a_later_namesake() {
    let node = start(with_key(true)).await;
    let broker = &node.broker;
    let early = broker.caller(&certified("app"));
    assert_eq!(*early.principal(), Principal::Anonymous);
    assert_eq!(findings(broker, FindingKind::FailedLogin).len(), 1);
    put_user(broker, "app", None).await;
    assert_eq!(*early.for_request("Fetch").unwrap().principal(), app());

    let mut own = origin(true);
    own.certificate = Some(ClientCertificate::User {
        name: user("app"),
        serial: broker.user(&user("app")).map(|record| record.serial),
        expires: START.plus(MINUTE),
    });
    assert_eq!(*broker.caller(&own).principal(), app());
    change(broker, AccessChange::DeleteUser(user("app"))).await;
    put_user(broker, "app", None).await;
    let stale = broker.caller(&own).for_request("Fetch").unwrap();
    assert_eq!(*stale.principal(), Principal::Anonymous);
    node.stop().await;
}

#[tokio::test]
async fn a_session_ends_when_its_certificate_expires() {
    let node = start(with_key(true)).await;
    let broker = &node.broker;
    put_user(broker, "app", None).await;
    let from = certified_until("app", START.plus(MINUTE));
    let session = broker.caller(&from);
    let logins = HeaderLogins::new(from);
    let call = logins.caller(broker, None, "Fetch").await.unwrap();
    assert_eq!(*call.principal(), app());
    assert!(!has_ended(&session));
    node.clock.advance(MINUTE);
    assert!(has_ended(&session));
    let call = logins.caller(broker, None, "Fetch").await.unwrap();
    assert_eq!(*call.principal(), Principal::Anonymous);
    node.stop().await;
}

#[tokio::test]
async fn a_jwt_logs_in_an_existing_user_until_it_expires() {
    let node = start(with_key(true)).await;
    let broker = &node.broker;
    let key = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
    let encode = |bytes: &[u8]| BASE64_URL_SAFE_NO_PAD.encode(bytes);
    let expires = START.plus(MINUTE).as_millis() / 1000;
    let claims = format!(r#"{{"iss":"issuer","aud":"strand","sub":"app","exp":{expires}}}"#);
    let signed = [encode(br#"{"alg":"EdDSA"}"#), encode(claims.as_bytes())].join(".");
    let jwt = format!("{signed}.{}", encode(key.sign(signed.as_bytes()).as_ref()));
    let without_keys = bearer(broker, &jwt).await;
    assert!(matches!(without_keys, Err(LoginError::Rejected { .. })));

    let mut requests = broker.jwt_key_requests();
    let (unfetched, _) = tokio::join!(bearer(broker, &jwt), async { drop(requests.recv().await) });
    assert_eq!(unfetched.unwrap_err(), LoginError::Busy);

    let public = encode(key.public_key().as_ref());
    let keys = format!(r#"{{"keys":[{{"kty":"OKP","crv":"Ed25519","x":"{public}"}}]}}"#);
    let settings = JwtSettings {
        issuer: "issuer".to_owned(),
        audience: "strand".to_owned(),
        audience_claim: "aud".to_owned(),
        user_claim: "sub".to_owned(),
    };
    let set_keys = |keys: &str| {
        let verifier = JwtVerifier::new(keys.as_bytes(), settings.clone()).unwrap();
        broker.set_jwt_verifier(Arc::new(verifier));
    };
    let earlier = Ed25519KeyPair::from_seed_unchecked(&[8; 32]).unwrap();
    set_keys(&keys.replace(&public, &encode(earlier.public_key().as_ref())));
    let fetch = async {
        let _waiting = requests.recv().await;
        set_keys(&keys);
    };
    let (without_user, ()) = tokio::join!(bearer(broker, &jwt), fetch);
    assert_eq!(without_user.unwrap_err(), LoginError::Failed);
    put_user(broker, "app", None).await;
    let caller = bearer(broker, &jwt).await.unwrap();
    assert_eq!(*caller.principal(), app());
    node.clock.advance(MINUTE);
    assert!(has_ended(&caller));
    node.stop().await;
}

#[tokio::test]
async fn a_bad_header_is_anonymous_in_an_open_cluster_and_fails_in_a_closed_one() {
    let node = start(with_key(false)).await;
    let broker = &node.broker;
    let header = basic("app", "right");
    let [private, public] = [true, false].map(|tls| HeaderLogins::new(origin(tls)));
    let principal = async |logins: &HeaderLogins| {
        let caller = logins.caller(broker, Some(&header), "Fetch").await;
        caller.map(|caller| caller.principal().clone())
    };
    for _ in 0..3 {
        assert_eq!(principal(&private).await, Ok(Principal::Anonymous));
    }
    let expected = [("authorization header: unknown user `app`".to_owned(), 3)];
    assert_eq!(findings(broker, FindingKind::FailedLogin), expected);
    put_user(broker, "app", Some("right")).await;
    assert_eq!(principal(&private).await, Ok(app()));
    assert_eq!(principal(&public).await, Ok(app()));

    change(broker, AccessChange::SetClosed(true)).await;
    assert_eq!(principal(&private).await, Ok(app()));
    assert_eq!(principal(&public).await, Err(LoginError::NeedsTls));
    let without = private.caller(broker, None, "Fetch").await.unwrap();
    assert_eq!(*without.principal(), Principal::Anonymous);
    put_user(broker, "app", Some("changed")).await;
    assert_eq!(principal(&private).await, Err(LoginError::Failed));
    node.stop().await;
}

#[tokio::test]
async fn more_first_calls_than_the_login_queue_holds_share_one_verification() {
    let node = start(with_key(true)).await;
    put_user(&node.broker, "app", Some("right")).await;
    let logins = HeaderLogins::new(origin(true));
    let header = basic("app", "right");
    let calls = (0..3000).map(|_| logins.caller(&node.broker, Some(&header), "Fetch"));
    for caller in join_all(calls).await {
        assert_eq!(*caller.unwrap().principal(), app());
    }
    node.stop().await;
}

#[tokio::test]
async fn a_basic_header_logs_in_a_user_whose_name_has_colons() {
    let node = start(with_key(true)).await;
    let broker = &node.broker;
    let users = [
        ("team", "a:first"),
        ("team:a", "second"),
        ("urn:x:b", "thi:rd"),
    ];
    for (name, password) in users {
        put_user(broker, name, Some(password)).await;
    }
    let principal = async |name, password| {
        let logins = HeaderLogins::new(origin(true));
        let header = basic(name, password);
        let caller = logins.caller(broker, Some(&header), "Fetch").await;
        caller.map(|caller| caller.principal().clone())
    };
    for (name, password) in users {
        assert_eq!(
            principal(name, password).await,
            Ok(Principal::User(user(name)))
        );
    }
    for (name, password) in [("team:a", "wrong"), ("urn:x", "thi:rd")] {
        assert_eq!(principal(name, password).await, Err(LoginError::Failed));
    }
    node.stop().await;
}
