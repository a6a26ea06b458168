//! Finds rules that are well-formed but can never decide a request.

use super::{
    AccessRule, METRICS_RESOURCE, Operation, PatternType, ResourceType, TOPICS_ONLY_MARK, UserName,
    WILDCARD,
};
use crate::TopicName;

/// How the topic names of queues, exchanges, subjects and transforms begin.
const RESERVED_PREFIXES: [&str; 5] = [
    "/queues/",
    "/exchanges/",
    "/vhosts/",
    "/subjects/",
    "/transforms/",
];

/// The attribute types that begin a certificate's subject (RFC 4514 §3), and two more that Java prints.
const SUBJECT_ATTRIBUTES: [&str; 11] = [
    "CN",
    "L",
    "ST",
    "O",
    "OU",
    "C",
    "STREET",
    "DC",
    "UID",
    "EMAILADDRESS",
    "SERIALNUMBER",
];

impl AccessRule {
    /// Why no request can match the rule, with the remedy.
    pub fn flaw(&self) -> Option<String> {
        self.flaw_of_name_or_host().or_else(|| {
            let (operation, kind) = (self.operation, self.resource_type);
            let is_needed = operation == Operation::All || kind.operations().contains(&operation);
            (!is_needed).then(|| {
                let needed: Vec<_> = kind.operations().iter().map(|one| one.as_str()).collect();
                let needed = needed.join(", ");
                format!("no request needs `{operation}` on a {kind}; use one of {needed}")
            })
        })
    }

    /// [`AccessRule::flaw`], whatever the operation.
    pub fn flaw_of_name_or_host(&self) -> Option<String> {
        if let Some(host) = self.host.filter(|host| host.is_unspecified()) {
            return Some(format!(
                "no client has the address {host}; for every host, name none"
            ));
        }
        if self.resource_type != ResourceType::Topic || self.can_match_topic() {
            return None;
        }
        let name = self.name.escape_debug();
        Some(match self.pattern {
            PatternType::Literal if self.has_literal_star() => format!(
                "no topic can be named `{name}`; for a prefix, use the pattern type `prefixed` without the `*`"
            ),
            PatternType::Literal => format!(
                "no topic can be named `{name}`; name one topic, with a-z A-Z 0-9 . _ -, or `*` for all"
            ),
            PatternType::Prefixed => format!(
                "no topic's name can begin with `{name}`; a prefix has only a-z A-Z 0-9 . _ -"
            ),
        })
    }

    fn can_match_topic(&self) -> bool {
        let name = self.name.as_str();
        let is_named = match self.pattern {
            PatternType::Literal => [WILDCARD, METRICS_RESOURCE, TOPICS_ONLY_MARK].contains(&name),
            PatternType::Prefixed => {
                matches!(name, "." | "..")
                    || RESERVED_PREFIXES.iter().any(|one| one.starts_with(name))
            }
        };
        is_named
            || TopicName::new(name).is_ok()
            || RESERVED_PREFIXES.iter().any(|one| name.starts_with(one))
    }
}

impl UserName {
    /// Whether it looks like a certificate's whole subject, which is Kafka's default principal: `CN=app,O=Acme`.
    pub fn is_certificate_subject(&self) -> bool {
        self.as_str().split_once('=').is_some_and(|(attribute, _)| {
            let is_oid = attribute.contains('.')
                && attribute.bytes().all(|b| b == b'.' || b.is_ascii_digit());
            let is_attribute = |known: &&str| known.eq_ignore_ascii_case(attribute.trim());
            is_oid || SUBJECT_ATTRIBUTES.iter().any(is_attribute)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access::{Grantee, Permission};

    fn rule(resource_type: ResourceType, pattern: PatternType, name: &str) -> AccessRule {
        AccessRule {
            grantee: Grantee::Everyone,
            resource_type,
            pattern,
            name: name.to_owned(),
            host: None,
            operation: Operation::Read,
            permission: Permission::Deny,
        }
    }

    #[test]
    fn a_rule_is_flawed_if_no_topic_can_match_it() {
        use PatternType::{Literal, Prefixed};
        let is_flawed = |(pattern, name)| rule(ResourceType::Topic, pattern, name).flaw().is_some();
        let literal = ["pay*", "a,b", "a b", ".*", "..", "/queue/a"].map(|name| (Literal, name));
        let prefixed = ["*", "pay*", "^pay", "/metrics"].map(|name| (Prefixed, name));
        for case in literal.into_iter().chain(prefixed) {
            assert!(is_flawed(case), "{case:?}");
        }
        let literal = ["pay", "*", "/metrics", "/queues/a *"].map(|name| (Literal, name));
        let prefixed = ["pay", ".", "/", "/vhosts/eu/"].map(|name| (Prefixed, name));
        for case in literal.into_iter().chain(prefixed) {
            assert!(!is_flawed(case), "{case:?}");
        }
    }

    #[test]
    fn a_rule_is_flawed_if_no_request_has_its_host_or_operation() {
        let sound = rule(ResourceType::Group, PatternType::Literal, "pay*");
        assert_eq!(sound.flaw(), None);
        assert_eq!(
            sound.to_string(),
            "deny User:* to read group `pay*` (literal)"
        );
        let (host, operation) = ("0.0.0.0".parse().ok(), Operation::Write);
        let from_nowhere = AccessRule {
            host,
            ..sound.clone()
        };
        assert!(from_nowhere.flaw().unwrap().contains("0.0.0.0"));
        let unneeded = AccessRule { operation, ..sound };
        assert!(unneeded.flaw().unwrap().contains("`write` on a group"));
    }

    #[test]
    fn a_subject_is_told_from_other_names() {
        let is_subject = |name| UserName::new(name).unwrap().is_certificate_subject();
        assert!(
            ["CN=app", "o=Acme, cn=app", "1.2.840.113549.1.9.1=#16,CN=a"]
                .into_iter()
                .all(is_subject)
        );
        assert!(
            !["app", "YXBw==", "team=a", "1=2"]
                .into_iter()
                .any(is_subject)
        );
    }
}
