//! Access commands and refusals with any content.

use std::net::IpAddr;

use model::access::{
    AccessRule, Grantee, Operation, PatternType, Permission, QuotaChange, QuotaEntity, QuotaKey,
    QuotaName, QuotaRate, ResourceType, RoleName, ScramCredential, ScramMechanism, TokenId,
    UserName,
};
use model::{ClusterId, Timestamp};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;

use crate::access::{AccessChange, AccessRefusal, TokenRecord, UserChange, UserExpectation};
use crate::command::{Command, FormCluster};
use crate::limits::ClusterLimits;

fn user() -> impl Strategy<Value = UserName> {
    "[a-zé:= ]{1,8}".prop_map(|name| UserName::new(&name).unwrap())
}

fn role() -> impl Strategy<Value = RoleName> {
    "[a-zé:= ]{1,8}".prop_map(|name| RoleName::new(&name).unwrap())
}

fn rule() -> impl Strategy<Value = AccessRule> {
    let grantee = prop_oneof![
        Just(Grantee::Everyone),
        Just(Grantee::Anonymous),
        user().prop_map(Grantee::User),
        role().prop_map(Grantee::Role),
    ];
    let parts = (
        grantee,
        select(ResourceType::ALL),
        select(PatternType::ALL),
        ".{0,8}",
        any::<Option<IpAddr>>(),
        select(Operation::ALL),
        select(Permission::ALL),
    );
    parts.prop_map(
        |(grantee, resource_type, pattern, name, host, operation, permission)| AccessRule {
            grantee,
            resource_type,
            pattern,
            name,
            host,
            operation,
            permission,
        },
    )
}

fn credential() -> impl Strategy<Value = ScramCredential> {
    let bytes = || vec(any::<u8>(), 0..8);
    let mechanism = select(ScramMechanism::ALL);
    (mechanism, any::<u32>(), bytes(), bytes(), bytes()).prop_map(
        |(mechanism, iterations, salt, stored_key, server_key)| ScramCredential {
            mechanism,
            iterations,
            salt,
            stored_key,
            server_key,
        },
    )
}

fn user_change() -> impl Strategy<Value = UserChange> {
    let expect = select(vec![
        UserExpectation::Missing,
        UserExpectation::Existing,
        UserExpectation::Either,
    ]);
    let set = vec(credential(), 0..3);
    let remove = vec(select(ScramMechanism::ALL), 0..3);
    let roles = || vec(role(), 0..3);
    (user(), expect, set, remove, roles(), roles()).prop_map(
        |(name, expect, set, remove, add_roles, remove_roles)| UserChange {
            name,
            expect,
            set,
            remove,
            add_roles,
            remove_roles,
        },
    )
}

fn token() -> impl Strategy<Value = TokenRecord> {
    let time = || any::<i64>().prop_map(Timestamp::from_millis);
    (any::<[u8; 32]>(), user(), time(), option::of(time())).prop_map(
        |(digest, user, created, expires)| TokenRecord {
            digest,
            user,
            created,
            expires,
        },
    )
}

fn quota_name() -> impl Strategy<Value = Option<QuotaName>> {
    option::of(prop_oneof![
        Just(QuotaName::Default),
        ".{0,8}".prop_map(QuotaName::Named)
    ])
}

fn quota() -> impl Strategy<Value = QuotaChange> {
    let rate = any::<f64>().prop_map(QuotaRate::new);
    (quota_name(), quota_name(), select(QuotaKey::ALL), rate).prop_map(
        |(user, client_id, key, rate)| QuotaChange {
            entity: QuotaEntity { user, client_id },
            key,
            rate,
        },
    )
}

pub(super) fn any_access_command() -> BoxedStrategy<Command> {
    let change = prop_oneof![
        any::<bool>().prop_map(AccessChange::SetClosed),
        user_change().prop_map(AccessChange::PutUser).boxed(),
        user().prop_map(AccessChange::DeleteUser),
        token().prop_map(AccessChange::CreateToken).boxed(),
        (token(), any::<u64>())
            .prop_map(|(token, password_serial)| AccessChange::CreateSession {
                token,
                password_serial
            })
            .boxed(),
        any::<u64>().prop_map(|id| AccessChange::DeleteToken(TokenId(id))),
        (vec(rule(), 0..3), vec(rule(), 0..3))
            .prop_map(|(add, remove)| AccessChange::UpdateRules { add, remove }),
        vec(quota(), 0..3).prop_map(AccessChange::UpdateQuotas),
    ];
    let form = any::<([u8; 16], u32)>().prop_map(|(cluster, initial_brokers)| FormCluster {
        cluster: ClusterId::from_bytes(cluster),
        initial_brokers,
        limits: ClusterLimits::default(),
    });
    prop_oneof![
        7 => change.prop_map(Command::ChangeAccess),
        1 => form.prop_map(Command::FormClosedCluster),
    ]
    .boxed()
}

pub(super) fn any_access_refusal() -> impl Strategy<Value = AccessRefusal> {
    prop_oneof![
        user().prop_map(AccessRefusal::UnknownUser),
        user().prop_map(AccessRefusal::UserExists),
        any::<u64>().prop_map(|id| AccessRefusal::UnknownToken(TokenId(id))),
        (".{0,8}", any::<u64>()).prop_map(|(what, limit)| AccessRefusal::TooMany { what, limit }),
        ".{0,8}".prop_map(|reason| AccessRefusal::Invalid { reason }),
    ]
}
