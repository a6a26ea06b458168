//! Accounts for changes of the cluster: the audit log, and the quota of created and deleted partitions.

use std::fmt::Display;

use broker::Caller;
use kafka_wire::ErrorCode;
use model::access::QuotaKey;

use super::KafkaRefusal;
use crate::call::KafkaRequestContext;

/// Audits a change that is answered with `code`, unless that code means that nothing has changed.
pub(crate) fn audit(call: &KafkaRequestContext, code: ErrorCode, change: impl Display) {
    match code {
        ErrorCode::None => call.caller.audit(change),
        ErrorCode::RequestTimedOut | ErrorCode::CoordinatorNotAvailable => {
            call.caller.audit(format_args!("may have {change}"));
        }
        _ => {}
    }
}

/// The quota of created and deleted partitions (KIP-599). A change within the quota is made whole, however large; the
/// debt then refuses or delays later ones.
#[derive(Clone, Copy)]
pub(crate) struct TopicChangeQuota<'a> {
    call: &'a KafkaRequestContext,
    /// Whether the client knows `ThrottlingQuotaExceeded`.
    is_strict: bool,
}

impl<'a> TopicChangeQuota<'a> {
    /// `strict_since` is the API's first version with `ThrottlingQuotaExceeded`.
    pub(crate) const fn new(call: &'a KafkaRequestContext, strict_since: i16) -> Self {
        let is_strict = call.version >= strict_since;
        Self { call, is_strict }
    }

    /// Refuses a change while the caller is in debt. The response's throttle time says when to retry. Older clients
    /// are refused only at the longest throttle time, beyond which their changes would be free.
    pub(crate) fn admit(self) -> Result<(), KafkaRefusal> {
        let debt = self.call.throttle(QuotaKey::TopicChanges, 0);
        let code = match self.is_strict {
            true if !debt.is_zero() => ErrorCode::ThrottlingQuotaExceeded,
            false if debt >= Caller::THROTTLE_MAX => ErrorCode::PolicyViolation,
            _ => return Ok(()),
        };
        let reason = "the quota controller_mutation_rate is used up; retry after the throttle time";
        Err(KafkaRefusal::new(code, reason))
    }

    /// Charges a change that was made.
    pub(crate) fn charge(self, partitions: u64) {
        let (call, key) = (self.call, QuotaKey::TopicChanges);
        match self.is_strict {
            true => call.caller.charge(&call.client_id, key, partitions),
            false => call.throttle(key, partitions),
        };
    }
}
