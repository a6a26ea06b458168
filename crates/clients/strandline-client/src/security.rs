//! How a client verifies brokers and logs in.

mod headers;
mod source;
mod tls;

use std::path::PathBuf;

use model::access::Secret;
use thiserror::Error;

pub(crate) use headers::{CallHeaders, TokenInUse};
pub use source::SecretSource;
pub(crate) use source::read_text;
pub(crate) use tls::{TLS_FAILED, TlsDialer};

use crate::client::AddressError;

/// TLS and credentials for [`Client::connect_secure`](crate::Client::connect_secure).
///
/// The default is plaintext without credentials. A CA or any credential turns TLS on, and the broker's certificate is
/// always verified. The admin socket uses neither TLS nor credentials.
///
/// ```
/// use strandline_client::{ClientSecurity, Secret};
///
/// # let (ca_pem, password) = (String::new(), String::new());
/// let security = ClientSecurity::default().ca(ca_pem).password("app", Secret::new(password));
/// ```
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
#[must_use]
pub struct ClientSecurity {
    pub(crate) wants_tls: bool,
    pub(crate) ca: Option<SecretSource>,
    /// The password and its user, or a token without one.
    pub(crate) login: Option<(Option<String>, SecretSource)>,
    /// The certificate chain and its key.
    pub(crate) identity: Option<(SecretSource, SecretSource)>,
    pub(crate) client_id: Option<String>,
}

impl ClientSecurity {
    /// Uses TLS. Without [`ca`](Self::ca), the system's root certificates are trusted.
    pub fn tls(mut self) -> Self {
        self.wants_tls = true;
        self
    }

    /// Trusts only these CA certificates, as printed by `strand security ca`. A certificate of theirs for
    /// `broker.strandline.internal` is accepted at any address, so port forwards and load balancers need no setting.
    pub fn ca(mut self, pem: impl Into<String>) -> Self {
        self.ca = Some(SecretSource::Text(Secret::new(pem)));
        self
    }

    /// Logs in with a password, instead of a token.
    pub fn password(mut self, user: impl Into<String>, password: Secret) -> Self {
        self.login = Some((Some(user.into()), SecretSource::Text(password)));
        self
    }

    /// Logs in with a cluster token or a JWT, instead of a password.
    pub fn token(mut self, token: Secret) -> Self {
        self.login = Some((None, SecretSource::Text(token)));
        self
    }

    /// Like [`token`](Self::token), from a file that is read for each call. Streams are reopened with a new
    /// token. Renew the file before the old one expires: a producer that is not idempotent cannot retry its batches.
    pub fn token_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.login = Some((None, SecretSource::File(path.into())));
        self
    }

    /// Logs in with a client certificate and its key, both PEM.
    pub fn certificate(mut self, pem: impl Into<String>, key: Secret) -> Self {
        let chain = SecretSource::Text(Secret::new(pem));
        self.identity = Some((chain, SecretSource::Text(key)));
        self
    }

    /// Like [`certificate`](Self::certificate), from files that are read for each new connection.
    pub fn certificate_files(mut self, chain: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Self {
        let chain = SecretSource::File(chain.into());
        self.identity = Some((chain, SecretSource::File(key.into())));
        self
    }

    /// Names the application for quotas, in printable ASCII. It is no credential and does not turn TLS on.
    pub fn client_id(mut self, client_id: impl Into<String>) -> Self {
        self.client_id = Some(client_id.into());
        self
    }

    pub(crate) fn uses_tls(&self) -> bool {
        self.wants_tls || self.ca.is_some() || self.login.is_some() || self.identity.is_some()
    }
}

/// Why a client could not be created.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConnectError {
    /// An address is invalid.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// A file with a certificate or a secret cannot be read.
    #[error("cannot read {}: {cause}", .path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        cause: String,
    },
    /// A security setting cannot be used.
    #[error("{what} cannot be used: {problem}")]
    Invalid {
        /// The setting.
        what: &'static str,
        /// What is wrong with it. Never contains a secret.
        problem: String,
    },
}

impl ConnectError {
    fn invalid(what: &'static str, problem: impl ToString) -> Self {
        let problem = problem.to_string();
        Self::Invalid { what, problem }
    }
}

#[cfg(test)]
mod tests;
