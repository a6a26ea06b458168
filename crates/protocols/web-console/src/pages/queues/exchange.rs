//! `/exchange`: one exchange, its bindings, and where a message would go.

use std::collections::BTreeSet;

use maud::{Markup, html};
use model::exchange::ExchangeKind;
use readable::counted;
use rpc::v1::{self, Operation};

use super::amqp::{parse_table, table_text};
use super::bindings::{binding_list, destination_link, exchange_link, exchange_title};
use super::exchanges::flags;
use super::{describe_exchange, millis_span, on_exchange, vhost};
use crate::links;
use crate::parts::finding::{Tone, refusal, remark};
use crate::parts::frame::{PageHeading, ViewTab, fact, section, tabs};
use crate::parts::list::{PAGE_SIZE, chosen, table};
use crate::parts::preview::{lines_field, text_field};
use crate::parts::text::name;
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageResult};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let Some(exchange) = visit.query().present("name") else {
        return Err(PageError::invalid("the request lacks `name`"));
    };
    let rights = [Operation::Read, Operation::Delete].map(|it| on_exchange(visit, it, exchange));
    let (described, [may_bind, may_delete], bindings, route) = tokio::join!(
        describe_exchange(visit, exchange),
        visit.may(rights),
        bindings(visit, exchange),
        route(visit, exchange),
    );
    let info = described?.exchange.unwrap_or_default();
    let (title, query) = (exchange_title(exchange), visit.query());
    let heading = PageHeading {
        trail: vec![(links::in_vhost("exchanges", vhost(visit)), "Exchanges")],
        title,
        summary: html! { (routing(&info)) @if info.internal { " Only other exchanges may route to it." } },
        actions: html! {
            @if may_bind && !exchange.is_empty() {
                a.button.primary href=(links::in_vhost("bind", vhost(visit)).with("source", exchange)) { "Add a binding" }
            }
            @if may_delete && !is_built_in(exchange) {
                a.button.danger href=(links::in_vhost("exchange/delete", vhost(visit)).with("name", exchange)) { "Delete" }
            }
        },
    };
    let test = html! {
        div.aside {
            form.panel.fields action=(visit.address.path()) {
                (query.hidden_except(&["key", "headers"]))
                (text_field(query, "key", "Routing key", ""))
                (lines_field(query, "headers", "Headers, one a line as name: value", 2))
                p.quiet { "3 is a number, true a boolean, and \"3\" text." }
                p.confirm { button { "Show the route" } }
            }
            div.stack {
                @match &route {
                    Ok(route) => { (route) }
                    Err(error) => { (refusal("The route is not known.", error)) }
                }
            }
        }
    };
    let content = html! {
        (heading.render())
        dl.facts {
            (fact("Type", html! { (info.r#type) }, ""))
            (fact("Flags", html! { (flags(&info)) }, ""))
            (fact("Vhost", name(vhost(visit)), ""))
        }
        @if !info.arguments.is_empty() {
            dl.about { dt { "Arguments" } dd.mono { (name(&table_text(&info.arguments, 2_000))) } }
        }
        (section("route", "Where would this go?", html! { p { "Nothing is published." } }, test))
        (bindings?)
    };
    let page = ConsolePage::new(ConsoleArea::Queues, title, content);
    Ok(page.refused(route.as_ref().err()).into())
}

pub(super) fn is_built_in(name: &str) -> bool {
    name.is_empty() || name.starts_with("amq.")
}

pub(super) fn routing(exchange: &v1::ExchangeInfo) -> &'static str {
    match ExchangeKind::from_name(&exchange.r#type) {
        _ if exchange.name.is_empty() => {
            "Routes a message to the queue that its routing key names. It has no bindings."
        }
        Some(ExchangeKind::Direct) => {
            "Routes a message by the bindings whose key equals its routing key."
        }
        Some(ExchangeKind::Fanout) => "Routes every message by all bindings.",
        Some(ExchangeKind::Topic) => {
            "Routes a message by the bindings whose pattern matches its routing key: * is one word, # any number."
        }
        Some(ExchangeKind::Headers) => {
            "Routes a message by the bindings whose arguments match its headers."
        }
        Some(ExchangeKind::JmsTopic) => {
            "Routes a message by the bindings whose JMS selector matches it."
        }
        Some(ExchangeKind::DelayedMessage) => {
            "Routes a message after the delay in its header x-delay."
        }
        Some(ExchangeKind::ConsistentHash) => {
            "Routes a message by one binding, which a hash selects. A binding's key is its weight."
        }
        Some(ExchangeKind::ModulusHash) => {
            "Routes a message by one binding, which the hash of its routing key selects."
        }
        None => "Routes a message by its bindings.",
    }
}

async fn bindings(visit: &Visit, exchange: &str) -> Result<Markup, PageError> {
    if exchange.is_empty() {
        return Ok(html! {});
    }
    let (current, is_from) = chosen(visit, "show", &[("from", true), ("to", false)])?;
    let list = if is_from {
        binding_list(visit, Some(exchange), None, "No binding starts here.").await
    } else {
        let here = v1::Destination {
            name: exchange.to_owned(),
            is_exchange: true,
        };
        binding_list(visit, None, Some(here), "No binding leads here.").await
    };
    let views =
        [("from", "Bindings from it"), ("to", "Bindings to it")].map(|(word, label)| ViewTab {
            label,
            address: visit.here().without(&["after"]).with("show", word),
            count: None,
            is_current: word == current,
        });
    Ok(html! { (tabs("views", "Bindings", views)) div { (list) } })
}

/// The result of the test, if the address asks for one.
async fn route(visit: &Visit, exchange: &str) -> Result<Markup, PageError> {
    let Some(key) = visit.query().present("key") else {
        return Ok(html! {});
    };
    let properties = v1::AmqpProperties {
        headers: parse_table(visit.query(), "headers")?,
        ..Default::default()
    };
    let request = v1::ExplainRouteRequest {
        vhost: vhost(visit).to_owned(),
        exchange: exchange.to_owned(),
        routing_key: key.to_owned(),
        properties: Some(properties),
    };
    let mut client = visit.api.exchange();
    let hops = client.explain_route(request).await?.into_inner().hops;
    Ok(html! {
        (verdict(&hops, visit.is_cluster_closed))
        @if !hops.is_empty() { (hop_table(vhost(visit), &hops)) }
    })
}

fn verdict(hops: &[v1::RouteHop], is_closed: bool) -> Markup {
    let reached = hops.iter().filter_map(|hop| hop.destination.as_ref());
    let queues: BTreeSet<_> = reached
        .filter(|to| !to.is_exchange)
        .map(|to| &to.name)
        .collect();
    let unseen = if is_closed {
        "Steps that you may not see are left out."
    } else {
        ""
    };
    match queues.len() {
        0 if is_closed => remark(
            Tone::Warning,
            "It would reach no queue that you may see.",
            "",
        ),
        0 => remark(
            Tone::Warning,
            "It would be dropped.",
            "No matching binding leads to a queue.",
        ),
        queues => remark(
            Tone::Good,
            &format!("It would reach {}.", counted(queues as i64, "queue")),
            unseen,
        ),
    }
}

fn hop_table(vhost: &str, hops: &[v1::RouteHop]) -> Markup {
    let columns =
        html! { th scope="col" { "Exchange" } th scope="col" { "To" } th scope="col" { "By" } };
    let rows = html! {
        @for hop in hops.iter().take(PAGE_SIZE as usize) {
            tr data-row {
                th.wrap scope="row" { (exchange_link(vhost, &hop.exchange)) }
                td.wrap {
                    (destination_link(vhost, hop.destination.as_ref()))
                    @if let Some(delay) = hop.delay_ms { span.note { "after " (millis_span(delay)) } }
                }
                td.wrap {
                    @if hop.is_alternate { "no binding: the alternate exchange" }
                    @else if hop.key.is_empty() { "a binding without a key" }
                    @else { code { (name(&hop.key)) } }
                }
            }
        }
    };
    html! {
        (table("Route", columns, rows))
        @if hops.len() > PAGE_SIZE as usize {
            p.quiet { "The first " (PAGE_SIZE) " of " (counted(hops.len() as i64, "step")) "." }
        }
    }
}
