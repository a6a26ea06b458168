//! `/transforms`: all transforms, and how far they are.

use maud::html;

use super::{destinations, fetch, number, state_of};
use crate::links;
use crate::parts::frame::{PageHeading, empty};
use crate::parts::list::table;
use crate::parts::text::name_link;
use crate::reply::{ConsoleArea, ConsolePage, PageResult};
use crate::visit::{Visit, on_any_topic};

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let (found, [may_create]) = tokio::join!(
        fetch(visit, ""),
        visit.may([on_any_topic(rpc::v1::Operation::Create)])
    );
    let found = found?;
    let heading = PageHeading {
        trail: vec![(links::page("topics"), "Topics")],
        title: "Transforms",
        summary: html! { "Each applies a jq program to every record of a topic, exactly once." },
        actions: html! { @if may_create { a.button.primary href=(links::page("create-transform")) { "Create a transform" } } },
    };
    let columns = html! {
        th scope="col" { "Transform" }
        th scope="col" { "State" }
        th scope="col" { "From" }
        th scope="col" { "To" }
        th.n scope="col" { "Lag" }
        th.n scope="col" { "Inputs" }
        th.n scope="col" { "Outputs" }
        th.n scope="col" { "Open errors" }
    };
    let rows = html! {
        @for (spec, info) in &found {
            tr data-row {
                th.wrap scope="row" { (name_link(links::transform(&spec.name), &spec.name)) }
                td { (state_of(info)) }
                td.wrap { (name_link(links::topic(&info.source_topic), &spec.source)) }
                td.wrap { (destinations(spec)) }
                td.n { (number(info.lag)) }
                td.n { (number(info.totals.map(|it| it.inputs))) }
                td.n { (number(info.totals.map(|it| it.outputs))) }
                td.n { (number(info.open_errors)) }
            }
        }
    };
    let content = html! {
        (heading.render())
        div #list {
            @if found.is_empty() {
                (empty("No transforms", html! {
                    p { "A transform filters, maps, splits, routes, masks or converts records. Create one here, or from a shell:" }
                    pre tabindex="0" { "strand transform create big --from orders --to big-orders 'select(.total > 100)'" }
                }))
            } @else {
                (table("Transforms", columns, rows))
            }
        }
    };
    let page = ConsolePage::new(ConsoleArea::Topics, "Transforms", content);
    Ok(page.refreshing().into())
}
