//! Pages that say why a request failed, and where to go from there.

use maud::{Markup, html};
use tonic::Code;

use super::BarePage;
use crate::address::PageAddress;
use crate::parts::text::sentence;
use crate::reply::{ConsoleArea, ConsolePage, PageError};
use crate::session::sign_in_address;

/// For an admitted visitor.
pub(crate) fn error_page(error: &PageError, address: &PageAddress, is_post: bool) -> ConsolePage {
    let title = title(error.code);
    let segments = address.segments();
    let subject = segments.first().map_or("", String::as_str);
    let (area, list, label) = match subject.rsplit('-').next().unwrap_or_default() {
        "topic" | "topics" | "write" => (ConsoleArea::Topics, "/topics", "All topics"),
        "group" | "groups" => (ConsoleArea::Groups, "/groups", "All groups"),
        "queue" | "queues" | "letters" | "exchange" | "exchanges" | "bind" | "unbind" => {
            (ConsoleArea::Queues, "/queues", "All queues")
        }
        "connection" => (ConsoleArea::Queues, "/connections", "All connections"),
        "drain" | "undrain" | "rebalance" | "decommission" => {
            (ConsoleArea::Brokers, "/brokers", "All brokers")
        }
        "transaction" | "transactions" => {
            (ConsoleArea::Topics, "/transactions", "All transactions")
        }
        "transform" => (ConsoleArea::Topics, "/transforms", "All transforms"),
        "schema" => (ConsoleArea::Topics, "/schemas", "All schemas"),
        "user" => (ConsoleArea::Users, "/users", "All users"),
        _ => (ConsoleArea::Other, "/", ""),
    };
    let may_have_acted = is_post && error.status().is_server_error();
    let content = html! {
        div.panel.empty {
            h1 { (title) }
            p { (sentence(&error.message)) }
            @if may_have_acted { p { "The change may have been made all the same. Check before you repeat it." } }
            @if error.code == Code::PermissionDenied { p { "An administrator can grant your user this right." } }
            div.actions {
                @if is_post { a.button.primary href=(address) { "Back to the form" } } @else { (way_on(error, address)) }
                @if !label.is_empty() { a.button href=(list) { (label) } }
                a.button href="/" { "Overview" }
            }
        }
    };
    ConsolePage::new(area, title, content).refused(Some(error))
}

/// For a visitor whose credentials could not be checked.
pub(crate) fn bare_error(error: &PageError, address: &PageAddress) -> BarePage {
    let content = html! {
        p { (sentence(&error.message)) }
        div.actions {
            @if error.code != Code::Unauthenticated { a.button.primary href=(address) { "Try again" } }
            a.button href=(sign_in_address(address)) { "Sign in" }
        }
    };
    BarePage::new(error.status(), title(error.code), content)
}

fn way_on(error: &PageError, address: &PageAddress) -> Markup {
    html! {
        @if error.code == Code::Unauthenticated {
            a.button.primary href=(sign_in_address(address)) { "Sign in" }
        } @else if error.status().is_server_error() || error.code == Code::ResourceExhausted {
            a.button.primary href=(address) { "Try again" }
        }
    }
}

fn title(code: Code) -> &'static str {
    match code {
        Code::InvalidArgument | Code::OutOfRange => "The request is not valid",
        Code::Unauthenticated => "You are not signed in",
        Code::PermissionDenied => "Your user may not do this",
        Code::NotFound => "Not found",
        Code::AlreadyExists | Code::FailedPrecondition | Code::Aborted => {
            "This is not possible now"
        }
        Code::ResourceExhausted => "A limit is reached",
        Code::Unavailable | Code::DeadlineExceeded => "The cluster cannot answer now",
        Code::Unimplemented => "A broker runs an older version",
        _ => "The request failed",
    }
}
