//! Adds the credentials and the client id to every call.

use std::io;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use model::access::Secret;
use rpc::{Reason, v1};
use tonic::metadata::AsciiMetadataValue;
use tonic::service::Interceptor;
use tonic::{Code, Request, Status};

use super::source::RenewedSecret;
use super::{ClientSecurity, ConnectError};

/// The headers of a client's calls.
#[derive(Clone, Debug, Default)]
pub(crate) struct CallHeaders {
    login: Option<Arc<HeaderCredentials>>,
    client_id: Option<AsciiMetadataValue>,
}

/// A password with its user, or a token.
#[derive(Debug)]
struct HeaderCredentials {
    user: Option<String>,
    secret: RenewedSecret,
}

impl CallHeaders {
    /// The caller must use TLS if [`ClientSecurity::uses_tls`] says so.
    pub(crate) fn new(security: &ClientSecurity) -> Result<Self, ConnectError> {
        let mut headers = Self::default();
        if let Some((user, source)) = &security.login {
            let (user, secret) = (user.clone(), RenewedSecret::open(source)?);
            let login = HeaderCredentials { user, secret };
            login.header()?;
            headers.login = Some(Arc::new(login));
        }
        if let Some(client_id) = &security.client_id {
            headers.client_id = Some(printable("the client id", client_id)?);
        }
        Ok(headers)
    }

    /// Call this before a call or stream is opened.
    pub(crate) fn token_in_use(&self) -> TokenInUse {
        let login = self.login.as_ref();
        TokenInUse(login.and_then(|login| Some((login.clone(), login.secret.last_of_file()?))))
    }
}

impl Interceptor for CallHeaders {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let headers = request.metadata_mut();
        if let Some(login) = &self.login {
            let unusable =
                |error: ConnectError| v1::Error::new(Reason::NotProven, error.to_string());
            headers.insert("authorization", login.header().map_err(unusable)?);
        }
        if let Some(client_id) = &self.client_id {
            headers.insert("strandline-client-id", client_id.clone());
        }
        Ok(request)
    }
}

impl HeaderCredentials {
    fn header(&self) -> Result<AsciiMetadataValue, ConnectError> {
        let secret = self.secret.current();
        let text = match &self.user {
            Some(user) => {
                let pair = format!("{user}:{}", secret.expose());
                format!("Basic {}", STANDARD.encode(pair))
            }
            None => format!("Bearer {}", secret.expose().trim()),
        };
        let mut header = printable("the token", &text)?;
        header.set_sensitive(true);
        Ok(header)
    }
}

fn printable(what: &'static str, text: &str) -> Result<AsciiMetadataValue, ConnectError> {
    let header = AsciiMetadataValue::try_from(text).ok();
    let header = header.filter(|_| text.is_ascii());
    header.ok_or_else(|| ConnectError::invalid(what, "it must be one line of printable ASCII"))
}

/// The content of the token or password file when a call was opened. Empty without such a file.
#[derive(Clone, Debug)]
pub(crate) struct TokenInUse(Option<(Arc<HeaderCredentials>, Secret)>);

impl TokenInUse {
    /// Whether the broker rejected the credentials and the file now has others.
    pub(crate) fn is_renewed_after(&self, code: Code) -> bool {
        code == Code::Unauthenticated && self.is_renewed()
    }

    /// Whether the file now has other credentials. Reads it.
    pub(crate) fn is_renewed(&self) -> bool {
        let is_changed =
            |(login, used): &(Arc<HeaderCredentials>, Secret)| login.secret.current() != *used;
        self.0.as_ref().is_some_and(is_changed)
    }

    /// Turns the rejection of credentials that have been renewed into a disconnect, after which the stream is reopened.
    pub(crate) fn explain(&self, status: Status) -> Status {
        match self.is_renewed_after(status.code()) {
            true => renewed(),
            false => status,
        }
    }

    /// Like [`explain`](Self::explain), for the per-partition errors of a response.
    pub(crate) fn check<'a>(
        &self,
        errors: impl Iterator<Item = &'a Option<v1::Error>>,
    ) -> Result<(), Status> {
        let mut codes = errors.flatten().map(v1::Error::grpc_code);
        let rejected = codes.find(|code| *code == Code::Unauthenticated);
        match rejected.is_some_and(|code| self.is_renewed_after(code)) {
            true => Err(renewed()),
            false => Ok(()),
        }
    }
}

/// A status with a source error is classified as a disconnect.
fn renewed() -> Status {
    let cause = "its credentials have been renewed";
    let mut status = Status::unavailable(cause);
    status.set_source(Arc::new(io::Error::other(cause)));
    status
}
