//! `/transform`: one transform's program and progress.

use maud::{Markup, html};
use readable::{count, counted};
use rpc::v1::{self, Operation};

use super::{destinations, named, number, on_transform, state_of, trail};
use crate::links;
use crate::parts::finding::{Tone, explained, finding};
use crate::parts::frame::{PageHeading, fact, section};
use crate::parts::list::{page_of, table};
use crate::parts::text::{known, name, name_link, source_text};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageResult};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let (spec, info) = named(visit).await?;
    let [may_alter, may_delete] = visit
        .may([Operation::Alter, Operation::Delete].map(|it| on_transform(it, &spec.name)))
        .await;
    let button = |label: &str| {
        let address =
            links::page(&format!("transform/{}", label.to_lowercase())).with("name", &spec.name);
        html! { a.button href=(address) { (label) } }
    };
    let is_stopped = matches!(&*info.state, "paused" | "failed");
    let heading = PageHeading {
        trail: trail(None),
        title: &spec.name,
        summary: html! {
            (state_of(&info)) " from " (name_link(links::topic(&info.source_topic), &spec.source)) " to " (destinations(&spec))
        },
        actions: html! {
            @if may_alter { (button("Update")) (button(if is_stopped { "Resume" } else { "Pause" })) (button("Reset")) }
            @if may_delete { (button("Delete")) }
        },
    };
    let errors = match info.open_errors_offset {
        Some(offset) => links::records_from(&info.error_topic, 0, offset),
        None => links::topic(&info.error_topic),
    };
    let content = html! {
        (heading.render())
        div #findings .findings {
            @if !info.problem.is_empty() {
                (explained(Tone::Bad, "It cannot go on.", &info.problem))
            }
            @if info.has_errors() {
                (finding(
                    Tone::Warning,
                    html! {
                        @if let Some(open) = info.open_errors { (counted(open as i64, "failed record")) " to retry." }
                        @else { "Some records have failed." }
                    },
                    html! {
                        @if info.is_retrying { "A retry is under way." }
                        @else if info.is_retry_waiting { "A retry waits until the transform is resumed." }
                        @else { "Each has its reason in a header." }
                    },
                    html! { a.button href=(errors) { "See the errors" } @if may_alter { (button("Retry")) } },
                ))
            }
        }
        (totals(&info))
        (program(&spec, &info))
        (partitions(visit, &info)?)
    };
    let page = ConsolePage::new(ConsoleArea::Topics, &spec.name, content);
    Ok(page.refreshing().into())
}

fn totals(info: &v1::TransformInfo) -> Markup {
    let of = |field: fn(v1::TransformTotals) -> u64| number(info.totals.map(field));
    html! {
        dl #totals .facts {
            (fact("Lag", number(info.lag), ""))
            (fact("Inputs", of(|it| it.inputs), ""))
            (fact("Outputs", of(|it| it.outputs), ""))
            (fact("Filtered", of(|it| it.filtered), ""))
            (fact("Open errors", number(info.open_errors), ""))
            (fact("Failed attempts", of(|it| it.errors), ""))
            (fact("Retried", of(|it| it.retried), ""))
            (fact("Skipped by retention", of(|it| it.skipped), ""))
        }
    }
}

fn program(spec: &v1::TransformSpec, info: &v1::TransformInfo) -> Markup {
    let choices = [
        ("Input", &spec.input, "auto"),
        ("Output", &spec.output, "same"),
        ("Tombstones", &spec.tombstones, "pass"),
        ("On error", &spec.on_error, "topic"),
    ];
    let content = html! {
        div.panel.stack {
            (source_text(&spec.program))
            dl.about {
                @for (label, chosen, default) in choices {
                    dt { (label) } dd { (name(if chosen.is_empty() { default } else { chosen })) }
                }
            }
        }
    };
    section(
        "program",
        "Program",
        html! { p { "Version " (info.version) ", with the rights of " (name(&info.owner)) } },
        content,
    )
}

fn partitions(visit: &Visit, info: &v1::TransformInfo) -> Result<Markup, PageError> {
    let (shown, pager) = page_of(visit, &info.partitions)?;
    let columns = html! {
        th scope="col" { "Partition" }
        @for label in ["Broker", "Next offset", "Lag"] { th.n scope="col" { (label) } }
    };
    let rows = html! {
        @for one in shown {
            @let link = |offset| name_link(links::records_from(&info.source_topic, one.partition, offset), &count(offset));
            tr data-row {
                th scope="row" { (one.partition) }
                td.n { (known(one.broker)) }
                td.n { (known(one.offset.map(link))) }
                td.n { (known(one.end.zip(one.offset).map(|(end, offset)| count((end - offset).max(0))))) }
            }
        }
    };
    Ok(section(
        "partitions",
        "Progress",
        html! {},
        html! { (table("Partitions", columns, rows)) (pager) },
    ))
}
