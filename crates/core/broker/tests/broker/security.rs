//! Logins, rights and quotas on one broker, and what their tests share.

mod logins;
mod plaintext;
mod quotas;
mod rights;
mod stored_rules;

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use broker::{
    AccessChange, AccessChanged, Broker, Caller, ClientOrigin, LoginError, SaslStep,
    SecuritySettings, UserChange, UserExpectation,
};
use broker_fixture::Node;
use model::Timestamp;
use model::access::{
    AccessRule, ClientCertificate, FindingKind, Operation, PatternType, Permission, ResourceType,
    Secret, UserName,
};

pub(crate) fn with_key(assume_closed: bool) -> SecuritySettings {
    SecuritySettings {
        has_cluster_key: true,
        assume_closed,
        session_lifetime_max: None,
    }
}

async fn start(security: SecuritySettings) -> Node {
    crate::node_with(|it| it.security = security).await
}

pub(crate) fn user(name: &str) -> UserName {
    UserName::new(name).unwrap()
}

pub(crate) fn origin(is_encrypted: bool) -> ClientOrigin {
    ClientOrigin {
        listener: "kafka",
        host: "::ffff:192.0.2.1".parse().unwrap(),
        is_encrypted,
        certificate: None,
    }
}

/// A client with a certificate of the operator's CA.
pub(crate) fn certified(name: &str) -> ClientOrigin {
    certified_until(name, Timestamp::from_millis(i64::MAX))
}

fn certified_until(name: &str, expires: Timestamp) -> ClientOrigin {
    let name = user(name);
    let serial = None;
    ClientOrigin {
        certificate: Some(ClientCertificate::User {
            name,
            serial,
            expires,
        }),
        ..origin(true)
    }
}

pub(crate) async fn change(broker: &Arc<Broker>, change: AccessChange) -> AccessChanged {
    let admin = broker.admin_caller();
    broker.change_access(&admin, change).await.unwrap()
}

/// Creates a user, or sets its password.
pub(crate) async fn put_user(broker: &Arc<Broker>, name: &str, password: Option<&str>) {
    let mut put = UserChange::new(user(name), UserExpectation::Either);
    if let Some(password) = password {
        let credentials = broker.password_credentials(Secret::new(password));
        put.set = credentials.await.unwrap();
    }
    change(broker, AccessChange::PutUser(put)).await;
}

/// An allow rule on topics; a name with a final `*` is a prefix.
fn allow(grantee: &str, operation: Operation, name: &str) -> AccessRule {
    let (pattern, name) = match name.strip_suffix('*') {
        Some(prefix) if !prefix.is_empty() => (PatternType::Prefixed, prefix),
        _ => (PatternType::Literal, name),
    };
    AccessRule {
        grantee: grantee.parse().unwrap(),
        resource_type: ResourceType::Topic,
        pattern,
        name: name.to_owned(),
        host: None,
        operation,
        permission: Permission::Allow,
    }
}

async fn add_rule(broker: &Arc<Broker>, rule: AccessRule) {
    let add = vec![rule];
    let remove = Vec::new();
    change(broker, AccessChange::UpdateRules { add, remove }).await;
}

/// Logs in by a SASL mechanism that has one message.
async fn sasl(broker: &Arc<Broker>, mechanism: &str, message: &str) -> Result<Caller, LoginError> {
    let mut exchange = broker.sasl(mechanism, &origin(true)).unwrap();
    match exchange.step(message.as_bytes()).await? {
        SaslStep::Done { caller, .. } => Ok(caller),
        SaslStep::Continue(_) => panic!("{mechanism} has one step"),
    }
}

pub(crate) async fn plain(
    broker: &Arc<Broker>,
    name: &str,
    password: &str,
) -> Result<Caller, LoginError> {
    sasl(broker, "PLAIN", &format!("\0{name}\0{password}")).await
}

fn basic(name: &str, password: &str) -> Vec<u8> {
    let encoded = BASE64_STANDARD.encode(format!("{name}:{password}"));
    format!("Basic {encoded}").into_bytes()
}

/// The details and counts of one kind of finding.
fn findings(broker: &Broker, kind: FindingKind) -> Vec<(String, u64)> {
    let all = broker.findings().findings.into_iter();
    let of_kind = all.filter(|finding| finding.kind == kind);
    of_kind
        .map(|finding| (finding.detail, finding.count))
        .collect()
}
