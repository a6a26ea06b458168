//! Versions 8, 10 and 13: golden bytes, and the snapshots that are refused.

use std::sync::Arc;

use model::access::{AccessRule, ScramMechanism, TokenId};

use super::golden::{id, list, number, text};
use crate::access::tests::amqp_accounts::imported;
use crate::access::tests::{add, add_user, change, quota, rule, token, user, with_password};
use crate::access::{AccessChange, AccessRefusal, AccessState, UserChange, UserExpectation};
use crate::apply::tests::{cluster_id, cluster_of};
use crate::command::{Command, FormCluster, UpdateBrokerConfigs};
use crate::format::{DecodeError, decode_answer, encode_answer};
use crate::limits::ClusterLimits;
use crate::outcome::CommandReply;
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;

fn bytes(bytes: &[u8]) -> Vec<u8> {
    let length = u32::try_from(bytes.len()).unwrap().to_le_bytes();
    [&b"b"[..], &length, bytes].concat()
}

fn absent() -> Vec<u8> {
    b"-".to_vec()
}

fn message(kind: u8, item: &[u8]) -> Vec<u8> {
    [&[b'S', b'M', kind, 8][..], item].concat()
}

fn form_closed() -> Command {
    Command::FormClosedCluster(FormCluster {
        cluster: cluster_id(),
        initial_brokers: 1,
        limits: ClusterLimits::default(),
    })
}

fn identity() -> Vec<u8> {
    let limits = [10_000, 200_000, 100_000, 100].map(number);
    list(&[id(0xc1), number(1), list(&limits)])
}

fn credential_item() -> Vec<u8> {
    let [salt, stored, server] = [bytes(&[7; 16]), bytes(&[7; 32]), bytes(&[8; 32])];
    list(&[number(1), number(4096), salt, stored, server])
}

fn token_item() -> Vec<u8> {
    let mut digest = [0xdd; 32];
    digest[..8].copy_from_slice(&[0, 0, 0, 0, 0, 0, 0, 5]);
    list(&[bytes(&digest), text("app"), number(10), number(20)])
}

fn rule_item() -> Vec<u8> {
    list(&[
        text("User:app"),
        number(2),
        number(4),
        text("or"),
        bytes(&[10, 0, 0, 1]),
        number(3),
        number(3),
    ])
}

fn entity_item() -> Vec<u8> {
    list(&[list(&[number(1), text("app")]), list(&[number(2)])])
}

/// 1.0 as a double.
const RATE: u64 = 0x3ff0_0000_0000_0000;

/// A change of each kind that adds something, with its code and fields.
fn additions() -> [(AccessChange, Vec<u8>); 4] {
    let put = UserChange {
        remove: vec![ScramMechanism::Sha512],
        add_roles: vec!["r".parse().unwrap()],
        ..with_password("app", UserExpectation::Missing, 7)
    };
    let put_item = list(&[
        text("app"),
        list(&[number(1)]),
        list(&[credential_item()]),
        list(&[number(2)]),
        list(&[text("r")]),
        list(&[]),
    ]);
    let from_host = AccessRule {
        host: Some([10, 0, 0, 1].into()),
        ..rule("allow User:app read or*")
    };
    let quota_item = list(&[entity_item(), number(1), number(RATE)]);
    [
        (AccessChange::PutUser(put), list(&[number(2), put_item])),
        (
            AccessChange::CreateToken(token(5, "app", 10, Some(20))),
            list(&[number(4), token_item()]),
        ),
        (
            AccessChange::UpdateQuotas(vec![quota("app", "*", 1.0)]),
            list(&[number(6), list(&[quota_item])]),
        ),
        (
            add(vec![from_host]),
            list(&[number(7), list(&[rule_item()]), list(&[])]),
        ),
    ]
}

fn populated() -> ClusterState {
    let mut state = ClusterState::new();
    state.apply(&form_closed()).unwrap();
    for (addition, _) in additions() {
        change(&mut state, addition);
    }
    state
}

#[test]
fn access_commands_have_these_bytes() {
    let others = [
        (AccessChange::SetClosed(true), list(&[number(1), number(1)])),
        (
            AccessChange::DeleteUser(user("app")),
            list(&[number(3), text("app")]),
        ),
        (
            AccessChange::DeleteToken(TokenId(5)),
            list(&[number(5), number(5)]),
        ),
    ];
    let changes = additions().into_iter().chain(others);
    let commands =
        changes.map(|(change, item)| (Command::ChangeAccess(change), list(&[number(19), item])));
    for (command, item) in commands.chain([(form_closed(), list(&[number(18), identity()]))]) {
        let mut wanted = message(b'C', &item);
        assert_eq!(command.encode().unwrap(), wanted);
        assert_eq!(Command::decode(&wanted), Ok(command));
        wanted[3] = 7;
        assert!(Command::decode(&wanted).is_err());
    }
}

#[test]
fn access_answers_and_refusals_have_these_bytes() {
    let (added, removed) = (2, 3);
    let changed = list(&[number(16), number(2), number(3)]);
    let unknown = list(&[number(41), list(&[number(1), text("app")])]);
    let refusal = MetadataRefusal::Access(AccessRefusal::UnknownUser(user("app")));
    for (answer, item) in [
        (
            Ok(CommandReply::AccessChanged { added, removed }),
            list(&[number(0), changed]),
        ),
        (Err(refusal), list(&[number(1), unknown])),
    ] {
        let wanted = message(b'A', &item);
        assert_eq!(encode_answer(&answer), wanted);
        assert_eq!(decode_answer(&wanted), Ok(answer));
    }
}

/// The snapshot of [`populated`]; in version 10 its token is a session.
fn snapshot(version: u8) -> Vec<u8> {
    let record = list(&[
        number(2),
        number(2),
        list(&[credential_item()]),
        list(&[text("r")]),
    ]);
    let rates = list(&[list(&[number(1), number(RATE)])]);
    let mut access = vec![
        number(1),
        number(5),
        list(&[list(&[text("app"), record])]),
        list(&[token_item()]),
        list(&[rule_item()]),
        list(&[list(&[entity_item(), rates])]),
    ];
    if version == 10 {
        access.push(list(&[list(&[text("app"), list(&[number(5)])])]));
    }
    let mut state = vec![
        identity(),
        list(&[]),
        list(&[]),
        number(1),
        list(&[]),
        list(&[]),
        number(0),
        absent(),
        list(&access),
    ];
    if version == 10 {
        state.push(absent());
    }
    [&[b'S', b'M', b'S', version][..], &list(&state)].concat()
}

#[test]
fn a_snapshot_with_access_control_has_these_bytes() {
    let wanted = snapshot(8);
    assert_eq!(populated().encode_snapshot(), wanted);
    assert_eq!(ClusterState::decode_snapshot(&wanted), Ok(populated()));
}

fn session() -> AccessChange {
    AccessChange::CreateSession {
        token: token(5, "app", 10, Some(20)),
        password_serial: 2,
    }
}

/// Like [`populated`], with a session in place of the token.
fn with_session() -> ClusterState {
    let mut state = ClusterState::new();
    state.apply(&form_closed()).unwrap();
    let [(put, _), _, (quota, _), (rule, _)] = additions();
    for addition in [put, session(), quota, rule] {
        change(&mut state, addition);
    }
    state
}

#[test]
fn a_session_has_these_bytes_and_no_older_version() {
    let command = Command::ChangeAccess(session());
    let item = list(&[number(19), list(&[number(8), token_item(), number(2)])]);
    let mut wanted = [&b"SMC\x0a"[..], &item].concat();
    assert_eq!(command.encode().unwrap(), wanted);
    assert_eq!(Command::decode(&wanted), Ok(command));
    wanted[3] = 9;
    assert!(Command::decode(&wanted).is_err());

    let mut wanted = snapshot(10);
    assert_eq!(with_session().encode_snapshot(), wanted);
    assert_eq!(ClusterState::decode_snapshot(&wanted), Ok(with_session()));
    wanted[3] = 9;
    assert!(ClusterState::decode_snapshot(&wanted).is_err());
}

#[test]
fn version_10_outlasts_the_last_session_because_the_log_still_holds_it() {
    let mut state = with_session();
    change(&mut state, AccessChange::DeleteToken(TokenId(5)));
    let restored = ClusterState::decode_snapshot(&state.encode_snapshot()).unwrap();
    assert_eq!(restored.least_version(), 10);
    assert_eq!(restored, state);
}

#[test]
fn version_8_is_written_permanently_once_security_is_used() {
    let mut state = cluster_of(1);
    let configs = Command::UpdateBrokerConfigs(UpdateBrokerConfigs {
        broker: None,
        set: [("rate".to_owned(), "5".to_owned())].into(),
        remove: [].into(),
    });
    let delete = Command::ChangeAccess(AccessChange::DeleteUser(user("app")));
    for (command, version) in [
        (delete.clone(), 6),
        (configs, 7),
        (Command::ChangeAccess(add_user("app")), 8),
        (delete, 8),
    ] {
        assert_eq!(state.apply(&command).is_ok(), version > 6);
        let snapshot = state.encode_snapshot();
        assert_eq!([state.least_version(), snapshot[3]], [version; 2]);
        assert_eq!(ClusterState::decode_snapshot(&snapshot).unwrap(), state);
    }
}

#[test]
fn a_snapshot_whose_access_state_contradicts_itself_is_refused() {
    let faults: [fn(&mut AccessState); 7] = [
        |access| access.sessions = Some(Arc::new([(user("app"), vec![TokenId(6)])].into())),
        |access| access.sessions = Some(Arc::new([(user("app"), vec![TokenId(5); 2])].into())),
        |access| access.version = 1,
        |access| access.users = Arc::default(),
        |access| {
            let app = Arc::make_mut(&mut access.users).get_mut(&user("app"));
            app.unwrap().scram[0].iterations = 0;
        },
        |access| Arc::make_mut(&mut access.quotas).entities[0].rates.clear(),
        |access| Arc::make_mut(&mut access.rules).insert(rule("deny User:* all ")),
    ];
    for fault in faults {
        let mut state = populated();
        fault(state.access.as_mut().unwrap());
        assert!(matches!(
            ClusterState::decode_snapshot(&state.encode_snapshot()),
            Err(DecodeError::Inconsistent { .. })
        ));
    }
}

#[test]
fn an_imported_user_has_these_bytes_beside_the_users_of_an_older_snapshot() {
    let command = Command::ChangeAccess(AccessChange::PutAmqpUser(imported(
        5,
        &["t"],
        ["c", "w", "r"],
    )));
    let account = [
        number(1),
        list(&[number(1), number(5), bytes(&[7; 32])]),
        list(&[text("t")]),
        list(&[list(&[text("/"), list(&["c", "w", "r"].map(text))])]),
    ];
    let put = list(&[&[text("app"), list(&[number(3)])][..], &account].concat());
    let mut wanted = [
        &b"SMC\x0d"[..],
        &list(&[number(19), list(&[number(9), put])]),
    ]
    .concat();
    assert_eq!(command.encode().unwrap(), wanted);
    assert_eq!(Command::decode(&wanted).as_ref(), Ok(&command));
    wanted[3] = 12;
    assert!(Command::decode(&wanted).is_err());

    for version in [8, 10] {
        let mut state = ClusterState::decode_snapshot(&snapshot(version)).unwrap();
        change(&mut state, add_user("other"));
        state.apply(&command).unwrap();
        let (mut stored, account) = (state.encode_snapshot().to_vec(), list(&account));
        assert!(stored[3] == 13 && stored.windows(account.len()).any(|part| part == account));
        assert_eq!(ClusterState::decode_snapshot(&stored), Ok(state));
        stored[3] = 12;
        assert!(ClusterState::decode_snapshot(&stored).is_err());
    }
}
