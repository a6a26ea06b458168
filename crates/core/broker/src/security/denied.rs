//! The error of a refused request, with the command that would allow it.
//!
//! The text depends only on the request and the rules, never on whether the resource exists.

use std::net::IpAddr;
use std::sync::Arc;

use metadata::AccessDecision;
use model::access::{
    AccessRule, AmqpResource, Grantee, Operation, PatternType, Permission, Principal, Resource,
    ResourceType,
};
use thiserror::Error;

use super::LoginError;
use super::question::{AccessQuestion, AccessQuestionKind, ClientRights};
use super::text::{NAME_BYTES_MAX, printable, shell_word};

/// A request that the caller may not make. Clones are cheap.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{}", .facts.message)]
pub struct AccessDenied {
    facts: Arc<DenialFacts>,
}

#[derive(Debug, PartialEq, Eq)]
struct DenialFacts {
    principal: Principal,
    operation: Operation,
    resource: String,
    /// A `strand` command; empty if there is none.
    remedy: String,
    message: String,
    is_unauthenticated: bool,
    is_temporary: bool,
}

impl AccessDenied {
    /// Whether the client must log in, because it is not admitted or its session has ended.
    pub fn is_unauthenticated(&self) -> bool {
        self.facts.is_unauthenticated
    }

    /// Whether this broker cannot decide yet, so that the client should retry.
    pub fn is_temporary(&self) -> bool {
        self.facts.is_temporary
    }

    /// The refusal as named values: `principal`, `operation`, `resource` and, if there is one, `remedy`.
    pub fn facts(&self) -> Vec<(&'static str, String)> {
        let mut facts = vec![
            ("principal", self.facts.principal.to_string()),
            ("operation", self.facts.operation.to_string()),
            ("resource", self.facts.resource.clone()),
            ("remedy", self.facts.remedy.clone()),
        ];
        facts.retain(|(_, value)| !value.is_empty());
        facts
    }

    /// Explains why the rules do not allow `question`.
    pub(super) fn by_rules(rights: ClientRights<'_>, question: AccessQuestion<'_>) -> Self {
        let principal = (rights.user.cloned()).map_or(Principal::Anonymous, Principal::User);
        let operation = question.operation();
        let resource = resource_of(question);
        let is_unauthenticated = question.kind == AccessQuestionKind::Admission;
        // Suggest no rule to an anonymous client that needs a user instead. Such a rule would admit every client, or
        // give all of them rights on the cluster.
        let is_on_cluster = question.resource().kind == ResourceType::Cluster;
        let needs_user = is_unauthenticated || (is_on_cluster && rights.user.is_none());
        let remedy = remedy(rights, question).filter(|_| !needs_user);
        let remedy = remedy.unwrap_or_default();
        let message = if is_unauthenticated {
            "the cluster is closed and the client has no credentials of an existing user; log in with a password, \
             token or certificate (`strand security user add NAME` creates a user)"
                .to_owned()
        } else {
            let log_in = rights.user.map_or("log in, or ", |_| "");
            let grant = match remedy.is_empty() {
                true => "ask an administrator for the right".to_owned(),
                false => format!("ask an administrator to run `{remedy}`"),
            };
            let denials = match question.kind {
                AccessQuestionKind::Pattern => " (no deny rule may overlap a pattern)",
                AccessQuestionKind::AnySource => " (no deny rule may cover any topic)",
                _ => "",
            };
            format!(
                "{principal} is not allowed to {operation} {resource}; {log_in}{grant}{denials}"
            )
        };
        let facts = Arc::new(DenialFacts {
            principal,
            operation,
            resource,
            remedy,
            message,
            is_unauthenticated,
            is_temporary: false,
        });
        Self { facts }
    }

    /// The refusal for a session that may make no request at all.
    pub(super) fn by_session(
        principal: &Principal,
        question: AccessQuestion<'_>,
        error: &LoginError,
    ) -> Self {
        let facts = Arc::new(DenialFacts {
            principal: principal.clone(),
            operation: question.operation(),
            resource: resource_of(question),
            remedy: String::new(),
            message: error.to_string(),
            is_unauthenticated: *error != LoginError::NotJoined,
            is_temporary: *error == LoginError::NotJoined,
        });
        Self { facts }
    }

    /// The refusal while this broker cannot tell whether a topic holds the errors of a transform.
    pub(super) fn by_unread_catalog(principal: &Principal, question: AccessQuestion<'_>) -> Self {
        let resource = resource_of(question);
        let facts = Arc::new(DenialFacts {
            principal: principal.clone(),
            operation: question.operation(),
            message: format!(
                "{resource} may hold the errors of a transform, and this broker's catalog of transforms is not current; \
                 try again in a moment"
            ),
            resource,
            remedy: String::new(),
            is_unauthenticated: false,
            is_temporary: true,
        });
        Self { facts }
    }

    /// What was refused, for the report.
    pub(super) fn detail(&self) -> String {
        match self.facts.is_unauthenticated {
            true => "connect without credentials".to_owned(),
            false => format!("{} {}", self.facts.operation, self.facts.resource),
        }
    }

    pub(super) fn remedy(&self) -> &str {
        &self.facts.remedy
    }

    /// The size of the error's strings, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.facts.resource.len() + self.facts.remedy.len() + self.facts.message.len()
    }
}

/// The prefix of server-named queues. The rest of the name is random, so only a rule for the whole prefix is useful.
const GENERATED_PREFIX: &str = "amq.gen-";

/// The random end of a server-named queue's name.
fn generated_part<'a>(amqp: &AmqpResource<'a>) -> Option<&'a str> {
    let random = amqp.name.strip_prefix(GENERATED_PREFIX);
    random.filter(|_| amqp.is_queue())
}

fn description(amqp: &AmqpResource<'_>) -> String {
    let name = match generated_part(amqp) {
        Some(_) => format!("{GENERATED_PREFIX}*"),
        None => printable(amqp.name, NAME_BYTES_MAX),
    };
    let in_vhost = |vhost: &str| format!(" in vhost `{}`", printable(vhost, NAME_BYTES_MAX));
    let vhost = amqp.other_vhost().map(in_vhost).unwrap_or_default();
    format!("{} `{name}`{vhost}", amqp.noun)
}

/// The flags of `strand security` that name this queue or exchange.
fn flags(amqp: &AmqpResource<'_>) -> Option<String> {
    let name = match amqp.name {
        "" => "''".into(),
        name => shell_word(name)?,
    };
    let vhost = match amqp.other_vhost() {
        Some(vhost) => format!(" --vhost {}", shell_word(vhost)?),
        None => String::new(),
    };
    Some(format!("--{} {name}{vhost}", amqp.noun))
}

fn resource_of(question: AccessQuestion<'_>) -> String {
    let name = printable(question.name, NAME_BYTES_MAX);
    match (question.kind, question.resource().kind) {
        (AccessQuestionKind::Pattern, _) => format!("every topic that can match `{name}`"),
        (AccessQuestionKind::AnySource, _) => {
            format!("every topic, any of which may be the source of `{name}`")
        }
        (AccessQuestionKind::Vhost(_), _) => format!("in vhost `{name}`"),
        (AccessQuestionKind::Metrics, _) => "the metrics".to_owned(),
        (_, ResourceType::Cluster) => Resource::CLUSTER.to_string(),
        (_, kind) => match AmqpResource::of(question.resource()) {
            Some(resource) => description(&resource),
            None => format!("{kind} `{name}`"),
        },
    }
}

fn remedy(rights: ClientRights<'_>, question: AccessQuestion<'_>) -> Option<String> {
    let ClientRights { state, user, host } = rights;
    let operation = question.operation();
    let resource = question.resource();
    if let AccessQuestionKind::Vhost(_) | AccessQuestionKind::AnySource = question.kind {
        // No command can be suggested: only the operator knows the permission's patterns, or the error topic's source.
        return None;
    }
    let (pattern, name) = if question.kind == AccessQuestionKind::Pattern {
        (PatternType::Prefixed, rights.hidden_prefix(question.name)?)
    } else if let AccessDecision::Denied(rule) = state.decide(user, host, operation, resource) {
        return command(rule);
    } else if let Some(amqp) = AmqpResource::of(resource)
        && let Some(random) = generated_part(&amqp)
    {
        (
            PatternType::Prefixed,
            resource.name.strip_suffix(random)?.to_owned(),
        )
    } else if resource.name.ends_with('*') {
        // The command would read the name as a prefix, and grant more than was refused.
        return None;
    } else {
        (PatternType::Literal, resource.name.to_owned())
    };
    command(&AccessRule {
        grantee: user.cloned().map_or(Grantee::Anonymous, Grantee::User),
        resource_type: resource.kind,
        pattern,
        name,
        host: None,
        operation,
        permission: Permission::Allow,
    })
}

/// The command that adds an allow rule or removes a deny rule.
fn command(rule: &AccessRule) -> Option<String> {
    match rule.permission {
        Permission::Allow => command_with("allow", rule),
        Permission::Deny => revoke_command(rule),
    }
}

pub(super) fn revoke_command(rule: &AccessRule) -> Option<String> {
    let verb = match rule.permission {
        Permission::Allow => "revoke",
        Permission::Deny => "revoke --deny",
    };
    command_with(verb, rule)
}

/// The command that keeps a rule on the topics `*` from covering queues and exchanges.
pub(super) fn topics_only_command(rule: &AccessRule) -> Option<String> {
    command_with(&format!("{} --topics-only", rule.permission), rule)
}

fn command_with(verb: &str, rule: &AccessRule) -> Option<String> {
    let literal = if rule.has_literal_star() {
        " --literal"
    } else {
        ""
    };
    let host = |host: IpAddr| format!(" --host {host}");
    let host = rule.host.map(host).unwrap_or_default();
    let grantee = grantee_argument(&rule.grantee);
    let grantee = shell_word(&grantee)?;
    let operation = rule.operation;
    let kind = rule.resource_type;
    let command = format!("strand security {verb}{literal}{host} {grantee} {operation}");
    if kind == ResourceType::Cluster {
        return Some(format!("{command} {kind}"));
    }
    let name = match rule.pattern {
        PatternType::Literal => rule.name.clone(),
        PatternType::Prefixed => format!("{}*", rule.name),
    };
    if let Some(resource) = AmqpResource::of(Resource { kind, name: &name }) {
        return Some(format!("{command} {}", flags(&resource)?));
    }
    let end_of_flags = if name.starts_with('-') { " --" } else { "" };
    Some(format!(
        "{command} {kind}{end_of_flags} {}",
        shell_word(&name)?
    ))
}

fn grantee_argument(grantee: &Grantee) -> String {
    let is_ambiguous = |name: &str| {
        let is_reserved = |word: &&str| word.eq_ignore_ascii_case(name);
        name.contains(':')
            || name.starts_with('-')
            || ["anonymous", "everyone"].iter().any(is_reserved)
    };
    match grantee {
        Grantee::Everyone => "everyone".to_owned(),
        Grantee::Anonymous => "anonymous".to_owned(),
        Grantee::Role(role) => format!("role:{role}"),
        Grantee::User(user) if is_ambiguous(user.as_str()) => grantee.to_string(),
        Grantee::User(user) => user.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use metadata::AccessState;
    use model::access::UserName;

    use super::*;

    fn refusal(user: &str, group: &str) -> AccessDenied {
        refusal_of(user, Resource::group(group))
    }

    fn refusal_of(user: &str, resource: Resource<'_>) -> AccessDenied {
        let state = AccessState::default();
        let user = UserName::new(user).unwrap();
        let rights = ClientRights {
            state: &state,
            user: Some(&user),
            host: None,
        };
        let question = AccessQuestion::of(Operation::Read, resource);
        AccessDenied::by_rules(rights, question)
    }

    #[test]
    fn a_remedy_grants_exactly_what_was_refused_or_is_left_out() {
        let remedy = |user, group| refusal(user, group).remedy().to_owned();
        assert_eq!(
            remedy("everyone", "-a b"),
            "strand security allow User:everyone read group -- '-a b'"
        );
        assert_eq!(remedy("app", "*"), "");
        assert_eq!(remedy("app", "a\nb"), "");
    }

    #[test]
    fn queues_and_exchanges_are_named_as_such() {
        for (topic, shown, words) in [
            ("/queues/a/b", "queue `a/b`", "--queue a/b"),
            ("/exchanges/", "exchange ``", "--exchange ''"),
            (
                "/queues/amq.gen-x7",
                "queue `amq.gen-*`",
                "--queue 'amq.gen-*'",
            ),
            (
                "/vhosts/a%2F%252F/queues/it's",
                "queue `it's` in vhost `a/%2F`",
                r"--queue 'it'\''s' --vhost 'a/%2F'",
            ),
            (
                "/vhosts/%2F/queues/q",
                "topic `/vhosts/%2F/queues/q`",
                "topic '/vhosts/%2F/queues/q'",
            ),
        ] {
            let refused = refusal_of("app", Resource::topic(topic));
            assert_eq!(refused.detail(), format!("read {shown}"));
            assert_eq!(
                refused.remedy(),
                format!("strand security allow app read {words}")
            );
        }
    }

    #[test]
    fn a_refusal_is_short_and_on_one_line_whatever_the_name() {
        let refused = refusal("app", &"\n".repeat(30_000));
        assert!(refused.bytes() < 1000, "{refused}");
        assert!(!refused.to_string().contains('\n'));
    }
}
