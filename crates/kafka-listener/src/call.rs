//! What a handler knows beside the request.

use std::sync::Arc;

use broker::Broker;
use kafka_wire::ErrorCode;
use model::{TopicId, TopicName};

use crate::numbers;
use crate::settings::Settings;

/// What a handler knows beside the request.
#[derive(Clone)]
pub(crate) struct Call {
    /// Who answers.
    pub(crate) broker: Arc<Broker>,
    /// The listener's settings.
    pub(crate) settings: Arc<Settings>,
    /// The request's version.
    pub(crate) version: i16,
    /// Whether there is memory for the request to wait for records or for other members.
    pub(crate) may_wait: bool,
    /// The length of a produce request above the limit, whose records were dropped.
    pub(crate) oversized: Option<usize>,
    /// What the client calls itself.
    pub(crate) client_id: String,
    /// Where it is.
    pub(crate) client_host: String,
    /// The listener that it came through; `None`: the first one, which has no name.
    pub(crate) listener: Option<Arc<str>>,
}

impl Call {
    /// The topic that a request names: by its id from version `ids_since` on, by its name before.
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
