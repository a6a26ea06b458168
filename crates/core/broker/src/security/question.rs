//! The access checks that a request can need, and how the rules answer each of them.

use std::net::IpAddr;

use metadata::{AccessDecision, AccessState, AmqpAccount};
use model::access::{METRICS_RESOURCE, Operation, Resource, ResourceType, UserName, UserTag};

use super::pattern::literal_prefixes;

/// A right that a request needs. `name` is empty for the kinds that name no resource.
#[derive(Clone, Copy, Debug)]
pub(super) struct AccessQuestion<'a> {
    pub(super) kind: AccessQuestionKind,
    pub(super) name: &'a str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AccessQuestionKind {
    /// The client is authenticated, or some rule grants anonymous clients a right.
    Admission,
    Operation(Operation, ResourceType),
    /// The operation on at least one resource of the type.
    OnAny(Operation, ResourceType),
    /// Create on the cluster or on the topic.
    CreateTopic,
    /// Write on any topic, or IdempotentWrite on the cluster (KIP-679).
    IdempotentWrite,
    /// Describe on every topic that the regular expression can match.
    Pattern,
    /// Read on every topic, since any may be the source of this error topic.
    AnySource,
    /// Describe on the cluster or on [`METRICS_RESOURCE`].
    Metrics,
    /// Describe on the cluster in order to see its users, which the tag `monitoring` does not allow.
    Users,
    /// Write on a queue as the destination of a binding. RabbitMQ's permissions distinguish this from sending to the
    /// queue.
    BindQueue,
    /// To open the vhost (Read), or to send direct replies in it (Write). Only a user that has an AMQP account and no
    /// rule on any topic needs a permission for that.
    Vhost(Operation),
}

impl<'a> AccessQuestion<'a> {
    pub(super) const ADMISSION: AccessQuestion<'static> = AccessQuestion {
        kind: AccessQuestionKind::Admission,
        name: "",
    };

    pub(super) const METRICS: AccessQuestion<'static> = AccessQuestion {
        kind: AccessQuestionKind::Metrics,
        name: METRICS_RESOURCE,
    };

    pub(super) const fn of(operation: Operation, resource: Resource<'a>) -> Self {
        Self {
            kind: AccessQuestionKind::Operation(operation, resource.kind),
            name: resource.name,
        }
    }

    /// The operation that a refusal names.
    pub(super) fn operation(self) -> Operation {
        match self.kind {
            AccessQuestionKind::Operation(operation, _)
            | AccessQuestionKind::OnAny(operation, _)
            | AccessQuestionKind::Vhost(operation) => operation,
            AccessQuestionKind::Admission
            | AccessQuestionKind::Users
            | AccessQuestionKind::Pattern
            | AccessQuestionKind::Metrics => Operation::Describe,
            AccessQuestionKind::BindQueue => Operation::Write,
            AccessQuestionKind::AnySource => Operation::Read,
            AccessQuestionKind::CreateTopic => Operation::Create,
            AccessQuestionKind::IdempotentWrite => Operation::IdempotentWrite,
        }
    }

    /// The resource that a refusal names.
    pub(super) fn resource(self) -> Resource<'a> {
        let name = self.name;
        match self.kind {
            AccessQuestionKind::Operation(_, kind) | AccessQuestionKind::OnAny(_, kind) => {
                Resource { kind, name }
            }
            AccessQuestionKind::Admission
            | AccessQuestionKind::Users
            | AccessQuestionKind::IdempotentWrite => Resource::CLUSTER,
            AccessQuestionKind::BindQueue
            | AccessQuestionKind::Vhost(_)
            | AccessQuestionKind::AnySource
            | AccessQuestionKind::CreateTopic
            | AccessQuestionKind::Pattern
            | AccessQuestionKind::Metrics => Resource::topic(name),
        }
    }
}

/// The rules as they apply to one client.
#[derive(Clone, Copy)]
pub(super) struct ClientRights<'a> {
    pub(super) state: &'a AccessState,
    /// `None` if the client is anonymous.
    pub(super) user: Option<&'a UserName>,
    pub(super) host: Option<IpAddr>,
}

impl<'a> ClientRights<'a> {
    pub(super) fn allow(self, question: AccessQuestion<'_>) -> bool {
        let Self { state, user, host } = self;
        let allows = |operation: Operation, resource: Resource<'_>| {
            state.decide(user, host, operation, resource).is_allowed()
        };
        let operation = question.operation();
        let resource = question.resource();
        match question.kind {
            AccessQuestionKind::Admission => user.is_some() || state.grants_anonymous(),
            AccessQuestionKind::Operation(..) => allows(operation, resource),
            AccessQuestionKind::OnAny(..) => {
                state.allows_on_any(user, host, operation, resource.kind)
            }
            AccessQuestionKind::CreateTopic => {
                allows(operation, Resource::CLUSTER) || allows(operation, resource)
            }
            AccessQuestionKind::IdempotentWrite => {
                allows(operation, resource)
                    || state.allows_on_any(user, host, Operation::Write, ResourceType::Topic)
            }
            AccessQuestionKind::Users => self.allow_or(operation, resource, &|account| {
                account.has_tag(UserTag::Administrator)
            }),
            AccessQuestionKind::BindQueue => self.allow_or(operation, resource, &|account| {
                account.allows_binding(resource)
            }),
            AccessQuestionKind::Vhost(_) => {
                let is_permitted = |account: &AmqpAccount| match operation {
                    Operation::Write => account.allows_sending(question.name),
                    _ => account.permissions.contains_key(question.name),
                };
                self.account().is_none_or(is_permitted)
                    || state.allows_on_any(user, host, Operation::Describe, ResourceType::Topic)
            }
            AccessQuestionKind::AnySource => {
                state.allows_prefix(user, host, operation, resource.kind, "")
            }
            AccessQuestionKind::Pattern => self.hidden_prefix(question.name).is_none(),
            AccessQuestionKind::Metrics => match state.decide(user, host, operation, resource) {
                AccessDecision::NoRule => allows(operation, Resource::CLUSTER),
                decision => decision.is_allowed(),
            },
        }
    }

    /// The verdict of the rules or, if no rule matches, of `permits` on the user's AMQP account.
    pub(super) fn allow_or(
        self,
        operation: Operation,
        resource: Resource<'_>,
        permits: &dyn Fn(&AmqpAccount) -> bool,
    ) -> bool {
        match self
            .state
            .decide_by_rules(self.user, self.host, operation, resource)
        {
            AccessDecision::NoRule => self.account().is_some_and(permits),
            decision => decision.is_allowed(),
        }
    }

    /// The user's AMQP tags and permissions; `None` if the client is anonymous or the account is empty.
    pub(super) fn account(self) -> Option<&'a AmqpAccount> {
        Some(&*self.state.user(self.user?)?.amqp).filter(|account| !account.is_empty())
    }

    /// A prefix of the pattern under which there may be topics that the client may not describe.
    pub(super) fn hidden_prefix(self, pattern: &str) -> Option<String> {
        let Self { state, user, host } = self;
        literal_prefixes(pattern).into_iter().find(|prefix| {
            !state.allows_prefix(user, host, Operation::Describe, ResourceType::Topic, prefix)
        })
    }
}
