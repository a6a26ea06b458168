use model::access::{RoleName, ScramMechanism, TokenId};

use super::{change, refusal, token, user, with_password};
use crate::apply::tests::cluster_of;
use crate::{AccessChange, AccessRefusal, ClusterState, UserChange, UserExpectation};

fn password(name: &str, byte: u8) -> AccessChange {
    AccessChange::PutUser(with_password(name, UserExpectation::Either, byte))
}

/// A session for the user's current password, valid for 100 ms.
fn session(state: &ClusterState, id: u64, name: &str, created: i64) -> AccessChange {
    let record = state.access().unwrap().user(&user(name)).unwrap();
    AccessChange::CreateSession {
        token: token(id, name, created, Some(created + 100)),
        password_serial: record.password_serial,
    }
}

fn sign_in(state: &mut ClusterState, id: u64, name: &str, created: i64) -> (u64, u64) {
    let session = session(state, id, name, created);
    change(state, session)
}

/// Users `a` and `b`, the token 100 of `a`, and the session 200 of `b`.
fn populated() -> ClusterState {
    let mut state = cluster_of(1);
    change(&mut state, password("a", 1));
    change(&mut state, password("b", 1));
    change(
        &mut state,
        AccessChange::CreateToken(token(100, "a", 0, None)),
    );
    sign_in(&mut state, 200, "b", 0);
    state
}

/// The ids of the sessions. Checks that the ordinary token is untouched.
fn sessions(state: &ClusterState) -> Vec<u64> {
    assert_eq!(state.broken_invariant(), None);
    let access = state.access().unwrap();
    let all = access.tokens();
    let (sessions, others): (Vec<_>, Vec<_>) = all.partition(|token| access.is_session(token));
    assert_eq!(others, [&token(100, "a", 0, None)]);
    sessions.iter().map(|token| token.id().0).collect()
}

#[test]
fn the_seventeenth_session_replaces_the_first_whatever_the_clocks_say() {
    let mut state = populated();
    for id in (1..=16_u64).rev() {
        assert_eq!(sign_in(&mut state, id, "a", id.cast_signed()), (1, 0));
    }
    assert_eq!(sign_in(&mut state, 0, "a", 0), (1, 1));
    assert_eq!(sign_in(&mut state, 0, "a", 0), (0, 0));
    assert_eq!(sessions(&state), (0..16).chain([200]).collect::<Vec<u64>>());
}

#[test]
fn sessions_end_with_the_password_but_not_with_a_role() {
    let unchanged = || UserChange::new(user("a"), UserExpectation::Existing);
    let removal = AccessChange::PutUser(UserChange {
        remove: vec![ScramMechanism::Sha256],
        ..unchanged()
    });
    let role = AccessChange::PutUser(UserChange {
        add_roles: vec![RoleName::new("readers").unwrap()],
        ..unchanged()
    });
    for (next, left) in [
        (password("a", 2), vec![200]),
        (removal, vec![200]),
        (role, vec![1, 2, 200]),
        (AccessChange::DeleteToken(TokenId(1)), vec![2, 200]),
        (AccessChange::DeleteUser(user("b")), vec![1, 2]),
    ] {
        let mut state = populated();
        sign_in(&mut state, 1, "a", 0);
        sign_in(&mut state, 2, "a", 0);
        change(&mut state, next);
        assert_eq!(sessions(&state), left);
    }
}

#[test]
fn a_session_for_an_earlier_password_or_user_is_refused() {
    let mut state = populated();
    let late = ["a", "b"].map(|name| session(&state, 1, name, 0));
    change(&mut state, password("a", 2));
    change(&mut state, AccessChange::DeleteUser(user("b")));
    let unknown = AccessRefusal::UnknownUser(user("b"));
    assert_eq!(refusal(&mut state, late[1].clone()), unknown);
    change(&mut state, password("b", 1));
    for late in late {
        let refusal = refusal(&mut state, late).to_string();
        assert!(refusal.contains("has changed"), "{refusal}");
    }
}

#[test]
fn a_new_session_drops_the_expired_ones_of_all_users() {
    let mut state = populated();
    assert_eq!(sign_in(&mut state, 1, "a", 101), (1, 1));
    assert_eq!(sessions(&state), [1]);
}
