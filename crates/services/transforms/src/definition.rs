//! A transform as the catalog stores it: a protobuf message. A new field needs a newer format of the metadata.

use broker::{Broker, Caller, LogAddress};
use bytes::Bytes;
use model::access::{Operation, Principal, Resource};
use model::group::TRANSFORM_PREFIX;
use model::{GroupName, PartitionIndex, TopicId, TopicName};
use prost::Message;
use registry::{CatalogChange, CatalogState};
use rpc::{Reason, v1};
use rpc_errors::denied;

use crate::TransformResult;

#[derive(Clone, PartialEq, Message)]
pub(crate) struct StoredTransform {
    #[prost(message, required, tag = "1")]
    pub(crate) spec: v1::TransformSpec,
    #[prost(uint32, tag = "2")]
    pub(crate) version: u32,
    /// The catalog's offset at its creation or last reset. It names the group, so a late lane cannot commit into a newer one.
    #[prost(uint64, tag = "3")]
    pub(crate) generation: u64,
    #[prost(uint32, tag = "4")]
    pub(crate) lanes: u32,
    #[prost(message, required, tag = "5")]
    pub(crate) owner: TransformOwner,
    #[prost(message, required, tag = "6")]
    pub(crate) source: InputTopic,
    #[prost(message, required, tag = "7")]
    pub(crate) errors: InputTopic,
    /// Lane 0 retries the errors below this offset.
    #[prost(uint64, tag = "8")]
    pub(crate) retry_end: u64,
    /// The topics that it writes to, also through queues, as they were checked for cycles.
    #[prost(string, repeated, tag = "9")]
    pub(crate) written: Vec<String>,
    #[prost(bytes = "bytes", tag = "10")]
    pub(crate) hash_key: Bytes,
    #[prost(uint32, tag = "11")]
    pub(crate) output_schema_id: u32,
    #[prost(bool, tag = "12")]
    pub(crate) is_paused: bool,
    #[prost(message, optional, tag = "13")]
    pub(crate) failure: Option<TransformFailure>,
}

/// Whose rights it has. No secret is stored.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct TransformOwner {
    #[prost(string, tag = "1")]
    pub(crate) principal: String,
    /// Tells a user from a later one of the same name.
    #[prost(uint64, optional, tag = "2")]
    serial: Option<u64>,
    #[prost(string, tag = "3")]
    host: String,
}

/// One incarnation of a topic that lanes read.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct InputTopic {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    /// Empty while there is no error topic.
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) id: Vec<u8>,
    /// Where each partition begins until the group has its offset. A later partition begins at 0.
    #[prost(uint64, repeated, tag = "3")]
    pub(crate) starts: Vec<u64>,
}

/// Why a lane has stopped the transform.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct TransformFailure {
    #[prost(string, tag = "1")]
    pub(crate) reason: String,
    /// Set if a record of the source is the cause.
    #[prost(uint32, optional, tag = "2")]
    pub(crate) partition: Option<u32>,
    #[prost(uint64, tag = "3")]
    pub(crate) offset: u64,
}

impl StoredTransform {
    pub(crate) fn find(state: &CatalogState, name: &str) -> TransformResult<Self> {
        let missing = || {
            v1::Error::new(
                Reason::UnknownTransform,
                format!("there is no transform `{name:.200}`; see `strand transform list`"),
            )
        };
        Self::decode(state.transforms.get(name).ok_or_else(missing)?.clone()).map_err(|error| {
            v1::Error::new(Reason::Internal, format!("transform `{name}`: {error}"))
        })
    }

    pub(crate) fn all(state: &CatalogState) -> TransformResult<Vec<Self>> {
        state
            .transforms
            .keys()
            .map(|name| Self::find(state, name))
            .collect()
    }

    pub(crate) fn stored(&self) -> Vec<CatalogChange> {
        vec![CatalogChange::Transform(
            self.spec.name.clone(),
            Some(self.encode_to_vec().into()),
        )]
    }

    /// Whether this broker should run the lane.
    pub(crate) fn runs_at(&self, broker: &Broker, lane: u32) -> bool {
        let is_led = |log| broker.leads_log(&log);
        !self.is_paused && self.failure.is_none() && self.source.log(lane).is_some_and(is_led)
    }

    pub(crate) fn group(&self) -> TransformResult<GroupName> {
        let name = resource_name(&self.spec.name);
        Ok(GroupName::new(&format!("{name}@{}", self.generation))?)
    }
}

impl TransformOwner {
    pub(crate) fn of(broker: &Broker, caller: &Caller) -> Self {
        Self {
            principal: caller.principal().to_string(),
            serial: serial_of(broker, caller.principal()),
            host: caller.host().map(|it| it.to_string()).unwrap_or_default(),
        }
    }

    pub(crate) fn caller(&self, broker: &Broker) -> TransformResult<Caller> {
        let principal = self
            .principal
            .parse()
            .ok()
            .filter(|it| serial_of(broker, it) == self.serial);
        let gone = || {
            v1::Error::new(
                Reason::UnknownUser,
                format!(
                    "its owner {} was deleted; take it over with `strand transform update`",
                    self.principal
                ),
            )
        };
        Ok(broker.stored_caller(
            principal.ok_or_else(gone)?,
            self.host.parse().ok(),
            "transform",
        ))
    }
}

impl InputTopic {
    /// `None` without a topic.
    pub(crate) fn log(&self, partition: u32) -> Option<LogAddress> {
        Some(LogAddress {
            topic: TopicName::new(&self.name).ok()?,
            id: TopicId::from_bytes(*self.id.first_chunk()?),
            partition: PartitionIndex::new(partition),
        })
    }

    /// 0 once it is deleted.
    pub(crate) fn partitions(&self, broker: &Broker) -> u32 {
        broker
            .state(|state| Some(state.topic(self.log(0)?.id)?.partition_count()))
            .unwrap_or(0)
    }
}

fn serial_of(broker: &Broker, principal: &Principal) -> Option<u64> {
    match principal {
        Principal::User(name) => Some(broker.user(name)?.serial),
        _ => None,
    }
}

/// The topic that stands for a transform in rules.
pub(crate) fn resource_name(name: &str) -> String {
    [TRANSFORM_PREFIX, name].concat()
}

pub(crate) fn check_topic(
    caller: &Caller,
    operation: Operation,
    topic: &str,
) -> TransformResult<()> {
    caller
        .check(operation, Resource::topic(topic))
        .map_err(|refusal| denied(&refusal))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_definition_is_read_and_written_unchanged() {
        let stored = b"\x0a\x06\x0a\x01t\x3a\x01.\x10\x02\x18\x03\x20\x04\x2a\x08\x0a\x01p\x10\x05\x1a\x01h\x32\x0a\x0a\x01s\x12\x01i\x1a\x02\x06\x07\
            \x3a\x03\x0a\x01e\x40\x08\x4a\x01w\x52\x01k\x58\x09\x60\x01\x6a\x07\x0a\x01r\x10\x00\x18\x0a";
        let expected = StoredTransform {
            spec: v1::TransformSpec {
                name: "t".into(),
                program: ".".into(),
                ..Default::default()
            },
            version: 2,
            generation: 3,
            lanes: 4,
            owner: TransformOwner {
                principal: "p".into(),
                serial: Some(5),
                host: "h".into(),
            },
            source: InputTopic {
                name: "s".into(),
                id: b"i".into(),
                starts: vec![6, 7],
            },
            errors: InputTopic {
                name: "e".into(),
                ..Default::default()
            },
            retry_end: 8,
            written: vec!["w".into()],
            hash_key: "k".into(),
            output_schema_id: 9,
            is_paused: true,
            failure: Some(TransformFailure {
                reason: "r".into(),
                partition: Some(0),
                offset: 10,
            }),
        };
        assert_eq!(expected.encode_to_vec(), stored);
        assert_eq!(StoredTransform::decode(&stored[..]), Ok(expected));
    }
}
