//! A page of the bindings from or to something.

use maud::{Markup, html};
use rpc::v1;

use super::amqp::table_text;
use super::{unbind, vhost};
use crate::links;
use crate::parts::finding::missing;
use crate::parts::list::{PAGE_SIZE, pager, table};
use crate::parts::text::{name, name_link, none};
use crate::visit::Visit;

/// The bindings that match, as a table; or `if_none`; or why they are missing.
pub(super) async fn binding_list(
    visit: &Visit,
    source: Option<&str>,
    destination: Option<v1::Destination>,
    if_none: &str,
) -> Markup {
    let request = v1::ListBindingsRequest {
        vhost: vhost(visit).to_owned(),
        source: source.map(str::to_owned),
        destination,
        page_size: PAGE_SIZE,
        page_token: visit.query().text("after").to_owned(),
    };
    let listed = visit.api.exchange().list_bindings(request).await;
    let page = match listed {
        Ok(page) => page.into_inner(),
        Err(status) => return missing("The bindings could not be listed.", &status.into()),
    };
    if page.bindings.is_empty() && visit.query().get("after").is_none() {
        return html! {
            p.quiet {
                (if_none)
                @if visit.is_cluster_closed { " Bindings that you may not see are left out." }
            }
        };
    }
    let columns = html! {
        th scope="col" { @if source.is_some() { "To" } @else { "From the exchange" } }
        th scope="col" { "Key" }
        th scope="col" { "Arguments" }
        th.n scope="col" { "Action" }
    };
    let rows = html! {
        @for binding in &page.bindings {
            tr data-row {
                th.wrap scope="row" {
                    @if source.is_some() {
                        (destination_link(vhost(visit), binding.destination.as_ref()))
                    } @else {
                        (exchange_link(vhost(visit), &binding.source))
                    }
                }
                td.wrap.mono { @if binding.key.is_empty() { (none()) } @else { (name(&binding.key)) } }
                td.wrap.mono { (name(&table_text(&binding.arguments, 200))) }
                td.n { a href=(unbind::address(vhost(visit), binding)) { "Remove" } }
            }
        }
    };
    html! { (table("Bindings", columns, rows)) (pager(visit, "", &page.next_page_token)) }
}

/// The default exchange has the empty name.
pub(super) fn exchange_title(name: &str) -> &str {
    match name {
        "" => "(default)",
        name => name,
    }
}

pub(super) fn exchange_link(vhost: &str, name: &str) -> Markup {
    name_link(links::exchange(vhost, name), exchange_title(name))
}

pub(super) fn destination_link(vhost: &str, destination: Option<&v1::Destination>) -> Markup {
    match destination {
        Some(to) if to.is_exchange => html! { "exchange " (exchange_link(vhost, &to.name)) },
        Some(to) => html! { "queue " (name_link(links::queue(vhost, &to.name), &to.name)) },
        None => none(),
    }
}
