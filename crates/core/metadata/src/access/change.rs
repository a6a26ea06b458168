//! Changes of access control, and why one is refused.

use model::access::{
    AccessRule, QuotaChange, RoleName, ScramCredential, ScramMechanism, TokenId, UserName,
};
use thiserror::Error;

use super::{AmqpUserChange, TokenRecord};

/// See [`crate::Command::ChangeAccess`]. Applied twice in a row, each has no further effect or is refused.
///
/// The answer counts what really changed: users, credentials, roles, tokens, rules and quotas, one each. A replaced
/// credential or rate counts as added.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccessChange {
    /// Closes or opens the cluster. Either counts as one addition.
    SetClosed(bool),
    /// Setting or removing a credential also deletes the user's sessions.
    PutUser(UserChange),
    /// Deletes a user with its tokens, rules and quotas.
    DeleteUser(UserName),
    /// Also drops the tokens that expired before this one was created.
    CreateToken(TokenRecord),
    /// Creates a token that lasts only while the user's password does. Beyond the user's limit it replaces the oldest.
    CreateSession {
        token: TokenRecord,
        /// The [`UserRecord::password_serial`](super::UserRecord::password_serial) that the user logged in with.
        password_serial: u64,
    },
    /// Deletes a token or a session.
    DeleteToken(TokenId),
    /// All or none. Rules may name users that do not exist.
    UpdateRules {
        add: Vec<AccessRule>,
        remove: Vec<AccessRule>,
    },
    /// All or none. Of two changes of one quota, the later wins.
    UpdateQuotas(Vec<QuotaChange>),
    /// Another password also deletes the user's sessions.
    PutAmqpUser(AmqpUserChange),
    /// Adds the SCRAM credentials of an imported password, which a login has revealed. It ends no session.
    AddScram {
        name: UserName,
        password_serial: u64,
        set: Vec<ScramCredential>,
    },
}

/// Creates or changes a user.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserChange {
    pub name: UserName,
    pub expect: UserExpectation,
    /// At most one per mechanism.
    pub set: Vec<ScramCredential>,
    pub remove: Vec<ScramMechanism>,
    pub add_roles: Vec<RoleName>,
    pub remove_roles: Vec<RoleName>,
}

impl UserChange {
    /// A change that touches no credential and no role.
    pub fn new(name: UserName, expect: UserExpectation) -> Self {
        Self {
            name,
            expect,
            set: Vec::new(),
            remove: Vec::new(),
            add_roles: Vec::new(),
            remove_roles: Vec::new(),
        }
    }
}

/// Whether the user must exist before a [`UserChange`]. A missing one is created.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UserExpectation {
    Missing,
    Existing,
    Either,
}

/// Why an [`AccessChange`] was refused.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum AccessRefusal {
    #[error("there is no user `{0}`; `strand security user list` shows which exist")]
    UnknownUser(UserName),
    #[error("user `{0}` exists already; choose another name or delete it first")]
    UserExists(UserName),
    #[error("there is no token {0}; `strand security token list` shows which exist")]
    UnknownToken(TokenId),
    #[error("too many {what}: the limit is {limit}; remove some first")]
    TooMany { what: String, limit: u64 },
    #[error("{reason}")]
    Invalid { reason: String },
}

impl AccessRefusal {
    pub(super) fn invalid(reason: impl Into<String>) -> Self {
        let reason = reason.into();
        Self::Invalid { reason }
    }
}

/// How many things a change added and removed. Both are 0 exactly if it changed nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct AccessCounts {
    pub(crate) added: usize,
    pub(crate) removed: usize,
}

impl AccessCounts {
    pub(crate) fn is_zero(self) -> bool {
        self == Self::default()
    }
}
