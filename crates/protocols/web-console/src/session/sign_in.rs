//! The sign-in form, and signing out.

use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use maud::{Markup, html};
use rpc::v1;
use tonic::Code;

use super::{SIGN_IN, authorization, bearer, sign_in_address};
use crate::address::PageAddress;
use crate::cookies::SessionCookie;
use crate::layout::{self, BarePage};
use crate::links;
use crate::parts::finding::{Tone, refusal, remark};
use crate::reply::PageError;
use crate::visit::Visit;

/// Where the visitor wanted to go, without a filter that another site may have chosen.
pub(super) fn next(visit: &Visit) -> PageAddress {
    PageAddress::parse(visit.query().text("next")).without(&["jq"])
}

pub(super) fn show(visit: &Visit, headers: &HeaderMap) -> Response {
    let message = match visit.query().get("ended") {
        None => html! {},
        Some("out") => remark(Tone::Good, "You are signed out.", ""),
        Some("here") => remark(
            Tone::Warning,
            "This browser is signed out.",
            "The cluster could not revoke the session, which ends within 12 hours or with a new password.",
        ),
        Some(_) => remark(
            Tone::Neutral,
            "Your session has ended.",
            "Sign in again to continue.",
        ),
    };
    form(visit, StatusCode::OK, message).respond(headers)
}

pub(super) async fn act(visit: &Visit, headers: &HeaderMap, cookie: &SessionCookie) -> Response {
    let secret = match visit.form.present("token") {
        Some(token) => session_by_token(visit, token.trim()).await,
        None => session_by_password(visit).await,
    };
    match secret {
        Ok(secret) => {
            let mut response = layout::redirect(&next(visit).to_string());
            cookie.set(&mut response, &secret);
            response
        }
        Err(error) => form(
            visit,
            error.status(),
            refusal("You are not signed in.", &error),
        )
        .respond(headers),
    }
}

/// Revokes the session and clears the cookie.
pub(super) async fn sign_out(
    visit: &Visit,
    headers: &HeaderMap,
    cookie: &SessionCookie,
) -> Response {
    let mut ended = "out";
    if let Some(secret) = cookie.get(headers) {
        let mut api = visit.api.clone();
        api.authorization = bearer(secret);
        let request = v1::DeleteSessionRequest {
            secret: secret.to_owned(),
        };
        let deleted = api.security().delete_session(request).await;
        if deleted.is_err_and(|status| status.code() != Code::Unauthenticated) {
            ended = "here";
        }
    }
    let mut response = layout::redirect(&links::page(SIGN_IN).with("ended", ended).to_string());
    cookie.clear(&mut response);
    response
}

async fn session_by_password(visit: &Visit) -> Result<String, PageError> {
    let (name, password) = (
        visit.form.required("name")?,
        visit.form.required("password")?,
    );
    let credentials = STANDARD.encode(format!("{name}:{password}"));
    new_session(visit, authorization("Basic", &credentials)).await
}

async fn session_by_token(visit: &Visit, token: &str) -> Result<String, PageError> {
    if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(PageError::invalid("paste a token or a JWT, without spaces"));
    }
    new_session(visit, bearer(token)).await
}

/// The cookie gets a secret of its own, which signing out revokes.
async fn new_session(visit: &Visit, login: Option<HeaderValue>) -> Result<String, PageError> {
    let mut api = visit.api.clone();
    api.authorization = login;
    let request = v1::CreateSessionRequest {};
    let created = api.security().create_session(request).await?;
    Ok(created.into_inner().secret)
}

fn form(visit: &Visit, status: StatusCode, message: Markup) -> BarePage {
    let action = sign_in_address(&next(visit));
    let has_token = visit.form.present("token").is_some();
    let content = html! {
        (message)
        form.fields method="post" action=(action) {
            label {
                "User"
                input name="name" value=(visit.form.text("name")) required autofocus[!has_token]
                    autocomplete="username" autocapitalize="off" spellcheck="false";
            }
            label { "Password" input name="password" type="password" required autocomplete="current-password"; }
            p.confirm { button.primary { "Sign in" } }
        }
        details open[has_token] {
            summary { "Use a token instead" }
            form.fields method="post" action=(action) {
                label { "Token or JWT" input name="token" type="password" required autocomplete="off"; }
                p.confirm { button { "Sign in with the token" } }
            }
        }
        p { "These are the cluster's own users. An administrator adds one with " code { "strand security user add" } "." }
    };
    BarePage::new(status, "Sign in", content)
}
