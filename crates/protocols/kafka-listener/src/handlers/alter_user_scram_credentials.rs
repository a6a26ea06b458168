//! Sets and deletes SCRAM credentials (KIP-554). Each user's changes are applied together or not at all.
//!
//! Setting a credential creates a missing user. Deleting the last one keeps the user, who may have other ways to log
//! in.
//!
//! Kafka keeps mechanisms apart, and so do the credentials that its tools set. Those that `strand security` derives
//! from one password stay or go together: otherwise that password would outlive its change.

use std::collections::BTreeMap;
use std::fmt::Display;

use broker::{
    AccessChange, AccessChangeError, UserChange, UserExpectation, UserRecord, from_salted_password,
    is_salted_here,
};
use kafka_wire::ErrorCode;
use kafka_wire::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
    AlterUserScramCredentialsResult, ScramCredentialUpsertion,
};
use model::access::{Operation, ScramCredential, ScramMechanism, UserName};

use super::KafkaHandler;
use super::access::{AccessRejection, EntryOutcomes, check_request};
use crate::call::KafkaRequestContext;
use crate::numbers;

/// What a request asks for one user.
#[derive(Default)]
struct ScramAlterations {
    /// The codes of mechanisms.
    deletions: Vec<i8>,
    upsertions: Vec<ScramCredentialUpsertion>,
}

impl KafkaHandler for AlterUserScramCredentialsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> AlterUserScramCredentialsResponse {
        let entries = self.deletions.len() + self.upsertions.len();
        let mut users: BTreeMap<String, ScramAlterations> = BTreeMap::new();
        for deletion in self.deletions {
            users
                .entry(deletion.name)
                .or_default()
                .deletions
                .push(deletion.mechanism);
        }
        for upsertion in self.upsertions {
            users
                .entry(upsertion.name.clone())
                .or_default()
                .upsertions
                .push(upsertion);
        }
        let outcomes = match check_request(call, Operation::Alter, entries) {
            Ok(()) => alter(&users, call).await,
            Err(rejection) => EntryOutcomes::refused(rejection),
        };
        let results = users.into_keys().enumerate().map(|(at, user)| {
            let (error_code, error_message) = outcomes.error(at);
            AlterUserScramCredentialsResult {
                user,
                error_code,
                error_message,
            }
        });
        AlterUserScramCredentialsResponse {
            results: results.collect(),
            ..AlterUserScramCredentialsResponse::default()
        }
    }
}

async fn alter(
    users: &BTreeMap<String, ScramAlterations>,
    call: &KafkaRequestContext,
) -> EntryOutcomes {
    let mut outcomes = EntryOutcomes::default();
    // Once the metadata takes no change, the remaining users fail at once rather than each after a timeout.
    let mut outage: Option<AccessRejection> = None;
    let mut is_changed = false;
    for (name, asked) in users {
        let outcome = match (user_change(name, asked, call), outage.clone()) {
            (Err(rejection), _) | (Ok(_), Some(rejection)) => Err(rejection),
            (Ok(change), None) => {
                let change = AccessChange::PutUser(change);
                let changed = call.broker.change_access(&call.caller, change).await;
                let is_outage = matches!(changed, Err(AccessChangeError::Change(_)));
                let changed = changed.map(drop).map_err(AccessRejection::from);
                outage = changed.clone().err().filter(|_| is_outage);
                changed
            }
        };
        is_changed |= outcomes.push(outcome).is_some();
    }
    if is_changed {
        call.broker.spread_access().await;
    }
    outcomes
}

fn user_change(
    name: &str,
    asked: &ScramAlterations,
    call: &KafkaRequestContext,
) -> Result<UserChange, AccessRejection> {
    let name = UserName::new(name).map_err(unacceptable)?;
    let duplicate = || {
        let message = "a request may either set or delete a user's credentials, and each only once";
        Err(AccessRejection::new(ErrorCode::DuplicateResource, message))
    };
    let expect = match (asked.deletions.is_empty(), asked.upsertions.is_empty()) {
        (false, false) => return duplicate(),
        (false, true) => UserExpectation::Existing,
        (true, _) => UserExpectation::Either,
    };
    let record = call.broker.user(&name);
    let mut change = UserChange::new(name, expect);
    for code in &asked.deletions {
        let mechanism = mechanism(*code)?;
        if change.remove.contains(&mechanism) {
            return duplicate();
        }
        if record
            .as_ref()
            .and_then(|record| record.credential(mechanism))
            .is_none()
        {
            let message = format!("this user has no {mechanism} credential");
            return Err(AccessRejection::new(ErrorCode::ResourceNotFound, message));
        }
        change.remove.push(mechanism);
    }
    for upsertion in &asked.upsertions {
        let new = credential(upsertion)?;
        if change.set.iter().any(|set| set.mechanism == new.mechanism) {
            return duplicate();
        }
        change.set.push(new);
    }
    if let Some(record) = &record {
        end_earlier_password(&mut change, record)?;
    }
    Ok(change)
}

/// Removes what a replaced credential leaves of a password of `strand security`. Refuses to delete only a part of it.
fn end_earlier_password(
    change: &mut UserChange,
    record: &UserRecord,
) -> Result<(), AccessRejection> {
    let set: Vec<_> = change.set.iter().map(|one| one.mechanism).collect();
    let own = record.scram.iter().filter(|one| is_salted_here(one));
    let (deleted, kept): (Vec<_>, Vec<_>) = (own.map(|one| one.mechanism))
        .filter(|one| !set.contains(one))
        .partition(|one| change.remove.contains(one));
    if let (Some(deleted), Some(kept)) = (deleted.first(), kept.first()) {
        return Err(unacceptable(format!(
            "`strand security` has set one password for {deleted} and {kept}, which would stay valid; delete both in \
             one request, or run `strand security user password NAME --remove`"
        )));
    }
    if set.iter().any(|one| record.credential(*one).is_some()) {
        change.remove.extend(kept);
    }
    Ok(())
}

fn credential(upsertion: &ScramCredentialUpsertion) -> Result<ScramCredential, AccessRejection> {
    let mechanism = mechanism(upsertion.mechanism)?;
    let (salted, key_bytes) = (&upsertion.salted_password.0, mechanism.key_bytes());
    if salted.len() != key_bytes {
        return Err(unacceptable(format!(
            "a salted password of {mechanism} has {key_bytes} bytes, not {}",
            salted.len()
        )));
    }
    let iterations = numbers::non_negative(upsertion.iterations);
    let credential = from_salted_password(mechanism, upsertion.salt.to_vec(), iterations, salted);
    broker::check_credential(&credential).map_err(unacceptable)?;
    Ok(credential)
}

fn mechanism(code: i8) -> Result<ScramMechanism, AccessRejection> {
    ScramMechanism::of_code(code).ok_or_else(|| {
        let message =
            format!("{code} is no SCRAM mechanism; use 1 (SCRAM-SHA-256) or 2 (SCRAM-SHA-512)");
        AccessRejection::new(ErrorCode::UnsupportedSaslMechanism, message)
    })
}

fn unacceptable(message: impl Display) -> AccessRejection {
    AccessRejection::new(ErrorCode::UnacceptableCredential, message)
}
