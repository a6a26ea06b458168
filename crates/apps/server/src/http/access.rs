//! Decides whether an HTTP client may see the names of topics and groups: it needs the right to the metrics.

use axum::http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use broker::LoginError;
use model::access::Principal;
use ports::ConnectedClient;

use super::HttpState;

const CHALLENGE: &str = "Basic realm=\"strandline\", Bearer realm=\"strandline\"";

/// Why a page is not shown.
pub(super) struct HttpRefusal {
    status: StatusCode,
    reason: String,
}

impl IntoResponse for HttpRefusal {
    fn into_response(self) -> Response {
        let mut response = (self.status, self.reason + "\n").into_response();
        if self.status == StatusCode::UNAUTHORIZED {
            let challenge = HeaderValue::from_static(CHALLENGE);
            response.headers_mut().insert(WWW_AUTHENTICATE, challenge);
        }
        response
    }
}

impl From<LoginError> for HttpRefusal {
    fn from(error: LoginError) -> Self {
        let status = match error {
            LoginError::Busy | LoginError::NotJoined => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::UNAUTHORIZED,
        };
        let reason = error.to_string();
        Self { status, reason }
    }
}

/// Checks a request for `path`. A refusal is audited, and an open cluster reports it instead.
pub(super) async fn check_describe(
    shown: &HttpState,
    client: &ConnectedClient,
    headers: &HeaderMap,
    path: &'static str,
) -> Result<(), HttpRefusal> {
    let Some(broker) = shown.health.broker() else {
        return match shown.assume_closed {
            true => Err(LoginError::NotJoined.into()),
            false => Ok(()),
        };
    };
    let logins = &client.logins;
    let caller = logins.caller(&broker, authorization(headers), path).await?;
    let checked = caller.check_metrics();
    checked.map_err(|denied| {
        let is_anonymous = *caller.principal() == Principal::Anonymous;
        let status = match is_anonymous || denied.is_unauthenticated() {
            true => StatusCode::UNAUTHORIZED,
            false => StatusCode::FORBIDDEN,
        };
        let reason = denied.to_string();
        HttpRefusal { status, reason }
    })
}

/// The same verdict without audit or report, for health probes.
pub(super) async fn may_describe(
    shown: &HttpState,
    client: &ConnectedClient,
    headers: &HeaderMap,
    path: &'static str,
) -> bool {
    let Some(broker) = shown.health.broker() else {
        return !shown.assume_closed;
    };
    if !broker.is_closed() {
        return true;
    }
    let logins = &client.logins;
    let caller = logins.caller(&broker, authorization(headers), path).await;
    caller.is_ok_and(|caller| caller.may_read_metrics())
}

fn authorization(headers: &HeaderMap) -> Option<&[u8]> {
    headers.get(AUTHORIZATION).map(HeaderValue::as_bytes)
}
