//! The registry's errors. Clients branch on Confluent's codes, and some on its words.

use std::fmt::Display;

use rpc::{Reason, v1};
use workers::WorkerError;

/// The result of one of the registry's operations.
pub type RegistryResult<T> = Result<T, v1::Error>;

/// The entry of an error's metadata that holds Confluent's `error_code`.
pub const CODE: &str = "registry_code";

/// Confluent's error codes. The first three digits are the HTTP status.
#[allow(missing_docs)]
#[derive(Clone, Copy)]
pub enum RegistryFault {
    NoSubject = 40401,
    NoVersion = 40402,
    NoSchema = 40403,
    SubjectDeleted = 40404,
    SubjectNotDeleted = 40405,
    VersionDeleted = 40406,
    VersionNotDeleted = 40407,
    NoLevel = 40408,
    NoMode = 40409,
    Incompatible = 409,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidLevel = 42203,
    InvalidMode = 42204,
    NotPermitted = 42205,
    Referenced = 42206,
    OtherId = 42207,
    InvalidSubject = 42208,
    TooLarge = 42209,
}

impl RegistryFault {
    /// An error with this code and message.
    pub fn said(self, message: impl Into<String>) -> v1::Error {
        use RegistryFault::*;
        let reason = match self {
            NoSubject | NoVersion | NoSchema | SubjectDeleted | VersionDeleted | NoLevel
            | NoMode => Reason::UnknownSchema,
            Incompatible => Reason::IncompatibleSchema,
            InvalidSchema | TooLarge => Reason::InvalidSchema,
            SubjectNotDeleted | VersionNotDeleted | NotPermitted | Referenced | OtherId => {
                Reason::SchemaChangeRefused
            }
            InvalidVersion | InvalidLevel | InvalidMode | InvalidSubject => {
                return v1::Error::new(Reason::InvalidField, message).with(CODE, self as u32);
            }
        };
        v1::Error::new(reason, message).with(CODE, self as u32)
    }
}

/// The error for an unknown subject.
pub fn no_subject(subject: &str) -> v1::Error {
    RegistryFault::NoSubject.said(format!("Subject '{subject}' not found."))
}

pub(crate) fn no_version(number: u32) -> v1::Error {
    RegistryFault::NoVersion.said(format!("Version {number} not found."))
}

/// The error for an unknown schema.
pub fn no_schema() -> v1::Error {
    RegistryFault::NoSchema.said("Schema not found")
}

pub(crate) fn invalid_schema(reason: impl Display) -> v1::Error {
    RegistryFault::InvalidSchema.said(format!("Invalid schema: {reason}"))
}

/// Converts a worker's error. `invalid` is the reason if the client's input is at fault.
pub fn of_worker(error: WorkerError, invalid: Reason) -> v1::Error {
    match error {
        WorkerError::Invalid(misfit) => v1::Error::new(invalid, misfit.to_string()),
        WorkerError::Unavailable(reason) => v1::Error::new(Reason::Overloaded, reason),
    }
}
