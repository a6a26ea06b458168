//! `/connections`: a vhost's AMQP connections at all brokers. `after` is a broker's id and its page token.

use futures_util::future::join_all;
use maud::{Markup, html};
use rpc::v1::{self, BrokerState, amqp_value::Kind};
use tonic::Code;

use super::{navigation, vhost};
use crate::links;
use crate::pages::brokers::all_brokers;
use crate::parts::finding::{Tone, remark};
use crate::parts::frame::{PageHeading, empty};
use crate::parts::list::{PAGE_SIZE, pager, table};
use crate::parts::text::{name, name_link, shortened};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageResult};
use crate::visit::Visit;

/// A client chooses its properties, and their length.
const PROPERTY_CHARS_MAX: usize = 100;

#[derive(Default)]
struct ConnectionPage {
    rows: Vec<Markup>,
    /// A sentence for each broker that did not answer.
    missing: Vec<String>,
    next: String,
}

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let (page, navigation) = tokio::join!(read(visit), navigation(visit, "connections", false));
    let page = page?;
    let heading = PageHeading {
        title: "Connections",
        summary: html! { "The AMQP clients of this vhost, at all brokers." },
        ..PageHeading::default()
    };
    let columns = html! {
        th scope="col" { "From" } th scope="col" { "User" } th scope="col" { "Client" }
        th.n scope="col" { "Broker" } th.n scope="col" { "Id" }
    };
    let content = html! {
        (heading.render())
        div #gaps .findings {
            @if !page.missing.is_empty() { (remark(Tone::Neutral, "This page is incomplete.", &page.missing.join(" "))) }
        }
        (navigation)
        div #list {
            @if page.rows.is_empty() { (empty("No connections to show", html! {})) }
            @else { (table("Connections", columns, html! { @for row in &page.rows { (row) } })) }
            (pager(visit, "", &page.next))
        }
    };
    let page = ConsolePage::new(ConsoleArea::Queues, "Connections", content);
    Ok(page.refreshing().into())
}

async fn read(visit: &Visit) -> Result<ConnectionPage, PageError> {
    let after = visit.query().get("after").unwrap_or("0:").split_once(':');
    let after = after.and_then(|(broker, token)| Some((broker.parse::<i32>().ok()?, token)));
    let (first, token) =
        after.ok_or_else(|| PageError::invalid("`after` is no position in this list"))?;
    let mut brokers = all_brokers(visit).await?;
    brokers.retain(|it| it.id >= first && it.state() != BrokerState::Decommissioned);
    let ask = |broker: &v1::BrokerInfo| {
        let request = v1::ListConnectionsRequest {
            vhost: Some(vhost(visit).to_owned()),
            page_size: PAGE_SIZE,
            page_token: if broker.id == first { token } else { "" }.to_owned(),
            broker: Some(broker.id),
        };
        let is_unreachable = broker.state() == BrokerState::Unreachable;
        async move {
            if is_unreachable {
                return Err(PageError::new(Code::Unavailable, "it is unreachable"));
            }
            let found = visit.api.exchange().list_connections(request).await?;
            Ok(found.into_inner())
        }
    };
    let calls: Vec<_> = brokers.iter().map(ask).collect();
    let mut page = ConnectionPage::default();
    for (answer, v1::BrokerInfo { id, .. }) in join_all(calls).await.into_iter().zip(brokers) {
        match answer {
            Err(error) if error.status().is_client_error() => return Err(error),
            Err(error) => page
                .missing
                .push(format!("Broker {id} is left out: {}.", error.message)),
            Ok(found) if page.rows.len() + found.connections.len() > PAGE_SIZE as usize => {
                page.next = format!("{id}:")
            }
            Ok(found) => {
                page.rows
                    .extend(found.connections.iter().map(|it| row(id, it)));
                if !found.next_page_token.is_empty() {
                    page.next = format!("{id}:{}", found.next_page_token);
                }
            }
        }
        if !page.next.is_empty() {
            break;
        }
    }
    Ok(page)
}

fn row(broker: i32, connection: &v1::ConnectionInfo) -> Markup {
    let properties = &connection.client_properties;
    let property = |key: &str| match properties.get(key).and_then(|it| it.kind.as_ref()) {
        Some(Kind::Text(text)) => name(&shortened(text, PROPERTY_CHARS_MAX)),
        _ => html! {},
    };
    html! {
        tr data-row {
            th.wrap scope="row" {
                (name_link(links::connection(broker, connection.id), &connection.peer_address))
                span.note { (property("connection_name")) }
            }
            td.wrap { (name(&connection.user)) }
            td.wrap { (property("product")) " " (property("version")) }
            td.n { (broker) }
            td.n { (connection.id) }
        }
    }
}
