//! Finds stored rules and passwords that do less, or more, than they seem to.

use credentials::scram::is_salted_here;
use metadata::{AccessState, UserRecord};
use model::access::{
    AccessRule, CLUSTER_RESOURCE, Grantee, Operation, PatternType, Permission, ResourceType,
    UserName, WILDCARD,
};

use super::denied::{revoke_command, topics_only_command};
use crate::Broker;

const WARNINGS_MAX: usize = 100;

impl Broker {
    /// One sentence for each rule or user that does less, or more, than it seems to. After 100 warnings, a final entry
    /// counts the rest.
    pub fn access_warnings(&self) -> Vec<String> {
        let state = self.access_state();
        let has_issuer = self.has_jwt_issuer();
        let mut previous = None;
        let of_rules = state.rules_after(None).flat_map(|rule| {
            let is_first = previous.replace(&rule.grantee) != Some(&rule.grantee);
            let of_grantee = is_first.then(|| of_grantee(&state, &rule.grantee, has_issuer));
            of_grantee
                .flatten()
                .into_iter()
                .chain(of_rule(&state, rule))
        });
        let mut all = of_passwords(&state).chain(of_rules);
        let mut warnings: Vec<_> = all.by_ref().take(WARNINGS_MAX).collect();
        match all.count() {
            0 => {}
            more => warnings.push(format!("and {more} more")),
        }
        warnings
    }

    /// Why rules and quotas for this user would not apply to the intended client, if they would not. That is the case
    /// if the name is a certificate's subject, and no user of that name can log in with a password, a token or a JWT.
    pub fn why_not_a_user(&self, user: &UserName) -> Option<String> {
        of_subject(&self.access_state(), user, self.has_jwt_issuer())
    }
}

fn of_subject(state: &AccessState, user: &UserName, has_issuer: bool) -> Option<String> {
    let can_log_in = |record: &UserRecord| {
        has_issuer || record.has_password() || state.tokens().any(|one| one.user == *user)
    };
    (user.is_certificate_subject() && !state.user(user).is_some_and(can_log_in)).then(|| {
        format!(
            "a certificate logs in as the user that its common name (CN) names, not as its subject `{user}`; name \
             that user, as in User:app for CN=app"
        )
    })
}

fn of_grantee(state: &AccessState, grantee: &Grantee, has_issuer: bool) -> Option<String> {
    let Grantee::User(user) = grantee else {
        return None;
    };
    let is_missing = state.user(user).is_none();
    let missing = || is_missing.then(|| "there is no such user yet".to_owned());
    let reason = of_subject(state, user, has_issuer).or_else(missing)?;
    Some(format!("the rules for {grantee} have no effect: {reason}"))
}

fn of_rule(state: &AccessState, rule: &AccessRule) -> Option<String> {
    if rule.is_topics_only_mark() {
        return of_topics_only_mark(state, rule);
    }
    if let Some(flaw) = rule.flaw() {
        return Some(format!("the rule \"{rule}\" has no effect: {flaw}"));
    }
    if state.has_rule(&rule.topics_only_mark()?) || is_administrator(state, &rule.grantee) {
        return None;
    }
    let remedy = topics_only_command(rule).map(|one| format!("; `{one}` leaves them out"));
    let remedy = remedy.unwrap_or_default();
    Some(format!(
        "the rule \"{rule}\" also covers every queue and exchange{remedy}"
    ))
}

/// Warns of a topics-only mark whose rule is gone, which happens when an older broker removes the rule. No list shows
/// the mark, yet it may keep anonymous clients admitted.
fn of_topics_only_mark(state: &AccessState, mark: &AccessRule) -> Option<String> {
    let name = WILDCARD.to_owned();
    if state.has_rule(&AccessRule {
        name,
        ..mark.clone()
    }) {
        return None;
    }
    let remedy = revoke_command(mark).map(|one| format!("; `{one}` removes it"));
    let remedy = remedy.unwrap_or_default();
    Some(format!(
        "the rule \"{mark}\" was removed, but its mark is still stored{remedy}"
    ))
}

fn is_administrator(state: &AccessState, grantee: &Grantee) -> bool {
    [Operation::All, Operation::Alter]
        .into_iter()
        .any(|operation| {
            state.has_rule(&AccessRule {
                grantee: grantee.clone(),
                resource_type: ResourceType::Cluster,
                pattern: PatternType::Literal,
                name: CLUSTER_RESOURCE.to_owned(),
                host: None,
                operation,
                permission: Permission::Allow,
            })
        })
}

/// Warns of users for whom a Kafka tool has replaced the password of only one SCRAM mechanism.
fn of_passwords(state: &AccessState) -> impl Iterator<Item = String> {
    state.users().filter_map(|(name, user)| {
        let kept = user.scram.iter().find(|one| is_salted_here(one))?;
        let set = user.scram.iter().find(|one| !is_salted_here(one))?;
        Some(format!(
            "user `{name}` has an earlier password for {} beside the one that a Kafka tool set for {}; \
             `strand security user password` replaces both",
            kept.mechanism, set.mechanism
        ))
    })
}
