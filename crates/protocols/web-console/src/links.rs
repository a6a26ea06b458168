//! The addresses that pages link to.
//!
//! Names that can be any text stand in the query, because a browser resolves a path segment `..` however it is encoded.
//! Actions stand outside `/topics/`, where a topic may have any name.

use crate::address::PageAddress;

pub(crate) use model::name::DEFAULT_VHOST;

/// A page without parameters: `topics`, `group/reset`; the empty path is the overview.
pub(crate) fn page(path: &str) -> PageAddress {
    PageAddress::parse(path)
}

/// A topic's newest records.
pub(crate) fn topic(topic: &str) -> PageAddress {
    PageAddress::of(&["topics", topic])
}

/// `partitions`, `groups`, `settings` or `live` of a topic.
pub(crate) fn topic_part(topic: &str, part: &str) -> PageAddress {
    PageAddress::of(&["topics", topic, part])
}

/// A partition's records from an offset on.
pub(crate) fn records_from(name: &str, partition: i32, offset: i64) -> PageAddress {
    topic(name)
        .with("partition", partition)
        .with("from", "offset")
        .with("at", offset)
}

pub(crate) fn record(topic: &str, partition: i32, offset: i64) -> PageAddress {
    PageAddress::of(&["topics", topic, &partition.to_string(), &offset.to_string()])
}

/// A record's value as a download.
pub(crate) fn record_value(topic: &str, partition: i32, offset: i64) -> PageAddress {
    let (partition, offset) = (partition.to_string(), offset.to_string());
    PageAddress::of(&["topics", topic, &partition, &offset, "value"])
}

/// `write`, `change-topic` or `delete-topic`.
pub(crate) fn topic_action(action: &str, topic: &str) -> PageAddress {
    page(action).with("topic", topic)
}

pub(crate) fn group(name: &str) -> PageAddress {
    page("group").with("name", name)
}

pub(crate) fn reset_group(name: &str) -> PageAddress {
    page("group/reset").with("name", name)
}

/// The preview of skipping one record. It names the offset, so that following it twice skips no second record.
pub(crate) fn skip_record(group: &str, topic: &str, partition: i32, offset: i64) -> PageAddress {
    let address = reset_group(group)
        .with("topic", topic)
        .with("partition", partition);
    address
        .with("to", "offset")
        .with("offset", offset.saturating_add(1))
}

pub(crate) fn transaction(id: &str) -> PageAddress {
    page("transaction").with("name", id)
}

pub(crate) fn transform(name: &str) -> PageAddress {
    page("transform").with("name", name)
}

/// A subject's latest version.
pub(crate) fn subject(name: &str) -> PageAddress {
    page("schema").with("subject", name)
}

/// A broker's row in the list of brokers.
pub(crate) fn broker(id: i32) -> String {
    format!("{}#broker-{id}", page("brokers"))
}

/// The topics on a broker, largest first.
pub(crate) fn topics_of_broker(id: i32) -> PageAddress {
    page("topics").with("broker", id).with("sort", "size")
}

/// `drain`, `undrain` or `decommission`.
pub(crate) fn broker_action(action: &str, id: i32) -> PageAddress {
    page(action).with("broker", id)
}

/// A page of a vhost. The default vhost is left out of the address.
pub(crate) fn in_vhost(path: &str, vhost: &str) -> PageAddress {
    let is_default = vhost.is_empty() || vhost == DEFAULT_VHOST;
    page(path).with_optional("vhost", (!is_default).then_some(vhost))
}

pub(crate) fn queue(vhost: &str, name: &str) -> PageAddress {
    in_vhost("queue", vhost).with("name", name)
}

pub(crate) fn exchange(vhost: &str, name: &str) -> PageAddress {
    in_vhost("exchange", vhost).with("name", name)
}

pub(crate) fn connection(broker: i32, id: i64) -> PageAddress {
    page("connection").with("broker", broker).with("id", id)
}

pub(crate) fn user(name: &str) -> PageAddress {
    page("user").with("name", name)
}
