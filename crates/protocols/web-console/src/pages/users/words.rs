//! Rules as sentences, and the form fields that name an operation on a resource.

use maud::{Markup, html};
use model::access::{AmqpResource, Operation, Resource, ResourceType, WILDCARD};
use rpc::v1;

use crate::address::FormFields;
use crate::parts::preview::{text_field, word_field};
use crate::parts::text::name;
use crate::reply::PageError;

const KINDS: [&str; 6] = [
    "topic",
    "group",
    "queue",
    "exchange",
    "transactional-id",
    "cluster",
];

/// The operations that requests need, and then `all`, which only rules have.
const OPERATIONS: [&str; 9] = [
    "read",
    "write",
    "create",
    "delete",
    "alter",
    "describe",
    "describe-configs",
    "alter-configs",
    "all",
];

/// An operation on a resource, from [`access_fields`]. A queue or exchange is a topic with a reserved name.
pub(super) struct TypedAccess {
    pub(super) operation: Operation,
    pub(super) kind: ResourceType,
    /// Empty for the cluster.
    pub(super) name: String,
    pub(super) host: String,
}

pub(super) fn access_fields(values: &FormFields, is_rule: bool) -> Markup {
    let operations = &OPERATIONS[..OPERATIONS.len() - usize::from(!is_rule)];
    html! {
        (word_field(values, "operation", "Operation", operations))
        (word_field(values, "type", "On", &KINDS))
        (text_field(values, "resource", "Name", if is_rule { "orders, orders-* or *" } else { "orders" }))
        (text_field(values, "vhost", "Vhost of a queue or exchange", "/"))
        (text_field(values, "host", "From the IP address", "any"))
    }
}

impl TypedAccess {
    pub(super) fn read(values: &FormFields) -> Result<Self, PageError> {
        let invalid = |error: model::access::UnknownName| PageError::invalid(error.to_string());
        let operation = values
            .required("operation")?
            .parse::<Operation>()
            .map_err(invalid)?;
        let (kind, name) = match (values.required("type")?, values.text("resource")) {
            ("cluster", _) => (ResourceType::Cluster, String::new()),
            (kind, "") => return Err(PageError::invalid(format!("the {kind} needs a name"))),
            (kind @ ("queue" | "exchange"), name) => (
                ResourceType::Topic,
                AmqpResource::topic_name(values.text("vhost"), kind, name),
            ),
            (kind, name) => (
                kind.parse::<ResourceType>().map_err(invalid)?,
                name.to_owned(),
            ),
        };
        let host = rpc::access::host(values.text("host").trim()).map_err(v1::Error::from)?;
        let host = host.map(|host| host.to_string()).unwrap_or_default();
        Ok(Self {
            operation,
            kind,
            name,
            host,
        })
    }
}

/// A rule's operation and resource type as the command line writes them.
pub(super) fn rule_words(rule: &v1::Rule) -> (&'static str, &'static str) {
    let operation = rpc::access::operation(rule.operation).map(Operation::as_str);
    let kind = rpc::access::resource(rule.resource_type, "").map(|resource| resource.kind.as_str());
    (operation.unwrap_or("unknown"), kind.unwrap_or("unknown"))
}

/// "May read every topic that starts with `orders-`."
pub(super) fn rule_sentence(rule: &v1::Rule) -> Markup {
    let (operation, kind) = rule_words(rule);
    let verb = match operation {
        "all" if rule.deny => "do anything with",
        "all" => "do everything with",
        "describe-configs" => "read the configs of",
        "alter-configs" => "change the configs of",
        other => other,
    };
    let queueing = AmqpResource::of(Resource::topic(&rule.name)).filter(|_| kind == "topic");
    let (vhost, noun, shown) = match &queueing {
        Some(amqp) => (amqp.other_vhost(), amqp.noun, amqp.name),
        None => (None, kind, rule.name.as_str()),
    };
    let every = if rule.deny { " any " } else { " every " };
    html! {
        @if rule.deny { strong { "May not" } } @else { "May" }
        " " (verb)
        @if kind == "cluster" { " the cluster" }
        @else if rule.prefixed {
            (every) (noun) @if !shown.is_empty() { " that starts with " code { (name(shown)) } }
        } @else if rule.name == WILDCARD {
            (every) (noun) @if kind == "topic" && !rule.topics_only { ", queue and exchange" }
        } @else { " the " (noun) " " code { (name(shown)) } }
        @if let Some(vhost) = vhost { " in the vhost " code { (name(vhost)) } }
        @if !rule.host.is_empty() { ", from " (rule.host) }
        "."
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_names_what_the_rule_covers() {
        for (topic, prefixed, covered) in [
            ("*", false, "read every topic, queue and exchange."),
            ("/queues/", true, "read every queue."),
            ("a*", false, "read the topic <code><bdi>a*</bdi></code>."),
            (
                "/vhosts/a%2Fb/exchanges/",
                true,
                "every exchange in the vhost <code><bdi>a/b</bdi></code>.",
            ),
        ] {
            let rule = v1::Rule {
                resource_type: v1::ResourceType::Topic.into(),
                operation: v1::Operation::Read.into(),
                name: topic.to_owned(),
                prefixed,
                ..Default::default()
            };
            let sentence = rule_sentence(&rule).into_string();
            assert!(sentence.ends_with(covered), "{sentence}");
        }
    }
}
