//! Rules (Kafka's ACLs), and filters that select them.

use std::fmt;
use std::net::IpAddr;

use super::Grantee;
use super::named::named_enum;

/// The name of the only resource of type [`ResourceType::Cluster`].
pub const CLUSTER_RESOURCE: &str = "kafka-cluster";

/// The literal name that matches every resource.
pub const WILDCARD: &str = "*";

/// The topic that stands for the metrics. Only a rule with exactly this name matches it.
pub const METRICS_RESOURCE: &str = "/metrics";

/// The topic of a mark: a rule that keeps its twin on the topics `*` from covering queues and exchanges. It matches no
/// resource itself, so a broker that does not know marks stores it and applies the twin in full.
pub const TOPICS_ONLY_MARK: &str = "/topics-only";

named_enum! {
    /// What a request does to a resource.
    Operation, "operation":
    All = 2 "all",
    Read = 3 "read",
    Write = 4 "write",
    Create = 5 "create",
    Delete = 6 "delete",
    Alter = 7 "alter",
    Describe = 8 "describe",
    ClusterAction = 9 "cluster-action",
    DescribeConfigs = 10 "describe-configs",
    AlterConfigs = 11 "alter-configs",
    IdempotentWrite = 12 "idempotent-write",
    CreateTokens = 13 "create-tokens",
    DescribeTokens = 14 "describe-tokens",
    TwoPhaseCommit = 15 "two-phase-commit",
}

named_enum! {
    /// The kinds of resources. No request needs the last two; rules for them are stored for Kafka's tools.
    ResourceType, "resource type":
    Topic = 2 "topic",
    Group = 3 "group",
    Cluster = 4 "cluster",
    TransactionalId = 5 "transactional-id",
    DelegationToken = 6 "delegation-token",
    User = 7 "user",
}

impl ResourceType {
    /// The operations that requests need on it: Kafka's `AclEntry.supportedOperations`.
    pub const fn operations(self) -> &'static [Operation] {
        use Operation::{
            Alter, AlterConfigs, ClusterAction, Create, CreateTokens, Delete, Describe,
            DescribeConfigs, DescribeTokens, IdempotentWrite, Read, Write,
        };
        match self {
            Self::Topic => &[
                Read,
                Write,
                Create,
                Delete,
                Alter,
                Describe,
                DescribeConfigs,
                AlterConfigs,
            ],
            Self::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            Self::Cluster => &[
                Create,
                Alter,
                Describe,
                ClusterAction,
                DescribeConfigs,
                AlterConfigs,
                IdempotentWrite,
            ],
            Self::TransactionalId => &[Write, Describe],
            Self::DelegationToken => &[Describe],
            Self::User => &[CreateTokens, DescribeTokens],
        }
    }
}

named_enum! {
    /// How a rule's name matches a resource's.
    PatternType, "pattern type":
    /// The names are equal, or the rule's is [`WILDCARD`].
    Literal = 3 "literal",
    Prefixed = 4 "prefixed",
}

named_enum! {
    /// A rule's effect. Deny beats allow.
    Permission, "permission":
    Deny = 2 "deny",
    Allow = 3 "allow",
}

/// The object of a request. It need not exist.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Resource<'a> {
    pub kind: ResourceType,
    pub name: &'a str,
}

impl<'a> Resource<'a> {
    /// The cluster.
    pub const CLUSTER: Resource<'static> = Resource {
        kind: ResourceType::Cluster,
        name: CLUSTER_RESOURCE,
    };

    /// A topic.
    pub const fn topic(name: &'a str) -> Self {
        let kind = ResourceType::Topic;
        Self { kind, name }
    }

    /// A consumer group.
    pub const fn group(name: &'a str) -> Self {
        let kind = ResourceType::Group;
        Self { kind, name }
    }

    /// A transactional id.
    pub const fn transactional_id(name: &'a str) -> Self {
        let kind = ResourceType::TransactionalId;
        Self { kind, name }
    }
}

impl fmt::Display for Resource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            ResourceType::Cluster => f.write_str("the cluster"),
            kind => write!(f, "{kind} `{}`", self.name.escape_debug()),
        }
    }
}

/// Allows or denies one operation on the resources that match a pattern.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AccessRule {
    pub grantee: Grantee,
    pub resource_type: ResourceType,
    pub pattern: PatternType,
    pub name: String,
    /// The client's address, in canonical form (IPv4 is not mapped into IPv6). `None` matches every host.
    pub host: Option<IpAddr>,
    pub operation: Operation,
    pub permission: Permission,
}

impl AccessRule {
    /// Whether the rule's pattern matches a resource.
    pub fn covers(&self, resource: Resource<'_>) -> bool {
        self.resource_type == resource.kind
            && match self.pattern {
                PatternType::Literal => self.name == resource.name || self.name == WILDCARD,
                PatternType::Prefixed => resource.name.starts_with(&self.name),
            }
    }

    /// For a rule on the topics `*`, the rule that keeps it from covering queues and exchanges while both exist.
    pub fn topics_only_mark(&self) -> Option<Self> {
        self.is_on_topic(WILDCARD).then(|| Self {
            name: TOPICS_ONLY_MARK.to_owned(),
            ..self.clone()
        })
    }

    /// Whether it is the [`AccessRule::topics_only_mark`] of another rule.
    pub fn is_topics_only_mark(&self) -> bool {
        self.is_on_topic(TOPICS_ONLY_MARK)
    }

    /// Whether its name ends in a `*` that is an ordinary character, so that it looks like a prefix.
    pub fn has_literal_star(&self) -> bool {
        self.pattern == PatternType::Literal && self.name.ends_with('*') && self.name != WILDCARD
    }

    fn is_on_topic(&self, name: &str) -> bool {
        (self.resource_type, self.pattern) == (ResourceType::Topic, PatternType::Literal)
            && self.name == name
    }
}

/// As in "allow User:app to read topic `orders*` from 10.0.0.1".
impl fmt::Display for AccessRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match self.pattern {
            _ if self.is_topics_only_mark() => WILDCARD.to_owned(),
            PatternType::Literal => self.name.clone(),
            PatternType::Prefixed => format!("{}*", self.name),
        };
        let resource = Resource {
            kind: self.resource_type,
            name: &name,
        };
        let (permission, grantee) = (self.permission, &self.grantee);
        match self.operation {
            Operation::All => write!(f, "{permission} {grantee} all operations on {resource}"),
            operation => write!(f, "{permission} {grantee} to {operation} {resource}"),
        }?;
        if self.is_topics_only_mark() {
            f.write_str(" (topics only)")?;
        } else if self.has_literal_star() {
            f.write_str(" (literal)")?;
        }
        self.host.map_or(Ok(()), |host| write!(f, " from {host}"))
    }
}

/// How a filter's name selects rules.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PatternFilter {
    /// Rules with exactly this name, of either pattern type.
    #[default]
    Any,
    /// Rules that cover a resource with this name.
    Match,
    /// Rules with exactly this name and pattern type.
    Only(PatternType),
}

/// Selects rules. An absent field matches every rule.
#[allow(missing_docs)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RuleFilter {
    pub grantee: Option<Grantee>,
    pub resource_type: Option<ResourceType>,
    pub pattern: PatternFilter,
    pub name: Option<String>,
    /// `Some(None)` selects the rules for every host.
    pub host: Option<Option<IpAddr>>,
    pub operation: Option<Operation>,
    pub permission: Option<Permission>,
}

impl RuleFilter {
    /// Whether the filter selects a rule.
    pub fn matches(&self, rule: &AccessRule) -> bool {
        let is_named = |name: &String| match self.pattern {
            PatternFilter::Match => rule.covers(Resource {
                kind: rule.resource_type,
                name,
            }),
            _ => *name == rule.name,
        };
        (self.grantee.as_ref()).is_none_or(|grantee| *grantee == rule.grantee)
            && (self.resource_type).is_none_or(|kind| kind == rule.resource_type)
            && !matches!(self.pattern, PatternFilter::Only(only) if only != rule.pattern)
            && self.name.as_ref().is_none_or(is_named)
            && self.host.is_none_or(|host| host == rule.host)
            && (self.operation).is_none_or(|operation| operation == rule.operation)
            && (self.permission).is_none_or(|permission| permission == rule.permission)
    }
}
