//! Users, rules and logins for the tests of security.

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use broker::{AccessChange, UserChange, UserExpectation};
use kafka_wire::SecretBytes;
use kafka_wire::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use kafka_wire::messages::sasl_handshake::SaslHandshakeRequest;
use model::access::{
    AccessRule, Grantee, Operation, PatternType, Permission, Resource, Secret, UserName,
};
use model::{Clock, SystemClock};
use ring::{digest, hmac, pbkdf2};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::stage::{Client, Stage};

pub(crate) const PASSWORD: &str = "correct horse";

pub(crate) async fn change(stage: &Stage, change: AccessChange) {
    let admin = stage.broker.admin_caller();
    stage.broker.change_access(&admin, change).await.unwrap();
}

/// Adds a user with [`PASSWORD`] who may do anything to the topic `t`.
pub(crate) async fn add_user(stage: &Stage, name: &str) -> UserName {
    let name = UserName::new(name).unwrap();
    let mut user = UserChange::new(name.clone(), UserExpectation::Missing);
    user.set = stage
        .broker
        .password_credentials(Secret::new(PASSWORD))
        .await
        .unwrap();
    change(stage, AccessChange::PutUser(user)).await;
    let topic = Resource::topic("t");
    let add = vec![AccessRule {
        grantee: Grantee::User(name.clone()),
        resource_type: topic.kind,
        pattern: PatternType::Literal,
        name: topic.name.to_owned(),
        host: None,
        operation: Operation::All,
        permission: Permission::Allow,
    }];
    let remove = Vec::new();
    change(stage, AccessChange::UpdateRules { add, remove }).await;
    name
}

/// Connects over TLS, with the certificate of `user` if there is one.
pub(crate) async fn encrypted(stage: &Stage, user: Option<&UserName>) -> Client {
    let authority = stage.tls.certificate_authority().unwrap();
    let mut roots = RootCertStore::empty();
    roots
        .add(CertificateDer::from_pem_slice(authority.as_bytes()).unwrap())
        .unwrap();
    #[allow(deprecated, reason = "ring has no post-quantum key exchange")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config =
        ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = config.unwrap().with_root_certificates(roots);
    let config = match user {
        None => config.with_no_client_auth(),
        Some(user) => {
            let serial = stage.broker.user(user).unwrap().serial;
            let issued = stage
                .tls
                .user_certificate(user, serial, SystemClock.now(), None);
            let (certificate, key) = issued.unwrap();
            let certificate = CertificateDer::from_pem_slice(certificate.as_bytes()).unwrap();
            let key = PrivateKeyDer::from_pem_slice(key.expose().as_bytes()).unwrap();
            config
                .with_client_auth_cert(vec![certificate], key)
                .unwrap()
        }
    };
    let stream = TcpStream::connect(stage.address).await.unwrap();
    let name = ServerName::try_from("localhost").unwrap();
    let connected = TlsConnector::from(Arc::new(config)).connect(name, stream);
    Client::new(connected.await.unwrap())
}

pub(crate) fn handshake(mechanism: &str) -> SaslHandshakeRequest {
    let mechanism = mechanism.to_owned();
    SaslHandshakeRequest { mechanism }
}

pub(crate) fn token(text: String) -> SaslAuthenticateRequest {
    let auth_bytes = SecretBytes(text.into());
    SaslAuthenticateRequest { auth_bytes }
}

pub(crate) async fn log_in_plain(
    client: &mut Client,
    user: &str,
    password: &str,
) -> SaslAuthenticateResponse {
    assert_eq!(client.ask(&handshake("PLAIN"), 1).await.error_code, 0);
    client.ask(&token(format!("\0{user}\0{password}")), 2).await
}

/// Logs in with SCRAM-SHA-256, in this version of SaslAuthenticate.
pub(crate) async fn log_in_scram(
    client: &mut Client,
    user: &str,
    version: i16,
) -> SaslAuthenticateResponse {
    assert_eq!(
        client.ask(&handshake("SCRAM-SHA-256"), 1).await.error_code,
        0
    );
    let challenge = client.ask(&token(scram_first(user)), version).await;
    assert_eq!(challenge.error_code, 0, "{challenge:?}");
    client
        .ask(&token(scram_final(user, &challenge.auth_bytes.0)), version)
        .await
}

pub(crate) fn scram_first(user: &str) -> String {
    format!("n,,n={user},r=0123456789abcdef")
}

/// The proof of [`PASSWORD`] (RFC 5802 §3).
pub(crate) fn scram_final(user: &str, challenge: &[u8]) -> String {
    let challenge = std::str::from_utf8(challenge).unwrap();
    let field = |name: &str| {
        challenge
            .split(',')
            .find_map(|field| field.strip_prefix(name))
            .unwrap()
    };
    let salt = BASE64_STANDARD.decode(field("s=")).unwrap();
    let salted = salted_password(&salt, field("i=").parse().unwrap());
    let sign = |key: &[u8], text: &str| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes())
    };
    let client_key = sign(&salted, "Client Key");
    let stored_key = digest::digest(&digest::SHA256, client_key.as_ref());
    let last = format!("c=biws,r={}", field("r="));
    let first = scram_first(user).replace("n,,", "");
    let signature = sign(stored_key.as_ref(), &format!("{first},{challenge},{last}"));
    let pairs = client_key.as_ref().iter().zip(signature.as_ref());
    let proof: Vec<u8> = pairs.map(|(key, signature)| key ^ signature).collect();
    format!("{last},p={}", BASE64_STANDARD.encode(proof))
}

/// [`PASSWORD`], salted for SCRAM-SHA-256.
pub(crate) fn salted_password(salt: &[u8], iterations: u32) -> Vec<u8> {
    let (mut salted, iterations) = (vec![0; 32], iterations.try_into().unwrap());
    pbkdf2::derive(
        pbkdf2::PBKDF2_HMAC_SHA256,
        iterations,
        salt,
        PASSWORD.as_bytes(),
        &mut salted,
    );
    salted
}
