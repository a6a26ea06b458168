use model::Timestamp;
use model::access::{
    AccessRule, Operation, PatternType, Permission, QuotaChange, QuotaEntity, QuotaKey, QuotaName,
    QuotaRate, ResourceType, RoleName, ScramCredential, ScramMechanism, TokenId, UserName,
};
use rand::Rng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

use super::{AccessChange, AccessRefusal, TokenRecord, UserChange, UserExpectation};
use crate::apply::tests::refused;
use crate::{ClusterState, Command, CommandReply, MetadataRefusal};

pub(crate) mod amqp_accounts;
mod authorize;
mod changes;
mod quotas;
mod sessions;

pub(crate) fn user(name: &str) -> UserName {
    UserName::new(name).unwrap()
}

/// A topic rule, as in `allow User:app read orders*`.
pub(crate) fn rule(text: &str) -> AccessRule {
    let words: Vec<&str> = text.split(' ').collect();
    let (name, pattern) = match words[3].strip_suffix('*') {
        None | Some("") => (words[3], PatternType::Literal),
        Some(prefix) => (prefix, PatternType::Prefixed),
    };
    AccessRule {
        grantee: words[1].parse().unwrap(),
        resource_type: ResourceType::Topic,
        pattern,
        name: name.to_owned(),
        host: None,
        operation: words[2].parse().unwrap(),
        permission: words[0].parse().unwrap(),
    }
}

/// A produce quota. `*` is the default, `-` an absent part, and the rate 0 a removal.
pub(crate) fn quota(user: &str, client_id: &str, rate: f64) -> QuotaChange {
    let [user, client_id] = [user, client_id].map(|name| match name {
        "-" => None,
        "*" => Some(QuotaName::Default),
        _ => Some(QuotaName::Named(name.to_owned())),
    });
    QuotaChange {
        entity: QuotaEntity { user, client_id },
        key: QuotaKey::ProduceBytes,
        rate: QuotaRate::new(rate),
    }
}

pub(crate) fn token(id: u64, owner: &str, created: i64, expires: Option<i64>) -> TokenRecord {
    let mut digest = [0xdd; 32];
    digest[..8].copy_from_slice(&id.to_be_bytes());
    TokenRecord {
        digest,
        user: user(owner),
        created: Timestamp::from_millis(created),
        expires: expires.map(Timestamp::from_millis),
    }
}

pub(crate) fn with_password(name: &str, expect: UserExpectation, byte: u8) -> UserChange {
    let credential = ScramCredential {
        mechanism: ScramMechanism::Sha256,
        iterations: 4096,
        salt: vec![byte; 16],
        stored_key: vec![byte; 32],
        server_key: vec![byte + 1; 32],
    };
    UserChange {
        set: vec![credential],
        ..UserChange::new(user(name), expect)
    }
}

pub(crate) fn add_user(name: &str) -> AccessChange {
    AccessChange::PutUser(UserChange::new(user(name), UserExpectation::Missing))
}

pub(crate) fn add(add: Vec<AccessRule>) -> AccessChange {
    let remove = Vec::new();
    AccessChange::UpdateRules { add, remove }
}

/// Applies a change that must be accepted, and returns how much it added and removed.
pub(crate) fn change(state: &mut ClusterState, change: AccessChange) -> (u64, u64) {
    match state.apply(&Command::ChangeAccess(change)).unwrap().answer {
        CommandReply::AccessChanged { added, removed } => (added, removed),
        other => panic!("unexpected answer {other:?}"),
    }
}

/// Applies a change that must be refused, and checks that nothing has changed.
fn refusal(state: &mut ClusterState, change: AccessChange) -> AccessRefusal {
    match refused(state, &Command::ChangeAccess(change)) {
        MetadataRefusal::Access(refusal) => refusal,
        other => panic!("unexpected refusal {other:?}"),
    }
}

fn pick<T: Copy>(rng: &mut StdRng, choices: &[T]) -> T {
    *choices.choose(rng).unwrap()
}

/// One of few rules, so that they overlap. Names have one to three letters of `a` and `b`.
fn some_rule(rng: &mut StdRng) -> AccessRule {
    use Operation::{All, AlterConfigs, Describe, DescribeConfigs, Read};
    let grantees = [
        "User:a",
        "User:a",
        "User:b",
        "Role:a",
        "User:*",
        "User:ANONYMOUS",
    ];
    let length: usize = rng.random_range(0..4);
    let name: String = (0..length).map(|_| pick(rng, &['a', 'b'])).collect();
    let name = if name.is_empty() {
        "*".to_owned()
    } else {
        name
    };
    let (topic, allow) = (ResourceType::Topic, Permission::Allow);
    AccessRule {
        grantee: pick(rng, &grantees).parse().unwrap(),
        resource_type: pick(rng, &[topic, topic, topic, ResourceType::Group]),
        pattern: match name == "*" {
            true => PatternType::Literal,
            false => pick(rng, PatternType::ALL),
        },
        name,
        host: rng.random_bool(0.2).then(|| [10, 0, 0, 1].into()),
        operation: pick(
            rng,
            &[All, All, Read, Describe, AlterConfigs, DescribeConfigs],
        ),
        permission: pick(rng, &[allow, allow, Permission::Deny]),
    }
}

/// A change that may well be accepted.
pub(crate) fn next_change(rng: &mut StdRng) -> AccessChange {
    let name = pick(rng, &["a", "b"]);
    let id: u64 = rng.random_range(0..4);
    match rng.random_range(0..11) {
        0 => AccessChange::SetClosed(rng.random()),
        1 | 2 => {
            let mut put = with_password(name, UserExpectation::Either, rng.random_range(0..2));
            let role = RoleName::new("a").unwrap();
            match rng.random_bool(0.7) {
                true => put.add_roles.push(role),
                false => put.remove_roles.push(role),
            }
            AccessChange::PutUser(put)
        }
        3 => AccessChange::DeleteUser(user(name)),
        4 => {
            let (created, expires) = (rng.random_range(0..6), rng.random_range(2..9));
            AccessChange::CreateToken(token(id, name, created, Some(expires)))
        }
        5 => AccessChange::DeleteToken(TokenId(id)),
        6 => {
            let one = |_| quota(name, pick(rng, &["-", "*"]), pick(rng, &[0.0, 1.0, 2.0]));
            AccessChange::UpdateQuotas((0..3).map(one).collect())
        }
        7 | 8 => AccessChange::CreateSession {
            token: token(id, name, rng.random_range(0..6), Some(7)),
            password_serial: rng.random_range(1..6),
        },
        _ => AccessChange::UpdateRules {
            add: (0..3).map(|_| some_rule(rng)).collect(),
            remove: vec![some_rule(rng)],
        },
    }
}
