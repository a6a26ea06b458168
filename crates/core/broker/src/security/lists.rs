//! Reads of the applied access state and the report. Call [`Broker::refresh_metadata`] first.

use std::net::IpAddr;

use metadata::{AccessState, TokenRecord, UserRecord};
use model::TopicName;
use model::access::{
    AccessRule, METRICS_RESOURCE, Operation, QuotaEntity, QuotaKey, QuotaRate, Resource,
    ResourceType, RuleFilter, UserName,
};

use super::error_topics::ErrorTopicSource;
use super::question::{AccessQuestion, ClientRights};
use super::report::SecurityFindings;
use crate::Broker;

/// An element of [`Broker::tokens`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedToken {
    /// The stored token.
    pub record: TokenRecord,
    /// Whether it is a session token.
    pub is_session: bool,
}

/// An element of [`Broker::quotas`].
#[derive(Clone, Debug, PartialEq)]
pub struct ListedQuota {
    /// The clients that the quota applies to.
    pub entity: QuotaEntity,
    /// What the quota limits.
    pub key: QuotaKey,
    /// The limit.
    pub rate: QuotaRate,
}

impl Broker {
    /// The users, sorted by name.
    pub fn users(&self) -> Vec<(UserName, UserRecord)> {
        let state = self.access_state();
        let users = state.users();
        users
            .map(|(name, user)| (name.clone(), user.clone()))
            .collect()
    }

    /// The record of one user.
    pub fn user(&self, name: &UserName) -> Option<UserRecord> {
        (self.security.applied).read(|view| view.state.user(name).cloned())
    }

    /// The tokens of one user or of all users, sorted by id.
    pub fn tokens(&self, user: Option<&UserName>) -> Vec<ListedToken> {
        let state = self.access_state();
        let is_selected = |token: &&TokenRecord| user.is_none_or(|user| *user == token.user);
        let selected = state.tokens().filter(is_selected);
        selected
            .map(|token| ListedToken {
                record: token.clone(),
                is_session: state.is_session(token),
            })
            .collect()
    }

    /// Up to `limit` rules that the filter selects and that sort after `after`, in order. Leaves out topics-only marks:
    /// see [`Broker::is_topics_only`].
    pub fn rules(
        &self,
        filter: &RuleFilter,
        after: Option<&AccessRule>,
        limit: usize,
    ) -> Vec<AccessRule> {
        let state = self.access_state();
        let is_selected = |rule: &&AccessRule| !rule.is_topics_only_mark() && filter.matches(rule);
        let selected = state.rules_after(after).filter(is_selected);
        selected.take(limit).cloned().collect()
    }

    /// Whether exactly this rule exists.
    pub fn has_rule(&self, rule: &AccessRule) -> bool {
        (self.security.applied).read(|view| view.state.has_rule(rule))
    }

    /// Whether this rule is on the topics `*` and has a mark, the companion rule that keeps it from covering queues and
    /// exchanges.
    pub fn is_topics_only(&self, rule: &AccessRule) -> bool {
        (rule.topics_only_mark()).is_some_and(|mark| self.has_rule(&mark))
    }

    /// The quotas, sorted by entity and key.
    pub fn quotas(&self) -> Vec<ListedQuota> {
        let state = self.access_state();
        let quotas = state.quotas();
        quotas
            .map(|(entity, key, rate)| ListedQuota {
                entity: entity.clone(),
                key,
                rate,
            })
            .collect()
    }

    /// The rule that decides a request of `user`, or of an anonymous client.
    pub fn deciding_rule(
        &self,
        user: Option<&UserName>,
        host: Option<IpAddr>,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Option<AccessRule> {
        let host = host.map(|host| host.to_canonical());
        let source = self.unreadable_source(user, host, operation, resource);
        let resource = match &source {
            Some(source) => Resource::topic(source.as_deref()?),
            None => resource,
        };
        self.security.applied.read(|view| {
            let decide = |resource| view.state.decide(user, host, operation, resource);
            let own = decide(resource);
            let of_cluster = decide(Resource::CLUSTER);
            // As in `ClientRights::allow`, a right on the cluster also allows the metrics and new topics.
            let is_covered = match (operation, resource.kind) {
                (Operation::Describe, ResourceType::Topic) => {
                    resource.name == METRICS_RESOURCE && own.rule().is_none()
                }
                (Operation::Create, ResourceType::Topic) => {
                    TopicName::new(resource.name).is_ok() && !own.is_allowed()
                }
                _ => false,
            };
            match is_covered && of_cluster.is_allowed() {
                true => of_cluster.rule().cloned(),
                false => own.rule().cloned(),
            }
        })
    }

    /// Whether the tags or permissions of a user allow a request that has no [`Broker::deciding_rule`].
    pub fn is_permitted(
        &self,
        user: Option<&UserName>,
        host: Option<IpAddr>,
        operation: Operation,
        resource: Resource<'_>,
    ) -> bool {
        let source = self.unreadable_source(user, host, operation, resource);
        if source.is_some() {
            return false;
        }
        let is_of_metrics =
            (operation, resource) == (Operation::Describe, Resource::topic(METRICS_RESOURCE));
        let resource = if is_of_metrics {
            Resource::CLUSTER
        } else {
            resource
        };
        (self.security.applied).read(|view| {
            view.state
                .decide(user, host, operation, resource)
                .is_allowed()
        })
    }

    /// The first source of an error topic that the user may not read. The rules for that source then decide the
    /// request.
    fn unreadable_source(
        &self,
        user: Option<&UserName>,
        host: Option<IpAddr>,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Option<ErrorTopicSource> {
        let question = AccessQuestion::of(operation, resource);
        let sources = self.security.error_topics.of(question)?;
        self.security.applied.read(|view| {
            let state = &view.state;
            let rights = ClientRights { state, user, host };
            let mut sources = sources.into_iter();
            sources.find(|it| !rights.allow(question.on_source(it.as_deref())))
        })
    }

    /// This broker's findings since its start.
    pub fn findings(&self) -> SecurityFindings {
        self.security.report.findings(&self.access_state())
    }

    /// A cheap copy of the access state, so that a long scan holds no lock.
    pub(super) fn access_state(&self) -> AccessState {
        self.security.applied.read(|view| view.state.clone())
    }
}
