//! Changes users, tokens, rules and quotas, and opens or closes the cluster. The listener has authorised the caller.

mod names;

use std::fmt::Display;
use std::time::Duration;

use boxed::boxed;
use credentials::{scram, token};
use futures_util::future::join_all;
use metadata::{
    AccessChange, AccessRefusal, AmqpUserChange, ClusterState, Command, CommandReply,
    MetadataRefusal, TokenRecord, UserChange, UserExpectation,
};
use model::BrokerId;
use model::access::{QuotaChange, ScramCredential, ScramMechanism, Secret, UserName};
use thiserror::Error;
use tokio::time::{Instant, sleep};

use super::Caller;
use super::marks::{RuleCountCorrection, remove_topics_only_marks};
use crate::state::{LEADER_RETRY, LEADER_WAIT_MAX};
use crate::{Broker, ChangeError, Formation};

const PASSWORD_BYTES_MAX: usize = 1024;

/// How long a change waits for the other brokers.
const SPREAD_WAIT_MAX: Duration = Duration::from_secs(2);

/// How many entries a change has really added and removed.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AccessChanged {
    pub added: u64,
    pub removed: u64,
}

/// Why the access state was not changed.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum AccessChangeError {
    /// The change is invalid or exceeds a limit; nothing has changed.
    #[error(transparent)]
    Refused(AccessRefusal),
    /// Closing would cut off a broker; nothing has changed.
    #[error("the cluster cannot be closed yet: {}", .obstacles.join(". "))]
    CannotClose { obstacles: Vec<String> },
    /// The metadata group did not accept the change, or the outcome is unknown.
    #[error(transparent)]
    Change(ChangeError),
}

impl From<ChangeError> for AccessChangeError {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Refused(MetadataRefusal::Access(refusal)) => Self::Refused(refusal),
            other => Self::Change(other),
        }
    }
}

impl Broker {
    /// Makes a change, waits until it is applied here, and audits it.
    ///
    /// # Errors
    /// [`AccessChangeError`].
    #[boxed]
    pub async fn change_access(
        &self,
        caller: &Caller,
        mut change: AccessChange,
    ) -> Result<AccessChanged, AccessChangeError> {
        self.refresh_metadata().await;
        self.check_names(&change)
            .map_err(AccessChangeError::Refused)?;
        let closes = matches!(change, AccessChange::SetClosed(true));
        if closes && !(self.is_registered() && self.is_closed()) {
            let obstacles = self.obstacles_to_closing();
            if !obstacles.is_empty() {
                return Err(AccessChangeError::CannotClose { obstacles });
            }
        }
        let correction = match &mut change {
            AccessChange::UpdateRules { add, remove } => {
                remove_topics_only_marks(&self.access_state(), add, remove)
            }
            _ => RuleCountCorrection::default(),
        };
        let mut audit = AccessChangeAudit {
            caller,
            lines: describe(&change, self.is_closed()),
            is_certain: false,
        };
        let outcome = self.propose_access(Command::ChangeAccess(change)).await;
        match &outcome {
            Ok(changed) if *changed != AccessChanged::default() => audit.is_certain = true,
            Err(ChangeError::OutcomeUnknown) => {}
            _ => audit.lines.clear(),
        }
        Ok(correction.apply_to(outcome?))
    }

    /// Waits up to 2 s until the other brokers have applied every change so far. Logs and returns those that have not
    /// confirmed it: they may still serve clients by the previous users and rules.
    #[boxed]
    pub async fn spread_access(&self) -> Vec<BrokerId> {
        self.refresh_metadata().await;
        let others = self.other_brokers();
        let confirms = async |id: BrokerId| {
            let replica = self.current_replica(id);
            match replica.filter(|_| self.gossip.is_reachable(id)) {
                Some(replica) => (self.metadata.await_applied_at(replica, SPREAD_WAIT_MAX)).await,
                None => false,
            }
        };
        let confirmed = join_all(others.iter().copied().map(confirms)).await;
        let pending = others.into_iter().zip(confirmed);
        let pending: Vec<_> = pending
            .filter_map(|(id, has)| (!has).then_some(id))
            .collect();
        for broker in &pending {
            tracing::warn!(%broker, "a broker has not confirmed a change of users, rules or quotas");
        }
        pending
    }

    async fn propose_access(&self, command: Command) -> Result<AccessChanged, ChangeError> {
        // A change that has no effect must not raise the metadata format.
        if command.least_version() > self.metadata_version() {
            let mut trial = self.current_state().await?;
            if counts(&trial.apply(&command)?.answer)? == AccessChanged::default() {
                return Ok(AccessChanged::default());
            }
        }
        counts(&self.change(command).await?)
    }

    /// A copy of the current metadata. Waits for a metadata leader, because without one the copy may be stale.
    async fn current_state(&self) -> Result<ClusterState, ChangeError> {
        let deadline = Instant::now() + LEADER_WAIT_MAX;
        let has_leader = || self.metadata.status().serves || self.metadata.hears_leader();
        while !(self.is_registered() && has_leader()) {
            if Instant::now() >= deadline {
                return Err(ChangeError::NoQuorum);
            }
            sleep(LEADER_RETRY).await;
        }
        self.refresh_metadata().await;
        Ok(self.state(Clone::clone))
    }

    /// Creates a token for an existing user. The cluster keeps only the digest of the secret.
    ///
    /// # Errors
    /// [`AccessChangeError`].
    #[boxed]
    pub async fn create_token(
        &self,
        caller: &Caller,
        user: UserName,
        lifetime: Option<Duration>,
    ) -> Result<(TokenRecord, Secret), AccessChangeError> {
        let (record, secret) = self.new_token(user, lifetime)?;
        let change = AccessChange::CreateToken(record.clone());
        self.change_access(caller, change).await?;
        Ok((record, secret))
    }

    /// Generates a token without storing it.
    pub(super) fn new_token(
        &self,
        user: UserName,
        lifetime: Option<Duration>,
    ) -> Result<(TokenRecord, Secret), AccessChangeError> {
        if lifetime.is_some_and(|lifetime| lifetime.as_millis() == 0) {
            return Err(invalid("a token's lifetime must be at least 1 ms"));
        }
        let secret = token::generate().map_err(invalid)?;
        let digest = token::digest(secret.expose());
        let created = self.clock.now();
        let record = TokenRecord {
            digest: digest.ok_or_else(|| invalid("the generated token is malformed"))?,
            user,
            created,
            expires: lifetime.map(|lifetime| created.plus(lifetime)),
        };
        Ok((record, secret))
    }

    /// Derives the credentials of a password for every SCRAM mechanism, on a blocking thread.
    ///
    /// # Errors
    /// [`AccessChangeError::Refused`] unless the password has 1 to 1,024 bytes.
    #[boxed]
    pub async fn password_credentials(
        &self,
        password: Secret,
    ) -> Result<Vec<ScramCredential>, AccessChangeError> {
        check_password(&password)?;
        let derive = move || -> Result<Vec<ScramCredential>, AccessChangeError> {
            let of = |one: &ScramMechanism| scram::credential(*one, &password).map_err(invalid);
            ScramMechanism::ALL.iter().map(of).collect()
        };
        let derived = self.security.logins.run(derive).await;
        derived.ok_or(ChangeError::ShuttingDown)?
    }

    /// One sentence for each reason why closing would cut off a broker; empty for a standalone broker.
    pub fn obstacles_to_closing(&self) -> Vec<String> {
        let here = self.settings.identity.broker;
        if !self.is_registered() {
            return vec![format!(
                "broker {here} has not joined its cluster yet; ask another one, or try again in a moment"
            )];
        }
        let has_key = self.settings.security.has_cluster_key;
        let mut obstacles = Vec::new();
        // The key is needed even if no other broker is left: a broker that has peers configured does not restart in a
        // closed cluster without it.
        if !has_key && self.settings.formation != Formation::Alone {
            obstacles.push(format!(
                "broker {here} has no cluster key; create one with `strand security key`, and restart every broker \
                 with it as `cluster_key`"
            ));
        }
        for broker in self.other_brokers() {
            if !self.gossip.is_reachable(broker) {
                obstacles.push(format!(
                    "broker {broker} is down; start it with the cluster key, or decommission it"
                ));
            } else if has_key && !self.gossip.is_authenticated(broker) {
                obstacles.push(format!(
                    "broker {broker} is connected without the cluster key; restart it with the same `cluster_key` as \
                     broker {here}"
                ));
            }
        }
        obstacles
    }
}

fn counts(answer: &CommandReply) -> Result<AccessChanged, ChangeError> {
    match *answer {
        CommandReply::AccessChanged { added, removed } => Ok(AccessChanged { added, removed }),
        _ => Err(ChangeError::OutcomeUnknown),
    }
}

pub(super) fn check_password(password: &Secret) -> Result<(), AccessChangeError> {
    if !(1..=PASSWORD_BYTES_MAX).contains(&password.expose().len()) {
        let reason = format!("a password must have 1 to {PASSWORD_BYTES_MAX} bytes");
        return Err(invalid(reason));
    }
    Ok(())
}

pub(super) fn invalid(reason: impl Display) -> AccessChangeError {
    let reason = reason.to_string();
    AccessChangeError::Refused(AccessRefusal::Invalid { reason })
}

/// Audits a change on drop, so that a client cannot avoid the audit by disconnecting once the change is proposed.
struct AccessChangeAudit<'a> {
    caller: &'a Caller,
    lines: Vec<String>,
    is_certain: bool,
}

impl Drop for AccessChangeAudit<'_> {
    fn drop(&mut self) {
        for line in &mut self.lines {
            if !self.is_certain {
                line.push_str(" (outcome unknown)");
            }
            self.caller.audit_always(line);
        }
    }
}

/// One line for each part of a change, without secrets.
fn describe(change: &AccessChange, is_closed: bool) -> Vec<String> {
    let line = match change {
        AccessChange::SetClosed(true) => "closed the cluster".to_owned(),
        AccessChange::SetClosed(false) => "opened the cluster".to_owned(),
        AccessChange::PutUser(change) => describe_user(change),
        AccessChange::PutAmqpUser(change) => return describe_amqp_user(change),
        AccessChange::AddScram { name, .. } => {
            format!("derived the SCRAM credentials of user `{name}`")
        }
        AccessChange::DeleteUser(user) => {
            format!("deleted user `{user}` with its tokens, rules and quotas")
        }
        AccessChange::CreateToken(token) => describe_token("token", token),
        AccessChange::CreateSession { token, .. } => describe_token("session token", token),
        AccessChange::DeleteToken(id) => format!("revoked token {id}"),
        AccessChange::UpdateRules { add, remove } => {
            let effect = match is_closed {
                true => "",
                false => "; it refuses nothing while the cluster is open",
            };
            let added = add.iter().map(|rule| format!("added rule: {rule}{effect}"));
            let removed = remove.iter().map(|rule| format!("removed rule: {rule}"));
            return added.chain(removed).collect();
        }
        AccessChange::UpdateQuotas(changes) => return changes.iter().map(describe_quota).collect(),
    };
    vec![line]
}

fn describe_token(kind: &str, token: &TokenRecord) -> String {
    let expiry = token.expires.map(|at| {
        let lifetime = at.as_millis().saturating_sub(token.created.as_millis());
        format!(", valid for {} s", lifetime / 1000)
    });
    let id = token.id();
    let user = &token.user;
    let expiry = expiry.unwrap_or_default();
    format!("created {kind} {id} for user `{user}`{expiry}")
}

fn describe_user(change: &UserChange) -> String {
    let verb = match change.expect {
        UserExpectation::Missing => "created",
        UserExpectation::Existing => "changed",
        UserExpectation::Either => "created or changed",
    };
    let set = change.set.iter().map(|credential| credential.mechanism);
    let parts = std::iter::once(format!("{verb} user `{}`", change.name))
        .chain(set.map(|one| format!("set its {one} password")))
        .chain((change.remove.iter()).map(|one| format!("removed its {one} password")))
        .chain((change.add_roles.iter()).map(|role| format!("assigned role `{role}`")))
        .chain((change.remove_roles.iter()).map(|role| format!("unassigned role `{role}`")));
    parts.collect::<Vec<_>>().join(", ")
}

fn describe_amqp_user(change: &AmqpUserChange) -> Vec<String> {
    let name = &change.name;
    let password = change.sets_password.then(|| match change.password {
        Some(_) => format!("imported user `{name}` with its password"),
        None => format!("imported user `{name}` without a password"),
    });
    let tags = change
        .tags
        .iter()
        .map(|tags| format!("set the tags of user `{name}` to {tags:?}"));
    let permissions = change.permissions.iter().map(|(vhost, patterns)| {
        match patterns.as_ref().map(|patterns| patterns.all().map(|it| it.as_str())) {
            Some([configure, write, read]) => format!("let user `{name}` configure {configure:?}, write {write:?} and read {read:?} in vhost {vhost:?}"),
            None => format!("removed the permission of user `{name}` in vhost {vhost:?}"),
        }
    });
    password
        .into_iter()
        .chain(tags)
        .chain(permissions)
        .collect()
}

fn describe_quota(QuotaChange { entity, key, rate }: &QuotaChange) -> String {
    match rate {
        Some(rate) => format!("set quota {key} of {entity} to {}", rate.get()),
        None => format!("removed quota {key} of {entity}"),
    }
}
