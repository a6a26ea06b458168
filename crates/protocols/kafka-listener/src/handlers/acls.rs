//! Converts between Kafka's ACLs and rules.

use std::net::IpAddr;

use broker::Broker;
use kafka_wire::messages::create_acls::AclCreation;
use kafka_wire::messages::delete_acls::DeleteAclsFilter;
use model::access::{
    AccessRule, Grantee, Operation, PatternFilter, PatternType, Permission, ResourceType,
    RuleFilter, WILDCARD,
};

use super::access::AccessRejection;

/// In a filter, the code that matches every value.
const ANY: i8 = 1;

/// In a filter, the pattern type that selects the ACLs that cover a name.
const MATCH: i8 = 2;

/// The rules to add for an ACL. In Kafka the topics `*` are only topics, so a new rule on them gets its mark.
pub(super) fn rules(
    acl: &AclCreation,
    broker: &Broker,
) -> Result<Vec<AccessRule>, AccessRejection> {
    let rule = rule(acl)?;
    broker.check_new_rule(&rule)?;
    // A stored rule is proposed all the same: only a quorum knows that it still exists.
    let mark = broker.mark_to_add(&rule);
    Ok([rule].into_iter().chain(mark).collect())
}

/// Like Kafka, this takes an operation that the resource does not have.
fn rule(acl: &AclCreation) -> Result<AccessRule, AccessRejection> {
    let rule = AccessRule {
        grantee: acl
            .principal
            .parse::<Grantee>()
            .map_err(AccessRejection::invalid)?,
        resource_type: known("resource type", acl.resource_type, ResourceType::of_code)?,
        pattern: known(
            "pattern type",
            acl.resource_pattern_type,
            PatternType::of_code,
        )?,
        name: acl.resource_name.clone(),
        host: host(&acl.host)?,
        operation: known("operation", acl.operation, Operation::of_code)?,
        permission: known("permission type", acl.permission_type, Permission::of_code)?,
    };
    if rule.is_topics_only_mark() {
        let reserved = format!("no topic can be named `{}`", rule.name);
        return Err(AccessRejection::invalid(reserved));
    }
    Ok(rule)
}

/// `None` if the filter names a principal or host that no rule can have.
pub(super) fn filter(filter: &DeleteAclsFilter) -> Result<Option<RuleFilter>, AccessRejection> {
    let resource_type = known_or_any(
        "resource type",
        filter.resource_type_filter,
        ResourceType::of_code,
    )?;
    let pattern = match filter.pattern_type_filter {
        ANY => PatternFilter::Any,
        MATCH => PatternFilter::Match,
        code => PatternFilter::Only(known("pattern type", code, PatternType::of_code)?),
    };
    let operation = known_or_any("operation", filter.operation, Operation::of_code)?;
    let permission = known_or_any(
        "permission type",
        filter.permission_type,
        Permission::of_code,
    )?;
    let grantee = filter
        .principal_filter
        .as_deref()
        .map(str::parse::<Grantee>);
    let host = filter.host_filter.as_deref().map(host);
    let (Ok(grantee), Ok(host)) = (grantee.transpose(), host.transpose()) else {
        return Ok(None);
    };
    Ok(Some(RuleFilter {
        grantee,
        resource_type,
        pattern,
        name: filter.resource_name_filter.clone(),
        host,
        operation,
        permission,
    }))
}

pub(super) fn wire_host(rule: &AccessRule) -> String {
    rule.host
        .map_or_else(|| WILDCARD.to_owned(), |host| host.to_string())
}

/// `None` means every host.
fn host(text: &str) -> Result<Option<IpAddr>, AccessRejection> {
    match text.parse::<IpAddr>() {
        Ok(address) => Ok(Some(address.to_canonical())),
        Err(_) if text == WILDCARD => Ok(None),
        Err(_) => Err(AccessRejection::invalid(format!(
            "an ACL's host must be an IP address or *, not {text:?}"
        ))),
    }
}

fn known<T>(what: &str, code: i8, of_code: fn(i8) -> Option<T>) -> Result<T, AccessRejection> {
    of_code(code).ok_or_else(|| {
        AccessRejection::invalid(format!("{code} is no {what} that an ACL can have"))
    })
}

fn known_or_any<T>(
    what: &str,
    code: i8,
    of_code: fn(i8) -> Option<T>,
) -> Result<Option<T>, AccessRejection> {
    (code != ANY)
        .then(|| known(what, code, of_code))
        .transpose()
}
