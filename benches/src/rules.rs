//! Synthetic access rules, each determined by its number.

use model::access::{AccessRule, Grantee, Operation, PatternType, Permission, ResourceType};

/// Allows everything on the topics of [`topic_name`]. Two literal rules alternate with two prefixed ones.
pub(crate) fn numbered_rule(number: usize, grantee: Grantee) -> AccessRule {
    let pattern = match number % 4 {
        0 | 1 => PatternType::Literal,
        _ => PatternType::Prefixed,
    };
    allow_all(grantee, pattern, topic_name(number))
}

/// A name that looks random. Names have equal lengths and differ for different numbers, so none is a prefix of another.
pub(crate) fn topic_name(number: usize) -> String {
    // Multiplying by an odd number permutes the integers.
    let scattered = (number as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    format!("topic-{scattered:016x}")
}

/// Allows every operation on the matching topics.
pub(crate) fn allow_all(grantee: Grantee, pattern: PatternType, name: String) -> AccessRule {
    AccessRule {
        grantee,
        resource_type: ResourceType::Topic,
        pattern,
        name,
        host: None,
        operation: Operation::All,
        permission: Permission::Allow,
    }
}
