//! The context of one request, passed to its handler.

use std::sync::Arc;

use broker::Broker;
use kafka_wire::ErrorCode;
use model::{TopicId, TopicName};

use crate::numbers;
use crate::settings::KafkaListenerSettings;

#[derive(Clone)]
pub(crate) struct KafkaRequestContext {
    pub(crate) broker: Arc<Broker>,
    pub(crate) settings: Arc<KafkaListenerSettings>,
    /// The request's API version.
    pub(crate) version: i16,
    /// Whether the request got memory to wait for records or for other group members.
    pub(crate) may_wait: bool,
    /// The length of a produce request above the limit, whose records were dropped.
    pub(crate) oversized: Option<usize>,
    pub(crate) client_id: String,
    pub(crate) client_host: String,
    /// The name of the listener that accepted the connection; `None` for the default listener.
    pub(crate) listener: Option<Arc<str>>,
}

impl KafkaRequestContext {
    /// Resolves a request's topic: by id from version `ids_since` on, by name before.
    pub(crate) fn topic(
        &self,
        name: &str,
        id: [u8; 16],
        ids_since: i16,
    ) -> Result<TopicName, ErrorCode> {
        match self.version >= ids_since {
            true => {
                (self.broker.topic_of_id(TopicId::from_bytes(id))).ok_or(ErrorCode::UnknownTopicId)
            }
            false => numbers::topic(name),
        }
    }
}
