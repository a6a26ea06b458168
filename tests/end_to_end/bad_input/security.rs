//! How to provoke the table's lines about logins, rights and users.

use rpc::v1::{CreateCertificateRequest, CreateUserRequest, DeleteTokenRequest, DeleteUserRequest};
use strandline_tests::harness::SecuredBroker;

use super::provocations::Provoke;
use super::stage::{Seen, Stage};

const LIST: [&str; 3] = ["topic", "list", "--json"];

/// Each row's description and the function that provokes it.
pub(super) const PROVOCATIONS: &[(&str, Provoke)] = &[
    (
        "a closed cluster is called without credentials, or with wrong ones",
        |_| {
            let secured = SecuredBroker::with(&[]);
            secured.add_user("app");
            secured.admin("security user password app");
            vec![
                Seen::of_command(secured.broker.strand(&LIST)),
                Seen::of_command(secured.strand_as("app", "topic list --json", b"")),
            ]
        },
    ),
    (
        "no rule allows the call; `remedy` is the command that would",
        |_| {
            let secured = SecuredBroker::with(&[]);
            secured.add_user("app");
            let lines = ["topic create new --json", "security user list --json"];
            let refused = |line| Seen::of_command(secured.strand_as("app", line, b""));
            lines.map(refused).into()
        },
    ),
    ("a plaintext call to a broker with `--require-tls`", |_| {
        let secured = SecuredBroker::with(&["--require-tls"]);
        vec![Seen::of_command(secured.broker.strand(&LIST))]
    }),
    ("a user that does not exist", |stage| {
        let name = "missing".to_owned();
        let delete = DeleteUserRequest { name };
        vec![
            stage.call(|mut api| async move { api.security.delete_user(delete).await }),
            stage.command(&["security", "token", "create", "missing"], b""),
        ]
    }),
    ("a user that exists already is added", |stage| {
        let add = ["security", "user", "add", "twice", "--no-password"];
        stage.broker.strand(&add).ok();
        vec![add_user(stage, "twice", 0), stage.command(&add, b"")]
    }),
    ("a token that does not exist is revoked", |stage| {
        const ID: &str = "0123456789abcdef";
        let revoke = DeleteTokenRequest { id: ID.to_owned() };
        vec![
            stage.call(|mut api| async move { api.security.delete_token(revoke).await }),
            stage.command(&["security", "token", "revoke", ID], b""),
        ]
    }),
    (
        "more users, rules, tokens, quotas or roles of one user than the limit; the error names it",
        |stage| vec![add_user(stage, "busy", 33)],
    ),
    (
        "signing a certificate, or closing a cluster of several brokers, without the cluster key",
        |stage| {
            let add = ["security", "user", "add", "signed", "--no-password"];
            stage.broker.strand(&add).ok();
            let sign = CreateCertificateRequest {
                user: "signed".to_owned(),
                lifetime_ms: None,
            };
            vec![
                stage.call(|mut api| async move { api.security.create_certificate(sign).await }),
                stage.command(&["security", "cert", "signed"], b""),
            ]
        },
    ),
];

fn add_user(stage: &Stage, name: &str, roles: u32) -> Seen {
    let request = CreateUserRequest {
        name: name.to_owned(),
        password: None,
        roles: (0..roles).map(|number| format!("role-{number}")).collect(),
    };
    stage.call(|mut api| async move { api.security.create_user(request).await })
}
