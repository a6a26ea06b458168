//! The document around a page: navigation, search, the notice of the last action, and the footer.

mod bare;
mod error;

use axum::http::header::{CONTENT_TYPE, LOCATION};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Markup, html};
use readable::{date_time, visible};

pub(crate) use self::bare::BarePage;
pub(crate) use self::error::{bare_error, error_page};
use crate::assets::{ICON, SCRIPT, STYLE};
use crate::cookies;
use crate::parts::finding::{Tone, remark};
use crate::parts::text::{name, time};
use crate::reply::{ConsoleArea, ConsolePage};
use crate::session::{SIGN_OUT, Viewer};
use crate::visit::Visit;

/// Marks the script's requests, which must leave the notice to the page that it is meant for.
const REFRESH_HEADER: &str = "strandline-refresh";

/// Each area's label, address, and key after `g`.
const AREAS: [(ConsoleArea, &str, &str, &str); 6] = [
    (ConsoleArea::Overview, "Overview", "/", "o"),
    (ConsoleArea::Topics, "Topics", "/topics", "t"),
    (ConsoleArea::Groups, "Groups", "/groups", "g"),
    (ConsoleArea::Queues, "Queues", "/queues", "q"),
    (ConsoleArea::Brokers, "Brokers", "/brokers", "b"),
    (ConsoleArea::Users, "Users", "/users", "u"),
];

/// A page in the full layout.
pub(crate) fn respond(
    visit: &Visit,
    viewer: &Viewer,
    headers: &HeaderMap,
    page: ConsolePage,
) -> Response {
    let notice = cookies::notice(headers).filter(|_| !headers.contains_key(REFRESH_HEADER));
    let as_of = page.as_of.filter(|as_of| *as_of > 0).unwrap_or(visit.now);
    let body = html! {
        a.skip href="#main" { "Skip to the content" }
        (top(visit, viewer, page.area, cookies::theme(headers)))
        main #main data-refresh[page.refreshes] {
            @if let Some(notice) = &notice {
                div.notice role="status" { (remark(Tone::Good, notice, "")) }
            }
            (page.content)
        }
        p #stale role="status" {}
        footer.bottom {
            span { "Broker " (visit.settings.broker) ", Strandline " (env!("CARGO_PKG_VERSION")) }
            span #as-of { "As of " (time(as_of, &date_time(as_of))) }
            button #show-keys .plain.scripted type="button" { "Keys " kbd { "?" } }
        }
        (keys(viewer))
    };
    let title = format!("{} · {}", page.title, visit.settings.cluster_name);
    let mut response = document(headers, page.status, &title, None, body);
    if notice.is_some() {
        cookies::clear_notice(&mut response);
    }
    response
}

/// A 303, which the browser follows with a GET.
pub(crate) fn redirect(to: &str) -> Response {
    (StatusCode::SEE_OTHER, [(LOCATION, to)]).into_response()
}

fn document(
    headers: &HeaderMap,
    status: StatusCode,
    title: &str,
    refresh: Option<&str>,
    body: Markup,
) -> Response {
    let markup = html! {
        (DOCTYPE)
        html lang="en" data-theme=[cookies::theme(headers)] {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                @if let Some(refresh) = refresh { meta http-equiv="refresh" content=(refresh); }
                title { (visible(title)) }
                link rel="icon" type="image/svg+xml" href=(ICON.address);
                link rel="stylesheet" href=(STYLE.address);
                script src=(SCRIPT.address) defer {}
            }
            body { (body) }
        }
    };
    (
        status,
        [(CONTENT_TYPE, "text/html; charset=utf-8")],
        markup.into_string(),
    )
        .into_response()
}

fn brand(label: &str) -> Markup {
    html! {
        a.brand href="/" {
            svg viewBox="0 0 24 24" aria-hidden="true" {
                @for height in ["8", "13.5", "19"] { path d={ "M3 " (height) "c3-3 6-3 9 0s6 3 9 0" } {} }
            }
            (name(label))
        }
    }
}

fn areas(viewer: &Viewer) -> Vec<(ConsoleArea, &'static str, &'static str, &'static str)> {
    let is_offered = |area| match area {
        ConsoleArea::Brokers => viewer.may_describe_cluster,
        ConsoleArea::Users => viewer.may_describe_users,
        _ => true,
    };
    AREAS
        .into_iter()
        .filter(|(area, ..)| is_offered(*area))
        .collect()
}

fn top(visit: &Visit, viewer: &Viewer, current: ConsoleArea, theme: Option<&str>) -> Markup {
    const FIND: &str = "Find by name";
    let searched = visit
        .query()
        .get("text")
        .filter(|_| visit.address.path() == "/find");
    let theme = match theme {
        Some("light") => "Light",
        Some("dark") => "Dark",
        _ => "Auto",
    };
    html! {
        header.top {
            (brand(&visit.settings.cluster_name))
            nav aria-label="Main" {
                @for (area, label, address, key) in areas(viewer) {
                    a href=(address) data-key=(key) aria-current=[(area == current).then_some("page")] { (label) }
                }
            }
            form.find action="/find" role="search" {
                label.hidden for="search" { (FIND) }
                input #search name="text" type="search" placeholder=(FIND) value=[searched] autocomplete="off"
                    autocapitalize="off" spellcheck="false";
                kbd.scripted aria-hidden="true" { "/" }
            }
            button #theme .plain.scripted type="button" title="Theme: automatic, light or dark" { (theme) }
            @if let Some(user) = &viewer.user {
                div.user {
                    span title="Signed in as" { (name(user)) }
                    @if viewer.can_sign_out {
                        form method="post" action=(SIGN_OUT) { button.plain { "Sign out" } }
                    }
                }
            }
        }
    }
}

fn keys(viewer: &Viewer) -> Markup {
    html! {
        dialog #keys aria-labelledby="keys-title" {
            h2 #keys-title { "Keys" }
            dl {
                dt { kbd { "/" } } dd { "Find by name" }
                dt { kbd { "j" } " " kbd { "k" } } dd { "Next and previous row; " kbd { "Enter" } " opens it" }
                dt { kbd { "l" } } dd { "Read live, in a topic" }
                dt { kbd { "Esc" } } dd { "Leave a field or row, so that it is updated again" }
                @for (_, label, _, key) in areas(viewer) {
                    dt { kbd { "g" } " then " kbd { (key) } } dd { (label) }
                }
            }
            form method="dialog" { button { "Close" } }
        }
    }
}
