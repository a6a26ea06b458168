//! What the handlers of ACLs, quotas and SCRAM credentials share: the check of the request, and errors per entry.

use std::fmt::Display;

use broker::{AccessChange, AccessChangeError, AccessRefusal};
use kafka_wire::ErrorCode;
use model::access::{Operation, Resource};

use crate::call::KafkaRequestContext;
use crate::failure;

/// The most entries in one request, as in Kafka.
const ENTRIES_MAX: usize = 10_000;

/// Later entries get only a code, so that a small request cannot cause a huge response.
const MESSAGES_MAX: usize = 1_000;

/// Messages may quote the client.
const MESSAGE_CHARS_MAX: usize = 1_000;

/// Why a request or one of its entries is refused.
#[derive(Clone, Debug)]
pub(super) struct AccessRejection {
    pub(super) code: ErrorCode,
    pub(super) message: String,
}

impl AccessRejection {
    pub(super) fn new(code: ErrorCode, message: impl Display) -> Self {
        let message = message
            .to_string()
            .chars()
            .take(MESSAGE_CHARS_MAX)
            .collect();
        Self { code, message }
    }

    pub(super) fn invalid(message: impl Display) -> Self {
        Self::new(ErrorCode::InvalidRequest, message)
    }
}

impl From<AccessRefusal> for AccessRejection {
    fn from(refusal: AccessRefusal) -> Self {
        Self::new(failure::access(&refusal), refusal)
    }
}

impl From<AccessChangeError> for AccessRejection {
    fn from(error: AccessChangeError) -> Self {
        match error {
            AccessChangeError::Refused(refusal) => refusal.into(),
            AccessChangeError::Change(error) => Self::new(failure::change(&error), error),
            // No Kafka request closes the cluster.
            AccessChangeError::CannotClose { obstacles } => Self::invalid(obstacles.join("; ")),
        }
    }
}

/// Checks the caller's right on the cluster, then the number of the request's entries.
pub(super) fn check_request(
    call: &KafkaRequestContext,
    operation: Operation,
    entries: usize,
) -> Result<(), AccessRejection> {
    let allowed = match operation {
        Operation::Describe => call.caller.check_describe_users(),
        _ => call.caller.check(operation, Resource::CLUSTER),
    };
    allowed
        .map_err(|denied| AccessRejection::new(ErrorCode::ClusterAuthorizationFailed, denied))?;
    if entries > ENTRIES_MAX {
        let message =
            format!("the request has {entries} entries; send at most {ENTRIES_MAX} at a time");
        return Err(AccessRejection::new(ErrorCode::PolicyViolation, message));
    }
    Ok(())
}

/// Makes a change, and waits briefly until the other brokers have it.
pub(super) async fn apply(
    call: &KafkaRequestContext,
    change: AccessChange,
) -> Result<(), AccessRejection> {
    call.broker.change_access(&call.caller, change).await?;
    call.broker.spread_access().await;
    Ok(())
}

/// What became of a request's entries. An entry succeeds if it has no rejection of its own and the request has none.
#[derive(Default)]
pub(super) struct EntryOutcomes {
    /// By index. Empty if the request was refused before its entries were read.
    own: Vec<Option<AccessRejection>>,
    pub(super) shared: Option<AccessRejection>,
}

impl EntryOutcomes {
    pub(super) const fn refused(rejection: AccessRejection) -> Self {
        Self {
            own: Vec::new(),
            shared: Some(rejection),
        }
    }

    /// Records the next entry's outcome, and returns its value if it is valid.
    pub(super) fn push<T>(&mut self, checked: Result<T, AccessRejection>) -> Option<T> {
        self.own.push(checked.as_ref().err().cloned());
        checked.ok()
    }

    /// The error code and message of the entry at index `at`.
    pub(super) fn error(&self, at: usize) -> (i16, Option<String>) {
        let own = self.own.get(at).and_then(Option::as_ref);
        let rejection = own.or(self.shared.as_ref());
        let code = rejection.map_or(ErrorCode::None, |rejection| rejection.code);
        let explained = rejection.filter(|_| at < MESSAGES_MAX);
        (
            code.into(),
            explained.map(|rejection| rejection.message.clone()),
        )
    }
}
