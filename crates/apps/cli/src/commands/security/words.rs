//! Parses and prints the words of rules: who, which resource, and for how long.

use std::net::IpAddr;
use std::time::Duration;

use model::vocabulary;
use strandline_client::{
    AccessRule, CLUSTER_RESOURCE, Grantee, PatternType, PrincipalError, ResourceType, WILDCARD,
};

use crate::queue_rights::QueueResourceArgs;

/// Parses `app`, `User:app`, `role:readers`, `anonymous` or `everyone`.
pub(super) fn grantee(text: &str) -> Result<Grantee, PrincipalError> {
    let is = |word: &str, name: &str| word.eq_ignore_ascii_case(name);
    match text.split_once(':') {
        Some((kind, name)) if is(kind, "user") => format!("User:{name}").parse(),
        Some((kind, name)) if is(kind, "role") => name.parse().map(Grantee::Role),
        // A misspelled prefix must not become part of a user's name.
        Some(_) => text.parse(),
        None if text == "anonymous" || text == "ANONYMOUS" => Ok(Grantee::Anonymous),
        None if text == "everyone" => Ok(Grantee::Everyone),
        None => text.parse().map(Grantee::User),
    }
}

/// Parses a client's address into the form that rules store.
pub(super) fn host(text: &str) -> Result<IpAddr, &'static str> {
    let host = text.parse::<IpAddr>().map(|host| host.to_canonical());
    host.map_err(|_| "write one IP address, as in 10.0.0.7; rules know no host names or ranges")
}

/// Parses how long a token or certificate is valid. The unit is required.
pub(super) fn lifetime(text: &str) -> Result<Duration, String> {
    match vocabulary::duration(text, None) {
        Ok(lifetime) if lifetime.is_zero() => {
            Err("it must be longer than 0; omit it for no expiry".to_owned())
        }
        parsed => parsed.map_err(|error| error.to_string()),
    }
}

/// The resources of a command line: those after a type, then the queues and exchanges.
pub(super) fn resources(
    kind: Option<ResourceType>,
    given: &[String],
    queueing: &QueueResourceArgs,
) -> Result<Vec<(ResourceType, String)>, String> {
    let mut resources = Vec::new();
    if let Some(kind) = kind {
        resources.extend(
            names(kind, given)?
                .into_iter()
                .map(|name| (kind, name.to_owned())),
        );
    }
    let topics = queueing.resource_names()?.into_iter();
    resources.extend(topics.map(|name| (ResourceType::Topic, name)));
    Ok(resources)
}

/// The resources' names. The cluster has none on the command line.
fn names(kind: ResourceType, given: &[String]) -> Result<Vec<&str>, String> {
    let given: Vec<_> = given.iter().map(String::as_str).collect();
    match (kind, given.as_slice()) {
        (ResourceType::Cluster, [] | [CLUSTER_RESOURCE]) => Ok(vec![CLUSTER_RESOURCE]),
        (ResourceType::Cluster, _) => Err("`cluster` takes no name".to_owned()),
        (_, []) => Err(format!("`{kind}` needs a name, or '*' for all")),
        _ => Ok(given),
    }
}

/// A name with a final `*` is a prefix; `*` alone matches every name.
pub(super) fn pattern(name: &str) -> Result<(PatternType, &str), String> {
    match name.strip_suffix('*').unwrap_or(name).contains('*') {
        true => Err(format!(
            "`{name}` has a `*` before its end; rules match whole names, or prefixes as in 'orders-*'"
        )),
        false => Ok(stored_pattern(name)),
    }
}

/// Like [`pattern`], but also takes the inner `*` that a stored rule may have.
pub(super) fn stored_pattern(name: &str) -> (PatternType, &str) {
    match name.strip_suffix('*') {
        Some("") | None => (PatternType::Literal, name),
        Some(prefix) => (PatternType::Prefixed, prefix),
    }
}

/// A rule's name as the command line writes it, and in parentheses the flag that it needs.
pub(super) fn shown_name(rule: &AccessRule, is_topics_only: bool) -> String {
    match (rule.resource_type, rule.pattern) {
        (ResourceType::Cluster, _) => String::new(),
        _ if is_topics_only => format!("{WILDCARD} (topics only)"),
        _ if rule.has_literal_star() => format!("{} (literal)", rule.name.escape_debug()),
        (_, PatternType::Literal) => rule.name.escape_debug().to_string(),
        (_, PatternType::Prefixed) => format!("{}*", rule.name.escape_debug()),
    }
}

/// Joins with commas; `-` if there is nothing.
pub(super) fn listed(items: impl IntoIterator<Item = impl ToString>) -> String {
    let items: Vec<_> = items.into_iter().map(|item| item.to_string()).collect();
    match items.is_empty() {
        true => "-".to_owned(),
        false => items.join(", "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_is_read_in_every_spelling() {
        for (text, meant) in [
            ("app", "User:app"),
            ("User:app", "User:app"),
            ("user:a:b", "User:a:b"),
            ("role:readers", "Role:readers"),
            ("anonymous", "User:ANONYMOUS"),
            ("User:anonymous", "User:anonymous"),
            ("everyone", "User:*"),
            ("User:*", "User:*"),
        ] {
            assert_eq!(grantee(text).unwrap().to_string(), meant);
        }
        for text in ["", "*", "rol:readers", "role:"] {
            assert!(grantee(text).is_err(), "{text}");
        }
    }

    #[test]
    fn only_a_final_star_makes_a_prefix() {
        assert_eq!(pattern("a"), Ok((PatternType::Literal, "a")));
        assert_eq!(pattern("a-*"), Ok((PatternType::Prefixed, "a-")));
        assert_eq!(pattern("*"), Ok((PatternType::Literal, "*")));
        assert!(pattern("*-a").is_err() && pattern("a**").is_err());
    }

    #[test]
    fn everything_but_the_cluster_needs_a_name() {
        assert_eq!(
            names(ResourceType::Cluster, &[]),
            Ok(vec![CLUSTER_RESOURCE])
        );
        assert!(names(ResourceType::Cluster, &["a".to_owned()]).is_err());
        assert!(names(ResourceType::Topic, &[]).is_err());
    }

    #[test]
    fn a_mapped_address_becomes_ipv4() {
        assert_eq!(host("::ffff:10.0.0.1"), host("10.0.0.1"));
    }
}
