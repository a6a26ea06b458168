//! The context of one request, passed to its handler.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use broker::{Broker, Caller};
use kafka_wire::ErrorCode;
use model::access::QuotaKey;
use model::{TopicId, TopicName};
use queue_service::QueueService;

use crate::numbers;
use crate::rights::KafkaRefusal;
use crate::settings::KafkaListenerSettings;

/// The most error messages in one response, so that a small request cannot cause a huge one.
const MESSAGES_MAX: u32 = 1_000;

pub(crate) struct KafkaRequestContext {
    pub(crate) broker: Arc<Broker>,
    pub(crate) queues: Arc<QueueService>,
    pub(crate) settings: Arc<KafkaListenerSettings>,
    /// This request's view of the client. Handlers check their rights with it.
    pub(crate) caller: Caller,
    /// The request's API version.
    pub(crate) version: i16,
    /// Whether the request got memory to wait for records, other group members or a coordinator.
    pub(crate) may_wait: bool,
    /// The length of a produce request above the limit, whose records were dropped.
    pub(crate) oversized: Option<usize>,
    pub(crate) client_id: String,
    pub(crate) client_host: String,
    /// The name of the listener that accepted the connection; `None` for the default listener.
    pub(crate) listener: Option<Arc<str>>,
    /// Whether the connection can use `sendfile`. Otherwise batches must be paged in before they are sent.
    pub(crate) can_send_files: bool,
    /// The request's longest throttle time.
    pub(crate) throttled_ms: AtomicU32,
    /// The count of [`Caller::check_counted`].
    pub(crate) refusals: AtomicU32,
    /// The count of [`KafkaRequestContext::message`].
    pub(crate) messages: AtomicU32,
}

impl KafkaRequestContext {
    /// Charges a quota and returns its throttle time. After the request, the connection reads nothing for the longest
    /// of these times (KIP-219).
    pub(crate) fn throttle(&self, key: QuotaKey, amount: u64) -> Duration {
        let time = self.caller.charge(&self.client_id, key, amount);
        if !time.is_zero() {
            let millis = u32::try_from(time.as_micros().div_ceil(1_000)).unwrap_or(u32::MAX);
            self.throttled_ms.fetch_max(millis, Ordering::Relaxed);
        }
        time
    }

    /// The longest throttle time so far.
    pub(crate) fn throttle_time(&self) -> Duration {
        Duration::from_millis(self.throttled_ms.load(Ordering::Relaxed).into())
    }

    /// The same, for the response.
    pub(crate) fn throttle_time_ms(&self) -> i32 {
        i32::try_from(self.throttled_ms.load(Ordering::Relaxed)).unwrap_or(i32::MAX)
    }

    /// The error message for one entry of the response; `None` if it is empty, or the response has too many.
    pub(crate) fn message(&self, reason: Option<String>) -> Option<String> {
        let has_room = || self.messages.fetch_add(1, Ordering::Relaxed) < MESSAGES_MAX;
        reason.filter(|reason| !reason.is_empty() && has_room())
    }

    /// The error code and message for one entry of the response.
    pub(crate) fn error_fields(&self, refusal: Option<KafkaRefusal>) -> (i16, Option<String>) {
        let refusal = refusal.unwrap_or(ErrorCode::None.into());
        (refusal.code.into(), self.message(refusal.reason))
    }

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
