use model::access::{QuotaChange, QuotaKey};

use super::{change, quota, refusal};
use crate::apply::tests::cluster_of;
use crate::limits::QUOTA_ENTITIES_MAX;
use crate::{AccessChange, AccessRefusal};

#[test]
fn quotas_apply_in_kafkas_order_of_precedence() {
    let order = [
        ("app", "web"),
        ("app", "*"),
        ("app", "-"),
        ("*", "web"),
        ("*", "*"),
        ("*", "-"),
        ("-", "web"),
        ("-", "*"),
    ];
    let others = [
        ("other", "web"),
        ("app", "other"),
        ("-", "app"),
        ("web", "-"),
    ];
    let all = order.iter().chain(&others);
    let all = all.map(|(user, client_id)| quota(user, client_id, 5.0));
    let mut state = cluster_of(1);
    let counts = change(&mut state, AccessChange::UpdateQuotas(all.collect()));
    assert_eq!(counts, (12, 0));
    for (user, client_id) in order {
        let removal = quota(user, client_id, 0.0);
        let access = state.access().unwrap();
        let (entity, rate) = access.quota("app", "web", QuotaKey::ProduceBytes).unwrap();
        assert_eq!((entity, rate.get()), (&removal.entity, 5.0));
        let counts = change(&mut state, AccessChange::UpdateQuotas(vec![removal]));
        assert_eq!(counts, (0, 1));
    }
    let access = state.access().unwrap();
    assert_eq!(access.quota("app", "web", QuotaKey::ProduceBytes), None);
    assert_eq!(access.quotas().count(), others.len());
}

#[test]
fn each_key_has_its_own_precedence() {
    let fetch = QuotaChange {
        key: QuotaKey::FetchBytes,
        ..quota("*", "-", 2.0)
    };
    let mut state = cluster_of(1);
    let changes = vec![quota("app", "-", 9.0), fetch, quota("app", "-", 1.0)];
    assert_eq!(
        change(&mut state, AccessChange::UpdateQuotas(changes)),
        (2, 0)
    );
    let access = state.access().unwrap();
    let rate = |key: &QuotaKey| access.quota("app", "", *key).map(|(_, rate)| rate.get());
    let rates: Vec<_> = QuotaKey::ALL.iter().map(rate).collect();
    assert_eq!(rates, [Some(1.0), Some(2.0), None, None]);
}

#[test]
fn one_invalid_quota_refuses_the_whole_change() {
    let mut state = cluster_of(1);
    let long = "x".repeat(513);
    for bad in [
        quota("-", "-", 1.0),
        quota("", "-", 1.0),
        quota("-", &long, 1.0),
    ] {
        let changes = AccessChange::UpdateQuotas(vec![quota("app", "-", 1.0), bad]);
        assert!(matches!(
            refusal(&mut state, changes),
            AccessRefusal::Invalid { .. }
        ));
    }
}

#[test]
fn at_the_limit_a_quota_entity_can_only_replace_another() {
    let mut state = cluster_of(1);
    let all = (0..QUOTA_ENTITIES_MAX).map(|number| quota("-", &number.to_string(), 1.0));
    change(&mut state, AccessChange::UpdateQuotas(all.collect()));
    let one_more = AccessChange::UpdateQuotas(vec![quota("app", "-", 1.0)]);
    assert!(matches!(
        refusal(&mut state, one_more),
        AccessRefusal::TooMany { .. }
    ));
    let swap = AccessChange::UpdateQuotas(vec![quota("app", "-", 1.0), quota("-", "0", 0.0)]);
    assert_eq!(change(&mut state, swap), (1, 1));
}
