//! Checked conversions of rules, quotas and findings.

use std::net::IpAddr;

use model::access::{
    AccessRule, CLUSTER_RESOURCE, Finding, FindingKind, Operation, PatternType, Permission,
    QuotaChange, QuotaEntity, QuotaKey, QuotaName, QuotaRate, Resource, ResourceType,
};
use model::{BrokerId, Timestamp};

use crate::{InvalidField, v1};

/// Reads an enum whose numbers are the model's codes.
fn coded<T>(field: &str, number: i32, of_code: fn(i8) -> Option<T>) -> Result<T, InvalidField> {
    let known = i8::try_from(number).ok().and_then(of_code);
    known.ok_or_else(|| InvalidField::new(field, number, "a value of its enum other than 0"))
}

/// Validates an operation.
pub fn operation(number: i32) -> Result<Operation, InvalidField> {
    coded("operation", number, Operation::of_code)
}

/// Validates a resource type. The cluster's name may be empty.
pub fn resource(kind: i32, name: &str) -> Result<Resource<'_>, InvalidField> {
    let kind = coded("resource_type", kind, ResourceType::of_code)?;
    let name = match (kind, name) {
        (ResourceType::Cluster, "") => CLUSTER_RESOURCE,
        _ => name,
    };
    Ok(Resource { kind, name })
}

/// Validates an IP address. An empty one or `*` means every host.
pub fn host(text: &str) -> Result<Option<IpAddr>, InvalidField> {
    if matches!(text, "" | "*") {
        return Ok(None);
    }
    let expected = "an IP address, or nothing for every host";
    let host: IpAddr =
        (text.parse()).map_err(|_| InvalidField::new("host", text.escape_debug(), expected))?;
    Ok(Some(host.to_canonical()))
}

/// Parses a principal or a rule's grantee.
pub fn principal<T: std::str::FromStr>(text: &str) -> Result<T, InvalidField> {
    let expected = "User:NAME or User:ANONYMOUS; in a rule also Role:NAME or User:*";
    (text.parse()).map_err(|_| InvalidField::new("principal", format!("{text:?}"), expected))
}

fn host_text(host: Option<IpAddr>) -> String {
    host.map(|host| host.to_string()).unwrap_or_default()
}

impl From<&AccessRule> for v1::Rule {
    fn from(rule: &AccessRule) -> Self {
        Self {
            principal: rule.grantee.to_string(),
            resource_type: rule.resource_type.code().into(),
            name: rule.name.clone(),
            prefixed: rule.pattern == PatternType::Prefixed,
            host: host_text(rule.host),
            operation: rule.operation.code().into(),
            deny: rule.permission == Permission::Deny,
            topics_only: false,
        }
    }
}

impl v1::Rule {
    /// The rule and, if it has `topics_only`, its [mark](AccessRule::topics_only_mark).
    pub fn to_model_with_mark(&self) -> Result<Vec<AccessRule>, InvalidField> {
        let rule = self.to_model()?;
        match (self.topics_only, rule.topics_only_mark()) {
            (false, _) => Ok(vec![rule]),
            (true, Some(mark)) => Ok(vec![rule, mark]),
            (true, None) => {
                let expected = "false, unless the rule is on the topics `*`";
                Err(InvalidField::new("topics_only", true, expected))
            }
        }
    }

    /// Validates each field's form.
    pub fn to_model(&self) -> Result<AccessRule, InvalidField> {
        let resource = resource(self.resource_type, &self.name)?;
        Ok(AccessRule {
            grantee: principal(&self.principal)?,
            resource_type: resource.kind,
            pattern: match self.prefixed {
                true => PatternType::Prefixed,
                false => PatternType::Literal,
            },
            name: resource.name.to_owned(),
            host: host(&self.host)?,
            operation: operation(self.operation)?,
            permission: match self.deny {
                true => Permission::Deny,
                false => Permission::Allow,
            },
        })
    }
}

impl From<&QuotaChange> for v1::Quota {
    fn from(change: &QuotaChange) -> Self {
        let name = |name: &QuotaName| v1::QuotaName {
            name: match name {
                QuotaName::Default => None,
                QuotaName::Named(name) => Some(name.clone()),
            },
        };
        Self {
            user: change.entity.user.as_ref().map(name),
            client_id: change.entity.client_id.as_ref().map(name),
            key: change.key.code().into(),
            rate: change.rate.map(QuotaRate::get),
        }
    }
}

impl v1::Quota {
    /// Validates each field's form.
    pub fn to_model(&self) -> Result<QuotaChange, InvalidField> {
        let name =
            |name: &v1::QuotaName| (name.name.clone()).map_or(QuotaName::Default, QuotaName::Named);
        let rate = |rate| {
            QuotaRate::new(rate).ok_or_else(|| InvalidField::new("rate", rate, "a positive number"))
        };
        Ok(QuotaChange {
            entity: QuotaEntity {
                user: self.user.as_ref().map(name),
                client_id: self.client_id.as_ref().map(name),
            },
            key: coded("key", self.key, QuotaKey::of_code)?,
            rate: self.rate.map(rate).transpose()?,
        })
    }
}

impl v1::Finding {
    /// A finding of this broker.
    pub fn new(broker: BrokerId, finding: &Finding) -> Self {
        Self {
            broker: i32::try_from(broker.get()).unwrap_or(i32::MAX),
            kind: finding.kind.code().into(),
            principal: finding.principal.to_string(),
            host: host_text(finding.host),
            detail: finding.detail.clone(),
            remedy: finding.remedy.clone(),
            count: i64::try_from(finding.count).unwrap_or(i64::MAX),
            first_ms: finding.first.as_millis(),
            last_ms: finding.last.as_millis(),
        }
    }

    /// Validates each field's form, and drops the broker.
    pub fn to_model(&self) -> Result<Finding, InvalidField> {
        Ok(Finding {
            kind: coded("kind", self.kind, FindingKind::of_code)?,
            principal: principal(&self.principal)?,
            host: host(&self.host)?,
            detail: self.detail.clone(),
            remedy: self.remedy.clone(),
            count: u64::try_from(self.count).unwrap_or(0),
            first: Timestamp::from_millis(self.first_ms),
            last: Timestamp::from_millis(self.last_ms),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_enums_have_the_models_codes_and_names() {
        macro_rules! compare {
            ($model:ty, $wire:ty, $prefix:literal) => {
                for one in <$model>::ALL {
                    let wire = <$wire>::try_from(i32::from(one.code())).unwrap();
                    let name = wire.as_str_name().strip_prefix($prefix).unwrap();
                    assert_eq!(name.parse(), Ok(*one));
                }
            };
        }
        compare!(Operation, v1::Operation, "OPERATION_");
        compare!(ResourceType, v1::ResourceType, "RESOURCE_TYPE_");
        compare!(QuotaKey, v1::QuotaKey, "QUOTA_KEY_");
        compare!(FindingKind, v1::FindingKind, "FINDING_KIND_");
    }

    #[test]
    fn a_rule_gets_the_clusters_name_and_a_canonical_host() {
        let sent = v1::Rule {
            principal: "Role:ops".to_owned(),
            resource_type: v1::ResourceType::Cluster.into(),
            host: "::ffff:10.0.0.1".to_owned(),
            operation: v1::Operation::Alter.into(),
            deny: true,
            ..v1::Rule::default()
        };
        let rule = sent.to_model().unwrap();
        let text = "deny Role:ops to alter the cluster from 10.0.0.1";
        assert_eq!(rule.to_string(), text);
        assert_eq!(rule.name, CLUSTER_RESOURCE);
        assert_eq!(v1::Rule::from(&rule).to_model(), Ok(rule));
        let unspecified = v1::Rule {
            operation: 0,
            ..sent
        };
        assert_eq!(unspecified.to_model().unwrap_err().field, "operation");
    }
}
