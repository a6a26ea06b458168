//! Maps client errors to command failures.

use std::io::ErrorKind;

use strandline_client::{
    CallError, ConnectError, ConsumeError, DamagedError, ExitClass, OffsetsError, ProduceError,
    ProfileError, Refusal, admin_socket_path,
};

use super::{CliError, ExitKind};

const START_ONE: &str = "start one with `strand broker` or name another with --server";
const STILL_STARTING: &str = "it may still be starting or waiting for its cluster: see its log";

impl From<ExitClass> for ExitKind {
    fn from(class: ExitClass) -> Self {
        match class {
            ExitClass::Failed => Self::Failed,
            ExitClass::NotFound => Self::NotFound,
            ExitClass::Refused => Self::Refused,
            ExitClass::Unavailable => Self::Unavailable,
            ExitClass::OverLimit => Self::OverLimit,
        }
    }
}

impl From<ConnectError> for CliError {
    fn from(error: ConnectError) -> Self {
        let (exit, reason) = match &error {
            ConnectError::Unreadable { path, .. } if !path.exists() => {
                (ExitKind::NotFound, "FILE_NOT_FOUND")
            }
            ConnectError::Unreadable { .. } => (ExitKind::Failed, "INPUT"),
            _ => (ExitKind::Usage, "USAGE"),
        };
        Self::new(exit, reason, error.to_string())
    }
}

impl From<ProfileError> for CliError {
    fn from(error: ProfileError) -> Self {
        let exit = match &error {
            ProfileError::Unreadable { cause, .. } if cause.kind() == ErrorKind::NotFound => {
                ExitKind::NotFound
            }
            ProfileError::Unknown { .. } => ExitKind::NotFound,
            _ => ExitKind::Usage,
        };
        Self::new(exit, "INVALID_PROFILE", error.to_string())
    }
}

impl From<Refusal> for CliError {
    fn from(refusal: Refusal) -> Self {
        Self::new(refusal.exit_class.into(), refusal.reason, refusal.message)
            .with_all(refusal.metadata)
    }
}

impl From<CallError> for CliError {
    fn from(error: CallError) -> Self {
        let message = error.to_string();
        match error {
            CallError::Refused(refusal) => refusal.into(),
            CallError::Unreachable { address, .. } => {
                let message = format!("{message}; {START_ONE}");
                Self::new(ExitKind::Unavailable, "UNREACHABLE", message).with("address", address)
            }
            CallError::Disconnected { address, .. } => {
                let message = match admin_socket_path(&address) {
                    Some(_) => format!("{message}; {STILL_STARTING}"),
                    None => message,
                };
                Self::new(ExitKind::Unavailable, "DISCONNECTED", message).with("address", address)
            }
            CallError::TimedOut { address, .. } => {
                Self::new(ExitKind::Unavailable, "TIMED_OUT", message).with("address", address)
            }
            CallError::Malformed { address, .. } => {
                Self::new(ExitKind::Failed, "MALFORMED_ANSWER", message).with("address", address)
            }
        }
    }
}

impl From<ProduceError> for CliError {
    fn from(error: ProduceError) -> Self {
        let message = error.to_string();
        match error {
            ProduceError::Refused(refusal) => refusal.into(),
            ProduceError::NotSent { cause, .. } => {
                let cause = Self::from(cause);
                Self { message, ..cause }
            }
            ProduceError::OutcomeUnknown { refusal, .. } => {
                let facts = refusal.map(|refusal| refusal.metadata).unwrap_or_default();
                Self::new(ExitKind::Unavailable, "OUTCOME_UNKNOWN", message).with_all(facts)
            }
            ProduceError::BehindFailed | ProduceError::UsedUp => {
                Self::new(ExitKind::Failed, "NOT_SENT", message)
            }
            ProduceError::Abandoned => Self::new(ExitKind::Failed, "ABANDONED", message),
        }
    }
}

impl From<ConsumeError> for CliError {
    fn from(error: ConsumeError) -> Self {
        match error {
            ConsumeError::Call(error) => error.into(),
            ConsumeError::Damaged(error) => error.into(),
            ConsumeError::Partition { refusal, .. } => refusal.into(),
            ConsumeError::OutOfGroup { .. } => {
                Self::new(ExitKind::Unavailable, "UNKNOWN_MEMBER", error.to_string())
            }
        }
    }
}

impl From<OffsetsError> for CliError {
    fn from(error: OffsetsError) -> Self {
        match error {
            OffsetsError::Call(error) => error.into(),
            OffsetsError::Partition { refusal, .. } => refusal.into(),
        }
    }
}

impl From<DamagedError> for CliError {
    fn from(error: DamagedError) -> Self {
        Self::new(ExitKind::Failed, "DAMAGED_BATCH", error.to_string())
            .with("topic", &error.partition.topic)
            .with("partition", error.partition.partition)
            .with("offset", error.at)
    }
}
