//! `/exchanges`: the exchanges of a vhost.

use maud::html;
use rpc::v1::{self, Operation};

use super::amqp::table_text;
use super::bindings::exchange_link;
use super::{navigation, vhost};
use crate::links;
use crate::parts::frame::{PageHeading, empty};
use crate::parts::list::{PAGE_SIZE, pager, table};
use crate::parts::text::name;
use crate::reply::{ConsoleArea, ConsolePage, PageResult};
use crate::visit::{Visit, on_any_topic};

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let request = v1::ListExchangesRequest {
        vhost: vhost(visit).to_owned(),
        page_size: PAGE_SIZE,
        page_token: visit.query().text("after").to_owned(),
    };
    let mut client = visit.api.exchange();
    let (page, navigation, [may_create]) = tokio::join!(
        client.list_exchanges(request),
        navigation(visit, "exchanges", false),
        visit.may([on_any_topic(Operation::Create)])
    );
    let page = page?.into_inner();
    let columns = html! {
        th scope="col" { "Exchange" }
        th scope="col" { "Type" }
        th scope="col" { "Flags" }
        th scope="col" { "Arguments" }
    };
    let rows = html! {
        @for exchange in &page.exchanges {
            tr data-row {
                th.wrap scope="row" { (exchange_link(vhost(visit), &exchange.name)) }
                td { (exchange.r#type) }
                td { (flags(exchange)) }
                td.wrap.mono { (name(&table_text(&exchange.arguments, 200))) }
            }
        }
    };
    let heading = PageHeading {
        title: "Exchanges",
        summary: html! { "An exchange routes each message by its bindings, to queues and other exchanges." },
        actions: html! {
            @if may_create { a.button.primary href=(links::in_vhost("create-exchange", vhost(visit))) { "Create an exchange" } }
        },
        ..PageHeading::default()
    };
    let content = html! {
        (heading.render())
        (navigation)
        div {
            @if page.exchanges.is_empty() { (empty("No exchanges that you may see", html! {})) }
            @else { (table("Exchanges", columns, rows)) }
            (pager(visit, "", &page.next_page_token))
        }
    };
    Ok(ConsolePage::new(ConsoleArea::Queues, "Exchanges", content).into())
}

pub(super) fn flags(exchange: &v1::ExchangeInfo) -> String {
    let flags = [
        Some(if exchange.transient {
            "transient"
        } else {
            "durable"
        }),
        exchange.auto_delete.then_some("auto-delete"),
        exchange.internal.then_some("internal"),
    ];
    flags.into_iter().flatten().collect::<Vec<_>>().join(", ")
}
