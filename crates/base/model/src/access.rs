//! The vocabulary of access control: principals, rules, stored credentials, quotas and the security report.
//!
//! Names and codes are Kafka's ("Authorization and ACLs"; KIP-13, KIP-290, KIP-554). The `metadata` crate stores and
//! evaluates these types.

mod amqp_resource;
mod credential;
mod finding;
mod flaw;
mod named;
mod principal;
mod quota;
mod rule;
mod tag;

pub use amqp_resource::AmqpResource;
pub use credential::{ImportedPassword, ScramCredential, ScramMechanism, Secret, TokenId};
pub use finding::{Finding, FindingKind};
pub use named::UnknownName;
pub use principal::{
    ClientCertificate, Grantee, PRINCIPAL_NAME_BYTES_MAX, Principal, PrincipalError, RoleName,
    UserName,
};
pub use quota::{QuotaChange, QuotaEntity, QuotaKey, QuotaName, QuotaRate};
pub use rule::{
    AccessRule, CLUSTER_RESOURCE, METRICS_RESOURCE, Operation, PatternFilter, PatternType,
    Permission, Resource, ResourceType, RuleFilter, TOPICS_ONLY_MARK, WILDCARD,
};
pub use tag::UserTag;

#[cfg(test)]
mod tests;
