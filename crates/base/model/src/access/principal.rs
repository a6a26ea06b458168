//! Who sends a request, and whom a rule applies to.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use thiserror::Error;

use crate::{BrokerId, Timestamp};

/// The longest name of a user or role, in bytes.
pub const PRINCIPAL_NAME_BYTES_MAX: usize = 256;

const ANONYMOUS: &str = "ANONYMOUS";

/// Why a text names no user, role or principal.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum PrincipalError {
    /// The name is empty or too long, or has a control character.
    #[error(
        "the name of a user or role must have 1 to {PRINCIPAL_NAME_BYTES_MAX} bytes and no control characters"
    )]
    Malformed,
    /// The name has a meaning of its own.
    #[error("`{0}` is reserved; choose another name")]
    Reserved(String),
    /// The prefix is missing or unknown.
    #[error("{0:?} is no principal; write User:NAME, Role:NAME, User:ANONYMOUS or User:*")]
    UnknownType(String),
}

macro_rules! principal_name {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(Arc<str>);

        impl $name {
            /// Validates the name. `*` and `ANONYMOUS` are reserved.
            pub fn new(name: &str) -> Result<Self, PrincipalError> {
                let fits = (1..=PRINCIPAL_NAME_BYTES_MAX).contains(&name.len());
                match name {
                    _ if !fits || name.contains(char::is_control) => Err(PrincipalError::Malformed),
                    "*" | ANONYMOUS => Err(PrincipalError::Reserved(name.to_owned())),
                    _ => Ok(Self(name.into())),
                }
            }

            /// The name as text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl FromStr for $name {
            type Err = PrincipalError;

            fn from_str(name: &str) -> Result<Self, PrincipalError> {
                Self::new(name)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }
    };
}

principal_name! {
    /// A user's name.
    UserName
}

principal_name! {
    /// A role's name. A role exists as long as a rule or a user names it.
    RoleName
}

/// The authenticated sender of a request: `Admin`, `Broker:2`, `User:app` or `User:ANONYMOUS`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Principal {
    /// The data directory's owner, connected through the admin socket. No rule restricts it.
    Admin,
    /// A broker with a certificate of the cluster key. No rule restricts it.
    Broker(BrokerId),
    /// A user that has logged in.
    User(UserName),
    /// A client without credentials.
    Anonymous,
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Admin => f.write_str("Admin"),
            Self::Broker(broker) => write!(f, "Broker:{}", broker.get()),
            Self::User(user) => write!(f, "User:{user}"),
            Self::Anonymous => write!(f, "User:{ANONYMOUS}"),
        }
    }
}

impl FromStr for Principal {
    type Err = PrincipalError;

    fn from_str(text: &str) -> Result<Self, PrincipalError> {
        let unknown = || unknown_type(text);
        match text.split_once(':') {
            None if text == "Admin" => Ok(Self::Admin),
            Some(("Broker", id)) => Ok(Self::Broker(BrokerId::new(
                id.parse().map_err(|_| unknown())?,
            ))),
            Some(("User", ANONYMOUS)) => Ok(Self::Anonymous),
            Some(("User", name)) => UserName::new(name).map(Self::User),
            _ => Err(unknown()),
        }
    }
}

/// Whom a rule applies to: `User:*`, `User:ANONYMOUS`, `User:app` or `Role:readers`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Grantee {
    /// Every client, including anonymous ones, as in Kafka.
    Everyone,
    /// Clients without credentials.
    Anonymous,
    /// One user.
    User(UserName),
    /// Every user that has the role.
    Role(RoleName),
}

impl fmt::Display for Grantee {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Everyone => f.write_str("User:*"),
            Self::Anonymous => write!(f, "User:{ANONYMOUS}"),
            Self::User(user) => write!(f, "User:{user}"),
            Self::Role(role) => write!(f, "Role:{role}"),
        }
    }
}

impl FromStr for Grantee {
    type Err = PrincipalError;

    fn from_str(text: &str) -> Result<Self, PrincipalError> {
        match text.split_once(':') {
            Some(("User", "*")) => Ok(Self::Everyone),
            Some(("User", ANONYMOUS)) => Ok(Self::Anonymous),
            Some(("User", name)) => UserName::new(name).map(Self::User),
            Some(("Role", name)) => RoleName::new(name).map(Self::Role),
            _ => Err(unknown_type(text)),
        }
    }
}

fn unknown_type(text: &str) -> PrincipalError {
    PrincipalError::UnknownType(text.chars().take(PRINCIPAL_NAME_BYTES_MAX).collect())
}

/// What the verified certificate of a connection's other end proves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientCertificate {
    /// A broker. Only the cluster key can sign this kind.
    Broker(BrokerId),
    /// A user, named by the subject's common name.
    User {
        /// The common name.
        name: UserName,
        /// The user's serial number, in certificates of the cluster key: a recreated user has another. `None` in those
        /// of the operator's CA.
        serial: Option<u64>,
        /// The first moment at which the certificate is no longer valid.
        expires: Timestamp,
    },
}
