//! Finds out who visits a closed cluster: by the session cookie, an `Authorization` header or a client certificate.
//!
//! The console keeps no sessions. The cookie holds a token of the cluster, so every broker accepts it.

mod sign_in;

use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::Response;
use maud::html;
use rpc::v1::{self, Operation};
use tonic::Code;

use crate::address::PageAddress;
use crate::console::ConsoleConnection;
use crate::cookies::SessionCookie;
use crate::layout::{self, BarePage};
use crate::reply::PageError;
use crate::settings::ConsoleSettings;
use crate::visit::{Visit, on_cluster};
use crate::{gate, links};

pub(crate) const SIGN_IN: &str = "/sign-in";
pub(crate) const SIGN_OUT: &str = "/sign-out";

/// What the layout shows about the visitor.
pub(crate) struct Viewer {
    /// `None` in an open cluster.
    pub(crate) user: Option<String>,
    /// False for a header or a certificate, which the browser would send again.
    pub(crate) can_sign_out: bool,
    pub(crate) may_describe_cluster: bool,
    pub(crate) may_describe_users: bool,
}

/// Gives the visit its credentials. The error is the response to send instead of a page, which includes the sign-in's.
pub(crate) async fn identify(
    visit: &mut Visit,
    head: &Parts,
    connection: &ConsoleConnection,
) -> Result<Viewer, Box<Response>> {
    let (headers, is_post) = (&head.headers, head.method == Method::POST);
    let is_session_page = matches!(visit.address.path(), SIGN_IN | SIGN_OUT);
    if !visit.is_cluster_closed {
        return match is_session_page {
            true => Err(Box::new(layout::redirect(
                &sign_in::next(visit).to_string(),
            ))),
            false => Ok(Viewer {
                user: None,
                can_sign_out: false,
                may_describe_cluster: true,
                may_describe_users: true,
            }),
        };
    }
    let cookie = SessionCookie::new(connection.cluster, connection.is_encrypted, headers);
    if is_session_page {
        let response = match (visit.address.path() == SIGN_IN, is_post) {
            (true, true) => sign_in::act(visit, headers, &cookie).await,
            (true, false) => sign_in::show(visit, headers),
            (false, true) => sign_in::sign_out(visit, headers, &cookie).await,
            (false, false) => layout::redirect("/"),
        };
        return Err(Box::new(response));
    }
    let secret = cookie.get(headers);
    visit.api.authorization = secret
        .and_then(bearer)
        .or_else(|| headers.get(AUTHORIZATION).cloned());
    if visit.api.authorization.is_none() && !connection.has_certificate {
        return Err(Box::new(without_credentials(&visit.address, headers)));
    }
    let error = match viewer(visit, secret.is_some()).await {
        Ok(viewer) => return Ok(viewer),
        Err(error) => error,
    };
    let sent_header = secret.is_none() && visit.api.authorization.is_some();
    if error.code != Code::Unauthenticated || sent_header {
        return Err(Box::new(
            layout::bare_error(&error, &visit.address).respond(headers),
        ));
    }
    let to = sign_in_address(&visit.address).with_optional("ended", secret.map(|_| "yes"));
    let mut response = layout::redirect(&to.to_string());
    cookie.clear(&mut response);
    Err(Box::new(response))
}

/// The sign-in that leads on to `next`.
pub(crate) fn sign_in_address(next: &PageAddress) -> PageAddress {
    let is_needed = !matches!(next.path(), SIGN_IN | SIGN_OUT) && *next != links::page("");
    links::page(SIGN_IN).with_optional("next", is_needed.then_some(next))
}

/// Answers a plaintext request to a closed cluster, whose port also speaks TLS if it has a certificate.
pub(crate) fn demand_tls(
    settings: &ConsoleSettings,
    headers: &HeaderMap,
    host: &str,
    address: &PageAddress,
) -> Response {
    let remedy = if !settings.has_tls {
        html! {
            "This broker has no certificate. Start it with " code { "--cluster-key" } ", or with "
            code { "--tls-certificate" } " and " code { "--tls-key" } "."
        }
    } else if gate::is_proxied(headers) {
        // A redirect would come back the same way, for ever.
        html! { "A proxy has passed this request on in plaintext. Let it connect to the broker with TLS." }
    } else {
        // Without a port the browser used 80, and must stay there.
        let has_port = host
            .rsplit_once(':')
            .is_some_and(|(_, port)| !port.ends_with(']'));
        let port = if has_port { "" } else { ":80" };
        return layout::redirect(&format!("https://{host}{port}{address}"));
    };
    let content = html! {
        p { "The cluster is closed, and accepts passwords and tokens only over TLS." }
        p { (remedy) }
        p {
            "If a proxy or the network protects them, start the brokers with "
            code { "--allow-plaintext-passwords" } " instead."
        }
    };
    BarePage::new(StatusCode::FORBIDDEN, "Signing in needs TLS", content).respond(headers)
}

/// Calls no API, so that a first visit is not audited as a refusal.
fn without_credentials(address: &PageAddress, headers: &HeaderMap) -> Response {
    if !gate::is_from_other_site(headers) {
        return layout::redirect(&sign_in_address(address).to_string());
    }
    // The browser sends the cookie once a page of this site asks. A redirect would still count as the other site's.
    let content = html! { a.button href=(address) { "Continue" } };
    BarePage::new(StatusCode::OK, "Opening the console", content)
        .leading_to(address, 0)
        .respond(headers)
}

async fn viewer(visit: &Visit, can_sign_out: bool) -> Result<Viewer, PageError> {
    let request = v1::WhoAmIRequest {};
    let identity = visit.api.security().who_am_i(request).await?.into_inner();
    if !identity.closed {
        // The gate has admitted this peer only because the cluster was closed.
        return Err(PageError::new(
            Code::Unavailable,
            "the cluster has just been opened",
        ));
    }
    let [may_describe_cluster] = visit.may([on_cluster(Operation::Describe)]).await;
    let user = identity
        .principal
        .strip_prefix("User:")
        .unwrap_or(&identity.principal);
    let has_tag = |tag: &str| identity.tags.iter().any(|it| it == tag);
    Ok(Viewer {
        user: Some(user.to_owned()),
        can_sign_out,
        may_describe_cluster,
        may_describe_users: may_describe_cluster
            && (has_tag("administrator") || !has_tag("monitoring")),
    })
}

fn bearer(secret: &str) -> Option<HeaderValue> {
    authorization("Bearer", secret)
}

fn authorization(scheme: &str, credentials: &str) -> Option<HeaderValue> {
    let mut value = HeaderValue::try_from(format!("{scheme} {credentials}")).ok()?;
    value.set_sensitive(true);
    Some(value)
}
